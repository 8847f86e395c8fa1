//! Pods.
//!
//! A pod is at most WARNING: its workload determines whether the service is affected.

mod container;
mod rows;
mod sent;
mod starts;
#[cfg(test)]
mod tests;

use std::time::Duration;

use model::{
    Millis, ResourceType, Revision, WallTime,
    sighting::{Cause, Fault, Sighting},
    spec::MAX_PARENTS,
};
use serde::Deserialize;

use self::container::{Container, Role};
use crate::{
    Judgement, Kind, Name, Object, Scope, Served, World,
    cluster::Counted,
    conditions::Conditions,
    kind::Faults,
    nodes::Node,
    usage::Amount,
    workloads::{teller, workload_of},
};

/// Minimum age at which a pod becomes a resource; shorter-lived pods are only counted. Job pods get longer, since they
/// are expected to finish.
const SETTLES: Millis = Millis::from_secs(10);
const SETTLES_OF_JOB: Millis = Millis::from_secs(60);

/// The fields of a Pod that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(from = "sent::Sent")]
pub(crate) struct Pod {
    /// The node, once the pod is scheduled.
    pub(crate) node: Option<Box<str>>,
    /// The node that a DaemonSet pod is intended for.
    pub(crate) target: Option<Box<str>>,
    pub(crate) phase: Phase,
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
    Own(Box<str>),
}

impl Kind for Pod {
    const SERVED: Served =
        Served { group: "", version: "v1", kind: "Pod", plural: "pods", scope: Scope::Namespaced };
    const PREFIX: &'static str = "pod";
    const TYPE: Option<ResourceType> = Some(ResourceType::KubernetesPod);

    const IS_MEASURED: bool = true;

    fn room(pod: &Object<Self>) -> Amount {
        let lasting = pod.containers.iter().filter(|one| one.role != Role::Init);
        lasting.map(|one| one.limits).sum()
    }

    fn counted(pod: &Object<Self>) -> Option<Counted> {
        pod.at().filter(|_| pod.phase == Phase::Running).map(Counted::Runs)
    }

    fn remember(&mut self, former: &Self) {
        self.was_gated = former.was_gated || former.is_gated();
        for container in &mut self.containers {
            let same = former.containers.iter().find(|one| one.name == container.name);
            same.into_iter().for_each(|former| container.remember(former));
        }
    }

    fn settles(pod: &Object<Self>) -> Millis {
        let is_of_job = pod.owner.as_ref().is_some_and(|owner| &*owner.kind == "Job");
        if is_of_job { SETTLES_OF_JOB } else { SETTLES }
    }

    fn refers(pod: &Object<Self>) -> Vec<Name> {
        pod.at().into_iter().chain(workload_of(pod)).chain(pod.claimed()).collect()
    }

    fn parents(pod: &Object<Self>, _world: &World) -> Vec<Name> {
        pod.at().into_iter().chain(pod.claimed()).take(MAX_PARENTS).collect()
    }

    fn region<'a>(pod: &'a Object<Self>, world: &'a World) -> Option<&'a str> {
        Node::region(world.get::<Node>(&pod.at()?)?, world)
    }

    fn faults(pod: &Object<Self>, world: &World, now: WallTime) -> Faults {
        (faults(pod, world, now), pod.again(now))
    }

    fn judge(pod: &Object<Self>, world: &World, now: WallTime) -> Judgement {
        let (mut faults, again) = pod.faults(world, now);
        let teller = teller(pod, world).map(|name| world.id(&name));
        for fault in faults.iter_mut().filter(|fault| fault.because.is_none()) {
            fault.because =
                teller.clone().map(|resource| Cause { resource, revision: Revision(0) });
        }
        (Sighting { faults, ..Sighting::well(pod.note(now)) }, again)
    }
}

/// Returns the pod's faults, omitting those that are only consequences of others.
fn faults(pod: &Object<Pod>, world: &World, now: WallTime) -> Vec<Fault> {
    let is_over = pod.is_over();
    if !is_over && let Some(silent) = rows::unheard(pod, world) {
        return vec![silent];
    }
    if pod.deleted.is_some() {
        return rows::overdue(pod, now).into_iter().collect();
    }
    if is_over {
        return rows::failed(pod).into_iter().collect();
    }
    let found = [
        rows::unscheduled(pod, now),
        starts::image(pod, now),
        starts::config(pod, now),
        starts::memory(pod, now),
        starts::crash(pod, world, now),
    ];
    let found: Vec<Fault> = found.into_iter().flatten().collect();
    // The mirror pod of a static pod may stay Pending although it is running.
    let is_copy = pod.annotations.contains_key("kubernetes.io/config.mirror");
    let is_to_start = pod.node.is_some() && !(is_copy && pod.phase == Phase::Pending);
    if !found.is_empty() || !is_to_start {
        return found;
    }
    starts::init(pod, world, now).or_else(|| starts::ready(pod, world, now)).into_iter().collect()
}

impl Object<Pod> {
    /// Returns the pod's node or target node if the pod is not ready.
    pub(crate) fn is_missing_on(&self) -> Option<&str> {
        let is_ready = self.phase == Phase::Running && self.conditions.get("Ready").is_none();
        self.node.as_deref().or(self.target.as_deref()).filter(|_| !is_ready)
    }

    /// Returns the node that has the pod's volumes mounted, if any.
    pub(crate) fn mounts_on(&self) -> Option<Name> {
        self.at().filter(|_| !self.is_over())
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
                Claim::Own(volume) => format!("{}-{volume}", self.name.short()),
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
        let is_steady = !self.containers.iter().any(|one| one.loops(now));
        let mut parts = vec![phase];
        if self.phase == Phase::Running && self.deleted.is_none() && is_steady {
            let lasting = || self.containers.iter().filter(|one| one.role != Role::Init);
            let ready = lasting().filter(|one| one.is_ready).count();
            parts.push(format!("{ready} of {} ready", lasting().count()));
            parts.push(restarts(lasting().map(|one| one.restarts).sum()));
        }
        parts.extend(self.node.as_ref().map(|node| format!("on node {node}")));
        parts.join(", ")
    }

    /// Returns the reason why the pod failed.
    fn failure(&self) -> String {
        if let Some(end) = &self.end {
            return end.to_string();
        }
        let mut ends = self.containers.iter().filter_map(|one| one.ends.first());
        let end = ends.find(|end| end.exit != 0);
        end.map_or("failed".to_owned(), |end| format!("failed: {}", end.text()))
    }

    /// Returns the delay after which the pod's health may change through time alone.
    fn again(&self, now: WallTime) -> Option<Duration> {
        let of_container = |one: &Container| [one.recovers_at(), one.starves_until()];
        let times = self.containers.iter().flat_map(of_container).flatten().chain(self.deleted);
        times.filter(|at| *at > now).min().map(|at| at.since(now).as_duration())
    }
}

impl Pod {
    /// Returns true if the pod is in a terminal phase.
    fn is_over(&self) -> bool {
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
