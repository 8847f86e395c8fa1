//! The problems of this node's history that need an operator.
//!
//! Invariant: a problem ends with the task that reported it, also if that task is cancelled or panics.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::History;

/// A current problem of this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// Its clock differs from those of the other nodes.
    ClockSkew {
        /// The difference in milliseconds; negative if it is behind.
        ahead_ms: i64,
    },
    /// A remote write receiver accepts no samples.
    RemoteWrite {
        /// Name of the receiver.
        receiver: String,
        /// The last error.
        reason: String,
    },
    /// The external store fails to accept or return samples.
    ExternalStore {
        /// The operation that fails, and its error.
        reason: String,
    },
    /// It cannot reach a server, so another node sends its requests.
    Unreachable {
        /// Address or name of the server.
        target: String,
    },
    /// A target is not scraped, through a fault of the nodes or of its agent.
    ScrapesMissed {
        /// Its job and instance.
        target: String,
    },
}

impl Problem {
    pub(crate) fn into_store_failure(self) -> Option<String> {
        if let Self::ExternalStore { reason } = self { Some(reason) } else { None }
    }
}

#[derive(Default)]
pub(crate) struct Problems(Mutex<Vec<Weak<Problem>>>);

impl Problems {
    /// Reports a problem until the result is dropped.
    #[must_use]
    pub(crate) fn report(&self, problem: Problem) -> Arc<Problem> {
        let problem = Arc::new(problem);
        let mut all = self.0.lock();
        if all.len() == all.capacity() {
            all.retain(|known| known.strong_count() > 0);
        }
        all.push(Arc::downgrade(&problem));
        problem
    }

    /// Returns the error of a writer that the external store is holding up.
    pub(crate) fn failing_store_write(&self) -> Option<String> {
        self.reported().into_iter().find_map(Problem::into_store_failure)
    }

    fn reported(&self) -> Vec<Problem> {
        self.0.lock().iter().filter_map(Weak::upgrade).map(Arc::unwrap_or_clone).collect()
    }
}

impl History {
    /// Returns the writers whose new series this node has recently dropped.
    #[must_use]
    pub fn dropped_series(&self) -> Vec<series::Dropped> {
        let now = self.0.now();
        [self.0.ledger.dropped.recent(now), self.0.admission.dropped.recent(now)].concat()
    }

    /// Returns the current problems of this node.
    #[must_use]
    pub fn problems(&self) -> Vec<Problem> {
        let skew = self.0.shards.clock_skew().map(|ahead_ms| Problem::ClockSkew { ahead_ms });
        let mut problems = self.0.problems.reported();
        // The server of `read_url` usually gets its samples by remote write, and its outage should page once.
        let is_reported = self.0.settings.read_url.is_some()
            && problems.iter().any(|problem| matches!(problem, Problem::RemoteWrite { .. }));
        if !is_reported {
            problems.extend(self.0.store_problems());
        }
        problems.extend(skew);
        problems.extend(self.0.targets.problems(self.0.now()));
        problems
    }
}
