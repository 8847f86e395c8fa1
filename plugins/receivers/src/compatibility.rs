//! The keys of Alertmanager that have no effect here.
//!
//! Invariant: a key rejects its file only if ignoring it would lose notifications.

use model::kind::{CustomType, Key, Table, ValueType};
use serde_json::{Value, json};

/// The description of an ignored key.
pub(crate) const IGNORED: &str = "Accepted for compatibility with Alertmanager, and ignored.";

const NO_CRAM_MD5: &str = "CRAM-MD5 is not supported; use `auth_password` or `oauth2`";
const NEW_MESSAGES: &str = "each notification is a new message";

/// Rows of a kind, its ignored key, and what happens instead.
const OF_INTEGRATIONS: [(&str, &str, &str); 5] = [
    ("email_configs", "auth_secret", NO_CRAM_MD5),
    ("email_configs", "auth_secret_file", NO_CRAM_MD5),
    ("rocketchat_configs", "link_names", "Rocket.Chat always links names"),
    ("slack_configs", "update_message", NEW_MESSAGES),
    ("slack_configs", "post_updates_to_thread", NEW_MESSAGES),
];

/// Keys of `global` that a file may have although no receiver uses them. Older Helm charts wrote those of HipChat.
const OF_GLOBAL: [&str; 9] = [
    "hipchat_api_url",
    "hipchat_auth_token",
    "hipchat_url",
    "smtp_auth_secret",
    "smtp_auth_secret_file",
    "wechat_api_corp_id",
    "wechat_api_secret",
    "wechat_api_secret_file",
    "wechat_api_url",
];

/// The integrations that are not built in.
pub(crate) const UNSUPPORTED: [Key; 3] = [
    Key::new("msteams_configs", ValueType::Custom(&OLD_TEAMS), "Use `msteamsv2_configs`."),
    Key::new("sns_configs", ValueType::Custom(&SNS), "Use `alerts.alertmanagers`."),
    Key::new(
        "wechat_configs",
        ValueType::Custom(&WECHAT),
        "Use `webhook_configs` with `payload`, or `alerts.alertmanagers`.",
    ),
];

const OLD_TEAMS: CustomType = CustomType {
    read: |value| {
        reject(value, "create a workflow in Teams, and use its URL in `msteamsv2_configs`")
    },
    schema: unsupported_schema,
};
const SNS: CustomType = CustomType {
    read: |value| {
        reject(
            value,
            "forward alerts to an Alertmanager in `alerts.alertmanagers`, or use `twilio_configs` for SMS",
        )
    },
    schema: unsupported_schema,
};
const WECHAT: CustomType = CustomType {
    read: |value| {
        reject(
            value,
            "post to a group's bot with `webhook_configs` and a `payload`, or forward alerts to an Alertmanager in `alerts.alertmanagers`",
        )
    },
    schema: unsupported_schema,
};

fn reject(value: &Value, remedy: &str) -> Result<Value, String> {
    if value.as_array().is_some_and(Vec::is_empty) {
        return Ok(value.clone());
    }
    Err(format!("this kind of receiver is not built in; {remedy}"))
}

fn unsupported_schema() -> Value {
    json!({"title": "unsupported", "type": "array", "maxItems": 0})
}

fn ignored(name: &'static str) -> Key {
    Key::new(name, ValueType::Any, IGNORED).secret()
}

/// Returns the ignored keys of a kind.
pub(crate) fn keys_of(kind: &str) -> Vec<Key> {
    let rows = OF_INTEGRATIONS.into_iter().filter(|(of, ..)| *of == kind);
    rows.map(|(_, name, _)| ignored(name)).collect()
}

/// Returns the ignored keys of `global`.
pub(crate) fn global_keys() -> [Key; 9] {
    OF_GLOBAL.map(ignored)
}

/// Warns about each ignored key that an integration turns on.
pub(crate) fn warn(table: &Table<'_>, kind: &str) {
    for (_, name, instead) in OF_INTEGRATIONS.into_iter().filter(|(of, ..)| *of == kind) {
        if table.raw(name).is_some_and(|value| *value != false && *value != "") {
            table.warn(name, format!("it has no effect: {instead}"));
        }
    }
}
