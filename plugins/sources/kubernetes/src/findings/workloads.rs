//! Groups pods by workload, so that a finding outlasts rollouts.

use std::collections::BTreeMap;

use kit::{findings::Verdict, source::FeedState};
use model::ResourceId;

use crate::{
    ClusterState, Kind, Name, Object,
    kinds::WatchedKind,
    pods::Pod,
    state::time_until_min_age,
    workloads::{CronJob, DaemonSet, Deployment, StatefulSet, reporting_workload},
};

/// A workload, or a pod that has none.
pub(super) struct Workload<'a> {
    pub(super) name: Name,
    pub(super) id: ResourceId,
    /// Its pods, which include injected containers, or its template if it has none. Empty if that is unreadable.
    pub(super) pods: Vec<&'a Object<Pod>>,
    pub(super) template: Option<&'a Object<Pod>>,
}

impl Workload<'_> {
    /// Returns the verdict for a workload in which no violation was found.
    pub(super) fn pass(&self) -> Verdict {
        match self.pods.iter().find_map(|pod| pod.unreadable.as_ref()) {
            Some(error) => Verdict::NotAssessed(format!("a pod cannot be read: {error}")),
            None if self.pods.is_empty() => {
                Verdict::NotAssessed("the pod template cannot be read".to_owned())
            }
            None => Verdict::Pass,
        }
    }

    pub(super) fn has_label(&self, key: &str, value: &str) -> bool {
        self.pods.iter().all(|pod| pod.labels.get(key).is_some_and(|own| &**own == value))
    }
}

/// Returns the states of the feeds that [`all`] needs.
pub(super) fn feeds(state: &ClusterState) -> Vec<FeedState> {
    ["pods", "deployments", "statefulsets", "daemonsets", "jobs", "cronjobs"]
        .map(|feed| state.watches.of(feed))
        .into()
}

pub(super) fn all(state: &ClusterState) -> Vec<Workload<'_>> {
    let now = state.now();
    let active: Vec<_> = state.all::<Pod>().filter(|pod| !pod.is_terminal()).collect();
    let mut groups = BTreeMap::<Name, Vec<&Object<Pod>>>::new();
    // Pods are sorted by name, so replicas are mostly adjacent, and one stands for all that are equal.
    for replicas in active.chunk_by(|one, other| is_equivalent(one, other)) {
        if let Some(name) = reporting_workload(replicas[0], state) {
            groups.entry(name).or_default().push(replicas[0]);
            continue;
        }
        // The pods of a deleted workload must not get findings of their own while they terminate.
        let lasting = replicas
            .iter()
            .filter(|pod| pod.deleted.is_none() && time_until_min_age(**pod, now).is_none());
        groups.extend(lasting.map(|pod| (pod.name.clone(), vec![*pod])));
    }
    let all_templates = templates::<Deployment>(state)
        .chain(templates::<StatefulSet>(state))
        .chain(templates::<DaemonSet>(state))
        .chain(templates::<CronJob>(state));
    let mut workloads = Vec::new();
    for (name, template) in all_templates {
        let pods = groups.remove(name).unwrap_or_else(|| Vec::from_iter(template));
        workloads.push(Workload { id: state.id(name), name: name.clone(), pods, template });
    }
    for (name, pods) in groups {
        workloads.push(Workload { id: state.id(&name), name, pods, template: None });
    }
    workloads
}

fn is_equivalent(one: &Object<Pod>, other: &Object<Pod>) -> bool {
    one.common == other.common
        && one.owner == other.owner
        && one.name.namespace() == other.name.namespace()
        && one.labels == other.labels
        && one.annotations == other.annotations
        && one.unreadable == other.unreadable
}

fn templates<K: WatchedKind>(
    state: &ClusterState,
) -> impl Iterator<Item = (&Name, Option<&Object<Pod>>)> {
    state.all::<K>().map(|workload| (&workload.name, <K as Kind>::template_pod(workload)))
}
