//! The JSON Schema of the section, for editors.

use model::kind::schema::{DURATION, SIZE, object};
use serde_json::{Value, json};

use crate::scrape::relabel::Action;

fn of(kind: &str, about: &str) -> Value {
    json!({"description": about, "type": kind})
}

fn span(about: &str, default: &str) -> Value {
    json!({"description": about, "type": "string", "pattern": DURATION, "default": default})
}

fn size(about: &str) -> Value {
    json!({"description": about, "type": ["string", "integer"], "pattern": SIZE})
}

fn word(about: &str) -> Value {
    json!({"description": about, "type": ["string", "number", "boolean"]})
}

fn list(item: &Value) -> Value {
    json!({"description": item["description"], "type": ["array", "null"], "items": item})
}

/// These keys, and those of credentials.
fn with_access(about: &str, required: &[&str], mut keys: Value) -> Value {
    let token = of("string", "A file with a token, read for each request.");
    keys["authorization"] = object(
        "A bearer token.",
        &[],
        json!({"credentials_file": token, "type": {"description": "Its scheme.", "enum": ["Bearer"]}}),
    );
    keys["bearer_token_file"] = token;
    keys["basic_auth"] = object(
        "A user and a password.",
        &["username", "password_file"],
        json!({"username": of("string", "The user."), "password_file": of("string", "A file with the password.")}),
    );
    keys["tls_config"] = object(
        "Whom to trust.",
        &[],
        json!({
            "ca_file": of("string", "Authorities to trust in place of the system's."),
            "insecure_skip_verify": of("boolean", "Whether any certificate will do."),
        }),
    );
    keys["headers"] = of("object", "More headers, such as X-Scope-OrgID.");
    object(about, required, keys)
}

fn relabel(about: &str) -> Value {
    list(&object(
        about,
        &[],
        json!({
            "action": {"description": "What the step does.", "enum": Action::ALL.map(|(name, _)| name), "default": "replace"},
            "source_labels": list(&word("Labels whose values are joined.")),
            "separator": word("What joins them."),
            "regex": word("What they must match."),
            "target_label": of("string", "The label that is set."),
            "replacement": word("Its value."),
            "modulus": of("integer", "For hashmod."),
        }),
    ))
}

fn job() -> Value {
    with_access(
        "Targets that are scraped alike.",
        &["job_name"],
        json!({
            "job_name": of("string", "The label job."),
            "scrape_interval": span("How often.", "1m"),
            "scrape_timeout": span("How long a target may take.", "10s"),
            "scheme": {"description": "How it is reached.", "enum": ["http", "https"], "default": "http"},
            "metrics_path": of("string", "Where its page is; /metrics if absent."),
            "params": of("object", "Parameters of the URL, each with a list of values."),
            "honor_labels": of("boolean", "Whether the labels of the page win over those of the target."),
            "honor_timestamps": of("boolean", "Whether times on the page count."),
            "sample_limit": of("integer", "A scrape with more samples fails."),
            "static_configs": list(&object("Targets by their addresses.", &[], json!({
                "targets": list(&word("A host and a port.")), "labels": of("object", "Their labels."),
            }))),
            "file_sd_configs": list(&object("Targets from files.", &["files"], json!({
                "files": list(&word("A path of JSON or YAML, which may have wildcards.")),
            }))),
            "dns_sd_configs": list(&object("Targets from DNS.", &["names"], json!({
                "names": list(&word("A full name.")),
                "type": {"description": "Its records.", "enum": ["SRV", "A", "AAAA"], "default": "SRV"},
                "port": of("integer", "The port of its addresses."),
            }))),
            "kubernetes_sd_configs": list(&with_access("Targets from Kubernetes.", &["role"], json!({
                "role": {"description": "What is listed.", "enum": ["pod"]},
                "api_server": of("string", "Its URL; if absent, the cluster that the node runs in."),
                "namespaces": object("Where to look.", &[], json!({"names": list(&word("A namespace."))})),
                "annotated": of("boolean", "Whether prometheus.io/scrape, port, path and scheme choose the targets."),
            }))),
            "relabel_configs": relabel("A step that changes or drops targets."),
            "metric_relabel_configs": relabel("A step that changes or drops samples."),
        }),
    )
}

/// The schema of `history`.
#[must_use]
pub fn schema() -> Value {
    let url = of("string", "Its URL.");
    object(
        "Samples: how they are kept, scraped and sent on. It is the same on all nodes.",
        &[],
        json!({
            "retention": span("For how long samples are kept.", "30d"),
            "disk": size("The most that their files take; 20GiB if absent."),
            "memory": size("The most memory for series and queries; if absent, a quarter of the node's."),
            "queue": size("The most that waits on disk for remote write; 20GiB if absent."),
            "late": span("How old a sample may be when it comes.", "3h"),
            "rollups": list(&object("Thins out old samples.", &["after", "every"], json!({
                "after": span("From which age.", "7d"), "every": span("To which window.", "5m"),
            }))),
            "limits": object("The most values of a label within one metric.", &[], json!({
                "label_values": of("integer", "For any label; 50,000 if absent."), "labels": of("object", "For labels by name."),
            })),
            "read_url": {"description": "A server with Prometheus's API that answers queries in place of this node.",
                "anyOf": [url, with_access("The same with credentials.", &["url"], json!({"url": url}))]},
            "remote_write": list(&with_access("A receiver of all samples.", &["url"], json!({
                "url": url,
                "name": of("string", "Keeps its place in the queue if the URL changes."),
                "write_relabel_configs": relabel("A step that changes or drops samples."),
            }))),
            "scrape_configs": list(&job()),
        }),
    )
}
