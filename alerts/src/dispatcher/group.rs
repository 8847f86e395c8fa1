//! Aggregation groups: alerts that are notified together, on one timer.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use model::{Millis, ShardTime, hexadecimal};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{
    Dispatcher,
    delivery_state::{DeliveryState, GroupState, Ids},
};
use crate::{
    Alert, DispatchConfig, Fingerprint, Labels, Mute, NamedReceiver, Now, TimelineEvent,
    alert::is_default,
};

/// Flush interval of a group whose route was removed. The group remains until its resolved notifications are sent.
const ORPHAN_INTERVAL: Millis = Millis::from_secs(10);
/// A retired integration is dropped after this many failures, because its configuration can no longer be fixed.
const MAX_RETIRED_FAILURES: u32 = 10;

/// Alerts of one route that have the same values for its `group_by` labels.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Group {
    /// Identifies the group to receivers. Stable until all of its alerts are resolved.
    pub id: String,
    /// Alertmanager's group key.
    pub key: String,
    /// Digest of its route and labels.
    pub(super) base: String,
    /// True if it holds outages that began together. It accepts no more after its first notification.
    pub(super) is_batch: bool,
    /// The receiver of its route.
    pub receiver: String,
    /// The labels that its alerts share.
    pub labels: Labels,
    /// Its firing alerts.
    #[serde(skip)]
    pub members: BTreeSet<Fingerprint>,
    /// Time intervals that muted it at the last evaluation.
    pub muted_by: Vec<String>,
    #[serde(skip)]
    pub(super) route: Option<usize>,
    /// Time of the next flush.
    pub(super) next: ShardTime,
    /// True once `group_wait` has elapsed.
    pub(super) has_waited: bool,
    /// Members that were muted at the last flush.
    pub(super) held: BTreeSet<Fingerprint>,
    /// Alerts that have paged for a new fault in another group. They never return.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) left: BTreeSet<Fingerprint>,
    /// True if one of its outages has been acknowledged, after which a pager may stay silent for its key.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) was_acknowledged: bool,
    /// Start of the wait for an acknowledgement.
    pub(super) paged: Option<ShardTime>,
    /// Number of completed escalation steps.
    pub(super) steps: usize,
    /// The longest wait of those steps, from which they are counted again if the policy was edited.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) escalated_after: Option<Millis>,
    /// Delivery state, by integration name.
    pub(super) outlets: BTreeMap<String, DeliveryState>,
}

/// A short cryptographic hash, in hexadecimal.
#[must_use]
pub fn digest(text: &str) -> String {
    hexadecimal(&Sha256::digest(text)[..16])
}

impl Group {
    /// Its members, and the alerts that it has notified of before they were routed elsewhere.
    #[must_use]
    pub fn alerts(&self) -> BTreeSet<Fingerprint> {
        self.members.iter().copied().chain(self.known()).collect()
    }

    /// True if the delivery to the latest escalation step has failed for good, or there is no one to deliver to, so that
    /// the next one must not wait.
    fn takes_next_step_early(&self, config: &DispatchConfig, now: Now) -> bool {
        let Some(steps) = config.escalation.escalations.get(&self.receiver) else { return false };
        // All rounds would otherwise be used up at once, by the same failures.
        if steps.get(self.steps).is_some_and(|next| next.is_repeat) {
            return false;
        }
        let latest = self.steps.checked_sub(1).and_then(|index| steps.get(index));
        let target = latest.map_or(&self.receiver, |step| &step.notify);
        // Steps with the same delay are taken together.
        latest.zip(steps.get(self.steps)).is_some_and(|(latest, next)| latest.after == next.after)
            || config.is_vacant(target, now.wall)
            || self.has_failed_for_good(config.escalation.receiver(target, now.wall), config)
    }

    /// Notifies a receiver again with the next flush, which is due at once.
    fn page_again(&mut self, receiver: &str, now: Now) {
        for delivery in self.outlets.values_mut().filter(|one| one.receiver == receiver) {
            delivery.told_at = None;
        }
        self.next = self.next.min(now.time);
    }

    /// Returns the alerts that have been or will be sent to a receiver.
    pub(super) fn known(&self) -> impl Iterator<Item = Fingerprint> {
        self.outlets.values().flat_map(DeliveryState::known)
    }
}

impl Dispatcher {
    pub(super) fn update_groups(&mut self, config: &DispatchConfig, now: Now) {
        let mut groups = std::mem::take(&mut self.groups);
        groups.retain(|slot, group| {
            group.members.retain(|id| self.alerts.get(id).is_some_and(Alert::is_firing));
            let is_changed = self.update_group(group, config, now);
            let is_over =
                group.members.is_empty() && group.outlets.values().all(DeliveryState::is_done);
            if is_changed || is_over {
                self.dirty.groups.insert(slot.clone());
                self.unqueued.insert(slot.clone());
            }
            !is_over
        });
        self.groups = groups;
    }

    /// Returns the group's firing alerts that are not muted.
    pub(super) fn unmuted(&self, group: &Group) -> BTreeSet<Fingerprint> {
        let is_unmuted = |id: &&Fingerprint| {
            let is_withheld = self.muted.get(*id).is_some_and(Mute::withholds);
            group.muted_by.is_empty() && !is_withheld && self.is_firing(**id)
        };
        group.members.iter().filter(is_unmuted).copied().collect()
    }

    pub(super) fn is_firing(&self, id: Fingerprint) -> bool {
        self.alerts.get(&id).is_some_and(Alert::is_firing)
    }

    pub(super) fn state_of<'a>(&'a self, members: &'a Ids, unmuted: &'a Ids) -> GroupState<'a> {
        GroupState::new(members, Cow::Borrowed(unmuted), &self.alerts)
    }

    /// Updates one group. Returns true if anything other than its timer changed.
    fn update_group(&mut self, group: &mut Group, config: &DispatchConfig, now: Now) -> bool {
        let route = group.route.map(|index| &config.routing.routes[index]);
        let muted_by =
            route.map(|route| config.routing.muted_by(route, now.wall)).unwrap_or_default();
        let mut is_changed = muted_by != group.muted_by;
        if is_changed && !muted_by.is_empty() {
            let to = NamedReceiver::of(&group.receiver, config);
            let event = TimelineEvent::RouteMuted { to, intervals: muted_by.clone() };
            self.add_to_timelines(group.members.iter().copied(), now, &event);
        }
        group.muted_by = muted_by;
        let unmuted = self.unmuted(group);
        let state = self.state_of(&group.members, &unmuted);
        // A worsened alert or a new outage does not wait for `group_interval`.
        if group.outlets.values().any(|delivery| delivery.is_behind(&state, group.is_batch)) {
            let wait = route.filter(|_| group.members.len() > 1).map(|route| route.group_wait);
            group.next = group.next.min(now.time.plus(wait.unwrap_or_default()));
        }
        let is_due = now.time >= group.next || !group.held.is_disjoint(&unmuted);
        if is_due {
            let held = &group.members - &unmuted;
            is_changed |= !group.has_waited || held != group.held;
            if !group.has_waited && config.discards(&group.receiver) {
                let to = NamedReceiver::of(&group.receiver, config);
                self.add_to_timelines(
                    unmuted.iter().copied(),
                    now,
                    &TimelineEvent::Discarded { to },
                );
            }
            (group.held, group.has_waited) = (held, true);
            group.next = now.time.plus(route.map_or(ORPHAN_INTERVAL, |route| route.group_interval));
        }
        if !group.has_waited {
            return is_changed;
        }
        // An acknowledgement is the only reason that an unmuted alert can have.
        let is_unacknowledged = |id: &&Fingerprint| !self.muted.contains_key(*id);
        let unacknowledged: Ids = unmuted.iter().filter(is_unacknowledged).copied().collect();
        is_changed |= self.escalate(group, config, (&unacknowledged, is_due), now);
        let repeat =
            route.filter(|_| !unacknowledged.is_empty()).map(|route| route.repeat_interval);
        is_changed | self.schedule_deliveries(group, config, (&unmuted, repeat), is_due, now)
    }

    fn escalate(
        &mut self,
        group: &mut Group,
        config: &DispatchConfig,
        (unacknowledged, is_due): (&Ids, bool),
        now: Now,
    ) -> bool {
        let Some(steps) = config.escalation.escalations.get(&group.receiver) else { return false };
        let before = (group.paged, group.steps, group.escalated_after);
        if let Some(reached) = group.escalated_after.filter(|_| group.steps > 0) {
            group.steps = steps.iter().take_while(|step| step.after <= reached).count();
        }
        if unacknowledged.is_empty() {
            group.paged = None;
        } else if group.paged.is_none() && is_due {
            group.paged = Some(now.time);
            // An alert that joins an acknowledged group starts at the first step.
            let has_them = |delivery: &DeliveryState| {
                delivery.receiver != config.escalation.receiver(&group.receiver, now.wall)
                    && !delivery.told.is_disjoint(unacknowledged)
            };
            if !group.outlets.values().any(has_them) {
                group.steps = 0;
            }
        }
        while let Some(step) = steps.get(group.steps)
            && let Some(waited) = group.paged.map(|since| now.time.since(since))
            && (waited >= step.after || group.takes_next_step_early(config, now))
        {
            group.steps += 1;
            let receiver = config.escalation.receiver(&step.notify, now.wall);
            if step.is_repeat {
                group.page_again(receiver, now);
            }
            let to = NamedReceiver::of(receiver, config);
            let is_early = waited < step.after;
            let after = if is_early { Millis::from_secs(waited.0 / 1_000) } else { step.after };
            let is_unreachable = config.is_unreachable_person(receiver);
            let event = TimelineEvent::Escalated { to, after, is_unreachable };
            self.add_to_timelines(group.members.iter().copied(), now, &event);
        }
        group.escalated_after = steps.iter().take(group.steps).map(|step| step.after).max();
        before != (group.paged, group.steps, group.escalated_after)
    }

    /// Marks notifications as due for each receiver that is behind: at the group's flush, or immediately for a receiver
    /// that was just added.
    fn schedule_deliveries(
        &mut self,
        group: &mut Group,
        config: &DispatchConfig,
        (unmuted, repeat): (&BTreeSet<Fingerprint>, Option<Millis>),
        is_due: bool,
        now: Now,
    ) -> bool {
        let steps = config
            .escalation
            .escalations
            .get(&group.receiver)
            .into_iter()
            .flatten()
            .take(group.steps);
        // An acknowledged alert does not page the next on-call shift.
        let is_needed = |receiver: &&str| {
            repeat.is_some()
                || *receiver == group.receiver
                || group.outlets.values().any(|delivery| delivery.receiver == *receiver)
        };
        let targets = [&group.receiver].into_iter().chain(steps.map(|step| &step.notify));
        let schedules = targets
            .clone()
            .filter_map(|name| config.escalation.schedules.get(config.escalation.first_step(name)));
        let on_call: Vec<_> = schedules.map(|schedule| schedule.receiver_at(now.wall)).collect();
        let mut receivers: Vec<&str> = targets
            .map(|target| config.escalation.receiver(target, now.wall))
            .filter(is_needed)
            .collect();
        let mut index = 0;
        while let Some(receiver) = receivers.get(index) {
            let fails = || {
                group.outlets.iter().any(|(name, delivery)| {
                    delivery.receiver == *receiver
                        && delivery.is_current
                        && self.needs_fallback(name, delivery, now)
                })
            };
            let fallback = config
                .escalation
                .fallbacks
                .get(*receiver)
                .filter(|fallback| !receivers.contains(&fallback.as_str()) && fails());
            receivers.extend(fallback.map(String::as_str));
            index += 1;
        }
        let last_resort = self.last_resort(group, &receivers, config, now);
        receivers.extend(last_resort);
        for receiver in receivers.iter().filter(|_| !unmuted.is_empty()) {
            for channel in config.channels(receiver) {
                if !group.outlets.contains_key(&channel.name) {
                    group
                        .outlets
                        .insert(channel.name.clone(), DeliveryState::new(receiver, channel));
                }
            }
        }
        let (mut is_changed, mut abandoned) = (false, Vec::new());
        let state = self.state_of(&group.members, unmuted);
        for (name, delivery) in &mut group.outlets {
            let is_retired = config.retired.iter().any(|channel| channel.name == *name);
            if is_retired && delivery.is_current {
                // It may have had the alerts whose responses were lost, so their end gets attempts of its own.
                delivery.failures = 0;
            }
            let is_unfixable =
                is_retired && (delivery.is_refused || delivery.failures >= MAX_RETIRED_FAILURES);
            let Some(channel) = config.channel(&delivery.receiver, name).filter(|_| !is_unfixable)
            else {
                abandoned.push(name.clone());
                continue;
            };
            let is_current = !is_retired && receivers.contains(&&*delivery.receiver);
            let has_switched =
                std::mem::replace(&mut delivery.is_current, is_current) != is_current;
            is_changed |= has_switched;
            // Someone who returns to duty cannot know that an alert of their last shift is still unacknowledged.
            if has_switched
                && is_current
                && repeat.is_some()
                && on_call.contains(&&*delivery.receiver)
            {
                delivery.told_at = None;
            }
            if is_due || has_switched {
                is_changed |= delivery.mark_due(channel, &state, repeat, now);
            }
        }
        for (name, delivery) in group.outlets.extract_if(.., |name, _| abandoned.contains(name)) {
            self.abandon(&name, &delivery, now);
        }
        is_changed || !abandoned.is_empty()
    }

    /// Notifies the receivers of these alerts again, because the alerts are no longer acknowledged.
    pub(super) fn remind(&mut self, alerts: &BTreeSet<Fingerprint>) {
        for (slot, group) in self
            .groups
            .iter_mut()
            .filter(|(_, group)| group.has_waited && !group.members.is_disjoint(alerts))
        {
            group.next = ShardTime(0);
            group.outlets.values_mut().for_each(|delivery| delivery.told_at = None);
            self.dirty.groups.insert(slot.clone());
        }
    }
}
