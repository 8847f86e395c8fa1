//! Why a call has brought no answer.

use std::{error::Error, fmt, time::Duration};

use model::outcome::clean;

/// How much of a cloud's own words is kept, in characters. What follows can repeat the request with its credentials.
const QUOTED: usize = 150;

/// A call that has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trouble {
    /// What to do about it.
    pub cause: Cause,
    text: String,
}

/// What the caller does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// Slow down, and wait for so long if the cloud says so.
    Throttled(Option<Duration>),
    /// Try again: no answer, a fault of the server, or an answer that makes no sense.
    Passing,
    /// Get the credentials anew, and try once more.
    Credentials,
    /// Leave it until somebody grants the right.
    Denied,
    /// Leave it: the region or service is switched off, or the request is wrong.
    Refused,
}

impl Trouble {
    /// One in our own words.
    #[must_use]
    pub fn new(cause: Cause, text: impl AsRef<str>) -> Self {
        Self { cause, text: clean(text.as_ref()) }
    }

    /// One with the cloud's code and message.
    #[must_use]
    pub fn said(cause: Cause, code: &str, message: &str) -> Self {
        let what = match cause {
            Cause::Throttled(_) => "throttled",
            Cause::Passing => "failed",
            Cause::Credentials => "the credentials are refused",
            Cause::Denied => "a right is missing",
            Cause::Refused => "refused",
        };
        let message: String =
            message.lines().next().unwrap_or_default().chars().take(QUOTED).collect();
        let colon = if message.is_empty() { "" } else { ": " };
        Self::new(cause, format!("{what} ({code:.60}{colon}{message})"))
    }

    /// One with what a library says, and what that follows from.
    #[must_use]
    pub fn of(cause: Cause, what: &str, error: &(dyn Error + 'static)) -> Self {
        let words =
            client::http::root_cause(error).split_whitespace().collect::<Vec<_>>().join(" ");
        Self::new(cause, format!("{what}: {words:.QUOTED$}"))
    }

    /// An answer that is not what was asked for.
    #[must_use]
    pub fn garbled(what: impl fmt::Display) -> Self {
        Self::new(Cause::Passing, format!("the answer makes no sense: {what}"))
    }

    /// The same, with where it has happened.
    #[must_use]
    pub fn at(self, place: impl fmt::Display) -> Self {
        Self::new(self.cause, format!("{place}: {}", self.text))
    }
}

impl Cause {
    /// What a status of HTTP means, if the body says no more.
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
