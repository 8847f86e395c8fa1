//! Reads the API server's objects in the simplest way, sharing no code with the product.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use harness::kubernetes::{Api, objects::condition};
use serde_json::Value;

use crate::history::{Object, Objects};

/// Each kind as it appears in API paths and as an id prefix. No other kinds exist here. Nodes must come before pods.
const KINDS: [(&str, &str); 4] =
    [("nodes", "node"), ("namespaces", "namespace"), ("services", "service"), ("pods", "pod")];

/// Reads all objects. `reborn` holds the names that were reused.
pub(super) async fn read(api: &Api, source: &str, reborn: &BTreeSet<String>) -> Result<Objects> {
    let (mut there, mut silent) = (BTreeMap::new(), BTreeSet::new());
    for (path, kind) in KINDS {
        let list = api.get(&format!("/api/v1/{path}")).await?;
        for object in list["items"].as_array().context("not a list")? {
            let metadata = &object["metadata"];
            let name = metadata["name"].as_str().context("an object without a name")?;
            let id = match metadata["namespace"].as_str() {
                Some(namespace) => format!("{kind}:{source}:{namespace}:{name}"),
                None => format!("{kind}:{source}:{name}"),
            };
            if kind == "node" && condition(object, "Ready")["status"] != "True" {
                silent.insert(name.to_owned());
            }
            let (well, reborn) = (is_healthy(kind, object, &silent), reborn.contains(name));
            there.insert(id, Object { well, reborn });
        }
    }
    Ok(Objects { source: source.to_owned(), there, ..Objects::default() })
}

fn is_healthy(kind: &str, object: &Value, silent: &BTreeSet<String>) -> Option<bool> {
    let (spec, status) = (&object["spec"], &object["status"]);
    let is_ready = condition(object, "Ready")["status"] == "True";
    match (kind, status["phase"].as_str()) {
        ("node", _) => Some(is_ready && spec["unschedulable"] != true),
        ("pod", Some("Running")) => {
            let node = spec["nodeName"].as_str().unwrap_or_default();
            Some(is_ready && !silent.contains(node))
        }
        ("pod", Some("Failed")) => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pod_health_follows_its_status_unless_its_node_stops_reporting() {
        let silent = BTreeSet::from(["n1".to_owned()]);
        for (phase, ready, node, well) in [
            ("Running", "True", "n0", Some(true)),
            ("Running", "False", "n0", Some(false)),
            ("Running", "True", "n1", Some(false)),
            ("Failed", "False", "n0", Some(false)),
            ("Pending", "False", "n0", None),
        ] {
            let conditions = json!([{"type": "Ready", "status": ready}]);
            let status = json!({"phase": phase, "conditions": conditions});
            let pod = json!({"spec": {"nodeName": node}, "status": status});
            assert_eq!(is_healthy("pod", &pod, &silent), well, "{pod}");
        }
    }

    #[test]
    fn node_is_healthy_if_ready_and_schedulable() {
        for (ready, cordoned, well) in
            [("True", false, true), ("Unknown", false, false), ("True", true, false)]
        {
            let status = json!({"conditions": [{"type": "Ready", "status": ready}]});
            let node = json!({"spec": {"unschedulable": cordoned}, "status": status});
            assert_eq!(is_healthy("node", &node, &BTreeSet::new()), Some(well), "{node}");
        }
    }
}
