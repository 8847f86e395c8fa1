//! Schedules notification attempts and records their outcomes.
//!
//! Invariant: an attempt is stored before it is made, and the next one waits until its outcome is known or it has timed
//! out. So a resolve never overtakes its trigger.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, ShardTime};

use super::{
    Dispatcher, Group, Notification, Outcome, Purpose, Receipt,
    delivery_state::{Attempt, Content, DeliveryState, Ids},
    group::digest,
    notification::receipt,
};
use crate::{
    Alert, AlertSource, Channel, DispatchConfig, Fingerprint, Labels, NamedReceiver, Now, Polling,
    Quote, TimelineEvent,
};

/// The fallback receiver is notified once an integration has been failing for this long.
const FALLBACK_DELAY: Millis = Millis::from_secs(10);
/// Time after an attempt's deadline in which a former leader can still report its outcome.
const RECEIPT_GRACE: Millis = Millis::from_secs(2);
/// Minimum time between a failed attempt and the integration's next one.
const FAILURE_PAUSE: Millis = Millis(250);

/// Maximum number of alerts in whose timelines a repeated notification is recorded.
const MAX_REPEATS_RECORDED: usize = 20;

/// This leader's send queue for one integration, shared by all groups.
#[derive(Debug, Default)]
pub(super) struct SendQueue {
    /// Waiting groups, ordered by due time.
    waiting: BTreeSet<(ShardTime, String)>,
    /// Groups with a notification in flight.
    in_flight: BTreeSet<String>,
    next_send_at: ShardTime,
    pub(super) next_poll_at: ShardTime,
    /// Start of the current run of failures, and the last error.
    failing: Option<(ShardTime, String)>,
}

impl SendQueue {
    /// True if the integration's rate limit allows no attempt now.
    pub(super) fn is_busy(&self, channel: &Channel, now: Now) -> bool {
        self.next_send_at > now.time || self.in_flight.len() >= channel.max_in_flight
    }

    pub(super) fn start(&mut self, slot: &str, channel: &Channel, now: Now) {
        self.in_flight.insert(slot.to_owned());
        self.next_send_at = now.time.plus(channel.min_interval);
    }
}

impl Dispatcher {
    /// Starts the attempts that are due. The caller must store the changes, then send the notifications, then pass back
    /// their receipts.
    pub fn due_notifications(&mut self, config: &DispatchConfig, now: Now) -> Vec<Notification> {
        for slot in std::mem::take(&mut self.unqueued) {
            for (name, outlet) in
                self.groups.get(&slot).into_iter().flat_map(|group| &group.outlets)
            {
                if let Some((at, _)) = self.next_due(name, outlet, config) {
                    self.queues.entry(name.clone()).or_default().waiting.insert((at, slot.clone()));
                }
            }
        }
        let waiting = self.queues.iter().filter(|(_, queue)| !queue.waiting.is_empty());
        let mut notifications = Vec::new();
        for name in waiting.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            while self.serve_first(&name, config, now, &mut notifications).is_some() {}
        }
        notifications.extend(self.start_acknowledgements(config, now));
        notifications
    }

    /// Returns the time at which a group next needs the integration, or `None` if no notification is due.
    fn next_due<'a>(
        &self,
        name: &str,
        delivery: &DeliveryState,
        config: &'a DispatchConfig,
    ) -> Option<(ShardTime, &'a Channel)> {
        let channel = config.channel(&delivery.receiver, name)?;
        // A former leader starts its timeout once the attempt is stored, which happened before this term began.
        let over = |attempt: &Attempt| {
            attempt.until.max(self.leader_since.plus(channel.timeout)).plus(RECEIPT_GRACE)
        };
        let owed = delivery.owed.map(|owed| owed.max(delivery.retry_at));
        Some((delivery.attempt.as_ref().map(over).or(owed)?, channel))
    }

    /// Handles the first entry in an integration's queue. Returns `None` if the queue is empty or must wait.
    fn serve_first(
        &mut self,
        name: &str,
        config: &DispatchConfig,
        now: Now,
        notifications: &mut Vec<Notification>,
    ) -> Option<()> {
        let queue = self.queues.get(name)?;
        let (at, slot) = queue.waiting.first().filter(|(at, _)| *at <= now.time)?.clone();
        let delivery = self.groups.get(&slot).and_then(|group| group.outlets.get(name));
        // A group is queued again whenever its due time changes, so entries with another time are obsolete.
        let scheduled = delivery.and_then(|delivery| self.next_due(name, delivery, config));
        let scheduled = scheduled.filter(|(due, _)| *due == at && !queue.in_flight.contains(&slot));
        if scheduled.is_some_and(|(_, channel)| queue.is_busy(channel, now)) {
            return None;
        }
        self.queues.get_mut(name)?.waiting.pop_first();
        let Some((_, channel)) = scheduled else { return Some(()) };
        let mut group = self.groups.remove(&slot)?;
        let mut delivery = group.outlets.remove(name).unwrap_or_default();
        let overdue = delivery
            .attempt
            .as_ref()
            .map(|attempt| receipt(&slot, &group, name, (delivery.attempts, attempt.term)));
        if overdue.is_none() {
            let mut notification = self.attempt((&slot, &group), channel, &mut delivery, now);
            if let Some(notification) = &mut notification {
                notification.route_labels = config.routing.route_labels(group.route);
                self.confine_notification(notification, (&group, channel), config, now);
            }
            notifications.extend(notification);
        }
        group.outlets.insert(name.to_owned(), delivery);
        self.dirty.groups.insert(slot.clone());
        self.groups.insert(slot, group);
        if let Some(receipt) = overdue {
            self.record_outcome(&receipt, now);
        }
        Some(())
    }

    fn attempt(
        &mut self,
        (slot, group): (&str, &Group),
        channel: &Channel,
        delivery: &mut DeliveryState,
        now: Now,
    ) -> Option<Notification> {
        let unmuted = self.unmuted(group);
        let state = self.state_of(&group.members, &unmuted);
        let content = delivery.content(channel, &state);
        let is_needless = content.as_ref().is_some_and(|content| {
            channel.polling == Some(Polling::Delivery) && self.is_only_taken(content, delivery)
        });
        if is_needless {
            delivery.pending.clear();
        }
        let Some(content) = content.filter(|_| !is_needless) else {
            (delivery.owed, delivery.is_refused, delivery.failures) = (None, false, 0);
            return None;
        };
        delivery.attempts += 1;
        let current = content.digest(&state);
        let Content { firing, resolved, has_unlisted } = content;
        let previous = delivery.message.take().filter(|(_, previous)| *previous == current);
        if previous.is_none() {
            delivery.inconclusive = 0;
        }
        let number = delivery.message.insert(previous.unwrap_or((delivery.attempts, current))).0;
        self.queues.entry(channel.name.clone()).or_default().start(slot, channel, now);
        if !firing.is_empty() {
            let mut alerts = firing.iter().filter_map(|id| self.alerts.get(id));
            delivery.follow_up.begin_firing(channel, alerts.any(|alert| alert.taken_by.is_none()));
        }
        for id in &firing {
            let Some(alert) = self.alerts.get_mut(id) else { continue };
            if channel.opens_incidents && alert.faults.is_some() {
                delivery.record_level(*id, alert.level);
            }
            if let Some(improved) = &mut alert.improved {
                improved.was_sent = true;
                self.dirty.alerts.insert(*id);
            }
        }
        let listed = firing.iter().chain(&resolved);
        let mut alerts: Vec<_> =
            listed.filter_map(|id| Some((*id, self.alerts.get(id)?.clone()))).collect();
        for (_, alert) in alerts.iter_mut().filter(|(id, _)| resolved.contains(id)) {
            alert.resolve_page(now);
        }
        alerts.sort_by_cached_key(|(_, alert)| {
            (
                std::cmp::Reverse((alert.is_firing(), alert.level)),
                alert.label("resource_id").to_owned(),
            )
        });
        let notification = Notification {
            receipt: receipt(slot, group, &channel.name, (delivery.attempts, self.term)),
            receiver: delivery.receiver.clone(),
            id: digest(&format!("{} {} {number}", group.id, channel.name)),
            group_id: group.id.clone(),
            group_key: group.key.clone(),
            group_labels: group.labels.clone(),
            route_labels: Labels::new(),
            alerts,
            secret: self.link_key(group, &delivery.receiver),
            is_open: has_unlisted || !firing.is_empty(),
            is_late: firing.is_empty() && !delivery.has_heard,
            may_repeat: delivery.is_unsure,
            purpose: Purpose::Alerts,
            service: delivery.follow_up.service.clone(),
        };
        delivery.attempt = Some(Attempt {
            firing,
            resolved,
            until: now.time.plus(channel.timeout),
            term: self.term,
            sequence: self.sequence,
            polling: channel.polling,
            ..Attempt::default()
        });
        Some(notification)
    }

    /// True if a first message would only be about acknowledged alerts, which are no reason to ring a phone.
    fn is_only_taken(&self, content: &Content, delivery: &DeliveryState) -> bool {
        let mut firing = content.firing.iter().filter_map(|id| self.alerts.get(id));
        let is_first = !delivery.has_heard && !delivery.is_unsure && content.resolved.is_empty();
        is_first && firing.all(|alert| alert.taken_by.is_some())
    }

    /// Records the outcome of an attempt.
    pub fn record_outcome(&mut self, receipt: &Receipt, now: Now) {
        let Receipt { channel, outcome, slot, .. } = receipt;
        let queue = self.queues.entry(channel.clone()).or_default();
        let was_mine = receipt.attempt.1 == self.term && queue.in_flight.remove(slot);
        self.unqueued.insert(slot.clone());
        let group = self.groups.get_mut(slot).filter(|group| group.id == receipt.group_id);
        let Some(group) = group else { return };
        let Some(delivery) = group.outlets.get_mut(channel) else { return };
        let Some(attempt) = delivery
            .attempt
            .take_if(|attempt| (delivery.attempts, attempt.term) == receipt.attempt)
        else {
            return;
        };
        if was_mine && let Outcome::NotSent(_, Some(delay)) = outcome {
            queue.next_send_at = queue.next_send_at.max(now.time.plus(*delay));
        }
        if !attempt.acknowledged.is_empty() {
            self.record_acknowledgement((slot.as_str(), channel.as_str()), attempt, outcome, now);
            return;
        }
        // Rewrite only the incidents for which the notification contained a change.
        let is_changed = |id: &&Fingerprint| {
            !delivery.told.contains(id)
                || self.alerts.get(id).is_some_and(|alert| alert.sequence > delivery.sequence)
        };
        let mut changed: Ids = attempt.firing.iter().filter(is_changed).copied().collect();
        if changed.is_empty() && attempt.resolved.is_empty() {
            changed.extend(attempt.firing.iter().take(MAX_REPEATS_RECORDED));
        }
        let (receiver, is_recorded) =
            (delivery.receiver.clone(), delivery.failures < 3 || *outcome == Outcome::Sent);
        let to = NamedReceiver::new(channel, &delivery.scope);
        if *outcome == Outcome::Sent {
            delivery.record_success(&attempt, now);
            let service_id = receipt.service_id.as_deref();
            delivery.follow_up.record_receipt(&attempt, service_id, delivery.has_heard, now);
            queue.failing = None;
            let is_over = |id: &&Fingerprint| self.alerts.get(id).is_some_and(|it| !it.is_firing());
            self.recoveries.add(attempt.resolved.iter().filter(is_over), channel, &group.key);
        } else {
            delivery.record_failure(&attempt, outcome, now);
        }
        let is_dropped = delivery.drop_if_inconclusive(&attempt, now);
        if was_mine && let Some(error) = &delivery.error {
            queue.failing =
                Some((queue.failing.as_ref().map_or(now.time, |(since, _)| *since), error.clone()));
            queue.next_send_at = queue.next_send_at.max(now.time.plus(FAILURE_PAUSE));
        }
        self.dirty.groups.insert(slot.clone());
        if is_dropped {
            self.add_to_timelines(attempt.resolved, now, &TimelineEvent::GivenUp { to });
        } else if is_recorded {
            let alerts = [(attempt.resolved, false), (changed, true)];
            self.record_attempt(outcome, &to, &receiver, alerts, now);
        }
    }

    fn record_attempt(
        &mut self,
        outcome: &Outcome,
        integration: &NamedReceiver,
        receiver: &str,
        alerts: [(Ids, bool); 2],
        now: Now,
    ) {
        for (ids, is_firing) in alerts {
            let to = integration.clone();
            let event = match outcome {
                Outcome::Sent => {
                    // An alert that has left the receiver's scope is also sent as removed.
                    let is_removed = !is_firing
                        && ids
                            .iter()
                            .filter_map(|id| self.alerts.get(id))
                            .all(|alert| alert.is_removed || !alert.may_reach(&integration.scope));
                    TimelineEvent::Sent { to, receiver: receiver.to_owned(), is_firing, is_removed }
                }
                Outcome::NotSent(reason, _) | Outcome::Refused(reason) => {
                    TimelineEvent::NotSent { to, error: Quote::new(reason) }
                }
                Outcome::Unknown(reason) | Outcome::Inconclusive(reason) => {
                    TimelineEvent::MaybeSent { to, error: Quote::new(reason) }
                }
            };
            if is_firing && *outcome == Outcome::Sent {
                self.record_page(&ids, now);
            }
            for id in self.add_to_timelines(ids, now, &event) {
                if let Some(incident) = self.incident_mut(id).filter(|_| *outcome == Outcome::Sent)
                {
                    incident.notified.insert(receiver.to_owned());
                }
            }
        }
    }

    /// Counts a delivered notification once for each incident, fault and rule of its firing alerts.
    fn record_page(&mut self, alerts: &Ids, now: Now) {
        let mut sources: BTreeMap<u64, BTreeSet<AlertSource>> = BTreeMap::new();
        for alert in alerts.iter().filter_map(|id| self.alerts.get(id)) {
            sources.entry(alert.incident).or_default().extend(AlertSource::of(alert));
        }
        for (id, sources) in sources {
            if let Some(incident) = self.incident_mut(id) {
                incident.count_for_sources(sources, 1);
                incident.record_page(now.wall);
            }
        }
    }

    /// Retries rejected notifications immediately. After a reload, which may have fixed the cause, retries all failed
    /// ones.
    pub fn retry(&mut self, is_reload: bool) {
        let deliveries = self.groups.values_mut().flat_map(|group| group.outlets.values_mut());
        deliveries
            .filter(|delivery| is_reload || delivery.is_refused)
            .for_each(|delivery| delivery.retry_at = ShardTime(0));
        self.queues.values_mut().for_each(|queue| queue.next_send_at = ShardTime(0));
        self.unqueued = self.groups.keys().cloned().collect();
    }

    /// Stops trying to notify failing integrations of these alerts.
    pub(super) fn give_up(&mut self, alerts: &Ids, now: Now) {
        let mut dropped = Vec::new();
        for (slot, group) in &mut self.groups {
            for (name, delivery) in group.outlets.iter_mut().filter(|(name, delivery)| {
                delivery.attempt.is_none()
                    && (delivery.error.is_some()
                        || self.queues.get(*name).is_some_and(|queue| queue.failing.is_some()))
            }) {
                let gone: Vec<_> = [&mut delivery.told, &mut delivery.pending]
                    .into_iter()
                    .flat_map(|all| all.extract_if(.., |id| alerts.contains(id)))
                    .collect();
                if !gone.is_empty() {
                    self.dirty.groups.insert(slot.clone());
                    dropped.push((gone, NamedReceiver::new(name, &delivery.scope)));
                }
            }
        }
        for (gone, to) in dropped {
            self.add_to_timelines(gone, now, &TimelineEvent::GivenUp { to });
        }
    }

    /// True if the integration is failing badly enough to notify its receiver's fallback.
    pub(super) fn needs_fallback(&self, name: &str, delivery: &DeliveryState, now: Now) -> bool {
        let since = || self.queues.get(name)?.failing.as_ref().map(|(since, _)| *since);
        let is_down = || {
            since()
                .zip(delivery.owed)
                .is_some_and(|(down, owed)| now.time.since(down.max(owed)) >= FALLBACK_DELAY)
        };
        delivery.follow_up.loss.is_some()
            || delivery.owed.is_some()
                && (delivery.is_refused || delivery.failures > 3 || is_down())
    }

    /// True if some group's notifications cannot be delivered, because all of its integrations and fallbacks are
    /// failing. Groups that go only to scoped receivers do not count: the operators are alerted of those first.
    #[must_use]
    pub fn is_undeliverable(&self, now: Now) -> bool {
        self.groups.values().any(|group| {
            let mut current = group.outlets.iter().filter(|(_, delivery)| delivery.is_current);
            current.clone().any(|(_, delivery)| delivery.scope.is_all())
                && current.all(|(name, delivery)| self.needs_fallback(name, delivery, now))
        })
    }

    /// Returns the last error of each failing integration that has a notification due, or whose call reached no one.
    #[must_use]
    pub fn failing(&self) -> Labels {
        let deliveries = self
            .groups
            .values()
            .flat_map(|group| &group.outlets)
            .filter(|(_, delivery)| delivery.owed.is_some());
        deliveries
            .filter_map(|(name, delivery)| Some((name.clone(), delivery.error.clone()?)))
            .chain(self.unrelieved_losses())
            .collect()
    }

    /// Returns the firing alerts that a receiver has been sent since they last got worse, once per integration.
    pub fn notified_alerts(&self) -> impl Iterator<Item = &Alert> {
        let deliveries = self.groups.values().flat_map(|group| group.outlets.values());
        let sent = deliveries.flat_map(|delivery| self.sent_since_worse(delivery));
        sent.map(|(_, alert)| alert).filter(|alert| alert.is_firing())
    }

    /// Returns the alerts that one integration has been sent since they last got worse.
    pub(super) fn sent_since_worse<'a>(
        &'a self,
        delivery: &'a DeliveryState,
    ) -> impl Iterator<Item = (Fingerprint, &'a Alert)> {
        let sent = delivery.told.iter().filter_map(|id| Some((*id, self.alerts.get(id)?)));
        sent.filter(|(_, alert)| alert.sequence <= delivery.sequence)
    }

    /// Returns the number of notifications that are due but not yet delivered.
    #[must_use]
    pub fn pending_notifications(&self) -> usize {
        self.groups
            .values()
            .flat_map(|group| group.outlets.values())
            .filter(|delivery| delivery.owed.is_some())
            .count()
    }
}
