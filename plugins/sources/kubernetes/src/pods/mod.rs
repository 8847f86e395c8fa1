//! Pods.
//!
//! A pod is at most WARNING: its workload determines whether the service is affected.

mod common;
mod container;
mod container_rules;
mod rules;
mod security;
#[cfg(test)]
mod tests;
mod wire;

use std::{net::IpAddr, sync::Arc, time::Duration};

use model::{
    Millis, ResourceType, Revision, WallTime,
    change::Runtime,
    facts::RunState,
    observation::{Cause, Fault, SourceObservation},
    spec::MAX_PARENTS,
};
use serde::Deserialize;

use self::{
    common::Common,
    container::{Container, Role},
};
pub(crate) use self::{
    common::{Image, Interner},
    security::{Level, Violation},
};
use crate::{
    ApiResource, ClusterState, Evaluation, Kind, Name, Object, Scope,
    cluster::Counted,
    conditions::Conditions,
    kind::Faults,
    namespaces::Namespace,
    nodes::Node,
    selection::PodTemplate,
    usage::Amount,
    workloads::{CustomWorkload, reporting_workload, workload_of},
};

/// Minimum age at which a pod becomes a resource; shorter-lived pods are only counted. Job pods get longer, since they
/// are expected to finish.
const MIN_AGE: Millis = Millis::from_secs(10);
const MIN_AGE_OF_JOB_POD: Millis = Millis::from_secs(60);

/// The fields of a Pod that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(from = "wire::WirePod")]
pub(crate) struct Pod {
    /// The node, once the pod is scheduled.
    pub(crate) node: Option<Box<str>>,
    /// The node that a DaemonSet pod is intended for.
    pub(crate) target: Option<Box<str>>,
    pub(crate) phase: Phase,
    ip: Option<IpAddr>,
    /// True unless `restartPolicy` is `Always`.
    pub(crate) runs_to_completion: bool,
    pub(crate) common: Arc<Common>,
    claims: Box<[Claim]>,
    containers: Box<[Container]>,
    /// The first readiness gate that is not satisfied, if any.
    gate: Option<Box<str>>,
    /// True if the pod had a scheduling gate. Its conditions do not show when the gate was removed.
    was_gated: bool,
    /// The reason, if the pod has failed.
    end: Option<Box<str>>,
    /// The conditions that are not True, and `DisruptionTarget`.
    conditions: Conditions,
}

/// The phase of a pod.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub(crate) enum Phase {
    /// Not all containers have been started.
    #[default]
    Pending,
    /// All containers have been started.
    Running,
    /// All containers have completed successfully.
    Succeeded,
    /// All containers have terminated for good, at least one with a failure.
    Failed,
    /// Unknown, or an unrecognised value.
    #[serde(other)]
    Unknown,
}

/// A PVC that the pod uses.
#[derive(Debug, Clone)]
enum Claim {
    /// A PVC referenced by name.
    Named(Box<str>),
    /// The PVC of a generic ephemeral volume, by volume name.
    Ephemeral(Box<str>),
}

impl Kind for Pod {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "",
        version: "v1",
        kind: "Pod",
        plural: "pods",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "pod";
    const TYPE: Option<ResourceType> = Some(ResourceType::KubernetesPod);

    const HAS_USAGE_METRICS: bool = true;

    /// A pod that has ended still shows its address, which another may have now.
    fn runtime(&self) -> Option<Box<Runtime>> {
        self.ip.filter(|_| self.phase == Phase::Running).map(Runtime::at)
    }

    fn retains_annotation(annotation: &str) -> bool {
        annotation.starts_with(security::APPARMOR_ANNOTATION)
    }

    fn intern(&mut self, interner: &mut Interner) {
        interner.intern(&mut self.common);
    }

    fn capacity(pod: &Object<Self>) -> Amount {
        let long_running = pod.containers.iter().filter(|one| one.role != Role::Init);
        long_running.map(|one| one.limits).sum()
    }

    fn counted(pod: &Object<Self>) -> Option<Counted> {
        pod.at().filter(|_| pod.phase == Phase::Running).map(Counted::RunningPod)
    }

    fn carry_over(&mut self, previous: &Self) {
        self.was_gated = previous.was_gated || previous.is_gated();
        for container in &mut self.containers {
            let same = previous.containers.iter().find(|one| one.name == container.name);
            same.into_iter().for_each(|previous| container.carry_over(previous));
        }
    }

    fn min_age(pod: &Object<Self>) -> Millis {
        let is_of_job = pod.owner.as_ref().is_some_and(|owner| &*owner.kind == "Job");
        if is_of_job { MIN_AGE_OF_JOB_POD } else { MIN_AGE }
    }

    fn references(pod: &Object<Self>) -> Vec<Name> {
        // A custom workload is not cached, so its pods refer to the namespace for it.
        let custom = CustomWorkload::name_of(pod).zip(pod.name.namespace());
        let custom = custom
            .into_iter()
            .flat_map(|(workload, namespace)| [workload, Name::of::<Namespace>(None, namespace)]);
        pod.assigned()
            .into_iter()
            .chain(workload_of(pod))
            .chain(custom)
            .chain(pod.claimed())
            .collect()
    }

    /// The template of a custom workload is unknown, so each of its pods stands for itself.
    fn pod_template(pod: &Object<Self>) -> Option<PodTemplate<'_>> {
        let is_custom = pod.is_replica() && CustomWorkload::name_of(pod).is_some();
        is_custom.then_some(PodTemplate { labels: &pod.labels, desired: 1 })
    }

    fn parents(pod: &Object<Self>, _world: &ClusterState) -> Vec<Name> {
        pod.at().into_iter().chain(pod.claimed()).take(MAX_PARENTS).collect()
    }

    fn region<'a>(pod: &'a Object<Self>, cluster_state: &'a ClusterState) -> Option<&'a str> {
        Node::region(cluster_state.get::<Node>(&pod.at()?)?, cluster_state)
    }

    fn faults(pod: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Faults {
        (faults(pod, cluster_state, now), pod.again(now))
    }

    fn evaluate(pod: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Evaluation {
        let (mut faults, recheck_after) = pod.faults(cluster_state, now);
        let workload = reporting_workload(pod, cluster_state).map(|name| cluster_state.id(&name));
        for fault in faults.iter_mut().filter(|fault| fault.because.is_none()) {
            fault.because =
                workload.clone().map(|resource| Cause { resource, revision: Revision(0) });
        }
        let mut observation =
            SourceObservation { faults, ..SourceObservation::healthy(pod.note(now)) };
        observation.metrics.facts_mut().run_state = Some(pod.run_state(now));
        (observation, recheck_after)
    }
}

/// Returns the pod's faults, omitting those that are only consequences of others.
fn faults(pod: &Object<Pod>, cluster_state: &ClusterState, now: WallTime) -> Vec<Fault> {
    if rules::has_no_usable_node(pod, cluster_state) {
        return Vec::new();
    }
    let is_terminal = pod.is_terminal();
    if !is_terminal && let Some(unreachable) = rules::node_unreachable(pod, cluster_state) {
        return vec![unreachable];
    }
    if pod.deleted.is_some() {
        return rules::stuck_terminating(pod, now).into_iter().collect();
    }
    if is_terminal {
        return rules::failed(pod).into_iter().collect();
    }
    let found: Vec<Fault> = rules::unscheduled(pod, now)
        .into_iter()
        .chain(container_rules::image(pod, now))
        .chain(container_rules::config(pod, now))
        .chain(container_rules::memory(pod, now))
        .chain(container_rules::crash(pod, cluster_state, now))
        .collect();
    // The mirror pod of a static pod may stay Pending although it is running.
    let is_mirror = pod.annotations.contains_key("kubernetes.io/config.mirror");
    let is_to_start = pod.node.is_some() && !(is_mirror && pod.phase == Phase::Pending);
    if !found.is_empty() || !is_to_start {
        return found;
    }
    container_rules::init(pod, cluster_state, now)
        .or_else(|| container_rules::ready(pod, cluster_state, now))
        .into_iter()
        .collect()
}

impl Object<Pod> {
    /// Returns the pod's node, or the node that it is intended for.
    pub(crate) fn assigned(&self) -> Option<Name> {
        self.node.as_deref().or(self.target.as_deref()).map(|node| Name::of::<Node>(None, node))
    }

    /// Returns true if the pod is expected to serve: it has neither ended nor been deleted.
    pub(crate) fn is_replica(&self) -> bool {
        !self.is_terminal() && self.deleted.is_none()
    }

    /// Returns for how long the pod has not been ready; `None` if it is ready.
    pub(crate) fn not_ready_for(&self, now: WallTime) -> Option<Millis> {
        (!self.is_ready()).then(|| self.unready(now))
    }

    /// Returns the node that has the pod's volumes mounted, if any.
    pub(crate) fn mounts_on(&self) -> Option<Name> {
        self.at().filter(|_| !self.is_terminal())
    }

    /// Returns the name of the pod's node.
    fn at(&self) -> Option<Name> {
        self.node.as_deref().map(|node| Name::of::<Node>(None, node))
    }

    /// Returns the PVCs that the pod uses.
    fn claimed(&self) -> impl Iterator<Item = Name> {
        self.claims.iter().map(|claim| {
            let name = match claim {
                Claim::Named(name) => name.to_string(),
                Claim::Ephemeral(volume) => format!("{}-{volume}", self.name.short()),
            };
            Name::new("pvc", self.name.namespace(), &name)
        })
    }

    /// Returns the status message. During a crash loop, the parts that would flap are omitted.
    fn note(&self, now: WallTime) -> String {
        let phase = match self.phase {
            _ if self.deleted.is_some() => "Terminating".to_owned(),
            Phase::Pending if self.is_gated() => "Pending, blocked by a scheduling gate".to_owned(),
            Phase::Failed => self.failure(),
            phase => format!("{phase:?}"),
        };
        let is_steady = !self.containers.iter().any(|one| one.is_crash_looping(now));
        let mut parts = vec![phase];
        if self.phase == Phase::Running && self.deleted.is_none() && is_steady {
            let long_running = || self.containers.iter().filter(|one| one.role != Role::Init);
            let ready = long_running().filter(|one| one.is_ready).count();
            parts.push(format!("{ready} of {} ready", long_running().count()));
            parts.push(restarts(long_running().map(|one| one.restarts).sum()));
        }
        parts.extend(self.node.as_ref().map(|node| format!("on node {node}")));
        parts.join(", ")
    }

    /// A crash loop counts as running, because its readiness would flap, and every change causes a write.
    fn run_state(&self, now: WallTime) -> RunState {
        let may_serve =
            |one: &Container| one.is_crash_looping(now) || one.role != Role::Init && one.is_ready;
        match self.phase {
            _ if self.deleted.is_some() => RunState::Stopped,
            Phase::Running if self.containers.iter().any(may_serve) => RunState::Running,
            Phase::Pending | Phase::Running => RunState::NotReady,
            Phase::Succeeded | Phase::Failed | Phase::Unknown => RunState::Stopped,
        }
    }

    /// Returns the reason why the pod failed.
    fn failure(&self) -> String {
        if let Some(end) = &self.end {
            return end.to_string();
        }
        let mut ends = self.containers.iter().filter_map(|one| one.terminations.first());
        let end = ends.find(|end| end.exit_code != 0);
        end.map_or("failed".to_owned(), |end| format!("failed: {}", end.text()))
    }

    /// Returns the delay after which the pod's health may change through time alone.
    fn again(&self, now: WallTime) -> Option<Duration> {
        let of_container = |one: &Container| [one.recovers_at(), one.oom_fault_until()];
        let times = self.containers.iter().flat_map(of_container).flatten().chain(self.deleted);
        times.filter(|at| *at > now).min().map(|at| at.since(now).as_duration())
    }
}

impl Pod {
    pub(crate) fn is_ready(&self) -> bool {
        self.phase == Phase::Running && self.conditions.get("Ready").is_none()
    }

    /// Returns true if the pod is in a terminal phase.
    pub(crate) fn is_terminal(&self) -> bool {
        matches!(self.phase, Phase::Succeeded | Phase::Failed)
    }

    /// Returns true if a scheduling gate blocks the pod.
    fn is_gated(&self) -> bool {
        let scheduled = self.conditions.get("PodScheduled");
        scheduled.is_some_and(|scheduled| &*scheduled.reason == "SchedulingGated")
    }
}

/// Formats a restart count. From ten on it is rounded down, because every change of the text causes a write.
fn restarts(count: u32) -> String {
    if count == 1 {
        return "1 restart".to_owned();
    }
    let size = 10_u32.pow(count.max(1).ilog10());
    let more = if size > 1 { "+" } else { "" };
    format!("{}{more} restarts", count / size * size)
}
