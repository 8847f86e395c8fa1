//! Identifies the destination of an integration, independently of its name in the configuration.

use alerts::{ChannelKey, Labels, digest};
use model::kind::Table;
use serde_json::Value;

use crate::{ReceiverDecoder, kinds::Kind, setting::Setting};

/// Keys that select a recipient, in any kind. Other keys only change the content.
const ADDRESS_KEYS: [&str; 17] = [
    "url",
    "api_url",
    "webhook_url",
    "routing_key",
    "service_key",
    "api_key",
    "channel",
    "chat_id",
    "topic",
    "to",
    "user_key",
    "device",
    "token",
    "homeserver_url",
    "room_id",
    "project",
    "mode",
];
/// The kinds whose service opens one incident for each key.
pub(crate) const INCIDENT_KINDS: [&str; 5] = [
    "pagerduty_configs",
    "opsgenie_configs",
    "servicenow_configs",
    "jira_configs",
    "victorops_configs",
];

/// Returns the key by which the service of a kind closes, replaces or cancels an earlier notification.
pub(crate) fn key_of(kind: &Kind) -> ChannelKey {
    match kind.key {
        "webhook_configs" | "incidentio_configs" => ChannelKey::GroupKey,
        "ntfy_configs" | "pushover_configs" => ChannelKey::GroupId,
        key if INCIDENT_KINDS.contains(&key) => ChannelKey::GroupId,
        _ => ChannelKey::None,
    }
}

/// Returns the digest of an integration's address, and true if that address is templated.
pub(crate) fn of(table: &Table<'_>, kind: &Kind, decoder: &ReceiverDecoder<'_>) -> (String, bool) {
    let mut address = Labels::from([(String::new(), kind.key.to_owned())]);
    // Pushover's `url` is a link in the message.
    let is_address =
        |key: &str| ADDRESS_KEYS.contains(&key) && (kind.key, key) != ("pushover_configs", "url");
    for param in kind.params().filter(|param| is_address(param.key.name)) {
        // Use a file's name as written instead of its content, so that nodes agree and secrets can be rotated.
        let (key, written) = (param.key, param.raw(table));
        let global = || match decoder.globals.get(key.global?)? {
            Setting::Plain(value) => Some(value.clone()),
            Setting::Secret(text) => Some(Value::from(text.expose())),
            _ => None,
        };
        address.extend(
            written.cloned().or_else(global).map(|value| (key.name.to_owned(), value.to_string())),
        );
    }
    (digest(&format!("{address:?}")), address.values().any(|value| value.contains("{{")))
}
