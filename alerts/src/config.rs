//! Configuration of the dispatcher.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, ShardTime, WallTime};
use serde::{Deserialize, Serialize};

use crate::{AcknowledgementMode, EscalationConfig, Matchers, Person, Polling, Routing, Scope};

/// The dispatcher's configuration, without the settings that only senders need.
#[derive(Debug, Clone, Default)]
pub struct DispatchConfig {
    /// Routing tree, inhibit rules and time intervals.
    pub routing: Routing,
    /// Escalation policies, schedules and fallbacks.
    pub escalation: EscalationConfig,
    /// The integrations of each receiver.
    pub receivers: BTreeMap<String, Vec<Channel>>,
    /// The receivers with `contacts: only`. They have no integrations of their own, and get no default route.
    pub contacts_only: BTreeSet<String>,
    /// Integrations of earlier configurations. They only get resolved notifications for incidents that are still open
    /// there.
    pub retired: Vec<Channel>,
}

/// The dispatcher's view of one integration of a receiver.
#[derive(Debug, Clone, Default)]
pub struct Channel {
    /// Name, such as `team/slack[0]`.
    pub name: String,
    /// Digest of its kind, address and key. Identifies it when it is renamed or moved to another receiver.
    pub destination: String,
    /// True if its address is a template, so that different labels may mean a different destination.
    pub is_templated: bool,
    /// True if the service opens one incident per group and appends later notifications without paging.
    pub opens_incidents: bool,
    /// The key by which its service matches a resolved notification to the firing one.
    pub key: ChannelKey,
    /// True if it gets resolved notifications.
    pub send_resolved: bool,
    /// Set if it gets acknowledgements.
    pub acknowledgements: Option<AcknowledgementMode>,
    /// Set if its service is polled after it has accepted a notification.
    pub polling: Option<Polling>,
    /// Maximum number of notifications in flight.
    pub max_in_flight: usize,
    /// Minimum time between two notifications.
    pub min_interval: Millis,
    /// Timeout of one attempt.
    pub timeout: Millis,
    /// The scope of its receiver.
    pub scope: Scope,
}

/// The part of a notification that identifies its group to a service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ChannelKey {
    /// [`crate::Group::id`].
    #[default]
    GroupId,
    /// [`crate::Group::key`].
    GroupKey,
    /// The service only shows messages, and keeps nothing open.
    None,
}

impl Channel {
    /// Returns its kind, such as `slack`.
    #[must_use]
    pub fn kind(&self) -> &str {
        self.name.rsplit(['/', '[']).nth(1).unwrap_or_default()
    }
}

/// Formats a [`Channel::name`] for people: `ops/slack[0]` as `ops via slack`, and `ops/slack[1]` as `ops via slack 2`.
/// Any other name, such as that of a receiver, stays as it is.
#[must_use]
pub fn channel_title(name: &str) -> String {
    let title = || {
        let (receiver, integration) = name.rsplit_once('/')?;
        let (kind, rest) = integration.split_once('[')?;
        let (index, suffix) = rest.split_once(']')?;
        // Only a retired integration has a suffix, with a digest that makes its name unique.
        let note = if suffix.is_empty() { "" } else { " (removed)" };
        Some(match index.parse::<u32>().ok()? {
            0 => format!("{receiver} via {kind}{note}"),
            index => format!("{receiver} via {kind} {}{note}", u64::from(index) + 1),
        })
    };
    title().unwrap_or_else(|| name.to_owned())
}

/// A point in time on both the log clock and the wall clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Now {
    /// Log time, for durations.
    pub time: ShardTime,
    /// Wall clock time, for display, time intervals and silences.
    pub wall: WallTime,
}

impl Now {
    /// Returns the time `span` later.
    #[must_use]
    pub fn after(self, span: Millis) -> Self {
        Self { time: self.time.plus(span), wall: self.wall.plus(span) }
    }

    /// Returns the time at which the wall clock reads `wall`, shifting both clocks equally.
    #[must_use]
    pub fn at(self, wall: WallTime) -> Self {
        Self { time: self.time.plus(wall.since(self.wall)).minus(self.wall.since(wall)), wall }
    }
}

impl DispatchConfig {
    /// Returns the scope of a receiver or schedule. It includes everything if there is none.
    #[must_use]
    pub fn scope_of(&self, receiver_or_schedule: &str) -> &Scope {
        self.routing.scope_of(receiver_or_schedule)
    }

    /// Routes all alerts to each receiver and schedule that no route, schedule, escalation or fallback leads to. With a
    /// routing tree, this applies only to those that have a scope, because a team cannot edit the tree. The schedules
    /// of a team that has an escalation get none, nor do the receivers that carry only contact methods.
    pub fn add_default_routes(&mut self) {
        let all = || self.escalation.schedules.keys().chain(self.receivers.keys());
        let has_tree = self.routing.has_tree();
        let candidates: Vec<_> =
            all().filter(|one| !has_tree || !self.scope_of(one).is_all()).collect();
        let mut named: BTreeSet<&str> = all()
            .chain(self.escalation.first_steps.keys())
            .flat_map(|one| self.successors(one).filter(move |next| *next != one.as_str()))
            .collect();
        named.extend(self.routing.routes.iter().map(|route| route.receiver.as_str()));
        named.extend(self.exempt());
        let unnamed: Vec<_> =
            candidates.iter().filter(|one| !named.contains(one.as_str())).collect();
        for target in unnamed {
            self.routing.add_default(target, Matchers::default());
        }
        // Receivers that are each other's fallback would otherwise get nothing.
        let assigned = self.assigned();
        let rest: Vec<_> = candidates
            .into_iter()
            .filter(|one| !assigned.contains(one.as_str()))
            .filter(|one| self.escalation.successors(one).next().is_some())
            .collect();
        for target in rest {
            self.routing.add_default(target, Matchers::default());
        }
    }

    /// Returns the receivers and schedules that a target leads to, without those that also serve other teams: naming
    /// them must not take away their default route.
    fn successors<'a>(&'a self, target: &'a str) -> impl Iterator<Item = &'a str> {
        let own = self.scope_of(target);
        self.escalation.successors(target).filter(move |next| {
            let scope = self.scope_of(next);
            scope.is_all() || own.contains(scope)
        })
    }

    /// Returns the receivers and schedules that some route leads to, directly or indirectly.
    #[must_use]
    pub fn routed(&self) -> BTreeSet<&str> {
        self.reachable_from(self.routing.routes.iter().map(|route| &*route.receiver).collect())
    }

    /// Returns the receivers and schedules that need no default route: those of [`Self::routed`], and those that wait
    /// to be named, with their members.
    #[must_use]
    pub fn assigned(&self) -> BTreeSet<&str> {
        let routed = self.routing.routes.iter().map(|route| route.receiver.as_str());
        self.reachable_from(routed.chain(self.exempt()).collect())
    }

    /// Returns the receivers and schedules that never get a default route.
    fn exempt(&self) -> impl Iterator<Item = &str> {
        self.team_schedules().chain(self.contacts_only.iter().map(String::as_str))
    }

    /// Returns these targets, and all that they lead to.
    pub(crate) fn reachable_from<'a>(&'a self, mut next: Vec<&'a str>) -> BTreeSet<&'a str> {
        let mut found = BTreeSet::new();
        while let Some(target) = next.pop() {
            if found.insert(target) {
                next.extend(self.successors(target));
            }
        }
        found
    }

    /// Returns the integrations of a receiver, or of all members of a schedule.
    pub(crate) fn possible_channels<'a>(
        &'a self,
        target: &'a str,
    ) -> impl Iterator<Item = &'a Channel> {
        self.escalation.members(target).chain([target]).flat_map(|one| self.channels(one))
    }

    /// True if alerts that are routed to this target notify no one.
    #[must_use]
    pub fn discards(&self, target: &str) -> bool {
        self.possible_channels(target).next().is_none()
            && !self.escalation.escalations.contains_key(target)
    }

    /// True if a schedule or user has no one to notify now. A step that names a receiver without integrations is a
    /// deliberate delay instead.
    pub(crate) fn is_vacant(&self, target: &str, at: WallTime) -> bool {
        let step = self.escalation.first_step(target);
        self.channels(self.escalation.receiver(target, at)).is_empty()
            && !self.receivers.contains_key(step)
    }

    /// True for a user who cannot be paged. Unlike a receiver without integrations, that is no one's decision.
    pub(crate) fn is_unreachable_person(&self, receiver: &str) -> bool {
        receiver.starts_with(Person::PREFIX) && !self.receivers.contains_key(receiver)
    }

    pub(crate) fn channels(&self, receiver: &str) -> &[Channel] {
        self.receivers.get(receiver).map_or(&[], Vec::as_slice)
    }

    /// Looks up an integration of a receiver, or a retired one.
    pub(crate) fn channel(&self, receiver: &str, name: &str) -> Option<&Channel> {
        self.channels(receiver).iter().chain(&self.retired).find(|channel| channel.name == name)
    }
}
