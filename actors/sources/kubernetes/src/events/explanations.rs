//! Cache of recent Event messages per object.
//!
//! Invariant: whatever the Event rate, the cache is limited to a few megabytes, and an object's messages change at most
//! a few times in ten minutes.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, WallTime, outcome::clean};

use super::Event;
use crate::{
    Name,
    times::{hours, minutes},
};

/// Maximum number of objects in the cache.
const MOST_OBJECTS: usize = 4_000;
/// Maximum number of messages per object.
const MOST_WORDS: usize = 3;
/// Events expire after this time, as they do in the cluster.
const AGE: Millis = hours(1);
/// A message that recurs within this time is still current and is not replaced.
const HOLDS: Millis = minutes(10);

/// Recent Event messages by object.
#[derive(Debug, Default)]
pub(crate) struct Explanations {
    objects: BTreeMap<Name, Said>,
    /// Index of the objects by the time of their last Event.
    by_age: BTreeSet<(WallTime, Name)>,
}

/// The recent Events of one object.
#[derive(Debug, Default)]
struct Said {
    last: WallTime,
    words: Vec<Word>,
}

#[derive(Debug)]
struct Word {
    about: Box<str>,
    message: Box<str>,
    at: WallTime,
}

impl Explanations {
    /// Records an Event. Returns its object if that has a new message.
    pub(crate) fn take(&mut self, event: &Event, now: WallTime) -> Option<Name> {
        let at = event.at().map_or(now, |at| at.min(now));
        if now.since(at) >= AGE {
            return None;
        }
        let name = event.object();
        if !self.objects.contains_key(&name) && !self.has_room(at) {
            return None;
        }
        let said = self.objects.entry(name.clone()).or_default();
        self.by_age.remove(&(said.last, name.clone()));
        said.last = said.last.max(at);
        self.by_age.insert((said.last, name.clone()));
        said.take(event.about(), &clean(&event.message), at).then_some(name)
    }

    /// Evicts the oldest object if the cache is full, unless its messages are still current: in an Event storm, the
    /// first objects retain their messages instead of all objects losing them in turn.
    fn has_room(&mut self, at: WallTime) -> bool {
        if self.objects.len() < MOST_OBJECTS {
            return true;
        }
        let oldest = self.by_age.first().filter(|(last, _)| at.since(*last) >= HOLDS);
        let oldest = oldest.map(|(_, name)| name.clone());
        oldest.inspect(|name| self.forget(name)).is_some()
    }

    /// See [`crate::World::explained`].
    pub(super) fn of(&self, name: &Name, about: &[&str]) -> Option<&str> {
        let said = self.objects.get(name)?;
        let is_current = |word: &&Word| said.last.since(word.at) < HOLDS;
        let of =
            |about: &&str| said.words.iter().filter(is_current).find(|word| &*word.about == *about);
        about.iter().find_map(of).map(|word| &*word.message)
    }

    /// Removes expired entries.
    pub(super) fn forget_old(&mut self, now: WallTime) {
        while self.by_age.first().is_some_and(|(last, _)| now.since(*last) >= AGE)
            && let Some((_, name)) = self.by_age.pop_first()
        {
            self.objects.remove(&name);
        }
    }

    /// Removes the Events of a deleted object, so that they are not attributed to a new one with the same name.
    pub(crate) fn forget(&mut self, name: &Name) {
        if let Some(said) = self.objects.remove(name) {
            self.by_age.remove(&(said.last, name.clone()));
        }
    }
}

impl Said {
    /// Records a message. Returns true if it is new.
    fn take(&mut self, about: &str, message: &str, at: WallTime) -> bool {
        let word = Word { about: about.into(), message: message.into(), at };
        let full = self.words.len() >= MOST_WORDS;
        let known = self.words.iter().position(|known| *known.about == *about);
        let oldest = (0..self.words.len()).min_by_key(|place| self.words[*place].at);
        let Some(place) = known.or(oldest.filter(|_| full)) else {
            self.words.push(word);
            return true;
        };
        let former = &mut self.words[place];
        if former.message == word.message && known.is_some() {
            former.at = former.at.max(at);
            return false;
        }
        let is_over = at.since(former.at) >= HOLDS;
        if is_over {
            *former = word;
        }
        is_over
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::now;

    fn said_at(name: &str, reason: &str, message: &str, at: WallTime) -> Event {
        let sent = json!({
            "involvedObject": {"kind": "Pod", "namespace": "web", "name": name, "uid": "1"},
            "type": "Warning", "reason": reason, "message": message, "count": 3,
            "firstTimestamp": "2026-12-22T09:00:00Z", "lastTimestamp": at, "eventTime": null,
        });
        serde_json::from_value(sent).unwrap()
    }

    fn pod(name: &str) -> Name {
        Name::new("pod", Some("web"), name)
    }

    #[test]
    fn fifty_thousand_events_are_neither_kept_nor_told() {
        let mut kept = Explanations::default();
        let of_one = (0..50_000).filter(|n| {
            let message = format!("Readiness probe failed: from port {n}");
            kept.take(&said_at("shop", "Unhealthy", &message, now()), now()).is_some()
        });
        assert_eq!(of_one.count(), 1, "a message that differs only in numbers is not a change");
        let later = now().plus(minutes(9));
        for n in 0..50_000 {
            let long = said_at(&format!("job-{n}"), "FailedMount", &"x".repeat(5_000), later);
            kept.take(&long, later);
        }
        assert_eq!((kept.objects.len(), kept.by_age.len()), (MOST_OBJECTS, MOST_OBJECTS));
        let first = kept.of(&pod("shop"), &["Readiness probe failed"]);
        assert_eq!(first, Some("Readiness probe failed: from port 0"), "the first object is not evicted");
        let kept = kept.objects.values().flat_map(|said| &said.words);
        assert!(kept.map(|word| word.message.len()).sum::<usize>() < 2_000_000);
    }

    #[test]
    fn what_is_said_by_turns_does_not_change_by_turns() {
        let mut kept = Explanations::default();
        let mut at = now();
        for _ in 0..10 {
            for message in ["secret \"db\" not found", "timed out waiting for the condition"] {
                at = at.plus(minutes(2));
                kept.take(&said_at("shop", "FailedMount", message, at), at);
                let told = kept.of(&pod("shop"), &["FailedMount"]);
                assert_eq!(told, Some("secret \"db\" not found"));
            }
        }
        // The first message has stopped recurring; the second has not.
        at = at.plus(minutes(9));
        let news = kept.take(&said_at("shop", "FailedMount", "timed out", at), at);
        assert_eq!(news, Some(pod("shop")));
        assert_eq!(kept.of(&pod("shop"), &["FailedMount"]), Some("timed out"));
    }

    #[test]
    fn old_events_explain_nothing() {
        let mut kept = Explanations::default();
        let mount = said_at("shop", "FailedMount", "no such volume", now());
        kept.take(&mount, now());
        let later = now().plus(minutes(20));
        kept.take(&said_at("shop", "Unhealthy", "Liveness probe failed: 500", later), later);
        let about = ["FailedMount", "Liveness probe failed"];
        assert_eq!(kept.of(&pod("shop"), &about), Some("Liveness probe failed: 500"));
        kept.forget_old(later.plus(minutes(61)));
        assert_eq!(kept.of(&pod("shop"), &about), None);
        assert_eq!(kept.take(&mount, later.plus(minutes(61))), None, "expired Events are ignored in a list, too");
        assert!(kept.objects.is_empty() && kept.by_age.is_empty());
    }
}
