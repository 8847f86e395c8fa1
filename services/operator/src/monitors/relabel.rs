//! The relabeling steps that select a monitor's targets, and give them the same labels as the Prometheus Operator does.

use model::decode::word;
use serde_json::{Value, json};

use super::{field, snake_case};
use crate::object::{Kind, Object, items, text};

/// Returns the steps of a `ServiceMonitor` or a `PodMonitor`.
pub(super) fn of_monitor(object: &Object, endpoint: &Value) -> Result<Vec<Value>, String> {
    let (spec, is_service) = (&object.spec, object.kind == Kind::ServiceMonitor);
    let role = if is_service { "service" } else { "pod" };
    let mut steps = selector(role, &spec["selector"])?;
    steps.extend([copy("job", "__tmp_prometheus_job_name"), constant("cluster", &object.cluster)]);
    steps.extend(port(endpoint, is_service).into_iter().flatten());
    if endpoint["filterRunning"] != false {
        steps.push(filter("drop", &[meta("pod_phase")], "Failed|Succeeded"));
    }
    if is_service {
        steps.extend(of_service());
    }
    let names =
        [("namespace", "namespace"), ("pod_name", "pod"), ("pod_container_name", "container")];
    steps.extend(names.map(|(from, to)| copy(&meta(from), to)));
    for (key, role) in [("targetLabels", "service"), ("podTargetLabels", "pod")] {
        let labels = items(&spec[key]).iter().map(text);
        steps.extend(
            labels.map(|name| copy(&meta(&format!("{role}_label_{name}")), &sanitize(name))),
        );
    }
    steps.push(if is_service {
        copy(&meta("service_name"), "job")
    } else {
        constant("job", &format!("{}/{}", object.namespace, object.name))
    });
    steps.extend(
        field(spec, "/jobLabel")
            .map(|name| copy(&meta(&format!("{role}_label_{}", text(name))), "job")),
    );
    steps.extend(custom(&endpoint["relabelings"]));
    Ok(steps)
}

fn port(endpoint: &Value, is_service: bool) -> Option<Vec<Value>> {
    let mut keys = ["/port", "/portNumber", "/targetPort"].into_iter();
    let (key, port) = keys.find_map(|key| Some((key, field(endpoint, key)?)))?;
    let label = match port {
        _ if is_service && key == "/port" => "endpointslice_port_name",
        Value::Number(_) => "pod_container_port_number",
        _ => "pod_container_port_name",
    };
    let port = word(port).unwrap_or_default();
    let mut steps = vec![filter("keep", &[meta(label)], &port)];
    steps.extend((key != "/portNumber").then(|| constant("endpoint", &port)));
    Some(steps)
}

fn of_service() -> [Value; 5] {
    let target = |kind: &str| {
        let sources =
            ["kind", "name"].map(|part| meta(&format!("endpointslice_address_target_{part}")));
        json!({"source_labels": sources, "regex": format!("{kind};(.*)"), "target_label": kind.to_lowercase()})
    };
    // The `relabelings` of most charts are written for the role `endpoints`.
    let aliases = json!({
        "action": "labelmap",
        "regex": "__meta_kubernetes_endpointslice_(?:endpoint_(?:conditions_)?)?(port_.+|address_target_.+|node_name|hostname|ready)",
        "replacement": "__meta_kubernetes_endpoint_$1",
    });
    let name = meta("service_name");
    [
        target("Node"),
        target("Pod"),
        copy(&name, "service"),
        copy(&name, &meta("endpoints_name")),
        aliases,
    ]
}

pub(super) fn of_probe(Object { spec, cluster, .. }: &Object) -> Result<Vec<Value>, String> {
    let prober = field(spec, "/prober/url").ok_or("spec.prober.url is missing")?;
    let mut steps = Vec::from_iter(field(spec, "/jobName").map(|name| constant("job", text(name))));
    steps.push(default_cluster(cluster));
    let targets = if let Some(listed) = field(spec, "/targets/staticConfig") {
        steps.push(copy("__address__", "__param_target"));
        listed
    } else {
        let ingress = field(spec, "/targets/ingress")
            .ok_or("spec.targets: set `staticConfig` or `ingress`")?;
        steps.extend(selector("ingress", &ingress["selector"])?);
        steps.extend([
            json!({"source_labels": [meta("ingress_scheme"), "__address__", meta("ingress_path")],
                "regex": "(.+);(.+);(.+)", "replacement": "${1}://${2}${3}", "target_label": "__param_target"}),
            copy(&meta("namespace"), "namespace"),
            copy(&meta("ingress_name"), "ingress"),
            copy("__address__", "__tmp_ingress_address"),
        ]);
        ingress
    };
    steps.extend([copy("__param_target", "instance"), constant("__address__", text(prober))]);
    steps.extend(custom(&targets["relabelingConfigs"]));
    Ok(steps)
}

pub(super) fn of_scrape_config(Object { spec, cluster, .. }: &Object) -> Vec<Value> {
    let mut steps = vec![copy("job", "__tmp_prometheus_job_name")];
    steps.extend(field(spec, "/jobName").map(|name| constant("job", text(name))));
    steps.push(default_cluster(cluster));
    steps.extend(custom(&spec["relabelings"]));
    steps
}

/// Sets `cluster`, unless a static target has it.
fn default_cluster(cluster: &str) -> Value {
    json!({"source_labels": ["cluster"], "regex": "", "target_label": "cluster", "replacement": cluster})
}

/// Targets have the `cluster` label of the source's `kube_*` series. As with an external label, a sample's own wins.
pub(super) fn of_samples(endpoint: &Value) -> Value {
    let restore = [
        copy("exported_cluster", "cluster"),
        json!({"action": "labeldrop", "regex": "exported_cluster"}),
    ];
    restore.into_iter().chain(custom(&endpoint["metricRelabelings"])).collect()
}

/// Converts the author's own steps. Only an empty replacement or separator differs from an absent one.
fn custom(steps: &Value) -> impl Iterator<Item = Value> {
    items(steps).iter().map(|step| {
        let fields = step.as_object().into_iter().flatten();
        let set = fields.filter(|(key, value)| {
            *value != "" || ["replacement", "separator"].contains(&key.as_str())
        });
        set.map(|(key, value)| (snake_case(key), value.clone())).collect()
    })
}

fn selector(role: &str, selector: &Value) -> Result<Vec<Value>, String> {
    let step = |action: &str, key: &str, values: &str| {
        let sources = ["label", "labelpresent"].map(|part| meta(&format!("{role}_{part}_{key}")));
        filter(action, &sources, &format!("({values});true"))
    };
    let escape = |value: &Value| regex::escape(text(value));
    let labels = selector["matchLabels"].as_object().into_iter().flatten();
    let mut steps: Vec<_> = labels.map(|(key, value)| step("keep", key, &escape(value))).collect();
    for expression in items(&selector["matchExpressions"]) {
        let values = items(&expression["values"]).iter().map(escape).collect::<Vec<_>>().join("|");
        let (action, values) = match text(&expression["operator"]) {
            "In" => ("keep", &*values),
            "NotIn" => ("drop", &*values),
            "Exists" => ("keep", ".*"),
            "DoesNotExist" => ("drop", ".*"),
            other => {
                return Err(format!(
                    "selector: expected In, NotIn, Exists or DoesNotExist, found `{other:.40}`"
                ));
            }
        };
        steps.push(step(action, text(&expression["key"]), values));
    }
    Ok(steps)
}

fn filter(action: &str, sources: &[String], regex: &str) -> Value {
    json!({"action": action, "source_labels": sources, "regex": regex})
}

/// Copies a label, unless it is empty.
fn copy(from: &str, to: &str) -> Value {
    json!({"source_labels": [from], "regex": "(.+)", "target_label": to})
}

fn constant(label: &str, value: &str) -> Value {
    json!({"target_label": label, "replacement": value})
}

fn meta(name: &str) -> String {
    format!("__meta_kubernetes_{}", sanitize(name))
}

fn sanitize(name: &str) -> String {
    name.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
}
