//! Chooses the affected resources that alert in spite of their root cause, because its alert goes to other people.
//!
//! Invariant: each recipient of a resource that is down gets one alert for its root cause: that of the cause itself,
//! or that of one affected resource, the *representative*, which names the cause and lists the others.

use std::{
    cell::{LazyCell, OnceCell},
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use alerts::{
    Alert, Dispatcher, Fingerprint, Inhibitors, Labels, Level, MuteReason, Muter, Now, Recipient,
    resource_subject,
};
use model::{HealthStatus, Millis, Resource, ResourceId, ResourceSpec, Severity};

use super::{
    causes::{Causes, cause_of, urgency},
    is_unchecked, outage_level, text,
};
use crate::Settings;

/// An alert that fired this long before its cause failed is about another problem, and represents no other resource.
pub(super) const MAX_LEAD: Millis = Millis::from_secs(300);
/// Maximum number of a cause's receivers that an affected resource names.
const MAX_NAMED_RECEIVERS: usize = 10;

/// The routing results under one configuration, so that a mass failure is not routed again in each pass.
#[derive(Default)]
pub(super) struct RecipientCache(BTreeMap<ResourceId, Routed>);

struct Routed {
    spec: Arc<ResourceSpec>,
    status: HealthStatus,
    level: Option<Level>,
    draft: Alert,
    recipients: Vec<Recipient>,
}

impl RecipientCache {
    fn get(&mut self, row: &Resource, level: Option<Level>, settings: &Settings) -> &Routed {
        let route = || {
            let labels = text::labels_of(&row.spec, row.status(), level, true, settings);
            let draft = Alert::draft_about(&row.spec, labels);
            let recipients = settings.dispatch.recipients(&draft.routing_labels());
            Routed { spec: Arc::clone(&row.spec), status: row.status(), level, draft, recipients }
        };
        let cached = self.0.entry(row.id().clone()).or_insert_with(route);
        if !Arc::ptr_eq(&cached.spec, &row.spec)
            || cached.status != row.status()
            || cached.level != level
        {
            *cached = route();
        }
        cached
    }
}

/// The inputs of one pass.
pub(super) struct Selection<'a> {
    dispatcher: &'a Dispatcher,
    settings: &'a Settings,
    now: Now,
    delivered: OnceCell<BTreeMap<Fingerprint, BTreeSet<&'a str>>>,
    inhibitors: OnceCell<Inhibitors<'a>>,
    muter: OnceCell<Muter<'a>>,
}

impl<'a> Selection<'a> {
    pub(super) fn new(dispatcher: &'a Dispatcher, settings: &'a Settings, now: Now) -> Self {
        Self {
            dispatcher,
            settings,
            now,
            delivered: OnceCell::new(),
            inhibitors: OnceCell::new(),
            muter: OnceCell::new(),
        }
    }

    /// Lifts the suppression of the representatives, and marks the resources whose cause does not fire.
    pub(super) fn apply<'r>(
        &self,
        causes: &mut Causes,
        rows: impl Iterator<Item = &'r Arc<Resource>> + Clone,
        cache: &mut RecipientCache,
    ) {
        let mut by_root: BTreeMap<ResourceId, Vec<&Resource>> = BTreeMap::new();
        for row in rows.clone() {
            if let Some(root) = causes.paged_by(row) {
                by_root.entry(root.clone()).or_default().push(row);
            } else if let Some(receivers) = self.receivers_of_cause(row) {
                causes.effect(row).cause_receivers = receivers;
            }
        }
        let involved =
            rows.filter(|row| by_root.contains_key(row.id()) || causes.paged_by(row).is_some());
        let involved: BTreeMap<_, _> = involved.map(|row| (row.id(), row)).collect();
        cache.0.retain(|id, _| involved.contains_key(id));
        for (root, affected) in by_root {
            match involved.get(&root) {
                // Maintenance is meant to notify no one.
                Some(root) if outage_level(root).is_none() => {}
                Some(root) if self.is_paging(root) => {
                    self.choose(root, affected, causes, cache);
                }
                _ => {
                    for row in affected {
                        causes.effect(row).is_cause_pending = true;
                    }
                }
            }
        }
    }

    fn choose(
        &self,
        root: &Resource,
        mut affected: Vec<&Resource>,
        causes: &mut Causes,
        cache: &mut RecipientCache,
    ) {
        let of_root = self.reached(root, causes.effect(root).level(root), cache);
        let receivers = list(&of_root.values().map(String::as_str).collect());
        for row in &affected {
            causes.effect(row).cause_receivers.clone_from(&receivers);
        }
        let mut representatives = self.blind_representatives(root, &affected);
        // A lesser problem is not worth a notification if someone knows of its cause. Scoped receivers do not count:
        // adding one must not change what other teams get.
        let is_known = of_root.values().any(|name| self.settings.dispatch.scope_of(name).is_all());
        let mut views = BTreeSet::new();
        affected.retain(|row| {
            let effect = causes.effect(row);
            // Another view of the root's machine has the problem itself, and is no mere symptom.
            let is_view = effect.has_lead() && cause_of(row) == Some(root.id());
            views.extend(is_view.then(|| row.id().clone()));
            match outage_level(row) {
                _ if effect.shares_mute => false,
                Some(level) => level == Level::CRITICAL || !is_known || is_view,
                None => is_unchecked(row) && !is_known,
            }
        });
        let warned = LazyCell::new(|| self.warned_by(root));
        // The current representative goes before others of its urgency, so that later failures notify no one again.
        affected.sort_by_cached_key(|row| {
            let is_indirect = cause_of(row) != Some(root.id());
            (
                Reverse(urgency(row)),
                self.predates(row, root),
                !self.is_paging(row),
                is_indirect,
                row.state.health_since,
                row.id().clone(),
            )
        });
        for row in affected {
            let is_warning_of_root =
                views.contains(row.id()) && outage_level(row) == Some(Level::WARNING);
            let (covered, missing): (BTreeSet<_>, BTreeSet<_>) =
                self.reached(row, outage_level(row), cache).into_keys().partition(|key| {
                    of_root.contains_key(key)
                        || representatives.contains_key(key)
                        || is_warning_of_root && warned.contains(key)
                });
            let listing = covered.iter().filter_map(|key| representatives.get(key).copied());
            let listing: BTreeMap<_, _> = listing.map(|one| (one.id(), one)).collect();
            for representative in listing.into_values() {
                causes.effect(representative).add_affected(row.id());
            }
            if missing.is_empty() {
                continue;
            }
            let effect = causes.effect(row);
            effect.suppression = None;
            // The reason may have details that another team must not see.
            let description = format!("{} is {}", root.id(), root.status());
            effect.silent_cause = Some((root.id().clone(), description));
            effect.covered = Some(covered);
            if !self.predates(row, root) {
                representatives.extend(missing.into_iter().map(|key| (key, row)));
            }
        }
    }

    /// Returns the representatives that have no result at the moment, by the key of each recipient that has their
    /// outage. After a pause of the monitor, the first resource to be checked again would otherwise replace them.
    fn blind_representatives<'r>(
        &self,
        root: &Resource,
        affected: &[&'r Resource],
    ) -> BTreeMap<String, &'r Resource> {
        let mut representatives = BTreeMap::new();
        for row in affected.iter().copied().filter(|row| is_unchecked(row)) {
            let outage = self.dispatcher.firing_about(resource_subject(row.id().as_str(), true));
            let Some((id, alert)) = outage.filter(|(_, alert)| {
                alert.is_representative()
                    && alert.level == Level::CRITICAL
                    && !fired_before(alert, root)
            }) else {
                continue;
            };
            let delivered = self.delivered.get_or_init(|| self.dispatcher.delivered()).get(&id);
            for recipient in self.settings.dispatch.recipients(&alert.routing_labels()) {
                if delivered.is_some_and(|all| all.contains(recipient.receiver.as_str())) {
                    representatives.insert(recipient.key, row);
                }
            }
        }
        representatives
    }

    /// Returns the receivers that have the alert of a resource's cause, for a resource that pages in spite of it.
    fn receivers_of_cause(&self, row: &Resource) -> Option<String> {
        let subject = resource_subject(cause_of(row)?.as_str(), true);
        let (id, _) = self.dispatcher.firing_about(subject)?;
        self.delivered.get_or_init(|| self.dispatcher.delivered()).get(&id).map(list)
    }

    /// Returns the receivers that have a resource's alert, or would get it now, by the key of each recipient.
    fn reached(
        &self,
        row: &Resource,
        level: Option<Level>,
        cache: &mut RecipientCache,
    ) -> BTreeMap<String, String> {
        let routed = cache.get(row, level, self.settings);
        let muter = self
            .muter
            .get_or_init(|| Muter::new(self.dispatcher, &self.settings.dispatch, self.now.wall));
        // Until the end of this pass, its own alert has the previous severity, which may inhibit the new one.
        let withholds = |reason: &MuteReason| match reason {
            MuteReason::Inhibited(by) => self.firing(row).is_none_or(|(own, _)| own != by.id),
            other => other.withholds(),
        };
        let reached = routed.recipients.iter().filter(|recipient| {
            let mute = muter.decide(None, &routed.draft, Some(*recipient));
            !mute.reasons().iter().any(withholds) || self.was_delivered(row, recipient)
        });
        reached.map(|recipient| (recipient.key.clone(), recipient.receiver.clone())).collect()
    }

    /// Returns the keys of the recipients of a resource's warnings that have its alert, although it may be CRITICAL.
    fn warned_by(&self, row: &Resource) -> BTreeSet<String> {
        let has_lesser =
            self.firing(row).is_some_and(|(id, _)| self.dispatcher.lesser_of(id).is_some());
        let labels = self.settings.health_routing(&row.spec, HealthStatus::Warning);
        let recipients = self.settings.dispatch.recipients(&labels).into_iter();
        let warned = recipients.filter(|one| has_lesser || self.was_delivered(row, one));
        warned.map(|recipient| recipient.key).collect()
    }

    /// Returns true if a fault of `lead` reaches everyone whom the same fault of `other` would, and as urgently.
    pub(super) fn covers(&self, lead: &Resource, other: &Resource, severity: Severity) -> bool {
        let status = match severity {
            Severity::Warning => HealthStatus::Warning,
            Severity::Critical => HealthStatus::Critical,
        };
        let of_lead = self.settings.health_routing(&lead.spec, status);
        let of_other = self.settings.health_routing(&other.spec, status);
        let level = |labels: &Labels| labels.get("severity").map(|name| Level::of(name));
        let config = &self.settings.dispatch;
        let inhibitors =
            self.inhibitors.get_or_init(|| self.dispatcher.inhibitors(config, self.now.wall));
        let is_inhibited = inhibitors.inhibit(&of_lead);
        let mut reached = config.recipients(&of_lead);
        reached.retain(|one| {
            !is_inhibited && !config.is_muted(one, self.now.wall) || self.was_delivered(lead, one)
        });
        let is_reached = |one: &Recipient| reached.iter().any(|known| known.key == one.key);
        level(&of_lead) >= level(&of_other) && config.recipients(&of_other).iter().all(is_reached)
    }

    /// Returns true if any receiver has the alert.
    pub(super) fn has_been_sent(&self, id: Fingerprint) -> bool {
        self.delivered.get_or_init(|| self.dispatcher.delivered()).contains_key(&id)
    }

    fn was_delivered(&self, row: &Resource, recipient: &Recipient) -> bool {
        let Some((id, _)) = self.firing(row) else { return false };
        let delivered = self.delivered.get_or_init(|| self.dispatcher.delivered());
        delivered.get(&id).is_some_and(|receivers| receivers.contains(recipient.receiver.as_str()))
    }

    fn is_paging(&self, row: &Resource) -> bool {
        self.firing(row).is_some_and(|(_, alert)| alert.excuse.is_none())
    }

    fn predates(&self, row: &Resource, root: &Resource) -> bool {
        self.firing(row).is_some_and(|(_, alert)| fired_before(alert, root))
    }

    fn firing(&self, row: &Resource) -> Option<(Fingerprint, &'a Alert)> {
        self.dispatcher
            .firing_about(resource_subject(row.id().as_str(), outage_level(row).is_some()))
    }
}

/// Returns true if an alert fired long before its cause failed.
fn fired_before(alert: &Alert, root: &Resource) -> bool {
    // A period without results restarts `health_since`, but not the faults.
    let failed = root.worst_fault_starts().fold(root.state.health_since, Ord::min);
    alert.fired.is_some_and(|fired| failed.since(fired.wall) > MAX_LEAD)
}

pub(super) fn list(receivers: &BTreeSet<&str>) -> String {
    Vec::from_iter(receivers.iter().copied().take(MAX_NAMED_RECEIVERS)).join(", ")
}
