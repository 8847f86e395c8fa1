//! Configuration keys of `limits`.

use model::{
    Millis,
    decode::duration,
    kind::{Findings, Form, Key, Takes, schema::DURATION},
};
use serde_json::{Value, json};

use crate::declared::SELECTOR;

/// Maximum number of limits per source.
pub(crate) const MOST: usize = 100;
const LONGEST: Millis = Millis::from_secs(366 * 86_400);
/// Used in place of a duration to disable a step.
pub(super) const NEVER: &str = "never";

/// All health rules, each as the kind's id prefix and the fault name.
pub(super) const RULES: &[&str] = &[
    "node.ready",
    "node.memory",
    "node.disk",
    "node.pids",
    "node.cordoned",
    "node.leaving",
    "pod.scheduling",
    "pod.image",
    "pod.config",
    "pod.memory",
    "pod.crash",
    "pod.init",
    "pod.ready",
    "pod.deletion",
    "pod.failed",
    "deployment.rollout",
    "deployment.few",
    "deployment.none",
    "deployment.quota",
    "statefulset.few",
    "statefulset.none",
    "daemonset.missing",
    "job.failed",
    "cronjob.failed",
    "cronjob.schedule",
    "service.endpoints",
    "pvc.pending",
    "pvc.lost",
    "pvc.health",
    "pvc.filling",
    "pvc.full",
    "hpa.maximum",
    "hpa.scale",
    "hpa.measure",
    "namespace.terminating",
];
/// The rules that take a percentage.
const FULL: [&str; 2] = ["pvc.filling", "pvc.full"];

/// Schema of one limit.
pub(crate) const LIMIT: Takes = Takes::Object(&[
    Key::new("rule", Takes::OneOf("rule", RULES), "The health rule to override, as KIND.FAULT.")
        .required(),
    Key::new("selector", Takes::Own(&SELECTOR), "Label selector for the objects. Default: all."),
    Key::new(
        "after",
        Takes::Own(&PATIENCE),
        "How long the fault may last before it affects health, such as 1h; \"never\" disables the rule.",
    ),
    Key::new(
        "critical_after",
        Takes::Own(&PATIENCE),
        "How long the fault may last before it is CRITICAL, or \"never\".",
    ),
    Key::new(
        "percent",
        Takes::Whole(1, 100),
        "Volume usage threshold in percent, for pvc.filling and pvc.full.",
    ),
]);

const PATIENCE: Form = Form {
    read: |value| match value.as_str() {
        Some(NEVER) => Ok(NEVER.into()),
        _ => duration(Millis(0), LONGEST)(value).map(|span| json!(span)),
    },
    schema: || json!({"anyOf": [{"const": NEVER}, {"type": "string", "pattern": DURATION}]}),
};

/// Rejects limits that set nothing or name an unknown rule.
pub(crate) fn refuse(limits: &Value, found: &mut Findings) {
    for (n, limit) in limits.as_array().into_iter().flatten().enumerate() {
        let place = format!("limits/{n}");
        let has = |key: &str| limit.get(key).is_some();
        if limit.get("rule").is_some_and(Value::is_null) {
            found.add(&place, format!("valid rules are {}", RULES.join(", ")));
        } else if has("percent") && !FULL.iter().any(|rule| limit["rule"] == *rule) {
            found.add(&place, format!("`percent` applies only to {}", FULL.join(" and ")));
        }
        if !has("after") && !has("critical_after") && !has("percent") {
            found.add(&place, "has no effect; set `after`");
        }
    }
}
