//! Tracks which kinds are synced, and why others are not.

use std::{collections::BTreeMap, iter::once};

use kit::source::{Feed, FeedState};

use crate::kinds::{self, FEEDS};

/// The status of each watch. With explicit namespaces a kind has several watches, and is synced only if all of them
/// are.
#[derive(Debug, Default)]
pub(crate) struct WatchStatuses {
    /// By plural resource name, and namespace if it is watched individually.
    watches: BTreeMap<(&'static str, Option<Box<str>>), FeedState>,
    /// The reason, if the whole cluster is unavailable.
    outage_reason: Option<String>,
}

impl WatchStatuses {
    /// Sets the status of a watch. Returns true if it has changed.
    pub(crate) fn set(
        &mut self,
        feed: &'static str,
        scope: Option<&str>,
        status: FeedState,
    ) -> bool {
        let previous = self.watches.insert((feed, scope.map(Into::into)), status.clone());
        previous != Some(status)
    }

    /// Marks a watch as syncing, unless it has failed.
    pub(crate) fn interrupt(&mut self, feed: &'static str, scope: Option<&str>) {
        let status =
            self.watches.entry((feed, scope.map(Into::into))).or_insert(FeedState::Syncing);
        if *status == FeedState::Synced {
            *status = FeedState::Syncing;
        }
    }

    /// Marks the whole cluster as unavailable. Returns true if that is a change. The first reason is retained, since
    /// later errors are often caused by it.
    pub(crate) fn mark_disconnected(&mut self, reason: &str) -> bool {
        if self.outage_reason.is_some() {
            return false;
        }
        self.outage_reason = Some(reason.to_owned());
        self.watches.values_mut().for_each(|status| *status = FeedState::Syncing);
        true
    }

    /// Clears the unavailable state; each watch must still show that it works. Returns true if that is a change.
    pub(crate) fn mark_connected(&mut self) -> bool {
        self.outage_reason.take().is_some()
    }

    /// Returns the reason, if the whole cluster is unavailable.
    pub(crate) fn outage_reason(&self) -> Option<&str> {
        self.outage_reason.as_deref()
    }

    pub(crate) fn is_synced(&self, feed: &str) -> bool {
        self.of(feed) == FeedState::Synced
    }

    /// Returns the status of a feed, including the feeds that it requires.
    pub(crate) fn of(&self, feed: &str) -> FeedState {
        if let Some(reason) = &self.outage_reason {
            return FeedState::Failed(reason.clone());
        }
        let needed = kinds::needs(feed).iter().copied();
        let statuses = once(feed).chain(needed).map(|feed| self.own_status(feed));
        let worst = statuses.max_by_key(|status| match status {
            FeedState::Synced => 0,
            FeedState::Syncing => 1,
            FeedState::Failed(_) => 2,
        });
        worst.unwrap_or(FeedState::Syncing)
    }

    /// Returns the status of a feed, ignoring the feeds that it requires.
    pub(crate) fn own_status(&self, feed: &str) -> FeedState {
        let watches: &BTreeMap<(&str, _), _> = &self.watches;
        let mut worst = None;
        for (_, status) in watches.range((feed, None)..).take_while(|((of, _), _)| *of == feed) {
            match status {
                FeedState::Failed(_) => return status.clone(),
                FeedState::Syncing => worst = Some(status),
                FeedState::Synced => worst = worst.or(Some(status)),
            }
        }
        worst.cloned().unwrap_or(FeedState::Syncing)
    }

    /// Returns the feeds of all kinds, including those that are not resources.
    pub(crate) fn all(&self) -> impl Iterator<Item = Feed> {
        FEEDS.iter().map(|(name, _)| Feed { name: (*name).to_owned(), state: self.of(name) })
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

    fn blind(reason: &str) -> FeedState {
        FeedState::Failed(reason.to_owned())
    }

    #[test]
    fn kind_is_synced_once_all_of_its_watches_are() {
        let mut statuses = WatchStatuses::default();
        assert_eq!(statuses.of("nodes"), FeedState::Syncing);
        assert!(statuses.set("nodes", Some("a"), FeedState::Synced) && statuses.is_synced("nodes"));
        assert!(
            statuses.set("nodes", Some("b"), FeedState::Syncing) && !statuses.is_synced("nodes")
        );
        assert!(statuses.set("nodes", Some("b"), blind("forbidden")));
        assert!(!statuses.set("nodes", Some("b"), blind("forbidden")));
        assert_eq!(statuses.of("nodes"), blind("forbidden"));
        assert!(statuses.set("nodes", Some("b"), FeedState::Synced) && statuses.is_synced("nodes"));
    }

    #[test]
    fn each_watch_must_sync_again_after_an_outage() {
        let mut statuses = WatchStatuses::default();
        statuses.set("nodes", None, FeedState::Synced);
        assert!(statuses.mark_disconnected("refused") && !statuses.mark_disconnected("timed out"));
        assert_eq!(statuses.of("nodes"), blind("refused"));
        assert!(statuses.mark_connected() && !statuses.mark_connected());
        assert_eq!(statuses.of("nodes"), FeedState::Syncing);
        assert!(statuses.set("nodes", None, FeedState::Synced) && statuses.is_synced("nodes"));
    }

    #[test]
    fn kind_is_synced_only_with_its_required_feeds() {
        let mut statuses = WatchStatuses::default();
        statuses.set("services", None, FeedState::Synced);
        assert_eq!(
            statuses.of("services"),
            FeedState::Syncing,
            "EndpointSlices are not synced yet"
        );
        let blind = FeedState::Failed("endpointslices is forbidden".to_owned());
        statuses.set("endpointslices", None, blind.clone());
        assert_eq!(statuses.of("services"), blind);
        statuses.set("endpointslices", None, FeedState::Synced);
        assert!(statuses.is_synced("services"));
    }
}
