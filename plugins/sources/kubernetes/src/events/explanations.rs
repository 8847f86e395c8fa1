//! Cache of recent Event messages per object.
//!
//! Invariant: whatever the Event rate, the cache is limited to a few megabytes, and an object's messages change at most
//! a few times in ten minutes.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, WallTime, outcome::sanitize};

use super::Event;
use crate::{
    Name,
    times::{hours, minutes},
};

/// Maximum number of objects in the cache.
const MAX_OBJECTS: usize = 4_000;
/// Maximum number of messages per object.
const MAX_MESSAGES: usize = 3;
/// Events expire after this time, as they do in the cluster.
pub(super) const MAX_AGE: Millis = hours(1);
/// A message that recurs within this time is still current and is not replaced.
const HOLD_TIME: Millis = minutes(10);

/// Recent Event messages by object.
#[derive(Debug, Default)]
pub(crate) struct Explanations {
    objects: BTreeMap<Name, ObjectEvents>,
    /// Index of the objects by the time of their last Event.
    by_age: BTreeSet<(WallTime, Name)>,
}

/// The recent Events of one object.
#[derive(Debug, Default)]
struct ObjectEvents {
    last: WallTime,
    messages: Vec<EventMessage>,
}

#[derive(Debug)]
struct EventMessage {
    reason: Box<str>,
    message: Box<str>,
    at: WallTime,
}

impl Explanations {
    /// Records an Event. Returns its object if that has a new message.
    pub(crate) fn record(&mut self, event: &Event, now: WallTime) -> Option<Name> {
        let at = event.at().map_or(now, |at| at.min(now));
        // `BackOff` is the most frequent reason, and only repeats the pod's status.
        if now.since(at) >= MAX_AGE || &*event.reason == "BackOff" {
            return None;
        }
        let name = event.object();
        if !self.objects.contains_key(&name) && !self.make_space(at) {
            return None;
        }
        let events = self.objects.entry(name.clone()).or_default();
        self.by_age.remove(&(events.last, name.clone()));
        events.last = events.last.max(at);
        self.by_age.insert((events.last, name.clone()));
        events.record(event.effective_reason(), &sanitize(&event.message), at).then_some(name)
    }

    /// Evicts the oldest object if the cache is full, unless its messages are still current: in an Event storm, the
    /// first objects retain their messages instead of all objects losing them in turn.
    fn make_space(&mut self, at: WallTime) -> bool {
        if self.objects.len() < MAX_OBJECTS {
            return true;
        }
        let oldest = self.by_age.first().filter(|(last, _)| at.since(*last) >= HOLD_TIME);
        let oldest = oldest.map(|(_, name)| name.clone());
        oldest.inspect(|name| self.forget(name)).is_some()
    }

    /// See [`crate::state::ClusterState::event_message`].
    pub(super) fn of(&self, name: &Name, about: &[&str]) -> Option<&str> {
        let events = self.objects.get(name)?;
        let is_current = |entry: &&EventMessage| events.last.since(entry.at) < HOLD_TIME;
        let of = |about: &&str| {
            events.messages.iter().filter(is_current).find(|entry| &*entry.reason == *about)
        };
        about.iter().find_map(of).map(|entry| &*entry.message)
    }

    /// Removes expired entries.
    pub(super) fn remove_expired(&mut self, now: WallTime) {
        while self.by_age.first().is_some_and(|(last, _)| now.since(*last) >= MAX_AGE)
            && let Some((_, name)) = self.by_age.pop_first()
        {
            self.objects.remove(&name);
        }
    }

    /// Removes the Events of a deleted object, so that they are not attributed to a new one with the same name.
    pub(crate) fn forget(&mut self, name: &Name) {
        if let Some(events) = self.objects.remove(name) {
            self.by_age.remove(&(events.last, name.clone()));
        }
    }
}

impl ObjectEvents {
    /// Records a message. Returns true if it is new.
    fn record(&mut self, about: &str, message: &str, at: WallTime) -> bool {
        let entry = EventMessage { reason: about.into(), message: message.into(), at };
        let full = self.messages.len() >= MAX_MESSAGES;
        let known = self.messages.iter().position(|known| *known.reason == *about);
        let oldest = (0..self.messages.len()).min_by_key(|index| self.messages[*index].at);
        let Some(index) = known.or(oldest.filter(|_| full)) else {
            self.messages.push(entry);
            return true;
        };
        let previous = &mut self.messages[index];
        if previous.message == entry.message && known.is_some() {
            previous.at = previous.at.max(at);
            return false;
        }
        let is_over = at.since(previous.at) >= HOLD_TIME;
        if is_over {
            *previous = entry;
        }
        is_over
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::now;

    fn event_at(name: &str, reason: &str, message: &str, at: WallTime) -> Event {
        let manifest = json!({
            "involvedObject": {"kind": "Pod", "namespace": "web", "name": name, "uid": "1"},
            "type": "Warning", "reason": reason, "message": message, "count": 3,
            "firstTimestamp": "2026-12-22T09:00:00Z", "lastTimestamp": at, "eventTime": null,
        });
        serde_json::from_value(manifest).unwrap()
    }

    fn pod(name: &str) -> Name {
        Name::new("pod", Some("web"), name)
    }

    #[test]
    fn event_storm_is_bounded_in_memory_and_updates() {
        let mut cache = Explanations::default();
        let of_one = (0..50_000).filter(|n| {
            let message = format!("Readiness probe failed: from port {n}");
            cache.record(&event_at("shop", "Unhealthy", &message, now()), now()).is_some()
        });
        assert_eq!(of_one.count(), 1, "a message that differs only in numbers is not a change");
        let later = now().plus(minutes(9));
        for n in 0..50_000 {
            let long = event_at(&format!("job-{n}"), "FailedMount", &"x".repeat(5_000), later);
            cache.record(&long, later);
        }
        assert_eq!((cache.objects.len(), cache.by_age.len()), (MAX_OBJECTS, MAX_OBJECTS));
        let first = cache.of(&pod("shop"), &["Readiness probe failed"]);
        assert_eq!(
            first,
            Some("Readiness probe failed: from port 0"),
            "the first object is not evicted"
        );
        let cache = cache.objects.values().flat_map(|events| &events.messages);
        assert!(cache.map(|entry| entry.message.len()).sum::<usize>() < 2_000_000);
    }

    #[test]
    fn alternating_messages_do_not_flap() {
        let mut cache = Explanations::default();
        let mut at = now();
        for _ in 0..10 {
            for message in ["secret \"db\" not found", "timed out waiting for the condition"] {
                at = at.plus(minutes(2));
                cache.record(&event_at("shop", "FailedMount", message, at), at);
                let reported = cache.of(&pod("shop"), &["FailedMount"]);
                assert_eq!(reported, Some("secret \"db\" not found"));
            }
        }
        // The first message has stopped recurring; the second has not.
        at = at.plus(minutes(9));
        let news = cache.record(&event_at("shop", "FailedMount", "timed out", at), at);
        assert_eq!(news, Some(pod("shop")));
        assert_eq!(cache.of(&pod("shop"), &["FailedMount"]), Some("timed out"));
    }

    #[test]
    fn expired_events_are_not_used() {
        let mut cache = Explanations::default();
        let mount = event_at("shop", "FailedMount", "no such volume", now());
        cache.record(&mount, now());
        let later = now().plus(minutes(20));
        cache.record(&event_at("shop", "Unhealthy", "Liveness probe failed: 500", later), later);
        let about = ["FailedMount", "Liveness probe failed"];
        assert_eq!(cache.of(&pod("shop"), &about), Some("Liveness probe failed: 500"));
        cache.remove_expired(later.plus(minutes(61)));
        assert_eq!(cache.of(&pod("shop"), &about), None);
        assert_eq!(
            cache.record(&mount, later.plus(minutes(61))),
            None,
            "expired Events are ignored in a list, too"
        );
        assert!(cache.objects.is_empty() && cache.by_age.is_empty());
    }
}
