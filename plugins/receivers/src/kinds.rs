//! Built-in integration kinds.

mod discord;
mod email;
mod googlechat;
mod gotify;
mod incidentio;
mod jira;
mod matrix;
mod mattermost;
mod ntfy;
mod opsgenie;
mod pagerduty;
mod pushover;
mod rocketchat;
mod servicenow;
mod slack;
mod teams;
mod telegram;
mod twilio;
mod victorops;
mod webex;
mod webhook;

use alerts::{AcknowledgementMode, BOOLEAN, Outcome, Polling, Progress};
use futures_util::future::BoxFuture;
use model::{
    Millis,
    kind::{Key, Table},
};

use crate::{HttpResponse, RenderedMessage, check::Validator, receipt::ServiceReceipt};
pub use pagerduty::rest_url as pagerduty_rest_url;

pub(crate) const KINDS: [&Kind; 21] = [
    &email::KIND,
    &webhook::KIND,
    &slack::KIND,
    &teams::KIND,
    &pagerduty::KIND,
    &opsgenie::KIND,
    &telegram::KIND,
    &ntfy::KIND,
    &servicenow::KIND,
    &discord::KIND,
    &mattermost::KIND,
    &googlechat::KIND,
    &matrix::KIND,
    &pushover::KIND,
    &gotify::KIND,
    &twilio::KIND,
    &jira::KIND,
    &webex::KIND,
    &rocketchat::KIND,
    &incidentio::KIND,
    &victorops::KIND,
];

const SUBJECT: &str = r#"{{ template "__subject" . }}"#;
const TEXT: &str = r#"{{ template "__text" . }}"#;

/// Declared by each kind that has [`Kind::acknowledge`].
const SEND_ACKNOWLEDGED: Key =
    Key::new("send_acknowledged", BOOLEAN, "Also notify when alerts are acknowledged.")
        .defaults_to("true");
/// Declared by each kind whose usual credentials can read an acknowledgement.
const POLL_ACKNOWLEDGED: Key = Key::new(
    "poll_acknowledged",
    BOOLEAN,
    "Acknowledge alerts that are acknowledged in the service.",
)
.defaults_to("true");

type SendResult = Result<ServiceReceipt, Outcome>;
type PollResult = Result<Progress, Outcome>;

/// Definition of one integration kind.
#[derive(Debug)]
pub(crate) struct Kind {
    /// Key of its list in a receiver, such as `slack_configs`.
    pub(crate) key: &'static str,
    pub(crate) about: &'static str,
    /// Its own keys; all kinds also have `send_resolved`, `timeout` and `http_config`.
    pub(crate) keys: &'static [Key],
    /// Validators for keys whose text is literal or in a file. A failure is a warning.
    pub(crate) validators: &'static [(&'static str, Validator)],
    /// Pairs of a key and another key that it requires. `|` separates alternatives.
    pub(crate) dependencies: &'static [(&'static str, &'static str)],
    /// Returns the key whose template produces HTML, and so escapes values.
    pub(crate) html: fn(&Table<'_>) -> Option<&'static str>,
    /// At least one key of each list must be set.
    pub(crate) required: &'static [&'static [&'static str]],
    /// Default for `send_resolved`.
    pub(crate) send_resolved: bool,
    /// Minimum time between two notifications, to stay within the service's rate limit.
    pub(crate) min_interval: Millis,
    pub(crate) send: fn(&RenderedMessage) -> BoxFuture<'_, SendResult>,
    /// `None` if the service gets no acknowledgements.
    pub(crate) acknowledge: Option<Acknowledge>,
    /// `None` if the service has no status to read.
    pub(crate) poll: Option<Poll>,
}

/// The way in which a kind passes on an acknowledgement.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Acknowledge {
    pub(crate) mode: AcknowledgementMode,
    pub(crate) send: fn(&RenderedMessage) -> BoxFuture<'_, SendResult>,
}

/// The way in which a kind reads the status of a notification whose receipt had an id.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Poll {
    pub(crate) polling: Polling,
    pub(crate) is_enabled: fn(&Table<'_>) -> bool,
    pub(crate) read: fn(&RenderedMessage) -> BoxFuture<'_, PollResult>,
}

/// Converts the failure of a request without side effects, which cannot have delivered anything.
fn of_lookup(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Unknown(reason) | Outcome::Inconclusive(reason) => Outcome::NotSent(reason, None),
        other => other,
    }
}

/// Reports the response to a poll that does not have the expected status field.
fn no_status(response: &HttpResponse) -> Outcome {
    Outcome::Refused(format!("the response has no status: {}", response.summary()))
}

/// Truncates to at most `max` UTF-16 code units, in which Twilio and Jira count characters. Ends with three dots,
/// because `…` would force an SMS into an encoding that needs twice as many segments.
fn truncate_utf16(text: &str, max: usize) -> String {
    if text.encode_utf16().count() <= max {
        return text.to_owned();
    }
    let mut length = "...".len();
    let fitting = text.chars().take_while(|character| {
        length += character.len_utf16();
        length <= max
    });
    fitting.chain("...".chars()).collect()
}
