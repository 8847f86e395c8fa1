//! Alerts without a rule. A resource has at most two: its outage, which goes to its owner, and the monitor's failure to
//! check it, which goes to those who run the monitor.
//!
//! Invariant: neither ends until the resource is healthy or removed.

mod causes;
#[cfg(test)]
mod tests;
mod text;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use alerts::{Alert, Desk, Fingerprint, Level, Now, Outage, Wanted, resource_subject};
use causes::{Causes, Standing};
use model::{HealthStatus, Millis, Resource, ResourceId, ResourceSpec, ShardId};

use crate::Settings;

const MINUTE: Millis = Millis::from_secs(60);
/// A resource with a parent waits at least so long, in case the parent is the cause and is seen later.
const FOR_PARENTS: Millis = Millis::from_secs(15);
/// So many resources of a shard have an alert each for being UNKNOWN. The others share one.
const UNKNOWNS: usize = 100;

/// The resources as this node has them.
pub(crate) struct Fleet<'a> {
    /// Those that are not HEALTHY, of the shards with which this node has caught up.
    pub(crate) unhealthy: Vec<(ShardId, Vec<Arc<Resource>>)>,
    /// No shard is missing in `unhealthy`.
    pub(crate) is_complete: bool,
    pub(crate) lookup: &'a dyn Fn(&ResourceId) -> Option<Arc<Resource>>,
    /// False while a node of version 0.2.0 may become leader, which would resolve alerts with the label `instance`.
    pub(crate) is_upgraded: bool,
}

/// The inputs of one alert, by which the next pass sees that it need not be built again.
struct Input {
    spec: Arc<ResourceSpec>,
    state: (HealthStatus, String, Standing, bool),
}

/// Raises and ends the alerts of resources under one configuration.
#[derive(Default)]
pub(crate) struct HealthAlerts {
    /// By resource, and by whether the alert is its outage.
    cache: BTreeMap<(ResourceId, bool), (Input, Fingerprint)>,
}

impl HealthAlerts {
    pub(crate) fn raise(
        &mut self,
        desk: &mut Desk,
        fleet: &Fleet<'_>,
        settings: &Settings,
        now: Now,
    ) {
        let mut causes = Causes::of(fleet.unhealthy.iter().flat_map(|(_, rows)| rows));
        let (mut cached, mut unnamed) = (std::mem::take(&mut self.cache), 0);
        for (shard, rows) in &fleet.unhealthy {
            let origin = format!("health/{shard}");
            let mut unchecked = unchecked(desk, &origin, rows, now);
            unnamed += unchecked.drain(UNKNOWNS.min(unchecked.len())..).count();
            let is_alerted = |row: &&Arc<Resource>| {
                outage_level(row).is_some()
                    || row.state.suppressed_by.is_some() && is_unchecked(row)
            };
            let mut wanted = BTreeSet::new();
            for row in rows.iter().filter(is_alerted).chain(unchecked) {
                let key = (row.id().clone(), outage_level(row).is_some());
                let state =
                    (row.status(), row.state.health.reason(), causes.take(row), fleet.is_upgraded);
                let unchanged = cached.remove(&key).filter(|(input, id)| {
                    Arc::ptr_eq(&input.spec, &row.spec)
                        && input.state == state
                        && desk.alert(*id).is_some_and(Alert::is_steady)
                });
                let id = unchanged
                    .map(|(_, id)| id)
                    .or_else(|| desk.want(&origin, want(row, &state.2, fleet, settings), now));
                wanted.extend(id);
                self.cache
                    .extend(id.map(|id| (key, (Input { spec: Arc::clone(&row.spec), state }, id))));
            }
            let others = desk
                .entries_of(&origin)
                .filter(|(id, alert)| alert.active.is_some() && !wanted.contains(id));
            for id in others.map(|(id, _)| id).collect::<Vec<_>>() {
                continue_or_end(desk, id, fleet, now);
            }
            let unhealthy = rows.iter().filter(|row| !has_recovered(row));
            let unhealthy: BTreeSet<_> = unhealthy.map(|row| row.id().as_str()).collect();
            desk.withhold_ends(&origin, |resource| unhealthy.contains(resource));
        }
        if fleet.is_complete {
            let summary = format!(
                "{unnamed} more resources cannot be checked; see `bellwether get --status UNKNOWN`"
            );
            let many = (unnamed > 0)
                .then(|| settings.own("BellwetherManyUnknown", "unknown", &[], summary));
            desk.raise("health", many.into_iter().collect(), Millis(0), now);
        }
    }
}

/// The urgency of a resource's own outage, if it has one. A job that has stopped reporting is down.
fn outage_level(row: &Resource) -> Option<Level> {
    match row.status() {
        HealthStatus::Critical => Some(Level::CRITICAL),
        HealthStatus::Warning => Some(Level::WARNING),
        HealthStatus::Unknown
            if row.spec.check.ttl().is_some() && row.state.health.is_overdue() =>
        {
            Some(Level::CRITICAL)
        }
        HealthStatus::Unknown | HealthStatus::Maintenance | HealthStatus::Healthy => None,
    }
}

fn has_recovered(row: &Resource) -> bool {
    row.state.health.beneath() == HealthStatus::Healthy
}

/// True if it is UNKNOWN by the monitor's fault. A push check is UNKNOWN until its first report, by nobody's.
fn is_unchecked(row: &Resource) -> bool {
    row.status() == HealthStatus::Unknown && row.spec.check.ttl().is_none()
}

/// The resources that have been unchecked for long enough to alert, those that already do first.
fn unchecked<'a>(
    desk: &Desk,
    origin: &str,
    rows: &'a [Arc<Resource>],
    now: Now,
) -> Vec<&'a Arc<Resource>> {
    // Resources are UNKNOWN until their first check, and need no record for that. A clock that jumps ends no alert.
    let alerted = desk
        .alerts_of(origin)
        .filter(|alert| alert.is_firing() && !alert.is_outage() && alert.excuse.is_none());
    let alerted: BTreeSet<_> = alerted.map(|alert| alert.label("resource_id")).collect();
    let has_lasted = |row: &&Arc<Resource>| {
        alerted.contains(row.id().as_str())
            || now.wall.0.abs_diff(row.state.health_since.0) >= MINUTE.max(checks(row, 2)).0
    };
    let found = rows.iter().filter(|row| is_unchecked(row) && row.state.suppressed_by.is_none());
    let mut found: Vec<_> = found.filter(has_lasted).collect();
    found.sort_by_key(|row| (!alerted.contains(row.id().as_str()), row.state.health_since));
    found
}

/// The time of so many checks; none of a resource that is not probed.
fn checks(row: &Resource, count: u32) -> Millis {
    if row.spec.check.is_probed() {
        Millis(row.spec.interval.times(count.into()).0 + row.spec.timeout.0)
    } else {
        Millis(0)
    }
}

fn want(row: &Resource, standing: &Standing, fleet: &Fleet<'_>, settings: &Settings) -> Wanted {
    let level = outage_level(row)
        .map(|own| if standing.critical.is_some() { Level::CRITICAL } else { own });
    let parents = row.spec.depends_on.iter().filter_map(fleet.lookup);
    let judged = parents.map(|parent| {
        checks(&parent, parent.spec.policy.failures + 1).clamp(FOR_PARENTS, MINUTE.times(5))
    });
    // The grace is for recovering after the cause, and not while the cause lasts.
    let has_grace = row.state.suppressed_by.is_none();
    Wanted {
        labels: text::labels_of(row, level, fleet.is_upgraded, settings),
        annotations: text::annotations(row, standing),
        link: format!(
            "{}/ui/resources/{}",
            settings.external_url,
            text::path_segment(row.id().as_str())
        ),
        hold: settings.health_for.max(judged.max().unwrap_or_default()),
        excuse: standing.excuse.clone(),
        grace: if has_grace {
            MINUTE.max(checks(row, row.spec.policy.successes + 1))
        } else {
            Millis(0)
        },
        subject: Some(resource_subject(row.id().as_str(), level.is_some())),
        outage: level.map(|level| Outage { level, since: row.state.health_since }),
        impact: standing.impact.clone(),
        ..Wanted::default()
    }
}

/// Handles an alert that the state of its resource no longer calls for. Only recovery and removal end it.
fn continue_or_end(desk: &mut Desk, id: Fingerprint, fleet: &Fleet<'_>, now: Now) {
    let Some(alert) = desk.alert(id) else { return };
    let row = ResourceId::new(alert.label("resource_id")).ok().and_then(|id| (fleet.lookup)(&id));
    let unhealthy = row.as_ref().filter(|row| !has_recovered(row));
    let Some(row) = unhealthy.filter(|_| alert.is_firing()) else {
        let annotations = text::ending(alert, row.is_none(), now.wall);
        return desk.resolve(id, annotations, row.is_none(), now);
    };
    let excuse = match &row.state.suppressed_by {
        _ if row.status() == HealthStatus::Maintenance => {
            Some("the resource is in maintenance".to_owned())
        }
        Some((cause, _)) => Some(format!("it follows from {cause}")),
        None if alert.is_outage() => None,
        None => Some(
            "the resource has been checked since, and the alert ends when it is healthy".to_owned(),
        ),
    };
    desk.excuse(id, excuse, row.state.suppressed_by.is_some());
}
