//! How many of the expected checks were run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Outcomes of scheduled checks. `expected` is the sum of `ok`, `failed` and all values of `missed`.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = Coverage)]
#[graphql(name = "Coverage")]
pub struct CoverageView {
    /// Start of the period.
    #[schema(format = DateTime)]
    pub from: String,
    /// End of the period. All checks scheduled before this time have ended.
    #[schema(format = DateTime)]
    pub to: String,
    /// Number of checks that were due, computed from the schedules.
    pub expected: u64,
    /// Number of checks that passed.
    pub ok: u64,
    /// Number of checks that failed.
    pub failed: u64,
    /// Number of checks without a result, by reason. Reasons that did not occur are omitted.
    pub missed: BTreeMap<String, u64>,
    /// Fraction of scheduled checks that produced a result (passed or failed), from 0 to 1; 1 if none was due. This is
    /// not the availability of the target, which is `ok / (ok + failed)`.
    pub uptime_ratio: f64,
}

/// A resource that missed scheduled checks.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = MissedChecks)]
pub struct MissedView {
    /// Resource id.
    pub resource_id: String,
    /// Number of checks that were due.
    pub expected: u64,
    /// Number of checks without a result.
    pub count: u64,
    /// Number of checks without a result, by reason.
    pub missed: BTreeMap<String, u64>,
}
