//! Adapts the values of a `prometheus.yml` to the declared keys.
//!
//! Invariant: a key of Prometheus that is not declared gets a warning if it cannot change results, and an error if it
//! can. No list item moves, so every problem keeps its line.

use model::{
    decode::{Problems, child},
    kind::{Key, ValueType},
};
use serde_json::Value;

/// A declared key that identifies the mappings that a row applies to, keys separated by spaces, and the explanation.
type Row = (&'static str, &'static str, &'static str);

/// Keys that do not affect samples or alerts.
const IGNORED: &[Row] = &[
    ("rule_files", "runtime", "it tunes the Go runtime"),
    ("rule_files", "tracing", "no traces are exported"),
    ("rule_files", "remote_read", "copy older samples with `bellwether history import`"),
    ("scrape_interval", "query_log_file", "queries are not logged"),
    ("scrape_interval", "scrape_failure_log_file", "failed scrapes are in the node's log"),
    ("scrape_interval", "keep_dropped_targets", "dropped targets are not listed"),
    ("tsdb", "exemplars", "the memory for exemplars has a fixed limit"),
    (
        "out_of_order_time_window",
        "chunk_encoding stale_series_compaction_threshold",
        "it tunes the storage of Prometheus",
    ),
    ("size", "percentage", "set the maximum disk space in `history.disk`"),
    ("remote_timeout", "metadata_config send_exemplars", "only samples are sent"),
    ("remote_timeout", "protobuf_message", "requests use remote write 1.0"),
    ("remote_timeout", "round_robin_dns", "the addresses of a host are tried in order"),
    ("remote_timeout", "failed_request_logging", "failed requests are in the node's log"),
    (
        "sample_age_limit",
        "capacity min_shards max_shards max_samples_per_send batch_send_deadline min_backoff \
         max_backoff max_retries retry_on_http_429",
        "samples are queued on disk, up to `history.queue`, and failed requests are retried",
    ),
    ("path_prefix", "api_version", "alerts are sent to version 2 of the API"),
];

/// Keys that change results, and are not supported.
const UNSUPPORTED: &[Row] = &[
    ("scrape_interval", "convert_classic_histograms_to_nhcb", "classic histograms stay classic"),
    ("tls_config", "sigv4 azuread google_iam", "send the requests through a signing proxy"),
    ("api_server", "kubeconfig_file", "set `api_server`, `authorization` and `tls_config`"),
    ("namespace", "deployment job cronjob", "use `__meta_kubernetes_pod_controller_name`"),
    ("password_file", "username_ref password_ref", "use a file"),
    ("credentials_file", "credentials_ref", "use a file"),
    ("client_id", "client_secret_ref client_certificate_key_ref", "use a file"),
    (
        "client_id",
        "grant_type client_certificate_key client_certificate_key_file client_certificate_key_id \
         signature_algorithm iss audience claims",
        "only the client credentials grant is",
    ),
    ("ca_file", "ca_ref cert_ref key_ref", "use a file"),
    (
        "promote_resource_attributes",
        "convert_histograms_to_nhcb",
        "histograms with explicit buckets are stored as classic histograms",
    ),
    (
        "role_arn",
        "proxy_url no_proxy proxy_connect_header proxy_from_environment tls_config",
        "requests to AWS use the node's HTTPS_PROXY and the system's CA certificates",
    ),
];

/// Keys of Prometheus 2, with their present names.
const RENAMED: &[(&str, &str)] =
    &[("scrape_classic_histograms", "always_scrape_classic_histograms")];

const OTHER_DISCOVERY: &str = "add a source for these targets and select them with \
    `resource_sd_configs`, or list them with `file_sd_configs`, `http_sd_configs` or `dns_sd_configs`";
const RECENT_READS: &str = "to serve all queries from that server, set `history.read_url`";

/// Undeclared keys with the value that describes what happens here anyway.
const IMPLIED: &[(&str, &str)] = &[
    ("api_version", "v2"),
    ("grant_type", "client_credentials"),
    ("protobuf_message", "prometheus.WriteRequest"),
    ("retry_on_http_429", "true"),
    ("follow_redirects", "true"),
    ("enable_http2", "true"),
    ("proxy_from_environment", "true"),
    ("label_name_underscore_sanitization", "true"),
    ("label_name_preserve_multiple_underscores", "true"),
];

/// Adapts a mapping. Keys that Prometheus does not have either are left for the decoder to report.
pub(super) fn adapt(keys: &[Key], value: &mut Value, pointer: &str, problems: &Problems) {
    let Some(map) = value.as_object_mut() else { return };
    for (old, new) in RENAMED {
        if keys.iter().any(|key| key.name == *new)
            && let Some(written) = map.remove(*old)
        {
            map.entry(*new).or_insert(written);
        }
    }
    map.retain(|name, value| {
        let at = child(pointer, name);
        match keys.iter().find(|key| key.name == name) {
            Some(key) => adapt_value(name, &key.value_type, value, &at, problems),
            None => !report(keys, name, value, &at, problems),
        }
    });
}

/// Converts a value as Prometheus's YAML parser does. Returns false if it means that the key is not set.
fn adapt_value(
    name: &str,
    value_type: &ValueType,
    value: &mut Value,
    at: &str,
    problems: &Problems,
) -> bool {
    match value_type {
        ValueType::Object(keys) => adapt(keys, value, at, problems),
        ValueType::List(_, item) => {
            for (index, value) in value.as_array_mut().into_iter().flatten().enumerate() {
                adapt_value("", item, value, &format!("{at}/{index}"), problems);
            }
        }
        ValueType::Bool => {
            if let Some(flag) = value.as_str().and_then(yaml_1_1_boolean) {
                *value = flag.into();
            }
        }
        ValueType::Duration(..) | ValueType::Size(..) | ValueType::Integer(..) => {
            return !is_unset(value);
        }
        ValueType::OneOf(_, choices) => {
            let written = value.as_str().unwrap_or_default();
            match choices.iter().find(|choice| choice.eq_ignore_ascii_case(written)) {
                Some(choice) => *value = (*choice).into(),
                None => return *value != "",
            }
        }
        ValueType::Text(_) if value.is_number() || value.is_boolean() => {
            *value = value.to_string().into();
        }
        // The default of these keys is not the empty string.
        _ if ["replacement", "separator"].contains(&name) && value.is_null() => *value = "".into(),
        _ if ["replacement", "separator", "regex"].contains(&name) => {}
        _ => return *value != "",
    }
    true
}

fn yaml_1_1_boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "y" | "yes" | "on" | "true" => Some(true),
        "n" | "no" | "off" | "false" => Some(false),
        _ => None,
    }
}

/// True for the zero values of Go. An empty mapping is a setting, as in `sigv4: {}`.
fn is_unset(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Number(number) => number.as_u64() == Some(0),
        Value::String(text) => text.is_empty() || text.trim_end_matches(char::is_alphabetic) == "0",
        Value::Array(items) => items.is_empty(),
        Value::Bool(true) | Value::Object(_) => false,
    }
}

/// Returns the advice for the unsupported keys that a row cannot describe.
fn unsupported_use(keys: &[Key], name: &str, value: &Value) -> Option<&'static str> {
    if name.ends_with("_sd_configs") && keys.iter().any(|key| key.name == "static_configs") {
        return Some(OTHER_DISCOVERY);
    }
    // Without `read_recent`, Prometheus reads only the time before its own samples.
    let reads_recent = |endpoint: &Value| {
        let written = model::decode::word(&endpoint["read_recent"]).unwrap_or_default();
        yaml_1_1_boolean(&written) == Some(true)
    };
    (name == "remote_read" && value.as_array()?.iter().any(reads_recent)).then_some(RECENT_READS)
}

/// Reports an undeclared key. Returns false if it is not known.
fn report(keys: &[Key], name: &str, value: &Value, at: &str, problems: &Problems) -> bool {
    let find = |rows: &[Row]| {
        let applies = |(marker, names, _): &&Row| {
            keys.iter().any(|key| key.name == *marker) && names.split(' ').any(|one| one == name)
        };
        rows.iter().find(applies).map(|row| row.2)
    };
    let written = model::decode::word(value).unwrap_or_default();
    if IMPLIED.iter().any(|(key, implied)| *key == name && *implied == written) {
        return true;
    }
    let unsupported = find(UNSUPPORTED).or_else(|| unsupported_use(keys, name, value));
    match (find(IGNORED), unsupported) {
        (None, None) if IMPLIED.iter().all(|(key, _)| *key != name) => return false,
        (None, None) => problems.report(at, format!("`{name}` is not supported; remove it")),
        _ if is_unset(value) => {}
        (Some(reason), None) => problems.warn(at, format!("`{name}` has no effect: {reason}")),
        (_, Some(advice)) => problems.report(at, format!("`{name}` is not supported; {advice}")),
    }
    true
}
