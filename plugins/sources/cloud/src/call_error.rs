//! Errors of cloud API calls.

use std::{error::Error, fmt, time::Duration};

use client::error::with_blame;
use model::{
    attempt::{Attempt, Cause, Phase},
    outcome::sanitize,
};

/// Maximum characters quoted from a provider's message. The rest can echo the request, including its credentials.
const MAX_QUOTED_CHARS: usize = 150;

/// A failed API call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallError {
    /// Determines how the call is retried.
    pub cause: ErrorClass,
    text: String,
    /// The attempt, if the connection failed.
    pub(crate) attempt: Option<Attempt>,
}

/// Error class, which determines what the caller does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorClass {
    /// Rate-limited: slow down, and wait for the given time if the provider specified one.
    Throttled(Option<Duration>),
    /// Retry: no response, a server error or an invalid response.
    Transient,
    /// Refresh the credentials and retry once.
    Credentials,
    /// No credentials could be obtained, so the request was not sent. The cause may be temporary: retry later.
    NoCredentials,
    /// A permission is missing: do not retry.
    Denied,
    /// Do not retry: the region or service is disabled, or the request is invalid.
    Permanent,
}

impl CallError {
    /// Creates an error with the given message.
    #[must_use]
    pub fn new(error_class: ErrorClass, text: impl AsRef<str>) -> Self {
        Self { cause: error_class, text: sanitize(text.as_ref()), attempt: None }
    }

    /// Creates the error for a request that got no response in time.
    #[must_use]
    pub fn timed_out(error_class: ErrorClass, text: impl AsRef<str>) -> Self {
        let attempt = Some(Attempt::new(Phase::Waiting, Cause::TimedOut));
        Self { attempt, ..Self::new(error_class, text) }
    }

    /// Creates an error from the provider's error code and message.
    #[must_use]
    pub fn from_api(error_class: ErrorClass, code: &str, message: &str) -> Self {
        let what = match error_class {
            ErrorClass::Throttled(_) => "throttled",
            ErrorClass::Transient => "failed",
            ErrorClass::Credentials | ErrorClass::NoCredentials => "authentication failed",
            ErrorClass::Denied => "permission denied",
            ErrorClass::Permanent => "rejected",
        };
        let message: String =
            message.lines().next().unwrap_or_default().chars().take(MAX_QUOTED_CHARS).collect();
        let colon = if message.is_empty() { "" } else { ": " };
        Self::new(error_class, format!("{what} ({code:.60}{colon}{message})"))
    }

    /// Creates an error from the root cause of a library error.
    #[must_use]
    pub fn from_error(error_class: ErrorClass, what: &str, error: &(dyn Error + 'static)) -> Self {
        let words =
            client::http::root_cause(error).split_whitespace().collect::<Vec<_>>().join(" ");
        let text = format!("{what}: {words:.MAX_QUOTED_CHARS$}");
        if let Some(wrapped) = client::error::cause::<Self>(error) {
            return Self { attempt: wrapped.attempt, ..Self::new(error_class, text) };
        }
        let attempt = client::error::cause(error).map(client::http::attempt);
        Self { attempt, ..Self::new(error_class, with_blame(text, attempt)) }
    }

    /// Creates an error for an invalid response.
    #[must_use]
    pub fn invalid_response(what: impl fmt::Display) -> Self {
        Self::new(ErrorClass::Transient, format!("invalid response: {what}"))
    }

    /// Prefixes the message with context.
    #[must_use]
    pub fn context(self, context: impl fmt::Display) -> Self {
        Self { text: sanitize(&format!("{context}: {}", self.text)), ..self }
    }
}

impl ErrorClass {
    /// Classifies an HTTP status, for responses whose body is not more specific.
    #[must_use]
    pub fn from_status(status: u16, retry_after: Option<Duration>) -> Self {
        match status {
            429 | 529 => Self::Throttled(retry_after),
            503 if retry_after.is_some() => Self::Throttled(retry_after),
            401 => Self::Credentials,
            403 => Self::Denied,
            400..=499 if status != 408 => Self::Permanent,
            _ => Self::Transient,
        }
    }
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Error for CallError {}
