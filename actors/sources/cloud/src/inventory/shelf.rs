//! State of one listing between rounds: its resources and its errors.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kit::source::Sight;
use model::{Millis, ResourceId};
use tokio::time::Instant;

use crate::{Scope, Trouble, metrics::Meters};

/// Timeout for the first response. Shorter than the minute after which the shards give up on a silent feed without
/// knowing the reason.
const FIRST_ANSWER: Duration = Duration::from_secs(45);

/// Resources, errors and cost of one listing.
#[derive(Debug)]
pub(crate) struct Shelf {
    pub(super) members: BTreeSet<ResourceId>,
    /// True if the shards may have resources from this listing. Most listings are empty and are never reported to the
    /// shards.
    pub(super) is_feed: bool,
    /// True once a round has succeeded.
    has_worked: bool,
    /// True while a task polls this listing.
    pub(crate) is_asked: bool,
    pub(super) began: Instant,
    pub(super) answered: Option<Instant>,
    /// The last error and the number of consecutive failed rounds.
    pub(super) trouble: Option<(Trouble, u32)>,
    pub(crate) sight: Sight,
    /// Calls and US dollars per round, and the time until the next round.
    pub(crate) round: (u64, f64, Duration),
    pub(crate) meters: Arc<Meters>,
    /// True if a previous run has already paid for metrics.
    pub(crate) has_inherited_metrics: bool,
    /// The error of the last metrics query, if it failed.
    pub(crate) unmeasured: Option<Trouble>,
}

impl Default for Shelf {
    fn default() -> Self {
        Self {
            members: BTreeSet::new(),
            is_feed: false,
            has_worked: false,
            is_asked: false,
            began: Instant::now(),
            answered: None,
            trouble: None,
            sight: Sight::Opening,
            round: (0, 0.0, Duration::MAX),
            meters: Arc::default(),
            has_inherited_metrics: false,
            unmeasured: None,
        }
    }
}

impl Shelf {
    pub(super) fn note(&mut self, trouble: Option<Trouble>) {
        let rounds = self.trouble.as_ref().map_or(0, |(_, rounds)| *rounds);
        self.has_worked |= trouble.is_none();
        self.trouble = trouble.map(|trouble| (trouble, rounds.saturating_add(1)));
    }

    /// Returns true while the first round is in progress.
    pub(crate) fn is_opening(&self) -> bool {
        self.is_asked && self.answered.is_none() && self.trouble.is_none()
    }

    /// Returns true if the listing has had a response and its feed is available.
    pub(crate) fn works(&self) -> bool {
        self.answered.is_some() && !matches!(self.sight, Sight::Blind(_))
    }

    /// Returns the error to show to users. A single failed round of a listing that has worked before is not reported.
    pub(crate) fn complaint(&self) -> Option<String> {
        match (&self.sight, &self.trouble) {
            (Sight::Blind(reason), _) if !self.members.is_empty() => Some(reason.clone()),
            (_, Some((trouble, rounds))) if *rounds > 1 || !self.has_worked => {
                Some(trouble.to_string())
            }
            _ => None,
        }
    }

    /// Computes the current feed status. `unasked` gives the reason if no task polls the listing.
    pub(super) fn sight_now(
        &self,
        scope: &Scope,
        ttl: Duration,
        unasked: impl FnOnce() -> String,
    ) -> Sight {
        let (since, limit) =
            self.answered.map_or((self.began, ttl.min(FIRST_ANSWER)), |at| (at, ttl));
        // An empty listing may be polled infrequently.
        let has_nothing_to_lose = self.answered.is_some() && self.members.is_empty();
        if has_nothing_to_lose {
            return Sight::Sees;
        }
        match &self.trouble {
            _ if since.elapsed() < limit && self.answered.is_some() => Sight::Sees,
            _ if since.elapsed() < limit => Sight::Opening,
            _ if !self.is_asked => Sight::Blind(unasked()),
            Some((trouble, _)) => Sight::Blind(trouble.to_string()),
            None => Sight::Blind(format!("{}: no response for {}", scope.place(), Millis::of(limit))),
        }
    }
}
