//! Joins the series of kube-state-metrics and cAdvisor by workload and container.
//!
//! Invariant: usage and OOM kills come from all pods of the last 8 days, and settings from the newest pod.

use std::collections::{BTreeMap, HashMap, HashSet};

use analysis::{
    DAY,
    rightsizing::{Allocation, Container, Usage, Workload},
};
use series::{Labels, Samples};

use super::{MAX_SILENCE, Scan, container_key, finite, object_key};
use crate::reader::Interrupted;

/// Covers a weekly cycle.
pub(super) const HISTORY: i64 = 8 * DAY;
const MAX_WORKLOADS: usize = 10_000;
const MAX_CONTAINERS_PER_WORKLOAD: usize = 16;
/// Maximum number of pods, of their owners, and of OOM-killed containers.
const MAX_OBJECTS: usize = 200_000;
/// Prefixes of containers that webhooks add to pods. The workload's template does not have them, so a patch for them
/// would be rejected.
const INJECTED: [&str; 14] = [
    "consul-connect-inject",
    "consul-dataplane",
    "csql-",
    "daprd",
    "datadog-init-",
    "datadog-lib-",
    "gke-gcsfuse-",
    "istio-",
    "kuma-",
    "linkerd-init",
    "linkerd-proxy",
    "opentelemetry-auto-instrumentation",
    "otc-container",
    "vault-agent",
];

/// A workload with the history of its containers.
pub(super) struct Observed {
    pub(super) workload: Workload,
    /// The containers of the newest pod.
    pub(super) containers: BTreeMap<String, Container>,
    pub(super) pods: usize,
    /// The keys of the pods that still exist.
    pub(super) current_pods: HashSet<u64>,
    pub(super) newest: Pod,
    /// False if pods were left out, whose peaks and OOM kills are therefore unknown.
    pub(super) is_complete: bool,
}

/// A pod. The newest of those that still exist is the greatest.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pod {
    pub(super) exists: bool,
    first_seen: i64,
    last_seen: i64,
    key: u64,
}

#[derive(Default)]
struct Index {
    all: Vec<Observed>,
    by_workload: HashMap<Workload, usize>,
    /// Positions in `all`, by the key of a ReplicaSet, Job, autoscaler or pod.
    by_object: HashMap<u64, usize>,
    /// The time at which each OOM kill was first reported, by container key.
    kills: HashMap<u64, i64>,
}

pub(super) fn read(scan: &Scan<'_>) -> Result<Vec<Observed>, Interrupted> {
    let mut index = Index::default();
    let mut read =
        |name, patterns: &[_], span, add: &dyn Fn(&mut Index, &Labels, &Samples) -> Option<()>| {
            scan.read(name, patterns, span, |labels, samples| _ = add(&mut index, labels, samples))
        };
    let (named, oom) = ([("container", ".+")], [("reason", "OOMKilled")]);
    read("kube_(replicaset|job)_owner", &[], HISTORY, &|all, labels, _| all.add_owner(labels))?;
    read("kube_pod_owner", &[], HISTORY, &|all, labels, samples| {
        all.add_pod(labels, samples, scan.current(samples).is_some())
    })?;
    read(SETTINGS, &[("resource", "|cpu|memory")], HISTORY, &Index::add_setting)?;
    read(KILLS, &oom, HISTORY, &Index::add_kill)?;
    read(LIMITS, &[("resource", "memory")], HISTORY, &Index::add_limit_at_kill)?;
    read(
        "container_(cpu_usage_seconds_total|memory_working_set_bytes)",
        &named,
        HISTORY,
        &Index::add_usage,
    )?;
    read("kube_horizontalpodautoscaler_info", &[], MAX_SILENCE, &|all, labels, _| {
        all.add_autoscaler(labels)
    })?;
    read(
        "kube_horizontalpodautoscaler_spec_target_metric",
        &[],
        MAX_SILENCE,
        &|all, labels, samples| {
            scan.current(samples).and_then(|_| all.add_autoscaler_metric(labels))
        },
    )?;
    // Most init containers end too soon to be measured.
    let is_relevant =
        |one: &Container| !one.is_init || one.was_oom_killed || one.usage.cpu().is_ok();
    index.all.iter_mut().for_each(|all| all.containers.retain(|_, one| is_relevant(one)));
    index.all.sort_by(|one, other| one.workload.cmp(&other.workload));
    Ok(index.all)
}

const SETTINGS: &str = "kube_pod_(init_)?container_(info|resource_requests|resource_limits)";
const KILLS: &str = "kube_pod_(init_)?container_status_(last_)?terminated_reason";
pub(super) const LIMITS: &str = "kube_pod_(init_)?container_resource_limits";

impl Index {
    fn add_owner(&mut self, labels: &Labels) -> Option<()> {
        let is_job = labels.name() == "kube_job_owner";
        let (kind, label) = if is_job { ("Job", "job_name") } else { ("ReplicaSet", "replicaset") };
        let position = self.workload(labels, "owner_kind", "owner_name")?;
        self.link(object_key(labels, &[kind, labels.get(label)]), position)
    }

    fn add_pod(&mut self, labels: &Labels, samples: &Samples, exists: bool) -> Option<()> {
        let owner = object_key(labels, &[labels.get("owner_kind"), labels.get("owner_name")]);
        let indirect = self.by_object.get(&owner).copied();
        let position = indirect.or_else(|| self.workload(labels, "owner_kind", "owner_name"))?;
        let (first_seen, last_seen) = (finite(samples).next()?.0, finite(samples).next_back()?.0);
        let pod = Pod { exists, first_seen, last_seen, key: pod_key(labels) };
        let observed = &mut self.all[position];
        (observed.pods, observed.newest) = (observed.pods + 1, observed.newest.max(pod));
        if exists && observed.is_complete {
            observed.current_pods.insert(pod.key);
        }
        self.link(pod.key, position)
    }

    fn add_setting(&mut self, labels: &Labels, samples: &Samples) -> Option<()> {
        let (observed, name) = (self.of_pod(labels)?, labels.get("container"));
        let (time, value) = finite(samples).next_back()?;
        // The pods of a StatefulSet reuse their names, so a series of the same name may be of an earlier pod.
        let has_ended = samples.values.last()?.is_nan();
        let is_current =
            observed.newest.last_seen - time <= if has_ended { 0 } else { MAX_SILENCE };
        let has_room = observed.containers.len() < MAX_CONTAINERS_PER_WORKLOAD
            || observed.containers.contains_key(name);
        let is_newest = observed.newest.key == pod_key(labels) && is_current;
        let is_injected = INJECTED.iter().any(|prefix| name.starts_with(prefix));
        (is_newest && has_room && !is_injected).then_some(())?;
        let is_job = observed.workload.kind == "cronjob";
        let container = observed.containers.entry(name.to_owned()).or_insert_with(|| Container {
            is_init: labels.name().starts_with("kube_pod_init_"),
            usage: if is_job { Usage::periodic() } else { Usage::default() },
            ..Container::default()
        });
        let allocation = allocation(container, labels.get("resource"))?;
        let setting = if labels.name().ends_with("_limits") {
            &mut allocation.limit
        } else {
            &mut allocation.request
        };
        *setting = quantity(value);
        Some(())
    }

    fn add_kill(&mut self, labels: &Labels, samples: &Samples) -> Option<()> {
        let (time, _) = samples.floats().find(|(_, value)| *value == 1.0)?;
        self.container(labels)?.was_oom_killed = true;
        (self.kills.len() < MAX_OBJECTS).then_some(())?;
        let latest = self.kills.entry(container_key(labels)).or_insert(time);
        *latest = time.max(*latest);
        Some(())
    }

    fn add_limit_at_kill(&mut self, labels: &Labels, samples: &Samples) -> Option<()> {
        let killed_at = *self.kills.get(&container_key(labels))?;
        let before = finite(samples).take_while(|(time, _)| *time <= killed_at).last();
        let limit = quantity(before?.1)?;
        let highest = &mut self.container(labels)?.oom_limit;
        *highest = Some(highest.map_or(limit, |other| other.max(limit)));
        Some(())
    }

    fn add_usage(&mut self, labels: &Labels, samples: &Samples) -> Option<()> {
        let usage = &mut self.container(labels)?.usage;
        if labels.name().ends_with("_bytes") {
            usage.add_memory(samples.floats());
        } else {
            usage.add_cpu(samples.floats());
        }
        Some(())
    }

    fn add_autoscaler(&mut self, labels: &Labels) -> Option<()> {
        let position = self.workload(labels, "scaletargetref_kind", "scaletargetref_name")?;
        self.link(autoscaler_key(labels), position)
    }

    /// A metric without `container` applies to all containers.
    fn add_autoscaler_metric(&mut self, labels: &Labels) -> Option<()> {
        let observed = &mut self.all[*self.by_object.get(&autoscaler_key(labels))?];
        for (name, container) in &mut observed.containers {
            if ["", name].contains(&labels.get("container")) {
                allocation(container, labels.get("metric_name"))?.is_autoscaled = true;
            }
        }
        Some(())
    }

    /// Finds or adds the workload that two labels name.
    fn workload(&mut self, labels: &Labels, kind: &str, name: &str) -> Option<usize> {
        let [cluster, namespace, kind, name] =
            ["cluster", "namespace", kind, name].map(|label| labels.get(label));
        let workload = Workload::new(cluster, namespace, kind, name)?;
        if !self.by_workload.contains_key(&workload) && self.all.len() < MAX_WORKLOADS {
            self.by_workload.insert(workload.clone(), self.all.len());
            let (workload, containers, newest) =
                (workload.clone(), BTreeMap::new(), Pod::default());
            self.all.push(Observed {
                workload,
                containers,
                pods: 0,
                current_pods: HashSet::new(),
                newest,
                is_complete: true,
            });
        }
        self.by_workload.get(&workload).copied()
    }

    fn link(&mut self, key: u64, position: usize) -> Option<()> {
        let has_room = self.by_object.len() < MAX_OBJECTS;
        self.all[position].is_complete &= has_room;
        has_room.then(|| _ = self.by_object.insert(key, position))
    }

    fn of_pod(&mut self, labels: &Labels) -> Option<&mut Observed> {
        self.all.get_mut(*self.by_object.get(&pod_key(labels))?)
    }

    fn container(&mut self, labels: &Labels) -> Option<&mut Container> {
        self.of_pod(labels)?.containers.get_mut(labels.get("container"))
    }
}

fn allocation<'a>(container: &'a mut Container, resource: &str) -> Option<&'a mut Allocation> {
    match resource {
        "cpu" => Some(&mut container.cpu),
        "memory" => Some(&mut container.memory),
        _ => None,
    }
}

/// Kubernetes treats a request or limit of zero as unset.
fn quantity(value: f64) -> Option<f64> {
    (1e-3..1e15).contains(&value).then_some(value)
}

fn pod_key(labels: &Labels) -> u64 {
    object_key(labels, &["Pod", labels.get("pod")])
}

fn autoscaler_key(labels: &Labels) -> u64 {
    object_key(labels, &["HorizontalPodAutoscaler", labels.get("horizontalpodautoscaler")])
}
