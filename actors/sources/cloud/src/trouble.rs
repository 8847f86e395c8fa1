//! Errors of cloud API calls.

use std::{error::Error, fmt, time::Duration};

use model::outcome::clean;

/// Maximum characters quoted from a provider's message. The rest can echo the request, including its credentials.
const QUOTED: usize = 150;

/// A failed API call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trouble {
    /// Determines how the call is retried.
    pub cause: Cause,
    text: String,
}

/// Error class, which determines what the caller does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// Rate-limited: slow down, and wait for the given time if the provider specified one.
    Throttled(Option<Duration>),
    /// Retry: no response, a server error or an invalid response.
    Passing,
    /// Refresh the credentials and retry once.
    Credentials,
    /// A permission is missing: do not retry.
    Denied,
    /// Do not retry: the region or service is disabled, or the request is invalid.
    Refused,
}

impl Trouble {
    /// Creates an error with the given message.
    #[must_use]
    pub fn new(cause: Cause, text: impl AsRef<str>) -> Self {
        Self { cause, text: clean(text.as_ref()) }
    }

    /// Creates an error from the provider's error code and message.
    #[must_use]
    pub fn said(cause: Cause, code: &str, message: &str) -> Self {
        let what = match cause {
            Cause::Throttled(_) => "throttled",
            Cause::Passing => "failed",
            Cause::Credentials => "authentication failed",
            Cause::Denied => "permission denied",
            Cause::Refused => "rejected",
        };
        let message: String =
            message.lines().next().unwrap_or_default().chars().take(QUOTED).collect();
        let colon = if message.is_empty() { "" } else { ": " };
        Self::new(cause, format!("{what} ({code:.60}{colon}{message})"))
    }

    /// Creates an error from the root cause of a library error.
    #[must_use]
    pub fn of(cause: Cause, what: &str, error: &(dyn Error + 'static)) -> Self {
        let words =
            client::http::root_cause(error).split_whitespace().collect::<Vec<_>>().join(" ");
        Self::new(cause, format!("{what}: {words:.QUOTED$}"))
    }

    /// Creates an error for an invalid response.
    #[must_use]
    pub fn garbled(what: impl fmt::Display) -> Self {
        Self::new(Cause::Passing, format!("invalid response: {what}"))
    }

    /// Prefixes the message with context.
    #[must_use]
    pub fn at(self, place: impl fmt::Display) -> Self {
        Self::new(self.cause, format!("{place}: {}", self.text))
    }
}

impl Cause {
    /// Classifies an HTTP status, for responses whose body is not more specific.
    #[must_use]
    pub fn of_status(status: u16, retry_after: Option<Duration>) -> Self {
        match status {
            429 | 529 => Self::Throttled(retry_after),
            503 if retry_after.is_some() => Self::Throttled(retry_after),
            401 => Self::Credentials,
            403 => Self::Denied,
            400..=499 if status != 408 => Self::Refused,
            _ => Self::Passing,
        }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Error for Trouble {}
