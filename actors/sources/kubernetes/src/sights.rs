//! Tracks which kinds are synced, and why others are not.

use std::{collections::BTreeMap, iter::once};

use kit::source::{Feed, Sight};

use crate::kinds::{self, FEEDS};

/// The status of each watch. With explicit namespaces a kind has several watches, and is synced only if all of them
/// are.
#[derive(Debug, Default)]
pub(crate) struct Sights {
    /// By plural resource name, and namespace if it is watched individually.
    watches: BTreeMap<(&'static str, Option<Box<str>>), Sight>,
    /// The reason, if the whole cluster is unavailable.
    dark: Option<String>,
}

impl Sights {
    /// Sets the status of a watch. Returns true if it has changed.
    pub(crate) fn set(&mut self, feed: &'static str, scope: Option<&str>, sight: Sight) -> bool {
        let former = self.watches.insert((feed, scope.map(Into::into)), sight.clone());
        former != Some(sight)
    }

    /// Marks the whole cluster as unavailable. Returns true if that is a change. The first reason is retained, since
    /// later errors are often caused by it.
    pub(crate) fn darken(&mut self, reason: &str) -> bool {
        if self.dark.is_some() {
            return false;
        }
        self.dark = Some(reason.to_owned());
        self.watches.values_mut().for_each(|sight| *sight = Sight::Opening);
        true
    }

    /// Clears the unavailable state; each watch must still show that it works. Returns true if that is a change.
    pub(crate) fn lighten(&mut self) -> bool {
        self.dark.take().is_some()
    }

    /// Returns the reason, if the whole cluster is unavailable.
    pub(crate) fn dark(&self) -> Option<&str> {
        self.dark.as_deref()
    }

    pub(crate) fn sees(&self, feed: &str) -> bool {
        self.of(feed) == Sight::Sees
    }

    /// Returns the status of a feed, including the feeds that it requires.
    pub(crate) fn of(&self, feed: &str) -> Sight {
        if let Some(reason) = &self.dark {
            return Sight::Blind(reason.clone());
        }
        let needed = kinds::needs(feed).iter().copied();
        let sights = once(feed).chain(needed).map(|feed| self.alone(feed));
        let worst = sights.max_by_key(|sight| match sight {
            Sight::Sees => 0,
            Sight::Opening => 1,
            Sight::Blind(_) => 2,
        });
        worst.unwrap_or(Sight::Opening)
    }

    /// Returns the status of a feed, ignoring the feeds that it requires.
    pub(crate) fn alone(&self, feed: &str) -> Sight {
        let own = || self.watches.iter().filter(|((of, _), _)| *of == feed).map(|(_, sight)| sight);
        let blind = own().find(|sight| matches!(sight, Sight::Blind(_)));
        let all_see = own().next().is_some() && own().all(|sight| *sight == Sight::Sees);
        blind.cloned().unwrap_or(if all_see { Sight::Sees } else { Sight::Opening })
    }

    /// Returns the feeds of all kinds, including those that are not resources.
    pub(crate) fn all(&self) -> impl Iterator<Item = Feed> {
        FEEDS.iter().map(|(name, _)| Feed { name: (*name).to_owned(), sight: self.of(name) })
    }

    /// Returns the feeds of the kinds that are resources.
    pub(crate) fn feeds(&self) -> Vec<Feed> {
        let fed = self.all().zip(FEEDS).filter(|(_, (_, is_resource))| *is_resource);
        fed.map(|(feed, _)| feed).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blind(reason: &str) -> Sight {
        Sight::Blind(reason.to_owned())
    }

    #[test]
    fn a_kind_is_seen_once_all_of_its_watches_see() {
        let mut sights = Sights::default();
        assert_eq!(sights.of("nodes"), Sight::Opening);
        assert!(sights.set("nodes", Some("a"), Sight::Sees) && sights.sees("nodes"));
        assert!(sights.set("nodes", Some("b"), Sight::Opening) && !sights.sees("nodes"));
        assert!(sights.set("nodes", Some("b"), blind("forbidden")));
        assert!(!sights.set("nodes", Some("b"), blind("forbidden")));
        assert_eq!(sights.of("nodes"), blind("forbidden"));
        assert!(sights.set("nodes", Some("b"), Sight::Sees) && sights.sees("nodes"));
    }

    #[test]
    fn after_the_dark_each_watch_has_to_see_anew() {
        let mut sights = Sights::default();
        sights.set("nodes", None, Sight::Sees);
        assert!(sights.darken("refused") && !sights.darken("timed out"));
        assert_eq!(sights.of("nodes"), blind("refused"));
        assert!(sights.lighten() && !sights.lighten());
        assert_eq!(sights.of("nodes"), Sight::Opening);
        assert!(sights.set("nodes", None, Sight::Sees) && sights.sees("nodes"));
    }

    #[test]
    fn a_kind_is_seen_only_with_what_it_needs() {
        let mut sights = Sights::default();
        sights.set("services", None, Sight::Sees);
        assert_eq!(sights.of("services"), Sight::Opening, "EndpointSlices are not synced yet");
        let blind = Sight::Blind("endpointslices is forbidden".to_owned());
        sights.set("endpointslices", None, blind.clone());
        assert_eq!(sights.of("services"), blind);
        sights.set("endpointslices", None, Sight::Sees);
        assert!(sights.sees("services"));
    }
}
