//! Alerts without a rule: one for each resource that is unwell by itself, with a count of those that follow from it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use alerts::{Alert, Desk, Fingerprint, NAME, Now, Wanted, labels};
use model::{HealthStatus, Millis, Resource, ResourceId, ShardId};
use raft::Shards;

use crate::Settings;

/// The name of the alerts that health raises.
pub const HEALTH: &str = "BellwetherHealth";
const MINUTE: Millis = Millis::from_secs(60);
/// A resource with a parent waits at least so long, in case the parent is the cause and is seen later.
const FOR_PARENTS: Millis = Millis::from_secs(15);
/// So many resources of a shard have an alert each for being UNKNOWN. The others share one.
const UNKNOWNS: usize = 100;
/// So many resources that follow from a cause are named.
const NAMED: usize = 10;
/// The longest chain of causes that is followed.
const FURTHEST: usize = 100;

type Impacts<'a> = BTreeMap<&'a ResourceId, (usize, Vec<String>)>;

pub(crate) fn raise(
    desk: &mut Desk,
    shards: &Shards,
    level: &BTreeSet<ShardId>,
    settings: &Settings,
    now: Now,
) {
    let unwell: Vec<_> = level.iter().map(|shard| (shard, shards.unwell_here(*shard))).collect();
    let (impacts, mut unnamed) = (impacts(unwell.iter().flat_map(|(_, rows)| rows)), 0);
    for (shard, rows) in &unwell {
        let origin = format!("health/{shard}");
        // Resources are UNKNOWN until their first check, and need no record for that. A clock that jumps ends no alert.
        let alerted = desk
            .alerts_of(&origin)
            .filter(|alert| alert.is_firing() && alert.label("health_status") == "UNKNOWN");
        let alerted: BTreeSet<_> = alerted.map(|alert| alert.label("resource_id")).collect();
        let has_lasted = |row: &&Arc<Resource>| {
            alerted.contains(row.id().as_str())
                || now.wall.0.abs_diff(row.state.health_since.0) >= MINUTE.max(checks(row, 2)).0
        };
        let (mut unknown, known): (Vec<_>, Vec<_>) = rows.iter().partition(|row| {
            row.status() == HealthStatus::Unknown && row.state.suppressed_by.is_none()
        });
        unknown.retain(has_lasted);
        unknown.sort_by_key(|row| (!alerted.contains(row.id().as_str()), row.state.health_since));
        unnamed += unknown.len().saturating_sub(UNKNOWNS);
        let alerting = known
            .into_iter()
            .filter(|row| row.status() != HealthStatus::Maintenance)
            .chain(unknown.into_iter().take(UNKNOWNS));
        let is_known =
            |alert: &&Alert| alert.active.is_some() && alert.label("health_status") != "UNKNOWN";
        let former: BTreeMap<_, _> = desk
            .alerts_of(&origin)
            .filter(is_known)
            .map(|alert| (alert.label("resource_id"), alert))
            .collect();
        let one = |row: &Arc<Resource>| {
            let former =
                former.get(row.id().as_str()).filter(|_| row.status() != HealthStatus::Unknown);
            Wanted {
                follows: former.map(|alert| Fingerprint::of(&alert.labels)),
                ..want(row, shards, &impacts, settings)
            }
        };
        let mut wanted: Vec<_> = alerting.map(one).collect();
        let unsure: BTreeMap<_, _> =
            rows.iter().filter(|row| is_unsure(row)).map(|row| (row.id().as_str(), row)).collect();
        wanted.extend(
            desk.alerts_of(&origin)
                .filter_map(|alert| carry_on(alert, unsure.get(alert.label("resource_id"))?)),
        );
        desk.raise(&origin, wanted, Millis(0), now);
    }
    if level.len() == shards.shard_count() as usize {
        let summary = format!(
            "{unnamed} more resources cannot be checked; see `bellwether get --status UNKNOWN`"
        );
        let many =
            (unnamed > 0).then(|| settings.own("BellwetherManyUnknown", "unknown", &[], summary));
        desk.raise("health", many.into_iter().collect(), Millis(0), now);
    }
}

/// The time of so many checks; none of a resource that is not probed.
fn checks(row: &Resource, count: u32) -> Millis {
    if row.spec.check.is_probed() {
        Millis(row.spec.interval.times(count.into()).0 + row.spec.timeout.0)
    } else {
        Millis(0)
    }
}

/// How many resources follow from each first cause.
fn impacts<'a>(rows: impl Iterator<Item = &'a Arc<Resource>>) -> Impacts<'a> {
    let causes: BTreeMap<_, _> =
        rows.filter_map(|row| Some((row.id(), &row.state.suppressed_by.as_ref()?.0))).collect();
    let mut all = Impacts::new();
    for (id, cause) in &causes {
        let first = std::iter::successors(Some(*cause), |cause| causes.get(cause).copied())
            .take(FURTHEST)
            .last()
            .unwrap_or(cause);
        let (count, named) = all.entry(first).or_default();
        *count += 1;
        named.extend((*count <= NAMED).then(|| id.to_string()));
    }
    all
}

fn want(row: &Resource, shards: &Shards, impacts: &Impacts<'_>, settings: &Settings) -> Wanted {
    let (spec, status) = (&row.spec, row.status());
    let own = spec.labels.iter().map(|(key, value)| (history::label_name(key), value.to_string()));
    let severity = status.as_str().to_ascii_lowercase();
    let [namespace, cluster, region] = [&spec.namespace, &spec.cluster_id, &spec.region]
        .map(|one| one.as_deref().unwrap_or_default());
    let ours = [
        (NAME, HEALTH),
        ("resource_id", spec.id.as_str()),
        ("resource_type", spec.resource_type.as_str()),
        ("health_status", status.as_str()),
        ("severity", &severity),
        ("namespace", namespace),
        ("cluster_id", cluster),
    ];
    let mut all = labels(
        [("region".to_owned(), region.to_owned())]
            .into_iter()
            .chain(own)
            .chain(ours.map(|(name, value)| (name.to_owned(), value.to_owned()))),
    );
    if status == HealthStatus::Unknown {
        all.extend(settings.monitoring_labels.clone());
    }
    let impact = impacts.get(row.id()).cloned().unwrap_or_default();
    let (count, more) = (
        if impact.0 == 0 { String::new() } else { impact.0.to_string() },
        if impact.0 == 0 { String::new() } else { format!(" ({} more affected)", impact.0) },
    );
    let summary = format!("{} is {status}: {}{more}", spec.id, row.state.health.reason());
    let runbook = spec.labels.get("runbook_url").map(ToString::to_string).unwrap_or_default();
    let parents = spec.depends_on.iter().filter_map(|id| shards.here(id));
    let judged = parents
        .map(|parent| {
            checks(&parent, parent.spec.policy.failures + 1).clamp(FOR_PARENTS, MINUTE.times(5))
        })
        .max();
    Wanted {
        labels: all,
        annotations: labels([
            ("summary", summary),
            ("description", spec.description.clone().unwrap_or_default()),
            ("consequences", count),
            ("runbook_url", runbook),
        ]),
        link: format!("{}/api/v1/infrastructure/resources/{}", settings.external_url, spec.id),
        hold: settings.health_for.max(judged.unwrap_or_default()),
        excuse: row
            .state
            .suppressed_by
            .as_ref()
            .map(|(cause, _)| format!("it follows from {cause}")),
        grace: MINUTE.max(checks(row, row.spec.policy.successes + 1)),
        impact,
        ..Wanted::default()
    }
}

/// Whether what it shows is no sign of recovery.
fn is_unsure(row: &Resource) -> bool {
    matches!(row.status(), HealthStatus::Unknown | HealthStatus::Maintenance)
        && row.state.health.beneath() != HealthStatus::Healthy
}

/// Keeps an alert firing whose resource cannot be checked any more, or is worked on.
fn carry_on(alert: &Alert, row: &Resource) -> Option<Wanted> {
    let is_worked_on = row.status() == HealthStatus::Maintenance;
    let follows =
        row.state.suppressed_by.as_ref().map(|(cause, _)| format!("it follows from {cause}"));
    (alert.is_firing() && (is_worked_on || alert.label("health_status") != "UNKNOWN")).then(|| {
        Wanted {
            labels: alert.labels.clone(),
            annotations: alert.annotations.clone(),
            link: alert.link.clone(),
            excuse: is_worked_on.then(|| "the resource is in maintenance".to_owned()).or(follows),
            ..Wanted::default()
        }
    })
}
