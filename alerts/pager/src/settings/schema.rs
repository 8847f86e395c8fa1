//! The section `alerts` in JSON Schema.

use serde_json::{Value, json};

fn text(description: &str) -> Value {
    json!({"type": "string", "description": description})
}

fn labels(description: &str) -> Value {
    json!({"type": "object", "description": description})
}

fn list(description: &str, required: &[&str], properties: &Value) -> Value {
    json!({"type": "array", "description": description, "items": object(description, required, properties)})
}

fn object(description: &str, required: &[&str], properties: &Value) -> Value {
    json!({"type": "object", "description": description, "required": required, "additionalProperties": false, "properties": properties})
}

/// The schema of `alerts`.
#[must_use]
pub fn schema() -> Value {
    let peer = json!({"url": text("Its address."), "url_file": text("A file with its address."), "http_config": labels("As in Alertmanager.")});
    let mut heartbeat = peer.clone();
    heartbeat["interval"] = text("How often; 1m if absent.");
    let (receiver, local) = (
        text("The name of a receiver."),
        text("A date and time in time_zone, such as 2027-01-04 09:00."),
    );
    let step = json!({"after": text("How long after the first notification."), "notify": text("A receiver or a schedule.")});
    let schedule = json!({
        "name": text("Its name."), "time_zone": text("Such as Europe/Berlin; UTC if absent."), "starts": local,
        "shift": text("How long each is on call; 7d if absent."),
        "rotation": {"type": "array", "description": "Who takes turns.", "items": receiver},
        "overrides": list("Who stands in when.", &["from", "to", "receiver"], &json!({"from": local, "to": local, "receiver": receiver})),
    });
    let objective = json!({
        "name": text("Its name."), "target_percent": {"type": "number", "description": "Such as 99.9."},
        "selector": text("The labels of its resources."), "resource_type": text("The type of its resources."),
        "period": text("What its budget is for: 7d to 93d; 30d if absent."), "labels": labels("Labels of its alerts."),
        "warning_percent": {"type": "number", "description": "How much of the time in WARNING counts as down; 0 if absent."},
    });
    let steps = list("Who is told if nobody has acknowledged.", &["after", "notify"], &step);
    let properties = json!({
        "alertmanager_config_file": text("Routes and receivers, in the form of Alertmanager's configuration."),
        "rule_files": {"type": "array", "description": "Prometheus's rule files.", "items": text("A path, which may have wildcards.")},
        "evaluation_interval": text("How often a group of rules is evaluated that does not say; 1m if absent."),
        "alertmanagers": {"type": "array", "description": "Alertmanagers that are sent all alerts.",
            "items": {"anyOf": [text("Its address."), object("An Alertmanager.", &[], &peer)]}},
        "external_url": text("Where people reach the cluster, for links. The API accepts its host and path."),
        "external_labels": labels("Labels of the alerts of rules, and of all that go to Alertmanagers."),
        "monitoring_labels": labels("Labels of alerts for those who run the monitoring; team: monitoring if absent."),
        "health_for": text("How long a resource must be unwell to alert; 0s if absent."),
        "heartbeat": object("Who is told that alerting works, and pages if that stops.", &[], &heartbeat),
        "fallbacks": list("Who is told while a receiver fails.", &["receiver", "notify"], &json!({"receiver": receiver, "notify": receiver})),
        "escalations": list("Who is told after a receiver.", &["receiver"], &json!({"receiver": receiver, "steps": steps})),
        "schedules": list("Who is on call when.", &["name", "starts", "rotation"], &schedule),
        "objectives": list("Service level objectives.", &["name", "target_percent"], &objective),
    });
    object("Who is told of what.", &[], &properties)
}
