//! Queue of resources whose health may change through time alone.
//!
//! Invariant: each resource is queued at most once, at the time that was last set for it.

use std::collections::{BTreeMap, BTreeSet};

use model::ResourceId;
use tokio::time::Instant;

/// Resources by the time of their next re-evaluation.
#[derive(Debug, Default)]
pub(super) struct Again {
    by_time: BTreeSet<(Instant, ResourceId)>,
    times: BTreeMap<ResourceId, Instant>,
}

impl Again {
    /// Schedules a re-evaluation at `at`; `None` cancels it.
    pub(super) fn set(&mut self, id: &ResourceId, at: Option<Instant>) {
        if let Some(former) = self.times.remove(id) {
            self.by_time.remove(&(former, id.clone()));
        }
        if let Some(at) = at {
            self.times.insert(id.clone(), at);
            self.by_time.insert((at, id.clone()));
        }
    }

    /// Returns the earliest scheduled time.
    pub(super) fn next(&self) -> Option<Instant> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Removes and returns a resource that is due.
    pub(super) fn due(&mut self, now: Instant) -> Option<ResourceId> {
        let (_, id) = self.by_time.first().filter(|(at, _)| *at <= now)?.clone();
        self.set(&id, None);
        Some(id)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_resource_that_is_looked_at_often_is_due_once() {
        let (mut again, start) = (Again::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let (one, other): (ResourceId, ResourceId) = ("a".parse().unwrap(), "b".parse().unwrap());
        for seconds in [1, 2, 9] {
            again.set(&one, Some(at(seconds)));
        }
        again.set(&other, Some(at(5)));
        assert_eq!((again.next(), again.due(at(4))), (Some(at(5)), None));
        assert_eq!(
            [again.due(at(9)), again.due(at(9)), again.due(at(9))],
            [Some(other), Some(one), None]
        );
    }
}
