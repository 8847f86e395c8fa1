//! Schedules notification attempts and records their outcomes.
//!
//! Invariant: an attempt is stored before it is made, and the next one waits until its outcome is known or it has timed
//! out. So a resolve never overtakes its trigger.

use std::collections::BTreeSet;

use model::{Millis, ShardTime};
use serde::{Deserialize, Serialize};

use super::{
    Desk, Group,
    group::digest,
    outlet::{Attempt, Content, Ids, Outlet},
};
use crate::{Alert, Channel, Fingerprint, Labels, Now, Plan};

/// The fallback receiver is notified once an integration has been failing for this long.
const FALLBACK: Millis = Millis::from_secs(10);
/// Time after an attempt's deadline in which a former leader can still report its outcome.
const RECEIPT: Millis = Millis::from_secs(2);

/// Maximum number of alerts in whose timelines a repeated notification is recorded.
const MAX_REPEATS_RECORDED: usize = 20;

/// This leader's send queue for one integration, shared by all groups.
#[derive(Debug, Default)]
pub(super) struct Line {
    /// Waiting groups, ordered by due time.
    queue: BTreeSet<(ShardTime, String)>,
    /// Groups with a notification in flight.
    busy: BTreeSet<String>,
    free_at: ShardTime,
    /// Start of the current run of failures, and the last error.
    failing: Option<(ShardTime, String)>,
}

/// A notification to send.
#[derive(Debug, Clone)]
pub struct Letter {
    /// Must be passed back with the outcome.
    pub receipt: Receipt,
    /// Name of the receiver.
    pub receiver: String,
    /// Idempotency key, which is the same for every retry of this notification.
    pub id: String,
    /// See [`Group::id`].
    pub group_id: String,
    /// See [`Group::key`].
    pub group_key: String,
    /// See [`Group::labels`].
    pub group_labels: Labels,
    /// Firing alerts, most urgent first, followed by resolved alerts.
    pub alerts: Vec<(Fingerprint, Alert)>,
    /// Secret that allows its holder to acknowledge the group.
    pub secret: String,
    /// True if the group still has unresolved alerts, including muted ones that are not listed.
    pub is_open: bool,
    /// True if all alerts fired and were resolved before any notification was delivered.
    pub is_late: bool,
    /// True if the notification may have been delivered before.
    pub may_repeat: bool,
}

/// Identifies a notification attempt and carries its outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// See [`Channel::name`].
    pub channel: String,
    /// See [`Outcome`].
    pub outcome: Outcome,
    slot: String,
    group_id: String,
    /// Attempt number and leader term. A deposed leader may have used the same number.
    attempt: (u64, u64),
}

/// Outcome of a notification attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Delivered.
    Sent,
    /// Not delivered, but retryable. Includes the retry delay if the receiver requested one.
    NotSent(String, Option<Millis>),
    /// Rejected. Retries will fail until the configuration or the receiver is fixed.
    Refused(String),
    /// Possibly delivered.
    Unknown(String),
}

impl Receipt {
    /// Returns the receipt with the given outcome.
    #[must_use]
    pub fn with(self, outcome: Outcome) -> Self {
        Self { outcome, ..self }
    }
}

impl Desk {
    /// Starts the attempts that are due. The caller must store the changes, then send the notifications, then pass back
    /// their receipts.
    pub fn letters(&mut self, plan: &Plan, now: Now) -> Vec<Letter> {
        for slot in std::mem::take(&mut self.owing) {
            for (name, outlet) in
                self.groups.get(&slot).into_iter().flat_map(|group| &group.outlets)
            {
                if let Some((at, _)) = self.turn_of(name, outlet, plan) {
                    self.lines.entry(name.clone()).or_default().queue.insert((at, slot.clone()));
                }
            }
        }
        let waiting = self.lines.iter().filter(|(_, line)| !line.queue.is_empty());
        let mut letters = Vec::new();
        for name in waiting.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            while self.serve_first(&name, plan, now, &mut letters).is_some() {}
        }
        letters
    }

    /// Returns the time at which a group next needs the integration, or `None` if no notification is due.
    fn turn_of<'a>(
        &self,
        name: &str,
        outlet: &Outlet,
        plan: &'a Plan,
    ) -> Option<(ShardTime, &'a Channel)> {
        let (owed, channel) = (outlet.owed?, plan.channel(&outlet.receiver, name)?);
        // A former leader starts its timeout once the attempt is stored, which happened before this term began.
        let over = |attempt: &Attempt| {
            attempt.until.max(self.led_since.plus(channel.timeout)).plus(RECEIPT)
        };
        Some((outlet.attempt.as_ref().map_or(owed.max(outlet.retry_at), over), channel))
    }

    /// Handles the first entry in an integration's queue. Returns `None` if the queue is empty or must wait.
    fn serve_first(
        &mut self,
        name: &str,
        plan: &Plan,
        now: Now,
        letters: &mut Vec<Letter>,
    ) -> Option<()> {
        let line = self.lines.get(name)?;
        let (at, slot) = line.queue.first().filter(|(at, _)| *at <= now.time)?.clone();
        let outlet = self.groups.get(&slot).and_then(|group| group.outlets.get(name));
        // A group is queued again whenever its due time changes, so entries with another time are obsolete.
        let turn = outlet.and_then(|outlet| self.turn_of(name, outlet, plan));
        let turn = turn.filter(|(due, _)| *due == at && !line.busy.contains(&slot));
        if turn.is_some_and(|(_, channel)| {
            line.free_at > now.time || line.busy.len() >= channel.at_once
        }) {
            return None;
        }
        self.lines.get_mut(name)?.queue.pop_first();
        let Some((_, channel)) = turn else { return Some(()) };
        let mut group = self.groups.remove(&slot)?;
        let mut outlet = group.outlets.remove(name).unwrap_or_default();
        let overdue = outlet
            .attempt
            .as_ref()
            .map(|attempt| receipt(&slot, &group, name, (outlet.attempts, attempt.term)));
        if overdue.is_none() {
            letters.extend(self.attempt((&slot, &group), channel, &mut outlet, now));
        }
        group.outlets.insert(name.to_owned(), outlet);
        self.dirty.groups.insert(slot.clone());
        self.groups.insert(slot, group);
        if let Some(receipt) = overdue {
            self.settle(&receipt, now);
        }
        Some(())
    }

    fn attempt(
        &mut self,
        (slot, group): (&str, &Group),
        channel: &Channel,
        outlet: &mut Outlet,
        now: Now,
    ) -> Option<Letter> {
        let audible = self.audible(group);
        let state = self.state_of(&audible);
        let Some(Content { firing, resolved, has_unlisted }) = outlet.content(channel, &state)
        else {
            (outlet.owed, outlet.is_refused, outlet.failures) = (None, false, 0);
            return None;
        };
        outlet.attempts += 1;
        let content = digest(&format!("{firing:?} {resolved:?} {}", state.sequence));
        let former = outlet.message.take().filter(|(_, former)| *former == content);
        let number = outlet.message.insert(former.unwrap_or((outlet.attempts, content))).0;
        let line = self.lines.entry(channel.name.clone()).or_default();
        line.busy.insert(slot.to_owned());
        line.free_at = now.time.plus(channel.pace);
        for id in &firing {
            if let Some(improved) =
                self.alerts.get_mut(id).and_then(|alert| alert.improved.as_mut())
            {
                improved.was_sent = true;
                self.dirty.alerts.insert(*id);
            }
        }
        let listed = firing.iter().chain(&resolved);
        let mut alerts: Vec<_> =
            listed.filter_map(|id| Some((*id, self.alerts.get(id)?.clone()))).collect();
        alerts.sort_by_cached_key(|(_, alert)| {
            (
                std::cmp::Reverse((alert.is_firing(), alert.level)),
                alert.label("resource_id").to_owned(),
            )
        });
        let letter = Letter {
            receipt: receipt(slot, group, &channel.name, (outlet.attempts, self.term)),
            receiver: outlet.receiver.clone(),
            id: digest(&format!("{} {} {number}", group.id, channel.name)),
            group_id: group.id.clone(),
            group_key: group.key.clone(),
            group_labels: group.labels.clone(),
            alerts,
            secret: self.secret_of(group),
            is_open: has_unlisted || !firing.is_empty(),
            is_late: firing.is_empty() && !outlet.has_heard,
            may_repeat: outlet.is_unsure,
        };
        let until = now.time.plus(channel.timeout);
        outlet.attempt =
            Some(Attempt { firing, resolved, until, term: self.term, sequence: self.sequence });
        Some(letter)
    }

    /// Records the outcome of an attempt.
    pub fn settle(&mut self, receipt: &Receipt, now: Now) {
        let Receipt { channel, outcome, slot, .. } = receipt;
        let line = self.lines.entry(channel.clone()).or_default();
        let was_mine = receipt.attempt.1 == self.term && line.busy.remove(slot);
        self.owing.insert(slot.clone());
        let group = self.groups.get_mut(slot).filter(|group| group.id == receipt.group_id);
        let Some(outlet) = group.and_then(|group| group.outlets.get_mut(channel)) else { return };
        let Some(attempt) =
            outlet.attempt.take_if(|attempt| (outlet.attempts, attempt.term) == receipt.attempt)
        else {
            return;
        };
        // Rewrite only the incidents for which the notification contained a change.
        let is_news = |id: &&Fingerprint| {
            !outlet.told.contains(id)
                || self.alerts.get(id).is_some_and(|alert| alert.sequence > outlet.sequence)
        };
        let mut news: Ids = attempt.firing.iter().filter(is_news).copied().collect();
        if news.is_empty() && attempt.resolved.is_empty() {
            news.extend(attempt.firing.iter().take(MAX_REPEATS_RECORDED));
        }
        let (receiver, is_recorded) =
            (outlet.receiver.clone(), outlet.failures < 3 || *outcome == Outcome::Sent);
        if *outcome == Outcome::Sent {
            outlet.arrived(&attempt, now);
            line.failing = None;
        } else {
            outlet.failed(&attempt, outcome, now);
        }
        if was_mine && let Some(error) = &outlet.error {
            line.failing =
                Some((line.failing.as_ref().map_or(now.time, |(since, _)| *since), error.clone()));
            let asked =
                if let Outcome::NotSent(_, Some(asked)) = outcome { *asked } else { Millis(250) };
            line.free_at = line.free_at.max(now.time.plus(asked));
        }
        self.dirty.groups.insert(slot.clone());
        if is_recorded {
            self.record_attempt(
                receipt,
                &receiver,
                [(attempt.resolved, "resolved"), (news, "firing")],
                now,
            );
        }
    }

    fn record_attempt(
        &mut self,
        receipt: &Receipt,
        receiver: &str,
        alerts: [(Ids, &str); 2],
        now: Now,
    ) {
        let Receipt { channel, outcome, .. } = receipt;
        for (ids, what) in alerts {
            let text = match outcome {
                Outcome::Sent => format!("sent to {channel}: {what}"),
                Outcome::NotSent(why, _) | Outcome::Refused(why) => {
                    format!("not sent to {channel}: {why}")
                }
                Outcome::Unknown(why) => format!("may have been sent to {channel}: {why}"),
            };
            for id in self.record(ids, now, &text) {
                if let Some(incident) = self.incident_mut(id).filter(|_| *outcome == Outcome::Sent)
                {
                    incident.notified.insert(receiver.to_owned());
                }
            }
        }
    }

    /// Retries rejected notifications immediately. After a reload, which may have fixed the cause, retries all failed
    /// ones.
    pub fn retry(&mut self, is_reload: bool) {
        let outlets = self.groups.values_mut().flat_map(|group| group.outlets.values_mut());
        outlets
            .filter(|outlet| is_reload || outlet.is_refused)
            .for_each(|outlet| outlet.retry_at = ShardTime(0));
        self.lines.values_mut().for_each(|line| line.free_at = ShardTime(0));
        self.owing = self.groups.keys().cloned().collect();
    }

    /// Stops trying to notify failing integrations of these alerts.
    pub(super) fn give_up(&mut self, alerts: &Ids, now: Now) {
        let mut dropped = Vec::new();
        for (slot, group) in &mut self.groups {
            for (name, outlet) in group.outlets.iter_mut().filter(|(name, outlet)| {
                outlet.attempt.is_none()
                    && (outlet.error.is_some()
                        || self.lines.get(*name).is_some_and(|line| line.failing.is_some()))
            }) {
                let gone: Vec<_> = [&mut outlet.told, &mut outlet.pending]
                    .into_iter()
                    .flat_map(|all| all.extract_if(.., |id| alerts.contains(id)))
                    .collect();
                if !gone.is_empty() {
                    self.dirty.groups.insert(slot.clone());
                    dropped.push((gone, format!("given up: {name} has failed for too long")));
                }
            }
        }
        for (gone, text) in dropped {
            self.record(gone, now, &text);
        }
    }

    /// True if the integration is failing badly enough to notify its receiver's fallback.
    pub(super) fn fails(&self, name: &str, outlet: &Outlet, now: Now) -> bool {
        let since = || self.lines.get(name)?.failing.as_ref().map(|(since, _)| *since);
        let is_down = || {
            since()
                .zip(outlet.owed)
                .is_some_and(|(down, owed)| now.time.since(down.max(owed)) >= FALLBACK)
        };
        outlet.owed.is_some() && (outlet.is_refused || outlet.failures > 3 || is_down())
    }

    /// True if some group's notifications cannot be delivered, because all of its integrations and fallbacks are
    /// failing.
    #[must_use]
    pub fn is_undeliverable(&self, now: Now) -> bool {
        self.groups.values().any(|group| {
            let mut current =
                group.outlets.iter().filter(|(_, outlet)| outlet.is_current).peekable();
            current.peek().is_some() && current.all(|(name, outlet)| self.fails(name, outlet, now))
        })
    }

    /// Returns the last error of each failing integration that has a notification due.
    #[must_use]
    pub fn failing(&self) -> Labels {
        let outlets = self
            .groups
            .values()
            .flat_map(|group| &group.outlets)
            .filter(|(_, outlet)| outlet.owed.is_some());
        outlets.filter_map(|(name, outlet)| Some((name.clone(), outlet.error.clone()?))).collect()
    }

    /// Returns the number of notifications that are due but not yet delivered.
    #[must_use]
    pub fn owed(&self) -> usize {
        self.groups
            .values()
            .flat_map(|group| group.outlets.values())
            .filter(|outlet| outlet.owed.is_some())
            .count()
    }

    /// Returns the secret in a group's acknowledgement link.
    #[must_use]
    pub fn secret_of(&self, group: &Group) -> String {
        digest(&format!("{} {}", self.head.secret, group.id))
    }
}

/// Builds the receipt of an attempt, with an unknown outcome until a real one is reported.
fn receipt(slot: &str, group: &Group, channel: &str, attempt: (u64, u64)) -> Receipt {
    Receipt {
        channel: channel.to_owned(),
        outcome: Outcome::Unknown(
            "the sending node did not report the outcome".to_owned(),
        ),
        slot: slot.to_owned(),
        group_id: group.id.clone(),
        attempt,
    }
}
