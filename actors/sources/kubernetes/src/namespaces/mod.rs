//! Namespaces.

use model::{
    Millis, ResourceType, WallTime,
    sighting::{Fault, Sighting},
};
use serde::Deserialize;

use crate::{
    Judgement, Kind, Object, Scope, Served, World,
    conditions::Conditions,
    kind::Faults,
    quotas,
    times::{lasted, minutes},
    workloads::Rollup,
};

/// Conditions that block the deletion of a namespace, causes before their effects.
const HELD: [&str; 5] = [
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
    const SERVED: Served = Served {
        group: "",
        version: "v1",
        kind: "Namespace",
        plural: "namespaces",
        scope: Scope::Namespaces,
    };
    const PREFIX: &'static str = "namespace";
    const TYPE: Option<ResourceType> = Some(ResourceType::Namespace);

    /// A namespace inherits the health of its workloads, but does not affect them.
    fn stirs(_former: Option<&Object<Self>>, _now: Option<&Object<Self>>) -> bool {
        false
    }

    fn faults(namespace: &Object<Self>, _world: &World, now: WallTime) -> Faults {
        (terminating(namespace, now).into_iter().collect(), None)
    }

    fn judge(namespace: &Object<Self>, world: &World, now: WallTime) -> Judgement {
        let Rollup { note, faults, again } = Rollup::of(&namespace.name, world, now);
        let faults = namespace.faults(world, now).0.into_iter().chain(faults);
        let notes = [Some(note), quotas::used_up(&namespace.name, world)].into_iter().flatten();
        let note = notes.filter(|note| !note.is_empty()).collect::<Vec<_>>().join("; ");
        (faults.fold(Sighting::well(note), Sighting::with), again)
    }
}

/// The namespace is stuck in Terminating.
fn terminating(namespace: &Object<Namespace>, now: WallTime) -> Option<Fault> {
    if &*namespace.status.phase != "Terminating" {
        return None;
    }
    let conditions = &namespace.status.conditions;
    let held = HELD.iter().find_map(|about| conditions.holding(about));
    let reason =
        held.map_or("Terminating".to_owned(), |held| format!("Terminating: {}", held.text()));
    let lasted: Millis = lasted(namespace.deleted, now);
    Some(Fault::new("terminating", reason).warning(minutes(15)).lasting(lasted))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{ago, faults};

    #[test]
    fn a_namespace_that_does_not_go_says_what_holds_it() {
        let sent = json!({
            "metadata": {"name": "old", "deletionTimestamp": ago(minutes(20))},
            "status": {"phase": "Terminating", "conditions": [
                {"type": "NamespaceContentRemaining", "status": "True", "message": "pods. has 1 instances"},
                {"type": "NamespaceDeletionDiscoveryFailure", "status": "True", "message": "metrics.k8s.io/v1beta1 is down"},
                {"type": "NamespaceDeletionContentFailure", "status": "False", "message": "all is well"},
            ]},
        });
        let expected = Fault::new("terminating", "Terminating: metrics.k8s.io/v1beta1 is down");
        assert_eq!(
            faults::<Namespace>(&sent),
            [expected.warning(minutes(15)).lasting(minutes(20))]
        );
        let active = json!({"metadata": {"name": "web"}, "status": {"phase": "Active"}});
        assert_eq!(faults::<Namespace>(&active), []);
    }
}
