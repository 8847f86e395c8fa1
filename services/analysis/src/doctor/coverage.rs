//! Checks that services are monitored, that resources have results, and that the cluster is backed up.

use std::sync::Arc;

use alerts::human_duration;
use api_types::doctor::DoctorCheckView;
use history::QueryContext;
use model::{HealthStatus, Kinds, Millis, Resource, ResourceId, WallTime};
use serde_json::json;
use topology::dependencies::listeners::{self, ListeningService};

use super::{
    Doctor,
    check::{Check, Outcome, fix},
};

const MAX_BACKUP_AGE: Millis = Millis::from_secs(7 * 86_400);
const MAX_UNKNOWN_TIME: Millis = Millis::from_secs(3_600);

const BACKUP: Check = Check { name: "backup", title: "Backup", weight: 10, problem: "" };
const UNKNOWN: Check = Check {
    name: "unknown_resources",
    title: "Unknown resources",
    weight: 10,
    problem: "resources that have been UNKNOWN for over an hour",
};
const NOT_MONITORED: Check = Check {
    name: "not_monitored",
    title: "Partly monitored",
    weight: 5,
    problem: "resources with parts that are not monitored",
};
pub(super) const SERVICES: Check = Check {
    name: "unchecked_services",
    title: "Listening services",
    weight: 10,
    problem: "listening services that nothing checks",
};

pub(super) fn backup(last_backup: Option<WallTime>, now: WallTime) -> DoctorCheckView {
    let age = last_backup.map(|time| now.since(time));
    let summary = age.map(|age| format!("the last backup was taken {} ago", human_duration(age)));
    let text = "Back up the cluster at least once a week, for example with `backup.schedule`.";
    BACKUP.view(Outcome::single(
        age.is_some_and(|age| age <= MAX_BACKUP_AGE),
        summary.unwrap_or_else(|| "no backup is recorded".to_owned()),
        fix(text, Some("bellwether backup create backups"), None),
    ))
}

pub(super) fn unknown(resources: &[Arc<Resource>], now: WallTime) -> DoctorCheckView {
    let mut outcome = Outcome::of(resources.len(), "there are no resources");
    for one in resources.iter().filter(|one| one.status() == HealthStatus::Unknown) {
        let (time, health) = (now.since(one.state.health_since), &one.state.health);
        if time > MAX_UNKNOWN_TIME && !one.awaits_first_report() {
            let detail = format!("for {}: {}", human_duration(time), health.reason());
            outcome.add(Some(one.id()), one.id().as_str(), detail);
        }
    }
    let text = "Fix the reason why each has no result, or remove it.";
    UNKNOWN.view(outcome.with_fix(text, "bellwether describe", None))
}

pub(super) fn not_monitored(resources: &[Arc<Resource>], kinds: Kinds) -> DoctorCheckView {
    let observed: Vec<_> =
        resources.iter().filter(|one| one.status() != HealthStatus::Unknown).collect();
    let mut outcome = Outcome::of(observed.len(), "no resource has a result");
    for one in observed {
        let parts = one.not_monitored(kinds);
        if !parts.is_empty() {
            outcome.add(Some(one.id()), one.id().as_str(), parts.join("; "));
        }
    }
    let text = "Provide what each reason names, such as a privilege, a program or a profile.";
    NOT_MONITORED.view(outcome.with_fix(text, "bellwether describe", None))
}

pub(super) fn services(
    doctor: &Doctor,
    context: &QueryContext<'_>,
    resources: &[Arc<Resource>],
) -> Outcome {
    let specs: Vec<_> = resources.iter().map(|one| &*one.spec).collect();
    let Ok(all) = listeners::list(&doctor.shards, &doctor.node, context, &specs) else {
        return Outcome::skipped("the listeners cannot be read within the limits of a query");
    };
    let mut outcome = Outcome::of(all.len(), "no `host` check reports a listening service");
    let mut yaml = "resources:\n".to_owned();
    for one in all.iter().filter(|one| !one.is_checked) {
        let process = if one.process.is_empty() { "an unknown process" } else { &one.process };
        let subject = format!("{process} on {}", one.machine);
        outcome.add(Some(&one.host), &subject, format!("listens on {}", one.address));
        if outcome.examples.len() == outcome.affected {
            yaml += &declaration(one, doctor.shards.nodes().len() <= 1);
        }
    }
    let text = "Add a check for each service that matters. A check through a proxy or an alias is not recognized.";
    Outcome { fix: Some(fix(text, None, Some(&yaml))), ..outcome }
}

/// Returns an item of `resources` with a TCP check. Its text is quoted as JSON, which is also YAML.
fn declaration(service: &ListeningService, is_single_node: bool) -> String {
    let ListeningService { machine, process, address, .. } = service;
    let process =
        if process.is_empty() { format!("port-{}", address.port()) } else { process.clone() };
    let name = json!(ResourceId::from_natural(&format!("{machine}-{process}")).as_str());
    let address =
        json!(match (address.ip().is_unspecified(), service.has_agent || is_single_node) {
            (true, true) => format!("127.0.0.1:{}", address.port()),
            (true, false) => format!("{machine}:{}", address.port()),
            (false, _) => address.to_string(),
        });
    let agent = if service.has_agent {
        format!(", probe_agent: {}", json!(machine))
    } else {
        String::new()
    };
    format!(
        "  - {{ type: SERVICE, name: {name}, check: {{ tcp: {{ address: {address} }} }}{agent} }}\n"
    )
}
