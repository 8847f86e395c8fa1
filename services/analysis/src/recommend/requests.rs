//! Describes the advice for a workload, and builds its patch.

use std::collections::BTreeMap;

use analysis::rightsizing::{Change, Container, Field, MIB, Usage, Workload};
use serde_json::{Value, json};

use super::{QuantityChange, Recommendation, Scan, non_empty, workloads::Observed};

pub(super) const NOT_ENOUGH_DATA: &str = "not_enough_data";
const HOURS_PER_WEEK: usize = 7 * 24;

/// The changes of each container that has any.
type Changes<'a> = Vec<(&'a str, Vec<Change>)>;

/// Returns `None` if the workload is gone, or its requests fit.
pub(super) fn recommend(scan: &Scan<'_>, observed: &Observed) -> Option<Recommendation> {
    let Workload { cluster, namespace, kind, name } = &observed.workload;
    let resource_id = scan.existing(&format!("{kind}:{cluster}:{namespace}:{name}"));
    (observed.is_complete && (observed.newest.exists || resource_id.is_some())).then_some(())?;
    let all = observed.containers.iter().map(|(name, one)| (name.as_str(), one.changes()));
    let changes: Changes<'_> = all.filter(|(_, changes)| !changes.is_empty()).collect();
    let (finding, summary) = classify(observed, &changes)?;
    let patch = patch(observed, &changes).map(|patch| patch.to_string());
    let quantities = changes
        .iter()
        .flat_map(|(name, all)| all.iter().map(|change| QuantityChange::of(name, change)));
    Some(Recommendation {
        kind: "requests".to_owned(),
        finding: finding.to_owned(),
        is_warning: ["oom_killed", "too_low"].contains(&finding),
        resource_id,
        subject: format!("{kind}/{name}"),
        cluster: non_empty(cluster),
        namespace: non_empty(namespace),
        summary: summary.to_owned(),
        evidence: evidence(observed, &changes),
        action: action(finding, &changes, patch.is_some()),
        changes: quantities.collect(),
        command: patch.as_ref().map(|patch| observed.workload.patch_command(patch)),
        patch,
        freed: None,
    })
}

fn action(finding: &str, changes: &Changes<'_>, has_patch: bool) -> String {
    match (changes.len(), has_patch) {
        (0, _) if finding == NOT_ENOUGH_DATA => "Wait until there are 24 hours of usage. If there is none, check that cAdvisor is scraped.",
        (0, _) => "Raise the limit, unless the usage is a cache that fills any limit.",
        (_, false) => "Make these changes in the manifest or chart.",
        (1, true) => "Apply the patch, which replaces the pods, and make the same change in the manifest or chart.",
        (_, true) => "Apply the patch, which replaces the pods, and make the same change in the manifest or chart. Leave out containers that a webhook injects.",
    }
    .to_owned()
}

fn classify(observed: &Observed, changes: &Changes<'_>) -> Option<(&'static str, &'static str)> {
    let is_for_kill = |(name, all): &(&str, Vec<Change>)| {
        observed.containers[*name].was_oom_killed
            && all.iter().any(|one| one.field != Field::CpuRequest)
    };
    let is_unknown =
        |one: &Container| !one.is_init && (one.usage.cpu().is_err() || one.usage.memory().is_err());
    if changes.iter().any(is_for_kill) {
        Some(("oom_killed", "a container was killed for lack of memory"))
    } else if changes.iter().flat_map(|(_, all)| all).any(Change::is_increase) {
        Some(("too_low", "a request is missing, or too low for the usage"))
    } else if !changes.is_empty() {
        Some(("too_high", "the requests reserve more than is used"))
    } else if observed.containers.values().any(|one| one.near_limits().next().is_some()) {
        Some(("too_low", "usage is close to a limit"))
    } else {
        observed.containers.values().any(is_unknown).then_some((NOT_ENOUGH_DATA, "not enough data"))
    }
}

fn patch(observed: &Observed, changes: &Changes<'_>) -> Option<Value> {
    let path = observed.workload.pod_spec_path().filter(|_| !changes.is_empty())?;
    let mut lists = BTreeMap::<_, Vec<_>>::new();
    for (name, changes) in changes {
        let mut container = json!({"name": name});
        for Change { field, recommended, .. } in changes {
            let [section, resource] = field.path();
            container["resources"][section][resource] = field.quantity(*recommended).into();
        }
        let key = if observed.containers[*name].is_init { "initContainers" } else { "containers" };
        lists.entry(key).or_default().push(container);
    }
    Some(path.iter().rev().fold(json!(lists), |inner, key| json!({*key: inner})))
}

fn evidence(observed: &Observed, changes: &Changes<'_>) -> Vec<String> {
    let of_container = |(name, one): (&String, &Container)| {
        let lines = [usage(&one.usage)].into_iter().chain(remarks(one));
        lines.map(|line| format!("{name}: {line}.")).collect::<Vec<_>>()
    };
    let mut lines: Vec<String> = observed.containers.iter().flat_map(of_container).collect();
    let hours = observed.containers.values().map(|one| one.usage.hours()).max().unwrap_or_default();
    let pods =
        if observed.pods == 1 { "1 pod".to_owned() } else { format!("{} pods", observed.pods) };
    lines.extend((hours > 1).then(|| format!("Measured in {pods} {}.", period(hours))));
    let is_guaranteed = observed.containers.values().flat_map(|one| [one.cpu, one.memory]);
    let is_guaranteed =
        { is_guaranteed }.all(|one| one.limit.is_some() && one.request == one.limit);
    if is_guaranteed && changes.iter().flat_map(|(_, all)| all).any(|one| !one.is_increase()) {
        lines.push("The pods' QoS class changes from Guaranteed to Burstable.".to_owned());
    }
    lines
}

pub(super) fn period(hours: usize) -> String {
    let caveat = if hours < HOURS_PER_WEEK { "; weekly peaks may be missing" } else { "" };
    format!("over {hours} hours{caveat}")
}

pub(super) fn usage(usage: &Usage) -> String {
    let cpu = usage.cpu().map(|cores| Field::CpuRequest.quantity(cores));
    let memory = usage.memory().map(|bytes| format!("{:.0}Mi", bytes / MIB));
    match (cpu, memory) {
        (Ok(cpu), Ok(memory)) => {
            format!("CPU {cpu} at the 95th percentile, memory {memory} at the peak")
        }
        (Ok(cpu), Err(short)) => format!("CPU {cpu} at the 95th percentile; for memory, {short}"),
        (Err(short), Ok(memory)) => format!("memory {memory} at the peak; for CPU, {short}"),
        (Err(_), Err(short)) => short.to_string(),
    }
}

fn remarks(container: &Container) -> Vec<String> {
    let limit = container.oom_limit.map(|bytes| Field::MemoryLimit.quantity(bytes));
    let limit = limit.map(|limit| format!(" at a limit of {limit}")).unwrap_or_default();
    let mut remarks =
        Vec::from_iter(container.was_oom_killed.then(|| format!("OOM-killed{limit}")));
    for (name, allocation) in [("CPU", container.cpu), ("memory", container.memory)] {
        if allocation.is_autoscaled {
            remarks.push(format!("the {name} request stays, because an autoscaler scales on it"));
        }
    }
    remarks
        .extend(container.near_limits().map(|name| format!("{name} usage is close to the limit")));
    remarks
}
