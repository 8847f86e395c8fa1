//! Deadlines in shard time. They are rebuilt from the rows and never stored.

use std::collections::{BTreeMap, BTreeSet};

use model::{ResourceId, ShardTime};

/// The subject of a deadline. At equal times windows fire first, so a resource that becomes stale as its maintenance
/// starts does not page.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerKey {
    /// A maintenance window begins or ends.
    Window(String),
    /// A resource becomes stale.
    Stale(ResourceId),
    /// A feed of a source times out.
    Feed(ResourceId, String),
    /// The grace period of a resource that has not recovered with its parent ends.
    GraceEnd(ResourceId),
}

/// Deadlines, ordered by time and key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Timers {
    due: BTreeSet<(ShardTime, TimerKey)>,
    stale: BTreeMap<ResourceId, ShardTime>,
    feeds: BTreeMap<(ResourceId, String), ShardTime>,
    escalations: Escalations,
}

/// The times at which faults reported by sources may escalate. They never fire by themselves; they are evaluated on the
/// source's next report.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Escalations {
    due: BTreeSet<(ShardTime, ResourceId)>,
    at: BTreeMap<ResourceId, ShardTime>,
}

impl Timers {
    /// Sets or clears a resource's staleness deadline.
    pub(crate) fn set_stale(&mut self, id: &ResourceId, at: Option<ShardTime>) {
        let previous = match at {
            Some(at) => self.stale.insert(id.clone(), at),
            None => self.stale.remove(id),
        };
        if let Some(previous) = previous {
            self.due.remove(&(previous, TimerKey::Stale(id.clone())));
        }
        self.due.extend(at.map(|at| (at, TimerKey::Stale(id.clone()))));
    }

    /// Sets or clears a feed's timeout.
    pub(crate) fn set_feed(&mut self, source: &ResourceId, feed: &str, at: Option<ShardTime>) {
        let key = (source.clone(), feed.to_owned());
        let timer = TimerKey::Feed(source.clone(), feed.to_owned());
        if let Some(previous) = self.feeds.remove(&key) {
            self.due.remove(&(previous, timer.clone()));
        }
        if let Some(at) = at {
            self.feeds.insert(key, at);
            self.due.insert((at, timer));
        }
    }

    /// Replaces the end of a resource's grace period.
    pub(crate) fn set_grace_end(
        &mut self,
        id: &ResourceId,
        previous: Option<ShardTime>,
        at: Option<ShardTime>,
    ) {
        if let Some(previous) = previous {
            self.due.remove(&(previous, TimerKey::GraceEnd(id.clone())));
        }
        self.due.extend(at.map(|at| (at, TimerKey::GraceEnd(id.clone()))));
    }

    /// Sets or clears the time at which a resource's fault may escalate.
    pub(crate) fn set_escalation(&mut self, id: &ResourceId, at: Option<ShardTime>) {
        if let Some(previous) = self.escalations.at.remove(id) {
            self.escalations.due.remove(&(previous, id.clone()));
        }
        if let Some(at) = at {
            self.escalations.at.insert(id.clone(), at);
            self.escalations.due.insert((at, id.clone()));
        }
    }

    /// Returns the resources whose faults are due to escalate.
    pub(crate) fn escalations_due(&self, now: ShardTime) -> Vec<ResourceId> {
        let due = self.escalations.due.iter().take_while(|(at, _)| *at <= now);
        due.map(|(_, id)| id.clone()).collect()
    }

    /// Adds the start or end of a window.
    pub(crate) fn add_window(&mut self, name: &str, at: ShardTime) {
        self.due.insert((at, TimerKey::Window(name.to_owned())));
    }

    /// Removes the start or end of a window.
    pub(crate) fn remove_window(&mut self, name: &str, at: ShardTime) {
        self.due.remove(&(at, TimerKey::Window(name.to_owned())));
    }

    /// Takes the next deadline that is due at `now`.
    pub(crate) fn pop(&mut self, now: ShardTime) -> Option<(ShardTime, TimerKey)> {
        let (at, _) = self.due.first()?;
        if *at > now {
            return None;
        }
        let (at, key) = self.due.pop_first()?;
        match &key {
            TimerKey::Stale(id) => drop(self.stale.remove(id)),
            TimerKey::Feed(source, feed) => {
                self.feeds.remove(&(source.clone(), feed.clone()));
            }
            TimerKey::Window(_) | TimerKey::GraceEnd(_) => {}
        }
        Some((at, key))
    }

    /// The next deadline.
    pub(crate) fn next(&self) -> Option<ShardTime> {
        self.due.first().map(|(at, _)| *at)
    }
}
