//! One listing between two rounds: what it has found, and how well it goes.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kit::source::Sight;
use model::{Millis, ResourceId};
use tokio::time::Instant;

use crate::{Scope, Trouble, metrics::Meters};

/// The shards give up on a feed that has said nothing for a minute, and then know no reason. This is sooner.
const FIRST_ANSWER: Duration = Duration::from_secs(45);

/// See the module.
#[derive(Debug)]
pub(crate) struct Shelf {
    pub(super) members: BTreeSet<ResourceId>,
    /// Whether the shards may have resources of it. Most listings are empty, and the shards hear nothing of those.
    pub(super) is_feed: bool,
    /// Whether a round has ever passed without trouble.
    has_worked: bool,
    /// Whether somebody makes the listing.
    pub(crate) is_asked: bool,
    pub(super) began: Instant,
    pub(super) answered: Option<Instant>,
    /// What is wrong, and in how many rounds in a row something was.
    pub(super) trouble: Option<(Trouble, u32)>,
    pub(crate) sight: Sight,
    /// Calls and dollars of a round, and the time until the next.
    pub(crate) round: (u64, f64, Duration),
    pub(crate) meters: Arc<Meters>,
    /// Whether a former start has paid for metrics.
    pub(crate) has_inherited_metrics: bool,
    /// Why its metrics are not read.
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

    /// Whether its first round is still under way.
    pub(crate) fn is_opening(&self) -> bool {
        self.is_asked && self.answered.is_none() && self.trouble.is_none()
    }

    /// Whether it has resources, or was found to have none, and nothing is wrong.
    pub(crate) fn works(&self) -> bool {
        self.answered.is_some() && !matches!(self.sight, Sight::Blind(_))
    }

    /// What people should know. One round that fails is nothing to them.
    pub(crate) fn complaint(&self) -> Option<String> {
        match (&self.sight, &self.trouble) {
            (Sight::Blind(reason), _) if !self.members.is_empty() => Some(reason.clone()),
            (_, Some((trouble, rounds))) if *rounds > 1 || !self.has_worked => {
                Some(trouble.to_string())
            }
            _ => None,
        }
    }

    /// Whether it sees by now. `unasked` says why nobody makes the listing.
    pub(super) fn sight_now(
        &self,
        scope: &Scope,
        ttl: Duration,
        unasked: impl FnOnce() -> String,
    ) -> Sight {
        let (since, limit) =
            self.answered.map_or((self.began, ttl.min(FIRST_ANSWER)), |at| (at, ttl));
        // An empty listing may be made seldom.
        let has_nothing_to_lose = self.answered.is_some() && self.members.is_empty();
        if has_nothing_to_lose {
            return Sight::Sees;
        }
        match &self.trouble {
            _ if since.elapsed() < limit && self.answered.is_some() => Sight::Sees,
            _ if since.elapsed() < limit => Sight::Opening,
            _ if !self.is_asked => Sight::Blind(unasked()),
            Some((trouble, _)) => Sight::Blind(trouble.to_string()),
            None => Sight::Blind(format!("{}: no answer for {}", scope.place(), Millis::of(limit))),
        }
    }
}
