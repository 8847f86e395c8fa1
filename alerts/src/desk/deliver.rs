//! What each channel has been told of a group, and each attempt to tell it.
//!
//! Invariant: an attempt is stored before it is made, and none follows it until its outcome is known or its time is
//! over. So a resolve never overtakes its trigger.

use std::collections::BTreeSet;

use model::{Millis, ShardTime};
use serde::{Deserialize, Serialize};

use super::{Desk, Group, group::digest};
use crate::{Alert, Channel, Fingerprint, Labels, Now, Plan};

const SECOND: Millis = Millis::from_secs(1);
const LONGEST_PAUSE: Millis = Millis::from_secs(60);
/// After a refusal, which the same message is likely to meet again.
const AFTER_REFUSAL: Millis = Millis::from_secs(300);
/// A channel that has failed for so long has its fallback told.
const FALLBACK: Millis = Millis::from_secs(10);
/// What a former leader has, after the time of its attempt, to say what became of it.
const RECEIPT: Millis = Millis::from_secs(2);

type Ids = BTreeSet<Fingerprint>;

/// What one channel knows of one group.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Outlet {
    pub(super) receiver: String,
    /// Whether it is told of new alerts. One whose shift is over is told only of their end.
    pub(super) is_current: bool,
    /// It has been told that these fire.
    pub(super) told: Ids,
    pub(super) told_at: Option<Now>,
    /// It is to be told of these, and may have been if `is_unsure`.
    pub(super) pending: Ids,
    is_unsure: bool,
    /// Whether it has been told of anything that still fires.
    has_heard: bool,
    /// Since when it is owed a message.
    pub(super) owed: Option<ShardTime>,
    /// Whether that is so even if it knows all: `repeat_interval` is over.
    is_reminded: bool,
    attempt: Option<Attempt>,
    attempts: u64,
    /// The id of the last message, and what was in it, until it has arrived.
    message: Option<(u64, String)>,
    pub(super) failures: u32,
    pub(super) error: Option<String>,
    is_refused: bool,
    retry_at: ShardTime,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Attempt {
    firing: Ids,
    resolved: Ids,
    until: ShardTime,
    term: u64,
}

/// What all groups share of a channel, as this leader has seen it.
#[derive(Debug, Default)]
pub(super) struct Line {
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
    /// Those that fire, then those that have ended.
    pub alerts: Vec<(Fingerprint, Alert)>,
    /// Who has it may acknowledge the group.
    pub secret: String,
    /// All of it began and ended before anything arrived.
    pub is_late: bool,
    /// It may have arrived before.
    pub may_repeat: bool,
    /// When the attempt is over at the latest.
    pub until: ShardTime,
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

impl Outlet {
    pub(super) fn to(receiver: &str) -> Self {
        Self { receiver: receiver.to_owned(), ..Self::default() }
    }

    pub(super) fn known(&self) -> impl Iterator<Item = Fingerprint> {
        let under_way =
            self.attempt.iter().flat_map(|attempt| attempt.firing.iter().chain(&attempt.resolved));
        self.told.iter().chain(&self.pending).chain(under_way).copied()
    }

    pub(super) fn is_done(&self) -> bool {
        self.known().next().is_none()
    }

    /// Finds out whether it is owed a message. Says whether it has changed.
    pub(super) fn consider(
        &mut self,
        channel: &Channel,
        audible: &Ids,
        repeat: Option<Millis>,
        fires: &dyn Fn(Fingerprint) -> bool,
        now: Now,
    ) -> bool {
        let before = (self.told.len(), self.pending.len(), self.owed);
        if !channel.send_resolved {
            self.told.retain(|id| fires(*id));
        }
        let new = if self.is_current { audible - &self.told } else { Ids::new() };
        let is_time = |repeat| self.told_at.is_none_or(|at| now.time.since(at.time) >= repeat);
        self.is_reminded = self.is_current && repeat.is_some_and(is_time);
        if !new.is_empty()
            || self.told.iter().chain(&self.pending).any(|id| !fires(*id))
            || self.is_reminded
        {
            self.owed.get_or_insert(now.time);
        }
        self.pending.extend(new);
        before != (self.told.len(), self.pending.len(), self.owed)
    }

    /// What a message would say now: those that fire, and those that have ended. None if there is nothing to say.
    fn content(
        &mut self,
        channel: &Channel,
        audible: &Ids,
        fires: &dyn Fn(Fingerprint) -> bool,
    ) -> Option<(Ids, Ids)> {
        // A fallback that is no longer needed is spared what it has not heard yet.
        let audible = if self.is_current { audible } else { &Ids::new() };
        let is_unsure = self.is_unsure;
        self.pending.retain(|id| is_unsure || audible.contains(id) || !fires(*id));
        self.told.retain(|id| channel.send_resolved || fires(*id));
        // What is muted still fires, and a group that has it is not resolved.
        let (firing, resolved): (Ids, Ids) =
            audible.iter().chain(&self.told).chain(&self.pending).partition(|id| fires(**id));
        // An alert may have come back before its end could be told.
        let is_news = !audible.is_subset(&self.told) || !resolved.is_empty();
        (is_news || self.is_reminded && !audible.is_empty()).then_some((firing, resolved))
    }

    fn arrived(&mut self, attempt: Attempt, now: Now) {
        self.pending.retain(|id| !attempt.firing.contains(id) && !attempt.resolved.contains(id));
        *self = Self {
            receiver: std::mem::take(&mut self.receiver),
            is_current: self.is_current,
            has_heard: !attempt.firing.is_empty(),
            told: attempt.firing,
            told_at: Some(now),
            owed: (!self.pending.is_empty()).then_some(now.time),
            pending: std::mem::take(&mut self.pending),
            attempts: self.attempts,
            ..Self::default()
        };
    }

    fn failed(&mut self, attempt: &Attempt, outcome: &Outcome, now: Now) {
        let back_off = SECOND.times(1 << self.failures.min(6)).min(LONGEST_PAUSE);
        let (why, pause) = match outcome {
            Outcome::Sent => return,
            Outcome::NotSent(why, asked) => (why, asked.unwrap_or(back_off)),
            Outcome::Refused(why) => (why, AFTER_REFUSAL),
            Outcome::Unknown(why) => {
                // It may believe either of each.
                self.told.retain(|id| !attempt.resolved.contains(id));
                self.pending.extend(attempt.firing.difference(&self.told).chain(&attempt.resolved));
                self.is_unsure = true;
                (why, back_off)
            }
        };
        (self.failures, self.error) = (self.failures.saturating_add(1), Some(why.clone()));
        (self.is_refused, self.retry_at) =
            (matches!(outcome, Outcome::Refused(_)), now.time.plus(pause));
    }
}

impl Desk {
    /// Begins the attempts that are due. Store the changes, then send the letters, then hand in their receipts.
    pub fn letters(&mut self, plan: &Plan, now: Now) -> Vec<Letter> {
        let (mut letters, mut overdue) = (Vec::new(), Vec::new());
        let mut groups = std::mem::take(&mut self.groups);
        // Who has waited longest is first, or a slow channel might never come to some groups.
        let since = |slot: &String| {
            groups.get(slot)?.outlets.values().filter_map(|outlet| outlet.owed).min()
        };
        let mut owing: Vec<_> = std::mem::take(&mut self.owing)
            .into_iter()
            .filter_map(|slot| Some((since(&slot)?, slot)))
            .collect();
        owing.sort_by_key(|(since, _)| *since);
        for (_, slot) in &owing {
            let Some(group) = groups.get_mut(slot) else { continue };
            let mut outlets = std::mem::take(&mut group.outlets);
            for (name, outlet) in outlets.iter_mut().filter(|(_, outlet)| outlet.owed.is_some()) {
                let line = self.lines.get(name);
                let Some(channel) =
                    plan.channels(&outlet.receiver).iter().find(|channel| channel.name == *name)
                else {
                    continue;
                };
                if line.is_some_and(|line| line.busy.contains(slot)) {
                    continue;
                }
                if let Some(attempt) = &outlet.attempt {
                    overdue.extend(
                        (now.time >= attempt.until.plus(RECEIPT))
                            .then(|| receipt(slot, group, name, (outlet.attempts, attempt.term))),
                    );
                } else if outlet.retry_at <= now.time
                    && line.is_none_or(|line| {
                        line.free_at <= now.time && line.busy.len() < channel.at_once
                    })
                {
                    self.dirty.groups.insert(slot.clone());
                    letters.extend(self.attempt((slot, group), channel, outlet, now));
                }
            }
            group.outlets = outlets;
        }
        (self.owing, self.groups) = (owing.into_iter().map(|(_, slot)| slot).collect(), groups);
        for receipt in overdue {
            self.settle(&receipt, now);
        }
        letters
    }

    fn attempt(
        &mut self,
        (slot, group): (&str, &Group),
        channel: &Channel,
        outlet: &mut Outlet,
        now: Now,
    ) -> Option<Letter> {
        let Some((firing, resolved)) =
            outlet.content(channel, &self.audible(group), &|id| self.is_firing(id))
        else {
            (outlet.owed, outlet.is_refused, outlet.failures) = (None, false, 0);
            return None;
        };
        outlet.attempts += 1;
        let content = digest(&format!("{firing:?} {resolved:?}"));
        let former = outlet.message.take().filter(|(_, former)| *former == content);
        let (may_repeat, number) = (
            outlet.is_unsure,
            outlet.message.insert(former.unwrap_or((outlet.attempts, content))).0,
        );
        let line = self.lines.entry(channel.name.clone()).or_default();
        line.busy.insert(slot.to_owned());
        line.free_at = now.time.plus(channel.pace);
        let letter = Letter {
            receipt: receipt(slot, group, &channel.name, (outlet.attempts, self.term)),
            receiver: outlet.receiver.clone(),
            id: digest(&format!("{} {} {number}", group.id, channel.name)),
            group_id: group.id.clone(),
            group_key: group.key.clone(),
            group_labels: group.labels.clone(),
            alerts: firing
                .iter()
                .chain(&resolved)
                .filter_map(|id| Some((*id, self.alerts.get(id)?.clone())))
                .collect(),
            secret: self.secret_of(group),
            is_late: firing.is_empty() && !outlet.has_heard,
            may_repeat,
            until: now.time.plus(channel.timeout),
        };
        outlet.attempt = Some(Attempt { firing, resolved, until: letter.until, term: self.term });
        Some(letter)
    }

    /// Takes in what became of an attempt.
    pub fn settle(&mut self, receipt: &Receipt, now: Now) {
        let Receipt { channel, outcome, slot, .. } = receipt;
        let line = self.lines.entry(channel.clone()).or_default();
        let was_mine = receipt.attempt.1 == self.term && line.busy.remove(slot);
        let group = self.groups.get_mut(slot).filter(|group| group.id == receipt.group_id);
        let Some(outlet) = group.and_then(|group| group.outlets.get_mut(channel)) else { return };
        let Some(attempt) =
            outlet.attempt.take_if(|attempt| (outlet.attempts, attempt.term) == receipt.attempt)
        else {
            return;
        };
        let (receiver, what) = (
            outlet.receiver.clone(),
            if attempt.firing.is_empty() { "resolved" } else { "firing" },
        );
        let concerned: Vec<_> = attempt.firing.iter().chain(&attempt.resolved).copied().collect();
        let text = match outcome {
            Outcome::Sent => format!("sent to {channel}: {what}"),
            Outcome::NotSent(why, _) | Outcome::Refused(why) => {
                format!("not sent to {channel}: {why}")
            }
            Outcome::Unknown(why) => format!("may have been sent to {channel}: {why}"),
        };
        let is_news = outlet.failures < 3 || *outcome == Outcome::Sent;
        if *outcome == Outcome::Sent {
            outlet.arrived(attempt, now);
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
        self.owing.insert(slot.clone());
        for id in self.record(concerned.into_iter().filter(|_| is_news), now, &text) {
            if let Some(incident) = self.incident_mut(id).filter(|_| *outcome == Outcome::Sent) {
                incident.notified.insert(receiver.clone());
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
