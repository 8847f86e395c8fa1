//! Decodes objects that may have unreadable fields.
//!
//! Invariant: such a field costs only its own object, which stays cached and records the field and the error.

use model::{HealthStatus, Millis, observation::Fault};
use serde_json::{Value, json};

use crate::{Kind, Object};

/// Decodes as much of an object as possible; `None` if it has no name.
pub(crate) fn decode<K: Kind>(mut manifest: Value) -> Option<Object<K>> {
    // Through text, so that this rare path compiles no decoder of its own for each kind.
    let read = |manifest: &Value| serde_json::from_str::<Object<K>>(&manifest.to_string()).ok();
    manifest["metadata"]["name"].as_str()?;
    if let Some(object) = read(&manifest) {
        return Some(object);
    }
    remove_nulls(&mut manifest);
    let Some(error) = error_with_path::<K>(&manifest) else { return read(&manifest) };
    // The remaining parts still connect the object to its owner, node or Service.
    let (metadata, spec) = (&manifest["metadata"], &manifest["spec"]);
    let identity = ["name", "namespace", "uid", "resourceVersion"].into_iter();
    let identity: Value =
        identity.filter_map(|key| Some((key, metadata.get(key)?.as_str()?))).collect();
    let mut object = read(&json!({"metadata": metadata, "spec": spec}))
        .or_else(|| read(&json!({"metadata": metadata})))
        .or_else(|| read(&json!({"metadata": identity})))?;
    object.unreadable = Some(error.into());
    Some(object)
}

impl<K: Kind> Object<K> {
    /// Returns the fault that makes the object UNKNOWN if it is unreadable.
    pub(crate) fn unreadable_fault(&self) -> Option<Fault> {
        let (kind, error) = (K::API_RESOURCE.kind, self.unreadable.as_ref()?);
        let reason = format!("{kind} {} cannot be read: {error}", self.name.short());
        Some(Fault::new("unreadable", reason).then(Millis(0), HealthStatus::Unknown))
    }
}

/// Kubernetes treats a `null` field as absent.
pub(crate) fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

/// Returns the decoding error, if any, after the path of its field. serde reports only a line, so the path is taken
/// from the keys that enclose that line in the indented text.
fn error_with_path<K: Kind>(manifest: &Value) -> Option<String> {
    let text = format!("{manifest:#}");
    let error = serde_json::from_str::<Object<K>>(&text).err()?;
    let mut keys: Vec<Option<&str>> = Vec::new();
    for line in text.lines().take(error.line()) {
        let content = line.trim_start();
        if !content.starts_with(['}', ']']) {
            keys.truncate((line.len() - content.len()) / 2);
            keys.push(content.split_once("\": ").map(|(key, _)| key.trim_start_matches('"')));
        }
    }
    let path: Vec<&str> = keys.into_iter().flatten().collect();
    let message = error.to_string();
    let message = message.rsplit_once(" at line ").map_or(&*message, |(message, _)| message);
    Some(format!("{}: {message}", path.join(".")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClusterState, nodes::Node, pods::Pod, testing::now, workloads::StatefulSet};

    fn pod(status: &Value) -> Value {
        let owner = json!({"kind": "StatefulSet", "name": "db", "controller": true});
        json!({"metadata": {"namespace": "web", "name": "db-0", "ownerReferences": [owner]},
            "spec": {"nodeName": "n1", "containers": [{"name": "main"}]}, "status": status})
    }

    #[test]
    fn unreadable_field_is_named_and_does_not_affect_the_workload() {
        let status = json!({"containerStatuses": [{"name": "main", "restartCount": -1}]});
        let pod = decode::<Pod>(pod(&status)).expect("the pod has a name");
        assert_eq!(
            pod.unreadable.as_deref(),
            Some(
                "status.containerStatuses.restartCount: invalid value: integer `-1`, expected u32"
            )
        );
        assert_eq!(pod.node.as_deref(), Some("n1"));
        let set = json!({"metadata": {"namespace": "web", "name": "db"}, "spec": {"replicas": 0}});
        let mut cluster_state = ClusterState::new("prod").with::<StatefulSet>(&set);
        cluster_state.put(pod);
        let set = cluster_state.all::<StatefulSet>().next().expect("it was added");
        assert_eq!(StatefulSet::evaluate(set, &cluster_state, now()).0.faults, []);
    }

    #[test]
    fn null_fields_and_implausible_times_are_absent() {
        for time in [json!("1754-08-30T22:43:41Z"), json!("0001-01-01T00:00:00Z"), json!("")] {
            let running = json!({"name": "main", "state": {"running": {"startedAt": time}}});
            let ready = json!({"type": "Ready", "reason": null, "lastTransitionTime": time});
            let status = json!({"containerStatuses": [running], "conditions": [ready]});
            assert_eq!(decode::<Pod>(pod(&status)).expect("the pod has a name").unreadable, None);
        }
    }

    #[test]
    fn only_the_name_is_required() {
        let odd = json!({"metadata": {"name": "n1", "resourceVersion": "4", "labels": {"a": 1}}});
        let node = decode::<Node>(odd).expect("the node has a name");
        assert_eq!(&*node.version, "4");
        assert!(node.unreadable.is_some_and(|error| error.starts_with("metadata.labels.a: ")));
        assert!([json!(7), json!({})].into_iter().all(|item| decode::<Node>(item).is_none()));
    }
}
