//! Describes each kind's keys for clients that build a receiver, such as the dashboard's form.

use model::{
    kind::{Key, ValueType, schema::of_value},
    redact::is_secret,
};

use crate::{RECEIVER, compatibility::IGNORED, kinds::KINDS};

/// The inputs of one kind of integration.
#[derive(Debug)]
pub struct Form {
    /// Such as `slack`.
    pub kind: &'static str,
    /// One-sentence description.
    pub about: &'static str,
    /// At least one key of each list must be set.
    pub required: &'static [&'static [&'static str]],
    /// All keys except those that name a file or a secret, or are ignored.
    pub fields: Vec<Field>,
}

/// One input.
#[derive(Debug)]
pub struct Field {
    /// Such as `http_config.bearer_token`.
    pub path: String,
    /// The declaration.
    pub key: Key,
    /// `text`, `secret`, `boolean` or `json`.
    pub input: &'static str,
}

/// Returns the form of each built-in kind.
#[must_use]
pub fn forms() -> Vec<Form> {
    let forms = KINDS.iter().filter_map(|kind| {
        let keys = RECEIVER.iter().find(|key| key.name == kind.key)?.value_type.keys();
        Some(Form {
            kind: kind.key.trim_end_matches("_configs"),
            about: kind.about,
            required: kind.required,
            fields: fields(keys, ""),
        })
    });
    forms.collect()
}

fn fields(keys: &[Key], prefix: &str) -> Vec<Field> {
    let of_key = |key: &Key| {
        let path = format!("{prefix}{}", key.name);
        match key.value_type {
            ValueType::Object(inner) | ValueType::Shorthand(inner) => {
                fields(inner, &format!("{path}."))
            }
            _ => vec![Field { path, key: *key, input: input(key) }],
        }
    };
    // `client_secret` is a value, and `client_secret_secret` names a secret for it.
    let is_reference = |key: &Key| {
        let value = key.name.strip_suffix("_secret");
        key.name.ends_with("_file") || keys.iter().any(|other| Some(other.name) == value)
    };
    let inputs = keys.iter().filter(|key| !is_reference(key) && key.about != IGNORED);
    inputs.flat_map(of_key).collect()
}

fn input(key: &Key) -> &'static str {
    let schema = of_value(&key.value_type);
    match schema["type"].as_str().or(schema["type"][0].as_str()) {
        Some("boolean") => "boolean",
        Some("array" | "object") => "json",
        _ if key.name == "token_url" => "text",
        _ if is_secret(key.name.trim_start_matches("auth_")) => "secret",
        _ => "text",
    }
}
