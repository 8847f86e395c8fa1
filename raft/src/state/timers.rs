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
    Silence(ResourceId),
    /// A feed of a source times out.
    Feed(ResourceId, String),
    /// The grace period of a resource that has not recovered with its parent ends.
    Alone(ResourceId),
}

/// Deadlines, ordered by time and key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Timers {
    due: BTreeSet<(ShardTime, TimerKey)>,
    silence: BTreeMap<ResourceId, ShardTime>,
    feeds: BTreeMap<(ResourceId, String), ShardTime>,
    steps: Steps,
}

/// The times at which faults reported by sources may escalate. They never fire by themselves; they are evaluated on the
/// source's next report.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Steps {
    due: BTreeSet<(ShardTime, ResourceId)>,
    at: BTreeMap<ResourceId, ShardTime>,
}

impl Timers {
    /// Sets or clears a resource's staleness deadline.
    pub(crate) fn set_silence(&mut self, id: &ResourceId, at: Option<ShardTime>) {
        if let Some(former) = self.silence.remove(id) {
            self.due.remove(&(former, TimerKey::Silence(id.clone())));
        }
        if let Some(at) = at {
            self.silence.insert(id.clone(), at);
            self.due.insert((at, TimerKey::Silence(id.clone())));
        }
    }

    /// Sets or clears a feed's timeout.
    pub(crate) fn set_feed(&mut self, source: &ResourceId, feed: &str, at: Option<ShardTime>) {
        let key = (source.clone(), feed.to_owned());
        let timer = TimerKey::Feed(source.clone(), feed.to_owned());
        if let Some(former) = self.feeds.remove(&key) {
            self.due.remove(&(former, timer.clone()));
        }
        if let Some(at) = at {
            self.feeds.insert(key, at);
            self.due.insert((at, timer));
        }
    }

    /// Replaces the end of a resource's grace period.
    pub(crate) fn set_alone(
        &mut self,
        id: &ResourceId,
        former: Option<ShardTime>,
        at: Option<ShardTime>,
    ) {
        if let Some(former) = former {
            self.due.remove(&(former, TimerKey::Alone(id.clone())));
        }
        self.due.extend(at.map(|at| (at, TimerKey::Alone(id.clone()))));
    }

    /// Sets or clears the time at which a resource's fault may escalate.
    pub(crate) fn set_step(&mut self, id: &ResourceId, at: Option<ShardTime>) {
        if let Some(former) = self.steps.at.remove(id) {
            self.steps.due.remove(&(former, id.clone()));
        }
        if let Some(at) = at {
            self.steps.at.insert(id.clone(), at);
            self.steps.due.insert((at, id.clone()));
        }
    }

    /// Returns the resources whose faults are due to escalate.
    pub(crate) fn steps_due(&self, now: ShardTime) -> Vec<ResourceId> {
        let due = self.steps.due.iter().take_while(|(at, _)| *at <= now);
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
            TimerKey::Silence(id) => drop(self.silence.remove(id)),
            TimerKey::Feed(source, feed) => {
                self.feeds.remove(&(source.clone(), feed.clone()));
            }
            TimerKey::Window(_) | TimerKey::Alone(_) => {}
        }
        Some((at, key))
    }

    /// The next deadline.
    pub(crate) fn next(&self) -> Option<ShardTime> {
        self.due.first().map(|(at, _)| *at)
    }
}
