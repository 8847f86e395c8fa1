//! The configuration keys that the sink and the source share. They decode to [`crate::Settings`].

use model::kind::{CustomType, FileContent, Key, KeyProblems, ValueType};
use serde_json::{Map, Value, json};

use crate::Mechanism;

/// Kafka's limit for the name of a topic, in bytes.
const MAX_TOPIC_BYTES: usize = 249;

/// The `brokers` key.
pub const BROKERS: Key = Key::new(
    "brokers",
    ValueType::List(32, &ValueType::Address),
    "Bootstrap brokers, each as HOST:PORT. The node must also reach the addresses that they advertise.",
)
.required();

/// The `tls` key.
pub const TLS: Key =
    Key::new("tls", ValueType::Shorthand(TLS_KEYS), "Use TLS: `true`, or the certificates for it.");

/// The `sasl` key.
pub const SASL: Key = Key::new("sasl", ValueType::Object(SASL_KEYS), "Authenticate with SASL.");

/// The type of a key that names a topic.
pub const TOPIC_NAME: ValueType = ValueType::Custom(&CustomType {
    read: |value| check_topic(value.as_str().unwrap_or_default()).map(|()| value.clone()),
    schema: || json!({"type": "string", "pattern": "^[A-Za-z0-9._-]+$", "maxLength": MAX_TOPIC_BYTES}),
});

const TLS_KEYS: &[Key] = &[
    Key::new("enabled", ValueType::Bool, "Use TLS; true if absent."),
    Key::new(
        "ca_file",
        ValueType::File(FileContent::Certificates),
        "CA certificates to trust instead of the system's, as PEM.",
    ),
    Key::new(
        "cert_file",
        ValueType::File(FileContent::Certificates),
        "The node's certificate, as PEM.",
    ),
    Key::new("key_file", ValueType::File(FileContent::PrivateKey), "Its private key, as PEM."),
    Key::new("ca_secret", ValueType::Secret, "The secret to use instead of `ca_file`."),
    Key::new("cert_secret", ValueType::Secret, "The secret to use instead of `cert_file`."),
    Key::new("key_secret", ValueType::Secret, "The secret to use instead of `key_file`."),
];

const SASL_KEYS: &[Key] = &[
    Key::new(
        "mechanism",
        ValueType::OneOf("mechanism", &Mechanism::NAMES),
        "The mechanism. Without `tls`, `plain` sends the password in clear text.",
    )
    .required(),
    Key::new("user", ValueType::Text(256), "The user to log in as.").required(),
    Key::new(
        "password_file",
        ValueType::File(FileContent::Anything),
        "A file that contains the password. It is read for each connection.",
    ),
    Key::new("password_secret", ValueType::Secret, "The entry of `secrets:` with the password."),
];

/// Rejects combinations of these keys that conflict.
pub fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
    if let Some(Value::Object(tls)) = document.get("tls") {
        for name in ["ca", "cert", "key"] {
            let (file, secret) = (format!("{name}_file"), format!("{name}_secret"));
            if tls.contains_key(&file) && tls.contains_key(&secret) {
                found.add(&format!("tls/{secret}"), format!("set this or `{file}`, not both"));
            }
        }
        let has_cert = tls.contains_key("cert_file") || tls.contains_key("cert_secret");
        let has_key = tls.contains_key("key_file") || tls.contains_key("key_secret");
        if has_cert != has_key {
            found.add(
                "tls",
                "set both `cert_file` and `key_file`, or neither; each may be a `_secret` instead",
            );
        }
        if tls.get("enabled") == Some(&Value::Bool(false)) && tls.len() > 1 {
            found.add("tls/enabled", "the certificates have no effect without TLS; remove them");
        }
    }
    if let Some(Value::Object(sasl)) = document.get("sasl")
        && sasl.contains_key("password_file") == sasl.contains_key("password_secret")
    {
        found.add("sasl", "set either `password_file` or `password_secret`");
    }
}

/// Validates the name of a topic.
///
/// # Errors
///
/// Kafka would reject the name.
pub fn check_topic(name: &str) -> Result<(), String> {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    if name.chars().all(is_legal)
        && name.len() <= MAX_TOPIC_BYTES
        && !["", ".", ".."].contains(&name)
    {
        return Ok(());
    }
    Err(format!("expected a topic name of 1 to {MAX_TOPIC_BYTES} letters, digits, `.`, `_` or `-`"))
}
