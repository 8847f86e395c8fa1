//! Built-in integration kinds.

mod discord;
mod email;
mod googlechat;
mod gotify;
mod jira;
mod matrix;
mod mattermost;
mod ntfy;
mod opsgenie;
mod pagerduty;
mod pushover;
mod servicenow;
mod slack;
mod teams;
mod telegram;
mod twilio;
mod webhook;

use alerts::Outcome;
use futures_util::future::BoxFuture;
use model::{
    Millis,
    kind::{Key, Table},
};

use crate::{RenderedMessage, check::Validator};

pub(crate) const KINDS: [&Kind; 17] = [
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
];

const SUBJECT: &str = r#"{{ template "__subject" . }}"#;
const TEXT: &str = r#"{{ template "__text" . }}"#;

/// `Ok` if the notification was delivered.
type SendResult = Result<(), Outcome>;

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
    /// Pairs of a key and another key that it requires.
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
