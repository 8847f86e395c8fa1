//! Copies reservations between the ledgers of nodes, for series that are in no node's index.
//!
//! Invariant: importing is idempotent, so exports may overlap.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{ACTIVE_WINDOW_MS, QuotaLedger, RECOUNT_INTERVAL_MS};

/// About 3 MiB when encoded.
const MAX_EXPORTED: usize = 200_000;
/// Covers a write that has read the clock, but has not reserved its series yet.
const OVERLAP_MS: i64 = 2_000;

/// The series that a node has admitted lately.
#[derive(Debug, Serialize, Deserialize)]
pub struct Reservations {
    /// The hash and admission time of each series, by scope.
    scopes: BTreeMap<String, Vec<(u64, i64)>>,
    next: i64,
}

impl QuotaLedger {
    /// Returns the oldest reservations from the time `since` on.
    #[must_use]
    pub fn export(&self, since: i64, now: i64) -> Reservations {
        let accounts = self.accounts.lock();
        let mut all = Vec::new();
        for (scope, account) in accounts.iter() {
            let recent = account.reserved.iter().filter(|(_, at)| **at >= since);
            all.extend(recent.map(|(hash, at)| (*at, scope, *hash)));
        }
        all.sort_unstable_by_key(|(at, ..)| *at);
        let first_omitted = all.get(MAX_EXPORTED).map(|(at, ..)| since.saturating_add(1).max(*at));
        let mut scopes = BTreeMap::<_, Vec<_>>::new();
        for (at, scope, hash) in all.into_iter().take(MAX_EXPORTED) {
            scopes.entry(scope.clone()).or_default().push((hash, at));
        }
        Reservations { scopes, next: first_omitted.unwrap_or(now - OVERLAP_MS) }
    }

    /// Adds the reservations of another node. Returns the value of `since` for its next export.
    pub fn import(&self, reservations: Reservations, now: i64) -> i64 {
        let mut accounts = self.accounts.lock();
        accounts.retain(|_, account| account.counted_at >= now - ACTIVE_WINDOW_MS);
        for (scope, series) in reservations.scopes {
            let account = accounts.entry(scope).or_default();
            // Keeps the account, without postponing its next count.
            account.counted_at =
                account.counted_at.max(now - 2 * RECOUNT_INTERVAL_MS.cast_signed());
            for (hash, at) in series {
                let known = account.reserved.entry(hash).or_insert(at);
                *known = at.max(*known);
            }
            account.reserved.retain(|_, at| now - *at < ACTIVE_WINDOW_MS);
        }
        reservations.next
    }
}
