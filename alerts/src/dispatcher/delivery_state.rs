//! Delivery state of one group on one integration: sent alerts, pending alerts and retries.
//!
//! Invariant: a notification lists no muted alert as firing, and does not close an incident that still has one.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use model::{Backoff, Millis, ShardTime};
use serde::{Deserialize, Serialize};

use super::{Outcome, digest, follow_up::FollowUp};
use crate::{Alert, Channel, Fingerprint, Level, Now, Polling, Scope, alert::is_default};

pub(super) const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
/// Retry delay after a rejection, since the same message is likely to be rejected again.
pub(super) const REJECTION_DELAY: Millis = Millis::from_secs(300);
/// Retry delays after the first inconclusive responses to a notification, each of which may have delivered it.
const INCONCLUSIVE_DELAYS: [Millis; 2] = [Millis::from_secs(30), REJECTION_DELAY];
/// The delay after further ones. It is the default `repeat_interval`, at which a working receiver gets it again too.
const INCONCLUSIVE_REPEAT: Millis = Millis::from_secs(4 * 3_600);

pub(super) type Ids = BTreeSet<Fingerprint>;

/// The alerts of a group at one moment.
pub(super) struct GroupState<'a> {
    members: &'a Ids,
    /// Members that fire and are not muted.
    unmuted: Cow<'a, Ids>,
    /// The highest [`Alert::sequence`] among them.
    pub(super) sequence: u64,
    alerts: &'a BTreeMap<Fingerprint, Alert>,
    /// Alerts outside it count as resolved.
    scope: Scope,
}

impl<'a> GroupState<'a> {
    pub(super) fn new(
        members: &'a Ids,
        unmuted: Cow<'a, Ids>,
        alerts: &'a BTreeMap<Fingerprint, Alert>,
    ) -> Self {
        let sequences = unmuted.iter().filter_map(|id| Some(alerts.get(id)?.sequence));
        let sequence = sequences.max().unwrap_or_default();
        Self { members, unmuted, sequence, alerts, scope: Scope::ALL }
    }

    /// Returns the state as a receiver with this scope sees it.
    fn within(&self, scope: &Scope) -> GroupState<'_> {
        if scope.is_all() {
            let unmuted = Cow::Borrowed(&*self.unmuted);
            return GroupState {
                members: self.members,
                unmuted,
                sequence: self.sequence,
                alerts: self.alerts,
                scope: Scope::ALL,
            };
        }
        let is_visible =
            |id: &Fingerprint| self.alerts.get(id).is_some_and(|alert| alert.may_reach(scope));
        let visible: Ids = self.unmuted.iter().copied().filter(is_visible).collect();
        GroupState {
            scope: scope.clone(),
            ..GroupState::new(self.members, Cow::Owned(visible), self.alerts)
        }
    }

    fn is_unresolved(&self, id: &Fingerprint, channel: &Channel, warned: &Ids) -> bool {
        let Some(alert) = self.alerts.get(id) else { return false };
        let is_page_over = channel.opens_incidents
            && alert.has_outlasted_its_page()
            && !self.members.contains(id)
            && !warned.contains(id);
        alert.is_unresolved() && alert.may_reach(&self.scope) && !is_page_over
    }
}

/// Delivery state of one group on one integration.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct DeliveryState {
    pub(super) receiver: String,
    /// See [`Channel::destination`].
    pub(super) destination: String,
    /// See [`Channel::scope`]. It cannot change, because it is part of the destination.
    #[serde(skip_serializing_if = "Scope::is_all")]
    pub(super) scope: Scope,
    /// True if it is notified of new alerts. After its on-call shift it only gets resolved notifications.
    pub(super) is_current: bool,
    /// Alerts that it has been sent as firing.
    pub(super) told: Ids,
    pub(super) told_at: Option<Now>,
    /// The outages for which a pager has rung only as warnings. The end of a CRITICAL fault does not resolve them.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) warned: Ids,
    /// The dispatcher's sequence number when it was last sent firing alerts.
    pub(super) sequence: u64,
    /// Alerts still to be sent. With `is_unsure` they may have arrived already.
    pub(super) pending: Ids,
    pub(super) is_unsure: bool,
    /// True if it has been notified of an alert that is not yet resolved there.
    pub(super) has_heard: bool,
    /// Time since which a notification is due.
    pub(super) owed: Option<ShardTime>,
    /// True if `repeat_interval` has passed, so a notification is due without any change.
    is_reminded: bool,
    pub(super) attempt: Option<Attempt>,
    pub(super) attempts: u64,
    /// Number and content digest of the last notification, until it is delivered.
    pub(super) message: Option<(u64, String)>,
    pub(super) failures: u32,
    pub(super) error: Option<String>,
    pub(super) is_refused: bool,
    pub(super) retry_at: ShardTime,
    /// Number of inconclusive responses to the current notification.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) inconclusive: usize,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) follow_up: FollowUp,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) firing: Ids,
    pub(super) resolved: Ids,
    pub(super) until: ShardTime,
    pub(super) term: u64,
    #[serde(default)]
    pub(super) sequence: u64,
    /// See [`Channel::polling`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) polling: Option<Polling>,
    /// The alerts whose acknowledgement it sends. If there are any, it sends nothing else.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) acknowledged: Ids,
    /// True if that acknowledgement stops the service's paging.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) stops_paging: bool,
}

/// The alerts of a notification.
pub(super) struct Content {
    pub(super) firing: Ids,
    pub(super) resolved: Ids,
    /// True if the integration was sent other alerts that are unresolved, but muted or routed elsewhere.
    pub(super) has_unlisted: bool,
}

impl Content {
    /// Returns a value that is equal for the retries of one notification.
    pub(super) fn digest(&self, state: &GroupState<'_>) -> String {
        digest(&format!("{:?} {:?} {}", self.firing, self.resolved, state.sequence))
    }
}

impl DeliveryState {
    pub(super) fn new(receiver: &str, channel: &Channel) -> Self {
        let (receiver, destination) = (receiver.to_owned(), channel.destination.clone());
        let follow_up = FollowUp::new(channel);
        Self { receiver, destination, scope: channel.scope.clone(), follow_up, ..Self::default() }
    }

    pub(super) fn known(&self) -> impl Iterator<Item = Fingerprint> {
        let in_flight =
            self.attempt.iter().flat_map(|attempt| attempt.firing.iter().chain(&attempt.resolved));
        self.told.iter().chain(&self.pending).chain(in_flight).copied()
    }

    pub(super) fn is_done(&self) -> bool {
        self.known().next().is_none()
    }

    pub(super) fn was_attempted(&self) -> bool {
        self.attempts > 0
    }

    pub(super) fn last_sequence(&self) -> u64 {
        self.attempt.as_ref().map_or(0, |attempt| attempt.sequence).max(self.sequence)
    }

    /// True if it has been, or is being, sent an alert as it was at `sequence`.
    pub(super) fn has_sent(&self, id: Fingerprint, sequence: u64) -> bool {
        let is_in_flight =
            self.attempt.as_ref().is_some_and(|attempt| attempt.firing.contains(&id));
        (is_in_flight || self.told.contains(&id)) && self.last_sequence() >= sequence
    }

    /// True if an alert has been sent to it, also if no response has confirmed that.
    pub(super) fn may_have(&self, id: Fingerprint) -> bool {
        self.has_sent(id, 0) || self.is_unsure && self.pending.contains(&id)
    }

    /// Records the level of an outage that is about to be sent to a pager.
    pub(super) fn record_level(&mut self, id: Fingerprint, level: Level) {
        if level >= Level::CRITICAL {
            self.warned.remove(&id);
        } else if !self.may_have(id) {
            self.warned.insert(id);
        }
    }

    /// Treats what was sent about one alert as sent about another, as that was at `sequence`. Returns true if it knew
    /// the former.
    pub(super) fn replace(&mut self, former: Fingerprint, id: Fingerprint, sequence: u64) -> bool {
        let mut is_known = false;
        let in_flight = self.attempt.iter_mut().map(|attempt| &mut attempt.firing);
        for ids in
            [&mut self.told, &mut self.pending, &mut self.warned].into_iter().chain(in_flight)
        {
            if ids.remove(&former) {
                ids.insert(id);
                is_known = true;
            }
        }
        if self.told.contains(&id) && is_known {
            self.sequence = self.sequence.max(sequence);
        }
        is_known
    }

    /// True if it is missing a change that must not wait for `group_interval`.
    pub(super) fn is_behind(&self, state: &GroupState<'_>, is_batch: bool) -> bool {
        let state = &state.within(&self.scope);
        let is_missing_outage = || is_batch && !state.unmuted.is_subset(&self.told);
        self.is_current
            && self.owed.is_none()
            && (state.sequence > self.sequence || is_missing_outage())
    }

    /// Marks a notification as due if there is one. Returns true if the state must be stored.
    pub(super) fn mark_due(
        &mut self,
        channel: &Channel,
        state: &GroupState<'_>,
        repeat: Option<Millis>,
        now: Now,
    ) -> bool {
        let before = (self.told.len(), self.pending.len(), self.owed, self.retry_at);
        let is_time = |repeat| self.told_at.is_none_or(|at| now.time.since(at.time) >= repeat);
        self.is_reminded = self.is_current && repeat.is_some_and(is_time);
        if self.is_current {
            self.pending.extend(&*state.within(&self.scope).unmuted - &self.told);
        }
        if let Some(content) = self.content(channel, state) {
            self.owed.get_or_insert(now.time);
            // The delays after inconclusive responses avoid duplicates, and a changed notification is none.
            let is_changed = |(_, last): &(u64, String)| *last != content.digest(state);
            if self.inconclusive > 0 && self.message.as_ref().is_some_and(is_changed) {
                self.inconclusive = 0;
                self.retry_at = ShardTime(0);
            }
        }
        before != (self.told.len(), self.pending.len(), self.owed, self.retry_at)
    }

    /// Returns the alerts of the next notification, or `None` if none is due.
    pub(super) fn content(&mut self, channel: &Channel, state: &GroupState<'_>) -> Option<Content> {
        let state = &state.within(&self.scope);
        // A fallback that is no longer needed is not sent alerts that it has not received yet.
        let firing = if self.is_current { Ids::clone(&state.unmuted) } else { Ids::new() };
        let is_unsure = self.is_unsure;
        let is_unresolved = |id: &Fingerprint| state.is_unresolved(id, channel, &self.warned);
        self.pending.retain(|id| is_unsure || firing.contains(id) || !is_unresolved(id));
        self.told.retain(|id| channel.send_resolved || is_unresolved(id));
        let known = self.told.iter().chain(&self.pending).filter(|id| !firing.contains(id));
        let (unlisted, resolved): (Ids, Ids) = known.partition(|id| is_unresolved(id));
        let has_unlisted = !unlisted.is_empty();
        let is_due = if firing.is_empty() {
            !(resolved.is_empty() || has_unlisted && channel.opens_incidents)
        } else {
            let has_changed = state.sequence > self.sequence || !firing.is_subset(&self.told);
            has_changed || self.is_reminded || !resolved.is_empty()
        };
        is_due.then_some(Content { firing, resolved, has_unlisted })
    }

    pub(super) fn record_success(&mut self, attempt: &Attempt, now: Now) {
        self.pending.retain(|id| !attempt.firing.contains(id) && !attempt.resolved.contains(id));
        self.told.retain(|id| !attempt.resolved.contains(id));
        self.told.extend(&attempt.firing);
        self.warned.retain(|id| self.told.contains(id) || self.pending.contains(id));
        if !attempt.firing.is_empty() {
            (self.told_at, self.sequence) = (Some(now), attempt.sequence);
        }
        self.has_heard = !self.told.is_empty();
        self.is_unsure &= !self.pending.is_empty();
        self.owed = (!self.pending.is_empty()).then_some(now.time);
        (self.is_reminded, self.is_refused, self.failures) = (false, false, 0);
        (self.message, self.error, self.retry_at) = (None, None, ShardTime(0));
        self.inconclusive = 0;
    }

    /// Drops a resolved notification whose retries were all inconclusive. Returns true if it did.
    pub(super) fn drop_if_inconclusive(&mut self, attempt: &Attempt, now: Now) -> bool {
        let is_dropped = attempt.firing.is_empty() && self.inconclusive > INCONCLUSIVE_DELAYS.len();
        if is_dropped {
            self.record_success(attempt, now);
        }
        is_dropped
    }

    pub(super) fn record_failure(&mut self, attempt: &Attempt, outcome: &Outcome, now: Now) {
        let back_off = Millis::of(BACKOFF.delay(self.failures));
        let (reason, pause) = match outcome {
            Outcome::Sent => return,
            Outcome::NotSent(reason, retry_after) => (reason, retry_after.unwrap_or(back_off)),
            Outcome::Refused(reason) => (reason, REJECTION_DELAY),
            Outcome::Unknown(reason) => (reason, back_off),
            Outcome::Inconclusive(reason) => {
                let delay = INCONCLUSIVE_DELAYS.get(self.inconclusive).copied();
                self.inconclusive += 1;
                (reason, delay.unwrap_or(INCONCLUSIVE_REPEAT))
            }
        };
        if outcome.may_have_arrived() {
            // The receiver may now have each of these alerts as either firing or resolved.
            self.told.retain(|id| !attempt.resolved.contains(id));
            self.pending.extend(attempt.firing.difference(&self.told).chain(&attempt.resolved));
            self.is_unsure = true;
        }
        (self.failures, self.error) = (self.failures.saturating_add(1), Some(reason.clone()));
        self.is_refused = matches!(outcome, Outcome::Refused(_) | Outcome::Inconclusive(_));
        self.retry_at = now.time.plus(pause);
    }
}
