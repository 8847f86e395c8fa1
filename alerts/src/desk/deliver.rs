//! Attempts to notify: when each is made, and what became of it.
//!
//! Invariant: an attempt is stored before it is made, and none follows it until its outcome is known or its time is
//! over. So a resolve never overtakes its trigger.

use std::collections::BTreeSet;

use model::{Millis, ShardTime};
use serde::{Deserialize, Serialize};

use super::{
    Desk, Group,
    group::digest,
    outlet::{Attempt, Content, Ids, Outlet},
};
use crate::{Alert, Channel, Fingerprint, Labels, Now, Plan};

/// A channel that has failed for so long has its fallback told.
const FALLBACK: Millis = Millis::from_secs(10);
/// What a former leader has, after the time of its attempt, to say what became of it.
const RECEIPT: Millis = Millis::from_secs(2);

/// A repeat is recorded in the timelines of so many of its alerts.
const MAX_REPEATS_RECORDED: usize = 20;

/// What all groups share of a channel, as this leader has seen it.
#[derive(Debug, Default)]
pub(super) struct Line {
    /// The groups that wait for it, by the time of their turn.
    queue: BTreeSet<(ShardTime, String)>,
    /// The groups for which a message is under way.
    busy: BTreeSet<String>,
    free_at: ShardTime,
    /// Since when nothing has arrived, and the last error.
    failing: Option<(ShardTime, String)>,
}

/// A message to send.
#[derive(Debug, Clone)]
pub struct Letter {
    /// To be handed back with the outcome.
    pub receipt: Receipt,
    /// To whom.
    pub receiver: String,
    /// The same whenever this message is sent.
    pub id: String,
    /// See [`Group::id`].
    pub group_id: String,
    /// See [`Group::key`].
    pub group_key: String,
    /// See [`Group::labels`].
    pub group_labels: Labels,
    /// Those that fire, the most urgent first, then those that have ended.
    pub alerts: Vec<(Fingerprint, Alert)>,
    /// Who has it may acknowledge the group.
    pub secret: String,
    /// The group still has unresolved alerts, though muted ones are not listed.
    pub is_open: bool,
    /// All of it began and ended before anything arrived.
    pub is_late: bool,
    /// It may have arrived before.
    pub may_repeat: bool,
}

/// What became of an attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// See [`Channel::name`].
    pub channel: String,
    /// See [`Outcome`].
    pub outcome: Outcome,
    slot: String,
    group_id: String,
    /// Its number, and the term of its leader: a deposed one may have made one with the same number.
    attempt: (u64, u64),
}

/// Whether a message has arrived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// It has.
    Sent,
    /// It has not, and may later: after so long, if the receiver has said that.
    NotSent(String, Option<Millis>),
    /// It has not, and will not until somebody mends something.
    Refused(String),
    /// It may have.
    Unknown(String),
}

impl Receipt {
    /// The same with what has become of the attempt.
    #[must_use]
    pub fn with(self, outcome: Outcome) -> Self {
        Self { outcome, ..self }
    }
}

impl Desk {
    /// Begins the attempts that are due. Store the changes, then send the letters, then hand in their receipts.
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

    /// The time at which an outlet next needs its channel; none if it is owed nothing.
    fn turn_of<'a>(
        &self,
        name: &str,
        outlet: &Outlet,
        plan: &'a Plan,
    ) -> Option<(ShardTime, &'a Channel)> {
        let (owed, channel) = (outlet.owed?, plan.channel(&outlet.receiver, name)?);
        // A former leader starts its timeout once the attempt is stored, which was before this term at the latest.
        let over = |attempt: &Attempt| {
            attempt.until.max(self.led_since.plus(channel.timeout)).plus(RECEIPT)
        };
        Some((outlet.attempt.as_ref().map_or(owed.max(outlet.retry_at), over), channel))
    }

    /// Handles the first entry in a channel's queue. None if there is none, or it must wait.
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
        // An outlet is queued again whenever its turn changes, so other entries are obsolete.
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

    /// Takes in what became of an attempt.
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
        // Only the incidents that a message has news of are written again.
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

    /// Tries again at once what was refused, and after a reload all that has failed: it may have been mended.
    pub fn retry(&mut self, is_reload: bool) {
        let outlets = self.groups.values_mut().flat_map(|group| group.outlets.values_mut());
        outlets
            .filter(|outlet| is_reload || outlet.is_refused)
            .for_each(|outlet| outlet.retry_at = ShardTime(0));
        self.lines.values_mut().for_each(|line| line.free_at = ShardTime(0));
        self.owing = self.groups.keys().cloned().collect();
    }

    /// Tells no channel that fails of these alerts any more.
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

    /// Whether the fallback of an outlet's receiver is to be told.
    pub(super) fn fails(&self, name: &str, outlet: &Outlet, now: Now) -> bool {
        let since = || self.lines.get(name)?.failing.as_ref().map(|(since, _)| *since);
        let is_down = || {
            since()
                .zip(outlet.owed)
                .is_some_and(|(down, owed)| now.time.since(down.max(owed)) >= FALLBACK)
        };
        outlet.owed.is_some() && (outlet.is_refused || outlet.failures > 3 || is_down())
    }

    /// True if a group's notifications reach nobody, because all of its channels and fallbacks fail.
    #[must_use]
    pub fn is_undeliverable(&self, now: Now) -> bool {
        self.groups.values().any(|group| {
            let mut current =
                group.outlets.iter().filter(|(_, outlet)| outlet.is_current).peekable();
            current.peek().is_some() && current.all(|(name, outlet)| self.fails(name, outlet, now))
        })
    }

    /// The channels that are owed a message and fail, each with an error.
    #[must_use]
    pub fn failing(&self) -> Labels {
        let outlets = self
            .groups
            .values()
            .flat_map(|group| &group.outlets)
            .filter(|(_, outlet)| outlet.owed.is_some());
        outlets.filter_map(|(name, outlet)| Some((name.clone(), outlet.error.clone()?))).collect()
    }

    /// How many messages are owed.
    #[must_use]
    pub fn owed(&self) -> usize {
        self.groups
            .values()
            .flat_map(|group| group.outlets.values())
            .filter(|outlet| outlet.owed.is_some())
            .count()
    }

    /// What the link has that acknowledges a group.
    #[must_use]
    pub fn secret_of(&self, group: &Group) -> String {
        digest(&format!("{} {}", self.head.secret, group.id))
    }
}

/// That of an attempt, if nobody says better.
fn receipt(slot: &str, group: &Group, channel: &str, attempt: (u64, u64)) -> Receipt {
    Receipt {
        channel: channel.to_owned(),
        outcome: Outcome::Unknown(
            "the node that sent it has not said what became of it".to_owned(),
        ),
        slot: slot.to_owned(),
        group_id: group.id.clone(),
        attempt,
    }
}
