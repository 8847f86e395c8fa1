//! Groups: alerts that are told together, by one clock.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, ShardTime, hexadecimal};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Desk, deliver::Outlet};
use crate::{Alert, Fingerprint, Labels, Now, Plan, Route, shown};

/// How often a group is looked at whose route is gone. It lasts until its alerts are told as resolved.
const ORPHAN: Millis = Millis::from_secs(10);

/// The alerts of one route that have the same values of its `group_by`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Group {
    /// It lasts until all is resolved. Receivers know the group by it.
    pub id: String,
    /// Alertmanager's key of the group.
    pub key: String,
    /// The receiver of its route.
    pub receiver: String,
    /// The labels that its alerts share.
    pub labels: Labels,
    /// Its alerts that fire.
    #[serde(skip)]
    pub members: BTreeSet<Fingerprint>,
    /// The time intervals that muted it when it was last looked at.
    pub muted_by: Vec<String>,
    #[serde(skip)]
    pub(super) route: Option<usize>,
    /// When it is next looked at.
    pub(super) next: ShardTime,
    /// Whether `group_wait` is over.
    pub(super) has_waited: bool,
    /// Those that were muted then.
    held: BTreeSet<Fingerprint>,
    /// Since when somebody should have taken it.
    pub(super) paged: Option<ShardTime>,
    /// How many steps of its escalation are done.
    pub(super) steps: usize,
    /// By the name of the channel.
    pub(super) outlets: BTreeMap<String, Outlet>,
}

pub(super) fn digest(text: &str) -> String {
    hexadecimal(&Sha256::digest(text)[..16])
}

/// Where a group is kept. Its route's place in the tree is no part of it, so that it outlasts an edit elsewhere.
fn slot(route: &Route, labels: &Labels) -> String {
    digest(&format!("{:?}", (&route.path, &route.receiver, &route.mute, &route.active, labels)))
}

impl Group {
    /// The alerts of which a receiver has heard, or is to.
    pub(super) fn known(&self) -> impl Iterator<Item = Fingerprint> {
        self.outlets.values().flat_map(Outlet::known)
    }
}

impl Desk {
    /// Sorts all alerts into groups anew. A group that loses its alerts so still tells of their end.
    pub fn replan(&mut self, plan: &Plan, now: Now) {
        for group in self.groups.values_mut() {
            group.members.clear();
            group.route = None;
        }
        self.unplaced = self.alerts.keys().copied().collect();
        self.place(plan, now);
    }

    pub(super) fn place(&mut self, plan: &Plan, now: Now) {
        for fingerprint in std::mem::take(&mut self.unplaced) {
            let Some((alert, fired)) =
                self.alerts.get(&fingerprint).and_then(|alert| Some((alert, alert.fired?)))
            else {
                continue;
            };
            for place in plan.routing.places(&alert.labels) {
                let route = &plan.routing.routes[place];
                let labels = route.group_of(&alert.labels);
                let slot = slot(route, &labels);
                if alert.is_firing() && !self.groups.contains_key(&slot) {
                    let (id, key) = (
                        digest(&format!("{slot} {now:?} {}", self.head.secret)),
                        format!("{}:{}", route.path, shown(&labels)),
                    );
                    // What has fired for longer than that has waited enough.
                    let next = if now.wall.since(fired.wall) > route.group_wait {
                        now.time
                    } else {
                        now.time.plus(route.group_wait)
                    };
                    self.groups.insert(
                        slot.clone(),
                        Group {
                            id,
                            key,
                            receiver: route.receiver.clone(),
                            labels,
                            next,
                            ..Group::default()
                        },
                    );
                    self.dirty.groups.insert(slot.clone());
                }
                if let Some(group) = self.groups.get_mut(&slot) {
                    group.route = Some(place);
                    group.members.extend(alert.is_firing().then_some(fingerprint));
                }
            }
        }
    }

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

    /// The alerts of a group that nothing mutes.
    pub(super) fn audible(&self, group: &Group) -> BTreeSet<Fingerprint> {
        let is_audible = |id: &&Fingerprint| {
            group.muted_by.is_empty() && !self.hushed.contains_key(id) && self.is_firing(**id)
        };
        group.members.iter().filter(is_audible).copied().collect()
    }

    pub(super) fn is_firing(&self, id: Fingerprint) -> bool {
        self.alerts.get(&id).is_some_and(Alert::is_firing)
    }

    /// Says whether the group has changed in more than its clock.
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
                    &format!("routed to {}, which notifies nobody", group.receiver),
                );
            }
            (group.held, group.has_waited) = (held, true);
            group.next = now.time.plus(route.map_or(ORPHAN, |route| route.group_interval));
        }
        if !group.has_waited {
            return is_changed;
        }
        let is_untaken = audible
            .iter()
            .any(|id| self.alerts.get(id).is_some_and(|alert| alert.taken_by.is_none()));
        is_changed |= self.escalate(group, plan, is_untaken, now);
        let repeat = route.filter(|_| is_untaken).map(|route| route.repeat_interval);
        is_changed | self.serve(group, plan, (&audible, repeat), is_due, now)
    }

    fn escalate(&mut self, group: &mut Group, plan: &Plan, is_untaken: bool, now: Now) -> bool {
        let Some(steps) = plan.people.escalations.get(&group.receiver) else { return false };
        let before = (group.paged, group.steps);
        group.paged = is_untaken.then(|| group.paged.unwrap_or(now.time));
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

    /// Has each receiver owed what it lacks: at the group's time, or at once if it has just become one.
    fn serve(
        &mut self,
        group: &mut Group,
        plan: &Plan,
        (audible, repeat): (&BTreeSet<Fingerprint>, Option<Millis>),
        is_due: bool,
        now: Now,
    ) -> bool {
        let steps =
            plan.people.escalations.get(&group.receiver).into_iter().flatten().take(group.steps);
        // What somebody has taken wakes no next shift.
        let is_needed = |receiver: &&str| {
            repeat.is_some() || group.outlets.values().any(|outlet| outlet.receiver == *receiver)
        };
        let steps = steps.map(|step| plan.people.receiver(step, now.wall)).filter(is_needed);
        let mut receivers: Vec<&str> = [&*group.receiver].into_iter().chain(steps).collect();
        let mut place = 0;
        while let Some(receiver) = receivers.get(place) {
            let fails = || {
                group.outlets.iter().any(|(name, outlet)| {
                    outlet.receiver == *receiver && self.fails(name, outlet, now)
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
                    group.outlets.insert(channel.name.clone(), Outlet::to(receiver));
                }
            }
        }
        let mut is_changed = false;
        group.outlets.retain(|name, outlet| {
            let channel =
                plan.channels(&outlet.receiver).iter().find(|channel| channel.name == *name);
            let is_current = receivers.contains(&&*outlet.receiver);
            let is_turn = std::mem::replace(&mut outlet.is_current, is_current) != is_current;
            is_changed |= is_turn || channel.is_none();
            if let Some(channel) = channel.filter(|_| is_due || is_turn) {
                is_changed |=
                    outlet.consider(channel, audible, repeat, &|id| self.is_firing(id), now);
            }
            channel.is_some()
        });
        is_changed
    }

    /// Has those who were told of these alerts told again, now that nobody works on them.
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
