//! Redacts values that look like secrets. Clients get `***` instead.

use serde_json::Value;

use crate::Kinds;

/// The placeholder for a redacted value.
pub const REDACTED: &str = "***";

/// Substrings of header and parameter names whose values are secrets.
const SECRET_NAME_PARTS: [&str; 9] =
    ["auth", "cookie", "credential", "key", "passw", "secret", "session", "signature", "token"];

/// Returns true if a name suggests a secret, such as `X-Api-Key`.
#[must_use]
pub fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    SECRET_NAME_PARTS.iter().any(|part| name.contains(part)) || name == "sig"
}

/// Returns true for `{{name}}` or `Bearer {{name}}`, which only refer to a value that is known at run time.
fn is_variable(text: &str) -> bool {
    let name = text
        .trim_start_matches("Bearer ")
        .strip_prefix("{{")
        .and_then(|rest| rest.strip_suffix("}}"));
    name.is_some_and(|name| name.trim().chars().all(|c| c.is_ascii_alphanumeric() || c == '_'))
}

/// Redacts the user, the password and secret parameters of a URL.
#[must_use]
pub fn url(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else { return text.to_owned() };
    let authority = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    let (authority, rest) = rest.split_at(authority);
    let host = match authority.rsplit_once('@') {
        Some((_, host)) => format!("{REDACTED}@{host}"),
        None => authority.to_owned(),
    };
    with_query(&format!("{scheme}://{host}{rest}"), is_secret)
}

/// Redacts the values of the query parameters that `hides` selects.
fn with_query(text: &str, hides: fn(&str) -> bool) -> String {
    let Some((path, query)) = text.split_once('?') else { return text.to_owned() };
    let (query, fragment) = query.split_at(query.find('#').unwrap_or(query.len()));
    let parameter = |pair: &str| match pair.split_once('=') {
        Some((name, value)) if hides(name) && !value.is_empty() && !is_variable(value) => {
            format!("{name}={REDACTED}")
        }
        _ => pair.to_owned(),
    };
    let parameters: Vec<String> = query.split('&').map(parameter).collect();
    format!("{path}?{}{fragment}", parameters.join("&"))
}

/// Redacts a configuration: its secrets, the `secrets:` map including its names, and the entries of sections that
/// belong to check kinds.
pub fn redact_configuration(document: &mut Value, kinds: Kinds) {
    if let Value::Object(sections) = document {
        sections.remove("secrets");
        for section in kinds.sections() {
            let entries = sections.get_mut(section.name).and_then(Value::as_object_mut);
            entries.into_iter().flatten().for_each(|(_, entry)| *entry = REDACTED.into());
        }
    }
    for pointer in ["/alerts/heartbeat", "/alerts/alertmanagers"] {
        document.pointer_mut(pointer).into_iter().for_each(redact_peer);
    }
    for pointer in ["/alerts/receivers", "/alerts/global"] {
        document.pointer_mut(pointer).into_iter().for_each(redact_receiver);
    }
    for section in ["history", "tracing"] {
        document.get_mut(section).into_iter().for_each(redact_history);
    }
    // The name of a key's header need not look secret, as with `x-honeycomb-team`.
    let headers = document.pointer_mut("/tracing/headers").and_then(Value::as_object_mut);
    headers.into_iter().flatten().for_each(|(_, value)| redact_values(value));
    let actions = document.get_mut("actions").and_then(Value::as_array_mut).into_iter().flatten();
    actions.filter_map(|action| action.get_mut("webhook")).for_each(redact_webhook);
    redact_document(document);
}

/// Hides the path, the query and all header values of an action's webhook. Each can be the credential.
fn redact_webhook(webhook: &mut Value) {
    webhook.get_mut("url").into_iter().for_each(redact_peer);
    let headers = webhook.get_mut("headers").and_then(Value::as_object_mut);
    headers.into_iter().flatten().for_each(|(_, value)| redact_values(value));
}

/// Hides all values but a few harmless ones, because a topic, a URL or a custom payload can each be the credential.
fn redact_receiver(value: &mut Value) {
    const VISIBLE: [&str; 7] =
        ["name", "to", "from", "smarthost", "channel", "timeout", "resolve_timeout"];
    match value {
        Value::Array(items) => items.iter_mut().for_each(redact_receiver),
        Value::Object(map) => {
            for (key, value) in map {
                let is_visible =
                    key.ends_with("_file") || VISIBLE.contains(&key.trim_start_matches("smtp_"));
                if !(is_visible && value.is_string()) {
                    redact_receiver(value);
                }
            }
        }
        Value::Null | Value::Bool(_) => {}
        _ => *value = REDACTED.into(),
    }
}

/// Hides the credentials of a heartbeat service or an Alertmanager, given as a URL or as `url` with `http_config`.
/// Hosted services put the key into the path, so only the origin is shown.
fn redact_peer(peer: &mut Value) {
    match peer {
        Value::String(text) => *text = origin(text),
        Value::Array(peers) => peers.iter_mut().for_each(redact_peer),
        Value::Object(map) => {
            for (key, value) in map.iter_mut().filter(|(key, _)| !key.ends_with("_file")) {
                let is_credential = is_secret(key) || key == "values";
                if value.is_object() || key.ends_with("url") {
                    redact_peer(value);
                } else if is_credential {
                    redact_values(value);
                }
            }
        }
        _ => {}
    }
}

/// Redacts the path and query of a URL.
#[must_use]
pub fn origin(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else { return REDACTED.to_owned() };
    let (authority, rest) = rest.split_at(rest.find(['/', '\\', '?', '#']).unwrap_or(rest.len()));
    let rest = if rest.len() > 1 { &format!("/{REDACTED}") } else { rest };
    url(&format!("{scheme}://{authority}{rest}"))
}

/// Hides the credentials of remote storage, of scrape jobs and of the collector of traces.
fn redact_history(value: &mut Value) {
    let is_secret_parameter = |name: &str| name.strip_prefix("__param_").is_some_and(is_secret);
    match value {
        Value::Array(items) => items.iter_mut().for_each(redact_history),
        Value::Object(map) => {
            let target = map.get("target_label").and_then(Value::as_str);
            let sets_secret = target.is_some_and(is_secret_parameter);
            for (key, value) in map {
                match (key.as_str(), value) {
                    // Any parameter can be a password: InfluxDB's is `p`.
                    ("url" | "read_url" | "token_url", Value::String(text)) => {
                        *text = with_query(text, |_| true);
                    }
                    // Hosted collectors put the key into the path.
                    ("otlp_url", Value::String(text)) => *text = origin(text),
                    ("metrics_path" | "__metrics_path__", Value::String(text)) => {
                        *text = with_query(text, is_secret);
                    }
                    ("params", Value::Object(params)) => params
                        .iter_mut()
                        .filter(|(name, _)| is_secret(name))
                        .for_each(|(_, values)| redact_values(values)),
                    ("password" | "credentials" | "bearer_token" | "client_secret", value) => {
                        redact_values(value);
                    }
                    ("proxy_connect_header" | "endpoint_params", Value::Object(all)) => {
                        all.values_mut().for_each(redact_values);
                    }
                    ("tls_config", tls) => tls.get_mut("key").into_iter().for_each(redact_values),
                    ("http_headers", headers) => redact_peer(headers),
                    ("replacement", value) if sets_secret => redact_values(value),
                    (label, value) if is_secret_parameter(label) => redact_values(value),
                    (_, value) => redact_history(value),
                }
            }
        }
        _ => {}
    }
}

fn redact_values(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(redact_values),
        Value::Null => {}
        _ => *value = REDACTED.into(),
    }
}

/// Redacts the secrets in a document that contains declarations.
pub(crate) fn redact_document(document: &mut Value) {
    match document {
        Value::Object(map) => {
            map.get_mut("headers").into_iter().for_each(redact_headers);
            map.values_mut().for_each(redact_document);
        }
        Value::Array(values) => values.iter_mut().for_each(redact_document),
        Value::String(text) if text.contains("://") => *text = url(text),
        _ => {}
    }
}

pub(crate) fn redact_headers(headers: &mut Value) {
    let headers = headers.as_object_mut().into_iter().flatten();
    // A reference to an entry of `secrets:` reveals nothing.
    for (_, value) in headers.filter(|(name, value)| {
        is_secret(name)
            && (value.as_str().is_some_and(|text| !is_variable(text)) || value.is_number())
    }) {
        *value = REDACTED.into();
    }
}

/// Returns true if a URL contains a placeholder from [`url`].
pub(crate) fn is_redacted_url(text: &str) -> bool {
    let query = text.split_once('?').map_or("", |(_, query)| query);
    let query = query.split('#').next().unwrap_or_default();
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    pairs.into_iter().any(|(name, value)| is_secret(name) && value == REDACTED)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_that_look_like_secrets_are_redacted() {
        let displayed = url("https://shop.example/a?page=1&api_key=k3y#top");
        assert_eq!(displayed, "https://shop.example/a?page=1&api_key=***#top");
        assert!(is_redacted_url(&displayed) && !is_redacted_url("https://shop.example/?page=***"));
        let mut document = json!({"templates": {"web": {"check": {"http": {"headers": {"X-Token": "k3y"}}}}},
            "actions": [{"webhook": {"url": "https://ci.example/k3y?p=k3y", "headers": {"X-Team": "k3y"}}}],
            "sinks": [{"pulsar": {"url": "pulsar://me:k3y@broker:6650"}}], "secrets": {"k3y": {"file": "a"}}});
        redact_configuration(&mut document, Kinds::default());
        assert!(!document.to_string().contains("k3y"), "{document}");
    }

    #[test]
    fn credentials_of_alerting_and_of_the_history_are_hidden() {
        let access = json!({"basic_auth": {"username": "ann", "password": 3_141}, "bearer_token": "k3y",
            "authorization": {"type": "Bearer", "credentials": "k3y", "credentials_file": "token.txt"},
            "http_headers": {"X-Org": {"values": ["k3y"], "secrets": ["k3y"]}}, "proxy_url": "http://a:k3y@proxy"});
        let job = json!({"job_name": "vault", "metrics_path": "/m?token=k3y",
            "params": {"token": ["k3y"], "format": ["text"]},
            "static_configs": [{"labels": {"__param_api_key": "k3y"}}],
            "relabel_configs": [{"target_label": "__param_auth", "replacement": "k3y"}]});
        let mut document = json!({
            "alerts": {"heartbeat": {"url": "https://beat.example/k3y", "interval": "1m", "http_config": access},
                "alertmanagers": ["http://am:9093/", "https://oncall.example/v1/k3y/", "http:am/k3y",
                    {"url": "https://am.example?id=k3y", "http_config": access}],
                "external_url": "https://watch.example/ops", "external_labels": {"key": "blue"}},
            "history": {"read_url": "http://influx/read?p=k3y", "scrape_configs": [job],
                "remote_write": [{"url": "http://influx/write?p=k3y", "headers": {"X-Api-Key": 3_141}}, access,
                    {"oauth2": {"client_secret": "k3y", "endpoint_params": {"assertion": "k3y"}},
                        "tls_config": {"key": "k3y"}, "proxy_connect_header": {"X-Pass": ["k3y"]}}]}});
        redact_configuration(&mut document, Kinds::default());
        let displayed = document.to_string();
        assert!(!displayed.contains("k3y") && !displayed.contains("3141"), "{displayed}");
        for retained in [
            "https://beat.example/***",
            "\"http://am:9093/\"",
            "influx/write?p=***",
            "example/ops",
            "token.txt",
            "ann",
            "1m",
            "blue",
            "text",
        ] {
            assert!(displayed.contains(retained), "{retained}: {displayed}");
        }
        // `config diff` hides the node's response a second time.
        redact_configuration(&mut document, Kinds::default());
        assert_eq!(document.to_string(), displayed);
    }
}
