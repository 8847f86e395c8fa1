//! Hides the keys in a node's files before they are stored, and fills them in again from files.
//!
//! Invariant: a hidden value and a path are filled only from the same place: the same key of the object with the same
//! name.

use std::collections::HashMap;

use config::{
    canonical::{digest, is_free_form},
    declared_id, declared_source_id,
};
use model::{
    Kinds,
    decode::child,
    kind::{Key, ValueType},
    redact::{REDACTED, is_secret, origin, redact_configuration},
};
use serde_json::{Map, Value, json};

use crate::{
    included,
    schema::{each_mapping, is_url},
};

/// The keys that name included files, whose content is stored.
pub(crate) const INCLUDING_KEYS: [&str; 5] = [
    "alertmanager_config_file",
    "prometheus_config_file",
    "rule_files",
    "scrape_config_files",
    "templates",
];
/// The keys below which nothing is hidden: the API shows rules and dashboards to every reader.
const PUBLIC_KEYS: [&str; 5] = ["dashboards", "groups", "profiles", "rule_groups", "templates"];

/// Returns a document with `***` in place of credentials.
pub(crate) fn hide(document: &Value, kinds: Kinds) -> Value {
    let mut hidden = document.clone();
    let mut take = |pointer: &'static str| Some((pointer, hidden.pointer_mut(pointer)?.take()));
    let exempt =
        ["/dashboards", "/alerts/rule_groups", "/alerts/receivers", "/alerts/global", "/included"];
    let exempt: Vec<_> = exempt.into_iter().filter_map(&mut take).collect();
    redact_configuration(&mut hidden, kinds);
    for (pointer, value) in exempt {
        *hidden.pointer_mut(pointer).expect("only its value was taken") = value;
    }
    hidden.get_mut("alerts").into_iter().for_each(hide_receivers);
    let Some(files) = hidden.get_mut(included::KEY) else { return hidden };
    files["alerts"]
        .as_object_mut()
        .into_iter()
        .flatten()
        .for_each(|(_, file)| hide_receivers(file));
    for (_, file) in files["history"].as_object_mut().into_iter().flatten() {
        let mut section = json!({"history": file.take()});
        redact_configuration(&mut section, kinds);
        *file = section["history"].take();
        hide_by_name(file);
    }
    hidden
}

fn hide_receivers(section: &mut Value) {
    let receivers = section.get_mut("receivers").and_then(Value::as_array_mut);
    receivers
        .into_iter()
        .flatten()
        .for_each(|receiver| hide_integrations(&pager::RECEIVER, receiver));
    section
        .get_mut("global")
        .into_iter()
        .for_each(|global| hide_integrations(&pager::GLOBAL, global));
    // Alertmanager's own section, which is ignored.
    section.get_mut("tracing").into_iter().for_each(hide_all);
}

/// Hides credentials, the paths of URLs, and custom headers and payloads, each of which can be the key.
fn hide_integrations(keys: &'static [Key], value: &mut Value) {
    each_mapping(keys, value, |mapping| {
        let credentials = mapping.credentials();
        for key in mapping.keys {
            let Some(value) = mapping.values.get_mut(key.name) else { continue };
            let is_custom = matches!(key.value_type, ValueType::Any | ValueType::Map(..))
                || matches!(key.value_type, ValueType::Custom(_))
                    && (value.is_object() || value.is_array());
            match value {
                _ if credentials.contains(&key.name) || is_custom => hide_all(value),
                Value::String(url) if is_url(key) => *url = origin(url),
                Value::String(text) => *text = model::redact::url(text),
                _ => {}
            }
        }
    });
}

fn hide_all(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(hide_all),
        Value::Object(map) => map.values_mut().for_each(hide_all),
        Value::Null | Value::Bool(_) => {}
        _ => *value = REDACTED.into(),
    }
}

/// A `prometheus.yml` can have credentials in sections that are otherwise ignored.
fn hide_by_name(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(hide_by_name),
        Value::Object(map) => {
            for (key, value) in map.iter_mut().filter(|(key, _)| !is_path(key)) {
                if is_secret(key) && (value.is_string() || value.is_number()) {
                    hide_all(value);
                } else {
                    hide_by_name(value);
                }
            }
        }
        _ => {}
    }
}

/// Returns true for a key of the settings that names a file which is read at run time.
pub(crate) fn is_path(key: &str) -> bool {
    (key.ends_with("_file") || ["files", "kubeconfig"].contains(&key))
        && !INCLUDING_KEYS.contains(&key)
}

fn is_placeholder(text: &str) -> bool {
    text == REDACTED || text.contains(REDACTED) && text.contains(['/', '?'])
}

/// Returns a digest of the values that [`hide`] removes.
pub(crate) fn fingerprint(document: &Value, hidden: &Value) -> String {
    fn collect(full: &Value, hidden: &Value, found: &mut Vec<String>) {
        match (full, hidden) {
            (Value::Array(items), Value::Array(others)) => {
                items.iter().zip(others).for_each(|(item, other)| collect(item, other, found));
            }
            (Value::Object(map), Value::Object(_)) => {
                let stored = map.iter().filter(|(key, _)| *key != "actions");
                stored.for_each(|(key, value)| collect(value, &hidden[key], found));
            }
            _ if full != hidden => found.push(full.to_string()),
            _ => {}
        }
    }
    let mut found = Vec::new();
    collect(document, hidden, &mut found);
    digest(found.into())
}

/// Fills the hidden values of `stored` from `files`, and also the paths of its settings. Returns the pointers of those
/// that `files` does not have.
pub(crate) fn fill(stored: &mut Value, files: &Value, kinds: Kinds) -> Vec<String> {
    let mut missing = Vec::new();
    let source = Source { full: files, hidden: &hide(files, kinds) };
    fill_value(stored, source, Place { at: "", has_paths: true }, &mut missing);
    missing
}

#[derive(Clone, Copy)]
struct Source<'a> {
    full: &'a Value,
    hidden: &'a Value,
}

#[derive(Clone, Copy)]
struct Place<'a> {
    at: &'a str,
    /// False within resources, which name the same paths on all nodes, and below users' own names.
    has_paths: bool,
}

fn fill_value(stored: &mut Value, source: Source<'_>, place: Place<'_>, missing: &mut Vec<String>) {
    match stored {
        Value::String(text) if is_placeholder(text) && source.hidden == text.as_str() => {
            stored.clone_from(source.full);
        }
        Value::String(text) if is_placeholder(text) => missing.push(place.at.to_owned()),
        Value::Array(items) => {
            let all = source.full.as_array().into_iter().flatten().enumerate();
            let named: HashMap<_, _> =
                all.filter_map(|(index, item)| Some((identity(place.at, item)?, index))).collect();
            for (index, item) in items.iter_mut().enumerate() {
                let there =
                    identity(place.at, item).map_or(Some(index), |name| named.get(&name).copied());
                let there = there.unwrap_or(usize::MAX);
                let source = Source { full: &source.full[there], hidden: &source.hidden[there] };
                fill_value(
                    item,
                    source,
                    Place { at: &format!("{}/{index}", place.at), ..place },
                    missing,
                );
            }
        }
        Value::Object(map) => {
            let nothing = Source { full: &Value::Null, hidden: &Value::Null };
            let source = if has_other_server(map, source.hidden) { nothing } else { source };
            for (key, value) in map {
                if place.has_paths && PUBLIC_KEYS.contains(&key.as_str()) {
                    continue;
                }
                let at = child(place.at, key);
                let source = Source { full: &source.full[key], hidden: &source.hidden[key] };
                if !(place.has_paths && is_path(key)) || value.is_null() {
                    let ends_paths =
                        is_free_form(key) || ["resources", "sources"].contains(&key.as_str());
                    fill_value(
                        value,
                        source,
                        Place { at: &at, has_paths: place.has_paths && !ends_paths },
                        missing,
                    );
                } else if source.full.is_null() {
                    missing.push(at);
                } else {
                    value.clone_from(source.full);
                }
            }
        }
        _ => {}
    }
}

/// The key of one server must not go to another that has taken its place.
fn has_other_server(stored: &Map<String, Value>, files: &Value) -> bool {
    let server = |address: &Value| {
        let address = address.as_str()?;
        let server = if address.contains("://") { origin(address) } else { address.to_owned() };
        Some(server.trim_end_matches(['*', '/']).to_owned())
    };
    ["address", "api_server", "api_url", "smarthost", "token_url", "url"].into_iter().any(|key| {
        stored
            .get(key)
            .and_then(server)
            .zip(server(&files[key]))
            .is_some_and(|(own, other)| own != other)
    })
}

fn identity(list: &str, item: &Value) -> Option<String> {
    match list {
        "/resources" => declared_id(item).map(|id| id.to_string()),
        "/sources" => declared_source_id(item).map(|id| id.to_string()),
        _ => ["name", "job_name"].iter().find_map(|key| item[key].as_str()).map(str::to_owned),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receiver(name: &str, key: &str) -> Value {
        json!({"name": name, "matchers": ["team=shop"],
            "slack_configs": [{"api_url": format!("https://chat.example/{key}"), "title": "Down"}],
            "webhook_configs": [{"url_file": format!("{name}.url"), "payload": {"to": key},
                "http_config": {"http_headers": {"X-Org": {"values": [key]}}, "basic_auth": {"password": key}}}],
            "telegram_configs": [{"api_url": format!("https://proxy.example/{key}"), "bot_token_secret": "bot"}]})
    }

    fn files(receivers: &[Value]) -> Value {
        let rules = json!({"groups": [{"rules": [{"annotations": {"note": "***/bold/***"}}]}]});
        let job = json!({"job_name": "j", "bearer_token": "k3y", "ec2_sd_configs": [{"secret_key": "k3y"}]});
        json!({"alerts": {"receivers": receivers, "global": {"victorops_api_key": "k3y"}},
            "included": {"alerts": {"/am.yml": {"receivers": receivers}, "/rules.yml": rules},
                "history": {"/p.yml": {"scrape_configs": [job]}}}})
    }

    #[test]
    fn keys_are_hidden_and_filled_by_the_name_of_their_object() {
        let original = files(&[receiver("a", "k3y-a"), receiver("b", "k3y-b")]);
        let mut stored = hide(&original, Kinds::default());
        let text = stored.to_string();
        assert!(!text.contains("k3y"), "{text}");
        assert!(
            ["Down", "team=shop", "\"bot\"", "bold"].iter().all(|part| text.contains(part)),
            "{text}"
        );

        let reordered = files(&[receiver("b", "k3y-b"), receiver("a", "k3y-a")]);
        assert_eq!(fill(&mut stored, &reordered, Kinds::default()), [""; 0]);
        assert_eq!(stored, original);
    }

    #[test]
    fn a_key_is_not_filled_in_for_another_server() {
        let files =
            |url: &str| json!({"history": {"remote_write": [{"url": url, "bearer_token": "k3y"}]}});
        let missing = |url| {
            fill(
                &mut hide(&files("https://a.example/v1"), Kinds::default()),
                &files(url),
                Kinds::default(),
            )
        };
        assert_eq!(missing("https://a.example/v2"), [""; 0]);
        assert_eq!(missing("https://b.example/v1"), ["/history/remote_write/0/bearer_token"]);
    }

    #[test]
    fn the_keys_and_paths_of_a_removed_object_are_missing() {
        let mut stored = hide(&files(&[receiver("a", "k3y-a")]), Kinds::default());
        let missing = fill(&mut stored, &files(&[receiver("b", "k3y-b")]), Kinds::default());
        for key in ["slack_configs/0/api_url", "webhook_configs/0/url_file"] {
            assert!(missing.contains(&format!("/alerts/receivers/0/{key}")), "{missing:?}");
        }
        assert!(!stored.to_string().contains("k3y-b"));
    }
}
