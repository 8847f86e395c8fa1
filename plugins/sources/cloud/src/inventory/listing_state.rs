//! State of one listing between rounds: its resources and its errors.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kit::source::FeedState;
use model::{Millis, ResourceId};
use tokio::time::Instant;

use crate::{
    CallError, Scope,
    metrics::{MetricTargets, Round},
};

/// Timeout for the first response. Shorter than the minute after which the shards give up on a silent feed without
/// knowing the reason.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(45);

/// Resources, errors and cost of one listing.
#[derive(Debug)]
pub(crate) struct ListingState {
    pub(super) members: BTreeSet<ResourceId>,
    /// True if the shards may have resources from this listing. Most listings are empty and are never reported to the
    /// shards.
    pub(super) is_feed: bool,
    /// True once a round has succeeded.
    has_succeeded: bool,
    /// True while a task polls this listing.
    pub(crate) is_polled: bool,
    pub(super) began: Instant,
    pub(super) responded_at: Option<Instant>,
    /// The last error and the number of consecutive failed rounds.
    pub(super) error: Option<(CallError, u32)>,
    pub(crate) status: FeedState,
    /// Calls and US dollars per round, and the time until the next round.
    pub(crate) round: (u64, f64, Duration),
    /// Calls that the last assessment made, until the next round counts them.
    pub(crate) assessment_calls: u64,
    /// True if the last round listed all resources, even if it had an error.
    pub(super) has_all: bool,
    pub(crate) meters: Arc<MetricTargets>,
    /// The kinds of metrics that a previous run has already paid for.
    pub(crate) inherited_rounds: BTreeSet<Round>,
    /// The error of the last metrics query, if it failed.
    pub(crate) metrics_error: Option<CallError>,
}

impl Default for ListingState {
    fn default() -> Self {
        Self {
            members: BTreeSet::new(),
            is_feed: false,
            has_succeeded: false,
            is_polled: false,
            began: Instant::now(),
            responded_at: None,
            error: None,
            status: FeedState::Syncing,
            round: (0, 0.0, Duration::MAX),
            assessment_calls: 0,
            has_all: false,
            meters: Arc::default(),
            inherited_rounds: BTreeSet::new(),
            metrics_error: None,
        }
    }
}

impl ListingState {
    pub(super) fn record_result(&mut self, error: Option<CallError>, has_all: bool) {
        self.has_all = has_all;
        let rounds = self.error.as_ref().map_or(0, |(_, rounds)| *rounds);
        self.has_succeeded |= error.is_none();
        self.error = error.map(|error| (error, rounds.saturating_add(1)));
    }

    /// Returns true while the first round is in progress.
    pub(crate) fn is_starting(&self) -> bool {
        self.is_polled && self.responded_at.is_none() && self.error.is_none()
    }

    /// Returns true if the listing has had a response and its feed is available.
    pub(crate) fn is_available(&self) -> bool {
        self.responded_at.is_some() && !matches!(self.status, FeedState::Failed(_))
    }

    /// Returns the error to show to users. A single failed round of a listing that has worked before is not reported.
    pub(crate) fn problem(&self) -> Option<String> {
        match (&self.status, &self.error) {
            (FeedState::Failed(reason), _) if !self.members.is_empty() => Some(reason.clone()),
            (_, Some((error, rounds))) if *rounds > 1 || !self.has_succeeded => {
                Some(error.to_string())
            }
            _ => None,
        }
    }

    /// Returns the problem if it may hide resources.
    pub(crate) fn gap(&self) -> Option<String> {
        self.problem().filter(|_| !self.has_all || !self.is_available())
    }

    /// Returns the start and the length of the time within which the listing must respond.
    pub(super) fn validity(&self, ttl: Duration) -> (Instant, Duration) {
        self.responded_at.map_or((self.began, ttl.min(FIRST_RESPONSE_TIMEOUT)), |at| (at, ttl))
    }

    /// Computes the current feed status. `inactive_reason` gives the reason if no task polls the listing.
    pub(super) fn current_status(
        &self,
        scope: &Scope,
        ttl: Duration,
        inactive_reason: impl FnOnce() -> String,
    ) -> FeedState {
        let (since, limit) = self.validity(ttl);
        // An empty listing may be polled infrequently.
        let has_nothing_to_lose = self.responded_at.is_some() && self.members.is_empty();
        if has_nothing_to_lose {
            return FeedState::Synced;
        }
        match &self.error {
            _ if since.elapsed() < limit && self.responded_at.is_some() => FeedState::Synced,
            _ if since.elapsed() < limit => FeedState::Syncing,
            _ if !self.is_polled => FeedState::Failed(inactive_reason()),
            Some((error, _)) => FeedState::Failed(error.to_string()),
            None => FeedState::Failed(format!(
                "{}: no response for {}",
                scope.location(),
                Millis::of(limit)
            )),
        }
    }
}
