//! Aggregates the faults of a workload's pods. The workload reports each fault once and is the cause of its pods'
//! faults, since it owns their template.
//!
//! Invariant: pods on an unreachable node have that node as their cause, and so does a workload that is missing only
//! such pods.

use std::{collections::BTreeMap, time::Duration};

use model::{ResourceId, WallTime, sighting::Fault};

use super::{DaemonSet, Deployment, Job, StatefulSet, Workload, workload_of};
use crate::{Kind, Name, Object, World, pods::Pod};

/// The aggregated faults of a workload's pods.
#[derive(Default)]
pub(super) struct Troubles {
    /// By fault name: the first occurrence and the number of affected pods.
    shared: BTreeMap<Box<str>, (Fault, usize)>,
    /// The first unreachable node that has pods of the workload.
    lost_with: Option<ResourceId>,
    pods: usize,
    /// Delay after which the faults may change through time alone.
    pub(super) again: Option<Duration>,
}

impl Troubles {
    pub(super) fn of(workload: &Name, world: &World, now: WallTime) -> Self {
        let mut troubles = Self::default();
        for pod in world.referring::<Pod>(workload) {
            troubles.pods += 1;
            let (faults, again) = pod.faults(world, now);
            troubles.again = troubles.again.into_iter().chain(again).min();
            faults.into_iter().for_each(|fault| troubles.add(fault));
        }
        troubles
    }

    fn add(&mut self, fault: Fault) {
        if let Some(cause) = fault.because {
            self.lost_with.get_or_insert(cause.resource);
            return;
        }
        let (first, count) = self.shared.entry(fault.name.clone()).or_insert((fault.clone(), 0));
        first.lasted = first.lasted.max(fault.lasted);
        *count += 1;
    }

    /// Merges the pods' faults with the workload's own.
    pub(super) fn told(self, own: Vec<Fault>) -> Vec<Fault> {
        let Self { shared, lost_with, pods, .. } = self;
        let cause = lost_with.filter(|_| shared.is_empty());
        let own = own.into_iter().map(|fault| match &cause {
            Some(node) => fault.because(node.clone()),
            None => fault,
        });
        let shared = shared.into_values().map(|(fault, count)| {
            let name = format!("pods {}", fault.name).into();
            Fault { name, reason: format!("{count} of {pods} pods: {}", fault.reason), ..fault }
        });
        own.chain(shared).collect()
    }
}

/// Returns the workload that reports this pod's faults, if any.
pub(crate) fn teller(pod: &Object<Pod>, world: &World) -> Option<Name> {
    let name = workload_of(pod)?;
    let tells = match name.prefix() {
        Deployment::PREFIX => tells::<Deployment>(&name, world),
        StatefulSet::PREFIX => tells::<StatefulSet>(&name, world),
        DaemonSet::PREFIX => tells::<DaemonSet>(&name, world),
        Job::PREFIX => tells::<Job>(&name, world),
        _ => false,
    };
    tells.then_some(name)
}

fn tells<K: Workload>(name: &Name, world: &World) -> bool {
    world.sees::<K>() && world.get::<K>(name).is_some_and(K::is_resource)
}

#[cfg(test)]
mod tests {
    use kit::source::Sight;
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        nodes::Node,
        testing::{ago, now},
        times::minutes,
    };

    /// A pod of the StatefulSet `db` on a node, whose container is waiting for this reason.
    fn pod(name: &str, node: &str, waits: Option<&str>) -> Value {
        let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "controller": true});
        let state = match waits {
            Some(reason) => json!({"waiting": {"reason": reason}}),
            None => json!({"running": {"startedAt": ago(minutes(60))}}),
        };
        let container =
            json!({"name": "main", "image": "db:9", "ready": waits.is_none(), "state": state});
        json!({"metadata": {"namespace": "web", "name": name, "uid": name, "ownerReferences": [owner],
                "creationTimestamp": ago(minutes(60))},
            "spec": {"nodeName": node, "containers": [{"name": "main", "image": "db:9"}]},
            "status": {"phase": "Running", "containerStatuses": [container]}})
    }

    fn world(pods: &[Value]) -> World {
        let node = |name: &str, ready: &str| {
            let ready =
                json!({"type": "Ready", "status": ready, "lastTransitionTime": ago(minutes(3))});
            json!({"metadata": {"name": name}, "status": {"conditions": [ready]}})
        };
        let set = json!({"metadata": {"namespace": "web", "name": "db"}, "spec": {"replicas": 3},
            "status": {"readyReplicas": 2}});
        let mut world = World::new("prod")
            .with::<Node>(&node("n1", "True"))
            .with::<Node>(&node("n2", "Unknown"))
            .with::<StatefulSet>(&set);
        world.sights.set("statefulsets", None, Sight::Sees);
        world.sights.set("nodes", None, Sight::Sees);
        pods.iter().fold(world, |world, pod| world.with::<Pod>(pod))
    }

    fn causes(world: &World) -> Vec<(String, Option<String>)> {
        let set = Name::new("statefulset", Some("web"), "db");
        let (sighting, _) =
            StatefulSet::judge(world.get::<StatefulSet>(&set).unwrap(), world, now());
        let cause = |fault: &Fault| Some(fault.because.as_ref()?.resource.to_string());
        sighting.faults.iter().map(|fault| (fault.reason.clone(), cause(fault))).collect()
    }

    #[test]
    fn a_workload_tells_once_what_its_pods_suffer_from_and_they_follow() {
        let missing = || Some("ErrImagePull");
        let pods =
            [pod("db-0", "n1", missing()), pod("db-1", "n1", missing()), pod("db-2", "n1", None)];
        let world = world(&pods);
        let told = causes(&world);
        assert_eq!(told.last(), Some(&("2 of 3 pods: cannot pull image db:9".to_owned(), None)));
        let (sighting, _) = world.judged::<Pod>(&Name::new("pod", Some("web"), "db-0"));
        let cause = sighting.faults[0].because.as_ref().map(|cause| cause.resource.as_str());
        assert_eq!(cause, Some("statefulset:prod:web:db"));
    }

    #[test]
    fn a_workload_that_lacks_what_its_node_has_taken_follows_from_the_node() {
        let world = world(&[pod("db-0", "n1", None), pod("db-1", "n2", None)]);
        let node = Some("node:prod:n2".to_owned());
        assert_eq!(causes(&world), [("2 of 3 ready".to_owned(), node)]);
    }
}
