//! Built-in health alerts, which need no rule. A resource has at most two: an outage alert for its owner, and an
//! "unchecked" alert for the monitor's operators, of which its owner gets a copy.
//!
//! Invariant: an outage is not resolved until the resource is healthy or removed, or a person has dismissed its faults.
//! The other alert is resolved by any result.

mod blindness;
mod causes;
mod coincidences;
mod copies;
mod endings;
mod machines;
mod paired_checks;
mod parent_checks;
mod redaction;
mod representatives;
mod restored;
#[cfg(test)]
mod tests;
mod text;
pub(crate) mod unconfirmed;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use alerts::{
    Alert, DesiredAlert, Dispatcher, Fingerprint, Level, Now, Outage, OwnProblem, Suppression,
    resource_subject,
};
use blindness::Blindness;
use causes::{Causes, DependencyEffect, Effects};
use endings::{continue_or_resolve, follow_labels, is_over};
use machines::Revised;
use model::{
    HealthStatus, Millis, Miss, Owner, Resource, ResourceId, ResourceSpec, ResourceType, Sequence,
    ShardId, ShardTime,
    agent::{agent_id, host_id},
    machine::Machines,
};
use parent_checks::ParentChecks;
pub(crate) use redaction::prepare_for_receiver;
use representatives::{RecipientCache, Selection};

use crate::{Settings, display::PROFILE_SOURCE};

const STORE_ALERT: &str = OwnProblem::ExternalHistoryFailing.name();
const MINUTE: Millis = Millis::from_secs(60);
/// Minimum pending time of a resource with a parent, in case the parent is the cause and its failure is detected later.
const MIN_PARENT_WAIT: Millis = Millis::from_secs(15);
/// Time for the pings of an `snmp` source, and for its results to reach all shards.
const POLL_MARGIN: Millis = Millis::from_secs(15);
/// Minimum time for which an agent, or a resource behind one, is UNKNOWN before it alerts. After a fault of a node, a
/// silent agent becomes CRITICAL only once its time to reconnect has passed.
const AGENT_WAIT: Millis = Millis::from_secs(180);
/// The same for a source that is starting. Its first listings take most of a minute if a cloud region is unreachable,
/// and a rolling restart can start it once on each node.
const SOURCE_START_WAIT: Millis = Millis::from_secs(180);
/// A source that became unhealthy this long before its resource has alerted for another problem.
const MAX_SOURCE_LEAD: Millis = Millis::from_secs(600);
/// Maximum number of UNKNOWN resources per shard that get their own alert. The rest share one alert.
const MAX_UNKNOWN_ALERTS: usize = 100;

/// This node's view of the resources.
pub(crate) struct ResourceView<'a> {
    /// Resources that are not HEALTHY, for each shard on which this node has caught up.
    pub(crate) unhealthy: Vec<(ShardId, Vec<Arc<Resource>>)>,
    /// True if `unhealthy` covers every shard.
    pub(crate) is_complete: bool,
    pub(crate) lookup: &'a dyn Fn(&ResourceId) -> Option<Arc<Resource>>,
    /// False while a node of version 0.2.0 may become leader, which would resolve alerts with the label `instance`.
    pub(crate) is_upgraded: bool,
    /// The latest long period without a quorum, in which no result was stored.
    pub(crate) own_outage: Option<Range<ShardTime>>,
    /// Empty until all nodes are upgraded.
    pub(crate) machines: Arc<Machines>,
}

impl ResourceView<'_> {
    /// True if no result could be stored until just now, and the next ones are on their way.
    fn is_resuming(&self, now: Now) -> bool {
        self.own_outage.as_ref().is_some_and(|outage| now.time < outage.end.plus(MINUTE))
    }
}

/// Inputs of one alert, cached so that the next pass can skip rebuilding it.
struct Input {
    spec: Arc<ResourceSpec>,
    state: (HealthStatus, String, DependencyEffect, bool),
    /// The number of the resource's last event, since a change of its faults has one, and whether they are tracked.
    sequence: (Sequence, bool),
}

/// Raises and resolves the health alerts of resources under one configuration.
#[derive(Default)]
pub(crate) struct HealthAlerts {
    /// Keyed by resource and by a flag that is true for the outage alert.
    cache: BTreeMap<(ResourceId, bool), (Input, Fingerprint)>,
    recipients: RecipientCache,
    blindness: Blindness,
    pub(crate) parent_checks: ParentChecks,
    /// True while a node of version 0.4.0 may become leader. It would mute the owners' copies, which would then page
    /// again under the next leader.
    pub(crate) omits_copies: bool,
}

impl HealthAlerts {
    pub(crate) fn raise(
        &mut self,
        dispatcher: &mut Dispatcher,
        stored: &ResourceView<'_>,
        settings: &Settings,
        now: Now,
    ) {
        dispatcher.share_incidents_of(Arc::clone(&stored.machines));
        let mut copies = coincidences::revise(dispatcher, stored);
        let mut effects = paired_checks::revise(dispatcher, stored, settings, now, &mut copies);
        let lookup = |id: &ResourceId| stored.find(id, &copies);
        let resources = stored.with_copies(&copies, &lookup);
        let revised = machines::revise(dispatcher, &resources, settings, now, &mut effects);
        let lookup = |id: &ResourceId| resources.find(id, &revised.with_causes);
        let observed = resources.with_copies(&revised.with_causes, &lookup);
        self.raise_revised(dispatcher, &observed, &revised, effects, settings, now);
        restored::confirm(dispatcher, &resources, now);
    }

    /// `observed` has the final cause of each resource, but its own health.
    fn raise_revised(
        &mut self,
        dispatcher: &mut Dispatcher,
        observed: &ResourceView<'_>,
        revised: &Revised,
        effects: Effects,
        settings: &Settings,
        now: Now,
    ) {
        let lookup = |id: &ResourceId| observed.find(id, &revised.with_faults);
        let mut reported = observed.with_copies(&revised.with_faults, &lookup);
        for (shard, rows) in &mut reported.unhealthy {
            rows.extend(revised.recovered.get(&origin_of(*shard)).into_iter().flatten().cloned());
        }
        let resources = &reported;
        let all = resources.unhealthy.iter().flat_map(|(_, rows)| rows);
        let mut causes = Causes::of(all.clone(), effects);
        if !dispatcher.mutes_for_all {
            Selection::new(dispatcher, settings, now).apply(&mut causes, all, &mut self.recipients);
        }
        self.parent_checks.begin_pass(now.wall);
        let (mut cached, mut unnamed) = (std::mem::take(&mut self.cache), 0);
        for ((shard, rows), (_, own_rows)) in resources.unhealthy.iter().zip(&observed.unhealthy) {
            let origin = origin_of(*shard);
            let mut unchecked = unchecked(dispatcher, &origin, own_rows, resources, now);
            unnamed += unchecked.drain(MAX_UNKNOWN_ALERTS.min(unchecked.len())..).count();
            let is_alerted = |row: &&Arc<Resource>| {
                outage_level(row).is_some()
                    || row.state.suppressed_by.is_some() && is_unchecked(row)
            };
            let mut wanted = BTreeSet::new();
            let blind_leads = own_rows.iter().filter(|row| revised.is_blind_lead(row));
            for row in rows.iter().chain(blind_leads).filter(is_alerted).chain(unchecked) {
                let key = (row.id().clone(), outage_level(row).is_some());
                let mut effect = if revised.is_blind_lead(row) {
                    machines::effect_of_blind_lead(row)
                } else {
                    causes.take(row)
                };
                effect.machine = machines::name_of(row, resources);
                if let Some(reason) = reported_elsewhere(row, &effect, dispatcher) {
                    effect.suppression = Some(Suppression::Other(reason));
                }
                let state =
                    (row.status(), row.state.health.reason(), effect, resources.is_upgraded);
                let sequence = (row.state.sequence, row.state.health.tracks_faults());
                let unchanged = cached.remove(&key).filter(|(input, id)| {
                    Arc::ptr_eq(&input.spec, &row.spec)
                        && input.state == state
                        && input.sequence == sequence
                        && dispatcher.alert(*id).is_some_and(Alert::is_steady)
                });
                let id = unchanged.map(|(_, id)| id).or_else(|| {
                    let mut desired = desired_alert(row, &state.2, resources, settings, now);
                    let checks = &mut self.parent_checks;
                    checks.shorten_wait(&mut desired, row, dispatcher, resources, settings, now);
                    desired.pending_for = desired.pending_for.max(state.2.wait);
                    dispatcher.raise_one(&origin, desired, now)
                });
                wanted.extend(id);
                let input = Input { spec: Arc::clone(&row.spec), state, sequence };
                self.cache.extend(id.map(|id| (key, (input, id))));
            }
            let others = dispatcher
                .entries_of(&origin)
                .filter(|(id, alert)| alert.active.is_some() && !wanted.contains(id));
            for id in others.map(|(id, _)| id).collect::<Vec<_>>() {
                follow_labels(dispatcher, id, resources, settings, now);
                continue_or_resolve(dispatcher, id, resources, now);
            }
            let by_id: BTreeMap<_, _> = rows.iter().map(|row| (row.id().as_str(), row)).collect();
            dispatcher.withhold_resolved(&origin, |alert| {
                by_id.get(alert.label("resource_id")).is_some_and(|row| !is_over(alert, row))
            });
        }
        if resources.is_complete {
            let summary = format!(
                "{unnamed} more resources cannot be checked; see `bellwether get --status UNKNOWN`"
            );
            let many =
                (unnamed > 0).then(|| settings.self_alert(OwnProblem::ManyUnknown, &[], summary));
            dispatcher.raise("health", many.into_iter().collect(), Millis(0), now);
            if !self.omits_copies {
                self.blindness.raise(dispatcher, observed, settings, now);
            }
        }
    }
}

impl Settings {
    /// Returns the labels of the alert that this resource is CRITICAL.
    #[must_use]
    pub fn outage_labels(&self, resource: &Resource) -> alerts::Labels {
        self.health_labels(&resource.spec, HealthStatus::Critical)
    }

    /// Like [`Self::health_labels`], with those that the alert inherits.
    pub(crate) fn health_routing(
        &self,
        spec: &ResourceSpec,
        status: HealthStatus,
    ) -> alerts::RoutingLabels<'static> {
        alerts::RoutingLabels::of_health(self.health_labels(spec, status), spec)
    }

    /// Returns the labels of the alert that a resource is WARNING or CRITICAL.
    pub(crate) fn health_labels(
        &self,
        spec: &ResourceSpec,
        status: HealthStatus,
    ) -> alerts::Labels {
        let level = if status == HealthStatus::Warning { Level::WARNING } else { Level::CRITICAL };
        text::labels_of(spec, status, Some(level), true, self)
    }
}

fn origin_of(shard: ShardId) -> String {
    format!("health/{shard}")
}

/// Returns the severity of a resource's own outage, if any. A job that has stopped reporting counts as down.
fn outage_level(row: &Resource) -> Option<Level> {
    match row.status() {
        HealthStatus::Critical => Some(Level::CRITICAL),
        HealthStatus::Warning => Some(Level::WARNING),
        HealthStatus::Unknown if row.spec.check.ttl().is_some() && row.is_overdue() => {
            let is_capped = row.overdue_severity() == Some(model::Severity::Warning);
            Some(if is_capped { Level::WARNING } else { Level::CRITICAL })
        }
        HealthStatus::Unknown | HealthStatus::Maintenance | HealthStatus::Healthy => None,
    }
}

fn has_recovered(row: &Resource) -> bool {
    row.state.health.beneath() == HealthStatus::Healthy
}

/// True if the resource is UNKNOWN because the monitor failed to check it. Excludes push checks, which are normally
/// UNKNOWN until their first report.
fn is_unchecked(row: &Resource) -> bool {
    row.status() == HealthStatus::Unknown && row.spec.check.ttl().is_none()
}

/// Returns the resources that have been unchecked long enough to alert, starting with those that already fire.
fn unchecked<'a>(
    dispatcher: &Dispatcher,
    origin: &str,
    rows: &'a [Arc<Resource>],
    resources: &ResourceView<'_>,
    now: Now,
) -> Vec<&'a Arc<Resource>> {
    if !rows.iter().any(|row| is_unchecked(row)) {
        return Vec::new();
    }
    // Resources are UNKNOWN until their first check, which needs no alert record. A clock jump must not resolve an
    // alert.
    let alerted = dispatcher
        .alerts_of(origin)
        .filter(|alert| alert.is_firing() && !alert.is_outage() && alert.excuse.is_none());
    let alerted: BTreeSet<_> = alerted.map(|alert| alert.label("resource_id")).collect();
    let is_resuming = resources.is_resuming(now);
    let has_lasted = |row: &&Arc<Resource>| {
        alerted.contains(row.id().as_str())
            || !is_resuming
                && now.wall.0.abs_diff(row.state.health_since.0) >= unchecked_wait(row).0
                && !is_reported_by_source(row, resources, now)
    };
    let found = rows.iter().filter(|row| is_unchecked(row) && row.state.suppressed_by.is_none());
    let mut found: Vec<_> = found.filter(has_lasted).collect();
    found.sort_by_key(|row| (!alerted.contains(row.id().as_str()), row.state.health_since));
    found
}

/// Returns true if the resource's feed has failed, as in an unreachable cloud region, and its source alerts for that.
fn is_reported_by_source(row: &Resource, resources: &ResourceView<'_>, now: Now) -> bool {
    let is_stale = row.spec.check.feed().is_some() && !row.state.health.can_go_stale();
    source_of(row, resources).filter(|_| is_stale).is_some_and(|source| {
        let since = source.state.health_since;
        if source.status() == HealthStatus::Healthy {
            // The source recovers before its resources do.
            now.wall.0.abs_diff(since.0) < MINUTE.0
        } else {
            row.state.health_since.since(since) < MAX_SOURCE_LEAD
        }
    })
}

/// Returns true for the source of profiles while the external store, which it reads, has an alert of its own.
fn is_reported_by_store(row: &Resource, dispatcher: &Dispatcher) -> bool {
    row.id().as_str() == PROFILE_SOURCE
        && dispatcher
            .alerts_of(Dispatcher::SELF_ALERTS)
            .any(|alert| alert.active.is_some() && alert.label("alertname") == STORE_ALERT)
}

/// Returns the source that reports the health of a resource.
fn source_of(row: &Resource, resources: &ResourceView<'_>) -> Option<Arc<Resource>> {
    match &row.identity.owner {
        Owner::Source(id) if !row.spec.check.is_probed() => (resources.lookup)(&id.parse().ok()?),
        _ => None,
    }
}

/// Returns the time for which a resource is UNKNOWN before it alerts.
fn unchecked_wait(row: &Resource) -> Millis {
    let mut related = row.spec.parents().chain([row.id()]);
    let has_agent = related.any(|id| id.as_str().starts_with("agent:"));
    let is_starting =
        row.id().as_str().starts_with("source:") && row.state.missed == Some(Miss::Takeover);
    let minimum = match (has_agent, is_starting) {
        (true, _) => AGENT_WAIT,
        (false, true) => SOURCE_START_WAIT,
        (false, false) => MINUTE,
    };
    duration_of_checks(row, 2).max(minimum)
}

/// Returns the time that `count` checks take, or zero if the resource is not probed.
fn duration_of_checks(row: &Resource, count: u32) -> Millis {
    if row.spec.check.is_probed() {
        Millis(row.spec.interval.times(count.into()).0 + row.spec.timeout.0)
    } else {
        Millis(0)
    }
}

/// Returns the time in which a parent that has caused a problem becomes CRITICAL itself.
///
/// A result from an agent shows that the agent, its host and its source were running. They get one more check, in case
/// the machine is shutting down, and the full time only if that does not pass.
fn parent_wait(
    row: &Resource,
    resources: &ResourceView<'_>,
    is_cleared: &dyn Fn(&Resource) -> bool,
) -> Millis {
    let reporters = reporters(row, resources);
    let parents = row.spec.parents().filter_map(resources.lookup);
    let waits = parents.filter(|parent| !is_cleared(parent)).map(|parent| {
        let is_running = reporters.contains(parent.id()) && has_passed(&parent);
        let checks = if is_running { 1 } else { parent.spec.policy.failures + 1 };
        let wait = poll_time(&parent, row, resources);
        wait.unwrap_or_else(|| duration_of_checks(&parent, checks))
            .clamp(MIN_PARENT_WAIT, MINUTE.times(5))
    });
    waits.max().unwrap_or_default()
}

/// Returns the time for which a port waits for the checks of its host to fail, which they cannot without a quorum.
fn host_wait(row: &Resource, resources: &ResourceView<'_>, now: Now) -> Millis {
    if !causes::is_access_port_down(row) {
        Millis(0)
    } else if resources.is_resuming(now) {
        Millis(now.wall.since(row.state.health_since).0 + MINUTE.0)
    } else {
        MINUTE
    }
}

/// Returns the time in which an `snmp` source reports the outage of a parent. `None` if that is not its task.
fn poll_time(parent: &Resource, row: &Resource, resources: &ResourceView<'_>) -> Option<Millis> {
    // The source is never CRITICAL, and it polls the parents of its own resources before it reports those.
    let own = poller(row);
    if own.is_some_and(|own| own == parent.id().as_str() || Some(own) == poller(parent)) {
        return Some(Millis(0));
    }
    let source = (resources.lookup)(&poller(parent)?.parse().ok()?)?;
    // The next poll finds the device down, and then its neighbours are polled. Each takes three requests and pings.
    Some(Millis(source.spec.interval.0 + source.spec.timeout.times(6).0 + POLL_MARGIN.0))
}

/// Returns the id of the source that polls a network device or port.
fn poller(row: &Resource) -> Option<&str> {
    // A device from an inventory has its own check.
    if row.spec.check.is_probed() {
        return None;
    }
    match (&row.identity.owner, row.spec.resource_type) {
        (Owner::Source(id), ResourceType::NetworkDevice | ResourceType::NetworkInterface) => {
            Some(id)
        }
        _ => None,
    }
}

/// Returns the agent, host and source that deliver the results of a resource. Empty if a node obtains them.
fn reporters(row: &Resource, resources: &ResourceView<'_>) -> Vec<ResourceId> {
    if crate::display::is_of_profile(row) {
        // Without recent scrapes by its agent, it would be UNKNOWN.
        return row
            .spec
            .labels
            .get(history::AGENT_LABEL)
            .map(|name| agent_id(name))
            .into_iter()
            .collect();
    }
    let source = source_of(row, resources);
    let Some(agent) = &source.as_deref().unwrap_or(row).spec.probe_agent else { return Vec::new() };
    let source = source.as_ref().map(|source| source.id().clone());
    [agent_id(agent), host_id(agent)].into_iter().chain(source).collect()
}

/// Returns the reason for a suppression that has no resource as its cause yet.
fn reported_elsewhere(
    row: &Resource,
    effect: &DependencyEffect,
    dispatcher: &Dispatcher,
) -> Option<String> {
    if is_reported_by_store(row, dispatcher) {
        return Some(format!("{STORE_ALERT} reports its cause"));
    }
    let ping = effect.delayed_by.as_ref()?;
    Some(format!("its machine does not respond, and {ping} pages if that lasts"))
}

/// Returns true if the latest check ran and does not count towards CRITICAL.
fn has_passed(row: &Resource) -> bool {
    let health = &row.state.health;
    row.state.missed.is_none()
        && (health.has_passed() || health.last_failure() == Some(model::Severity::Warning))
}

fn desired_alert(
    row: &Resource,
    effect: &DependencyEffect,
    resources: &ResourceView<'_>,
    settings: &Settings,
    now: Now,
) -> DesiredAlert {
    let level = effect.level(row);
    // The grace period gives time to recover after the cause has, so it does not run while the cause lasts. A cause
    // may recover through UNKNOWN, as a switch does that responds to ping before SNMP.
    let cause = row.state.suppressed_by.as_ref().map(|(cause, _)| (resources.lookup)(cause));
    let has_grace = cause
        .is_none_or(|cause| cause.is_some_and(|cause| cause.status() == HealthStatus::Unknown));
    // The faults that remain beside those of a lead are the view's own, and have nothing to recover from.
    let has_grace = has_grace && effect.duplicate.as_ref().is_none_or(|one| one.is_complete);
    let host_wait = host_wait(row, resources, now);
    DesiredAlert {
        labels: text::labels_of(&row.spec, row.status(), level, resources.is_upgraded, settings),
        annotations: text::annotations(row, effect),
        generator_url: format!(
            "{}/ui/resources/{}",
            settings.external_url,
            text::path_segment(row.id().as_str())
        ),
        pending_for: settings
            .health_for
            .max(parent_wait(row, resources, &|_| false))
            .max(host_wait),
        suppression: effect.suppression.clone(),
        is_cause_pending: effect.is_cause_pending,
        covered: effect.covered.clone(),
        grace: if has_grace {
            MINUTE.max(duration_of_checks(row, row.spec.policy.successes + 1))
        } else {
            Millis(0)
        },
        subject: Some(resource_subject(row.id().as_str(), level.is_some())),
        outage: level.map(|level| Outage { level, since: row.state.health_since }),
        faults: level.and_then(|_| text::faults(row, effect, resources.is_upgraded, settings)),
        impact: effect.impact.clone(),
        related: Some(text::related(row, effect)),
        cause_receivers: effect.cause_receivers.clone(),
        inherited: Some(alerts::inherited_by_health_alert(&row.spec)),
        ..DesiredAlert::default()
    }
}
