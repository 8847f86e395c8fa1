//! Queue of resources whose health may change through time alone.
//!
//! Invariant: each resource is queued at most once, at the time that was last set for it.

use std::collections::{BTreeMap, BTreeSet};

use model::ResourceId;
use tokio::time::Instant;

/// Resources by the time of their next re-evaluation.
#[derive(Debug, Default)]
pub(super) struct RecheckQueue {
    by_time: BTreeSet<(Instant, ResourceId)>,
    times: BTreeMap<ResourceId, Instant>,
}

impl RecheckQueue {
    /// Schedules a re-evaluation at `at`; `None` cancels it.
    pub(super) fn set(&mut self, id: &ResourceId, at: Option<Instant>) {
        if let Some(previous) = self.times.remove(id) {
            self.by_time.remove(&(previous, id.clone()));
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
    pub(super) fn pop_due(&mut self, now: Instant) -> Option<ResourceId> {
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
    fn rescheduled_resource_is_due_only_once() {
        let (mut queue, start) = (RecheckQueue::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let (one, other): (ResourceId, ResourceId) = ("a".parse().unwrap(), "b".parse().unwrap());
        for seconds in [1, 2, 9] {
            queue.set(&one, Some(at(seconds)));
        }
        queue.set(&other, Some(at(5)));
        assert_eq!((queue.next(), queue.pop_due(at(4))), (Some(at(5)), None));
        assert_eq!(
            [queue.pop_due(at(9)), queue.pop_due(at(9)), queue.pop_due(at(9))],
            [Some(other), Some(one), None]
        );
    }
}
