//! One check of one resource, as whoever runs it sees it.

use std::sync::Arc;

use client::ProbeError;
use futures_util::future::BoxFuture;
use model::{Metrics, Miss, Outcome, outcome::clean};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::source::Source;

/// What a probe found.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Finding {
    /// The target was examined.
    Concluded {
        /// What is to be said of it.
        outcome: Outcome,
        /// What was measured on the way; times are in milliseconds.
        metrics: Metrics,
    },
    /// The monitor itself could not examine it (SEMANTICS 4).
    Missed {
        /// Why, for the coverage ledger.
        reason: Miss,
        /// Why, for people.
        detail: String,
    },
}

/// One check of one resource, prepared once (patterns compiled, TLS configured) and run often.
pub trait Probe: Send + Sync + 'static {
    /// Examines the target. Never takes longer than until `deadline`, name resolution and
    /// body included. May be dropped at any await.
    fn run(&self, deadline: Instant) -> BoxFuture<'_, Finding>;

    /// What finds and feeds other resources for as long as this one is checked. Its probe then says how well it sees.
    fn source(&self) -> Option<Arc<dyn Source>> {
        None
    }
}

/// Converts the result of a probe to a finding, and sanitizes its texts and metrics.
pub fn conclude(result: Result<Outcome, ProbeError>, metrics: Metrics) -> Finding {
    let outcome = match result {
        Ok(outcome) => outcome,
        Err(ProbeError::Failed { severity, reason }) => Outcome::Failed { severity, reason },
        Err(ProbeError::Missed { reason, detail }) => {
            return Finding::Missed { reason, detail: clean(&detail) };
        }
    };
    Finding::Concluded { outcome: outcome.sanitized(), metrics: metrics.sanitized() }
}
