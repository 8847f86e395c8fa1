//! Builders for Kubernetes test objects, and access to their conditions.

use serde_json::{Value, json};

/// The label of live nodes. A node without it, or with another value, stops reporting, as do its pods.
pub const POWERED: (&str, &str) = ("power", "on");
/// An image that can be pulled.
pub const IMAGE: &str = "registry.example/shop:1";
/// An image that cannot be pulled.
pub const MISSING: &str = "registry.example/shop:missing";
/// An image that exits with code 1 when run as a Job.
pub const FAILING: &str = "registry.example/shop:failing";

/// A node with 8 CPUs.
#[must_use]
pub fn node(name: &str) -> Value {
    let (key, value) = POWERED;
    json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {key: value}}})
}

/// A namespace.
#[must_use]
pub fn namespace(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

/// A single-container pod bound to a node.
#[must_use]
pub fn pod(namespace: &str, name: &str, node: &str) -> Value {
    let mut spec = containers(IMAGE);
    spec["nodeName"] = node.into();
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": namespace},
        "spec": spec,
    })
}

/// A Deployment with `replicas` pods.
#[must_use]
pub fn deployment(namespace: &str, name: &str, replicas: u32) -> Value {
    let mut object = workload("Deployment", namespace, name);
    object["spec"]["replicas"] = replicas.into();
    object
}

/// A `StatefulSet` with `replicas` pods, created in parallel.
#[must_use]
pub fn stateful_set(namespace: &str, name: &str, replicas: u32) -> Value {
    let mut object = workload("StatefulSet", namespace, name);
    object["spec"]["replicas"] = replicas.into();
    object["spec"]["serviceName"] = name.into();
    object["spec"]["podManagementPolicy"] = "Parallel".into();
    object
}

/// A Job without retries.
#[must_use]
pub fn job(namespace: &str, name: &str, image: &str) -> Value {
    let mut spec = containers(image);
    spec["restartPolicy"] = "Never".into();
    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"backoffLimit": 0, "template": {"spec": spec}},
    })
}

fn workload(kind: &str, namespace: &str, name: &str) -> Value {
    let labels = json!({"app": name});
    json!({
        "apiVersion": "apps/v1",
        "kind": kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": containers(IMAGE)},
        },
    })
}

/// A pod spec with one container that requests one CPU.
fn containers(image: &str) -> Value {
    let wants = json!({"requests": {"cpu": "1"}});
    json!({"containers": [{"name": "main", "image": image, "resources": wants}]})
}

/// A `ClusterRole` with these rules, and its binding to a group.
pub(super) fn role(group: &str, rules: &Value) -> [Value; 2] {
    let version = "rbac.authorization.k8s.io/v1";
    let (metadata, api) = (json!({"name": group}), "rbac.authorization.k8s.io");
    [
        json!({"apiVersion": version, "kind": "ClusterRole", "metadata": metadata, "rules": rules}),
        json!({
            "apiVersion": version,
            "kind": "ClusterRoleBinding",
            "metadata": metadata,
            "roleRef": {"apiGroup": api, "kind": "ClusterRole", "name": group},
            "subjects": [{"apiGroup": api, "kind": "Group", "name": group}],
        }),
    ]
}

/// Returns an object's condition of the given type, or null.
#[must_use]
pub fn condition<'a>(object: &'a Value, name: &str) -> &'a Value {
    let conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    conditions.into_iter().find(|one| one["type"] == name).unwrap_or(&Value::Null)
}
