//! Namespaces.

mod usage;

use model::{
    Millis, ResourceType, WallTime,
    observation::{Fault, SourceObservation},
};
use serde::Deserialize;

pub(crate) use self::usage::NamespaceUsage;
use crate::{
    ApiResource, ClusterState, Evaluation, Kind, Object, Scope,
    conditions::Conditions,
    kind::Faults,
    quotas,
    times::{elapsed_since, minutes},
    workloads::Rollup,
};

/// Conditions that block the deletion of a namespace, causes before their effects.
const BLOCKING_CONDITIONS: [&str; 5] = [
    "NamespaceDeletionDiscoveryFailure",
    "NamespaceDeletionGroupVersionParsingFailure",
    "NamespaceDeletionContentFailure",
    "NamespaceFinalizersRemaining",
    "NamespaceContentRemaining",
];

/// The fields of a Namespace that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Namespace {
    status: Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Status {
    phase: Box<str>,
    conditions: Conditions,
}

impl Kind for Namespace {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "",
        version: "v1",
        kind: "Namespace",
        plural: "namespaces",
        scope: Scope::Namespaces,
    };
    const PREFIX: &'static str = "namespace";
    const TYPE: Option<ResourceType> = Some(ResourceType::Namespace);

    /// A namespace inherits the health of its workloads, but does not affect them.
    fn affects_referrers(_former: Option<&Object<Self>>, _now: Option<&Object<Self>>) -> bool {
        false
    }

    fn faults(namespace: &Object<Self>, _world: &ClusterState, now: WallTime) -> Faults {
        (terminating(namespace, now).into_iter().collect(), None)
    }

    fn evaluate(
        namespace: &Object<Self>,
        cluster_state: &ClusterState,
        now: WallTime,
    ) -> Evaluation {
        let Rollup { note, faults, recheck_after } =
            Rollup::of(&namespace.name, cluster_state, now);
        let faults = namespace.faults(cluster_state, now).0.into_iter().chain(faults);
        let notes =
            [Some(note), quotas::exhausted(&namespace.name, cluster_state)].into_iter().flatten();
        let note = notes.filter(|note| !note.is_empty()).collect::<Vec<_>>().join("; ");
        let mut observation =
            faults.fold(SourceObservation::healthy(note), SourceObservation::with);
        if let Some(usage) = cluster_state.namespace_usage.get(&namespace.name) {
            usage.add_to_metrics(&mut observation.metrics);
        }
        if let Some(percent) = quotas::highest_usage(&namespace.name, cluster_state) {
            observation.metrics.set("quota_usage_percent", percent);
        }
        (observation, recheck_after)
    }
}

/// The namespace is stuck in Terminating.
fn terminating(namespace: &Object<Namespace>, now: WallTime) -> Option<Fault> {
    if &*namespace.status.phase != "Terminating" {
        return None;
    }
    let conditions = &namespace.status.conditions;
    let held = BLOCKING_CONDITIONS.iter().find_map(|about| conditions.get_true(about));
    let reason =
        held.map_or("Terminating".to_owned(), |held| format!("Terminating: {}", held.text()));
    let lasted: Millis = elapsed_since(namespace.deleted, now);
    Some(Fault::new("terminating", reason).warning(minutes(15)).lasting(lasted))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{ago, faults};

    #[test]
    fn terminating_namespace_reports_what_blocks_deletion() {
        let manifest = json!({
            "metadata": {"name": "old", "deletionTimestamp": ago(minutes(20))},
            "status": {"phase": "Terminating", "conditions": [
                {"type": "NamespaceContentRemaining", "status": "True", "message": "pods. has 1 instances"},
                {"type": "NamespaceDeletionDiscoveryFailure", "status": "True", "message": "metrics.k8s.io/v1beta1 is down"},
                {"type": "NamespaceDeletionContentFailure", "status": "False", "message": "all is well"},
            ]},
        });
        let expected = Fault::new("terminating", "Terminating: metrics.k8s.io/v1beta1 is down");
        assert_eq!(
            faults::<Namespace>(&manifest),
            [expected.warning(minutes(15)).lasting(minutes(20))]
        );
        let active = json!({"metadata": {"name": "web"}, "status": {"phase": "Active"}});
        assert_eq!(faults::<Namespace>(&active), []);
    }
}
