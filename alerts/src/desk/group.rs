//! Aggregation groups: alerts that are notified together, on one timer.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, ShardTime, hexadecimal};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{
    Desk,
    outlet::{GroupState, Ids, Outlet},
};
use crate::{Alert, Fingerprint, Labels, Now, Plan};

/// Flush interval of a group whose route was removed. The group remains until its resolved notifications are sent.
const ORPHAN: Millis = Millis::from_secs(10);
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
    /// Start of the wait for an acknowledgement.
    pub(super) paged: Option<ShardTime>,
    /// Number of completed escalation steps.
    pub(super) steps: usize,
    /// Delivery state, by integration name.
    pub(super) outlets: BTreeMap<String, Outlet>,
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

    /// Returns the alerts that have been or will be sent to a receiver.
    pub(super) fn known(&self) -> impl Iterator<Item = Fingerprint> {
        self.outlets.values().flat_map(Outlet::known)
    }
}

impl Desk {
    pub(super) fn look_at_groups(&mut self, plan: &Plan, now: Now) {
        let mut groups = std::mem::take(&mut self.groups);
        groups.retain(|slot, group| {
            group.members.retain(|id| self.alerts.get(id).is_some_and(Alert::is_firing));
            let is_changed = self.look_at(group, plan, now);
            let is_over = group.members.is_empty() && group.outlets.values().all(Outlet::is_done);
            if is_changed || is_over {
                self.dirty.groups.insert(slot.clone());
                self.owing.insert(slot.clone());
            }
            !is_over
        });
        self.groups = groups;
    }

    /// Returns the group's firing alerts that are not muted.
    pub(super) fn audible(&self, group: &Group) -> BTreeSet<Fingerprint> {
        let is_audible = |id: &&Fingerprint| {
            group.muted_by.is_empty() && !self.hushed.contains_key(id) && self.is_firing(**id)
        };
        group.members.iter().filter(is_audible).copied().collect()
    }

    pub(super) fn is_firing(&self, id: Fingerprint) -> bool {
        self.alerts.get(&id).is_some_and(Alert::is_firing)
    }

    pub(super) fn state_of<'a>(&'a self, audible: &'a Ids) -> GroupState<'a> {
        let sequences = audible.iter().filter_map(|id| Some(self.alerts.get(id)?.sequence));
        GroupState { audible, sequence: sequences.max().unwrap_or_default(), alerts: &self.alerts }
    }

    /// Updates one group. Returns true if anything other than its timer changed.
    fn look_at(&mut self, group: &mut Group, plan: &Plan, now: Now) -> bool {
        let route = group.route.map(|place| &plan.routing.routes[place]);
        let muted_by =
            route.map(|route| plan.routing.muted_by(route, now.wall)).unwrap_or_default();
        let mut is_changed = muted_by != group.muted_by;
        if is_changed && !muted_by.is_empty() {
            let text = format!(
                "not sent to {}: muted by the time interval {}",
                group.receiver,
                muted_by.join(", ")
            );
            self.record(group.members.iter().copied(), now, &text);
        }
        group.muted_by = muted_by;
        let audible = self.audible(group);
        let state = self.state_of(&audible);
        // A worsened alert or a new outage does not wait for `group_interval`.
        if group.outlets.values().any(|outlet| outlet.is_behind(&state, group.is_batch)) {
            let wait = route.filter(|_| group.members.len() > 1).map(|route| route.group_wait);
            group.next = group.next.min(now.time.plus(wait.unwrap_or_default()));
        }
        let is_due = now.time >= group.next || !group.held.is_disjoint(&audible);
        if is_due {
            let held = &group.members - &audible;
            is_changed |= !group.has_waited || held != group.held;
            if !group.has_waited
                && plan.channels(&group.receiver).is_empty()
                && !plan.people.escalations.contains_key(&group.receiver)
            {
                self.record(
                    audible.iter().copied(),
                    now,
                    &format!("routed to {}, which has no integrations", group.receiver),
                );
            }
            (group.held, group.has_waited) = (held, true);
            group.next = now.time.plus(route.map_or(ORPHAN, |route| route.group_interval));
        }
        if !group.has_waited {
            return is_changed;
        }
        let is_untaken =
            |id: &&Fingerprint| self.alerts.get(id).is_some_and(|alert| alert.taken_by.is_none());
        let untaken: Ids = audible.iter().filter(is_untaken).copied().collect();
        is_changed |= self.escalate(group, plan, (&untaken, is_due), now);
        let repeat = route.filter(|_| !untaken.is_empty()).map(|route| route.repeat_interval);
        is_changed | self.choose_outlets(group, plan, (&audible, repeat), is_due, now)
    }

    fn escalate(
        &mut self,
        group: &mut Group,
        plan: &Plan,
        (untaken, is_due): (&Ids, bool),
        now: Now,
    ) -> bool {
        let Some(steps) = plan.people.escalations.get(&group.receiver) else { return false };
        let before = (group.paged, group.steps);
        if untaken.is_empty() {
            group.paged = None;
        } else if group.paged.is_none() && is_due {
            group.paged = Some(now.time);
            // An alert that joins an acknowledged group starts at the first step.
            let has_them = |outlet: &Outlet| {
                outlet.receiver != group.receiver && !outlet.told.is_disjoint(untaken)
            };
            if !group.outlets.values().any(has_them) {
                group.steps = 0;
            }
        }
        while let Some(step) = steps
            .get(group.steps)
            .filter(|step| group.paged.is_some_and(|since| now.time.since(since) >= step.after))
        {
            group.steps += 1;
            let text = format!(
                "escalated to {} after {}",
                plan.people.receiver(step, now.wall),
                step.after
            );
            self.record(group.members.iter().copied(), now, &text);
        }
        before != (group.paged, group.steps)
    }

    /// Marks notifications as due for each receiver that is behind: at the group's flush, or immediately for a receiver
    /// that was just added.
    fn choose_outlets(
        &mut self,
        group: &mut Group,
        plan: &Plan,
        (audible, repeat): (&BTreeSet<Fingerprint>, Option<Millis>),
        is_due: bool,
        now: Now,
    ) -> bool {
        let steps =
            plan.people.escalations.get(&group.receiver).into_iter().flatten().take(group.steps);
        // An acknowledged alert does not page the next on-call shift.
        let is_needed = |receiver: &&str| {
            repeat.is_some() || group.outlets.values().any(|outlet| outlet.receiver == *receiver)
        };
        let steps = steps.map(|step| plan.people.receiver(step, now.wall)).filter(is_needed);
        let mut receivers: Vec<&str> = [&*group.receiver].into_iter().chain(steps).collect();
        let mut place = 0;
        while let Some(receiver) = receivers.get(place) {
            let fails = || {
                group.outlets.iter().any(|(name, outlet)| {
                    outlet.receiver == *receiver
                        && outlet.is_current
                        && self.fails(name, outlet, now)
                })
            };
            let fallback = plan
                .people
                .fallbacks
                .get(*receiver)
                .filter(|fallback| !receivers.contains(&fallback.as_str()) && fails());
            receivers.extend(fallback.map(String::as_str));
            place += 1;
        }
        for receiver in receivers.iter().filter(|_| !audible.is_empty()) {
            for channel in plan.channels(receiver) {
                if !group.outlets.contains_key(&channel.name) {
                    group.outlets.insert(channel.name.clone(), Outlet::to(receiver, channel));
                }
            }
        }
        let (mut is_changed, mut abandoned) = (false, Vec::new());
        let state = self.state_of(audible);
        for (name, outlet) in &mut group.outlets {
            let is_retired = plan.retired.iter().any(|channel| channel.name == *name);
            let is_hopeless =
                is_retired && (outlet.is_refused || outlet.failures >= MAX_RETIRED_FAILURES);
            let Some(channel) = plan.channel(&outlet.receiver, name).filter(|_| !is_hopeless)
            else {
                abandoned.push(name.clone());
                continue;
            };
            let is_current = !is_retired && receivers.contains(&&*outlet.receiver);
            let is_turn = std::mem::replace(&mut outlet.is_current, is_current) != is_current;
            is_changed |= is_turn;
            if is_due || is_turn {
                is_changed |= outlet.consider(channel, &state, repeat, now);
            }
        }
        for (name, outlet) in group.outlets.extract_if(.., |name, _| abandoned.contains(name)) {
            self.abandon(&name, &outlet, now);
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
            group.outlets.values_mut().for_each(|outlet| outlet.told_at = None);
            self.dirty.groups.insert(slot.clone());
        }
    }
}
