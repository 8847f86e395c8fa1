//! Computes when the slots of a resource are due. It is pure arithmetic, so that the ledger can be verified.

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::{Millis, ResourceId, ShardTime};

/// The first slot of an epoch is due within this time even if the interval is long, so that a new resource gets its
/// first result quickly.
const MAX_FIRST_SLOT_DELAY: Millis = Millis::from_secs(10);
/// The same in a bulk declaration. On two cores, declaring 100,000 resources and starting their actors takes over 10 s.
const MAX_BULK_FIRST_SLOT_DELAY: Millis = Millis::from_secs(60);

/// First rules version with [`Epoch::coalesced`] and [`Epoch::in_bulk`].
pub const COALESCING_RULES: u32 = 8;
/// Milliseconds between the due times of a cohort. It divides every interval of whole seconds.
const GRID_MS: u64 = 250;
/// Mean number of checks that are due together. Waking an idle CPU costs about two checks, and more checks at once
/// would add to each other's response times.
const CHECKS_PER_BURST: u64 = 16;
/// The golden section of the grid, coprime to it, which spreads any number of consecutive offsets evenly.
const OFFSET_STEP_MS: u64 = 97;
/// With a shorter interval, the grid has too few points to spread the checks of one target.
const MIN_COALESCED_INTERVAL: Millis = Millis::from_secs(5);

/// A schedule, which lasts until the interval changes (SEMANTICS 6).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epoch {
    /// The epoch's number within the incarnation, starting at 0.
    pub number: u32,
    /// The start time.
    pub start: ShardTime,
    /// The time between two slots.
    pub interval: Millis,
    /// The resource's offset within the interval, which spreads checks evenly.
    pub phase: Millis,
}

impl Epoch {
    /// Creates an epoch that begins at `start`. The phase is derived from the id.
    #[must_use]
    pub fn new(number: u32, start: ShardTime, interval: Millis, id: &ResourceId) -> Self {
        let interval = Millis(interval.0.max(1));
        let phase = Millis(xxh3_64(id.as_str().as_bytes()) % interval.0);
        Self { number, start, interval, phase }
    }

    /// Moves the phase by less than 250 ms, so that checks of one shard are due together (timer coalescing).
    /// `resources` is the shard's size so far: as it grows, new resources form further cohorts with other offsets.
    #[must_use]
    pub fn coalesced(self, group: u64, resources: u64) -> Self {
        if self.interval < MIN_COALESCED_INTERVAL || !self.interval.0.is_multiple_of(GRID_MS) {
            return self;
        }
        let cohort = resources / (self.interval.0 / GRID_MS * CHECKS_PER_BURST);
        let position = xxh3_64(&cohort.to_le_bytes()) % GRID_MS + group % GRID_MS;
        let offset = (position * OFFSET_STEP_MS + GRID_MS - self.start.0 % GRID_MS) % GRID_MS;
        Self { phase: Millis(self.phase.0 - self.phase.0 % GRID_MS + offset), ..self }
    }

    /// Omits the extra first slot if the regular ones begin within a minute, and keeps their times. The extra slots
    /// would double the load in that minute, and some would last only 10 s.
    #[must_use]
    pub fn in_bulk(self) -> Self {
        if self.phase >= MAX_BULK_FIRST_SLOT_DELAY {
            return self;
        }
        let phase = self.early_phase();
        Self { start: self.start.plus(Millis(self.phase.0 - phase.0)), phase, ..self }
    }

    /// Returns the time at which `slot` is due.
    #[must_use]
    pub fn due(&self, slot: u64) -> ShardTime {
        let regular = |n: u64| self.start.plus(self.phase).plus(self.interval.times(n));
        if !self.starts_early() {
            regular(slot)
        } else if slot == 0 {
            self.start.plus(self.early_phase())
        } else {
            regular(slot - 1)
        }
    }

    /// The first slot that is due at or after `time`.
    #[must_use]
    pub fn first_at_or_after(&self, time: ShardTime) -> u64 {
        if time <= self.due(0) {
            return 0;
        }
        let base = self.start.plus(self.phase);
        let regular = time.since(base).0.div_ceil(self.interval.0.max(1));
        regular.saturating_add(self.starts_early().into())
    }

    /// The latest slot that is due at `now`.
    #[must_use]
    pub fn current(&self, now: ShardTime) -> Option<u64> {
        self.first_at_or_after(ShardTime(now.0.saturating_add(1))).checked_sub(1)
    }

    /// Returns the number of slots with `from <= due < to`.
    #[must_use]
    pub fn slots_between(&self, from: ShardTime, to: ShardTime) -> u64 {
        self.first_at_or_after(to).saturating_sub(self.first_at_or_after(from))
    }

    /// Returns true if slot 0 is an extra slot before the regular grid, because the grid starts late.
    fn starts_early(&self) -> bool {
        self.phase >= MAX_FIRST_SLOT_DELAY
    }

    fn early_phase(&self) -> Millis {
        Millis(self.phase.0 % MAX_FIRST_SLOT_DELAY.0)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn any_epoch() -> impl Strategy<Value = Epoch> {
        (0u64..1_000_000, 1u64..4_000_000, "[a-z]{1,12}").prop_map(|(start, interval, id)| {
            Epoch::new(0, ShardTime(start), Millis(interval), &id.parse().unwrap())
        })
    }

    #[test]
    fn checks_are_due_in_small_bursts_however_large_the_shard() {
        for count in [600, 6_000] {
            let mut bursts = std::collections::BTreeSet::new();
            for n in 0..count {
                let id = format!("r{n}").parse().unwrap();
                let plain = Epoch::new(0, ShardTime(n * 7), Millis::from_secs(10), &id);
                let epoch = plain.coalesced(3, n);
                assert_eq!(epoch.phase.0 / GRID_MS, plain.phase.0 / GRID_MS);
                bursts.insert(epoch.due(1).0 % epoch.interval.0);
            }
            let mean = count / bursts.len() as u64;
            assert!((12..=20).contains(&mean), "{mean} of {count} checks are due together");
        }
    }

    proptest! {
        #[test]
        fn semantics_6_slots_are_due_in_order_and_at_most_an_interval_apart(epoch in any_epoch()) {
            prop_assert!(epoch.due(0).since(epoch.start) <= epoch.interval.min(MAX_FIRST_SLOT_DELAY));
            for slot in 0..5 {
                let gap = epoch.due(slot + 1).since(epoch.due(slot));
                prop_assert!(gap.0 > 0 && gap <= epoch.interval);
            }
        }

        #[test]
        fn semantics_7_counting_slots_agrees_with_listing_them(
            epoch in any_epoch(), a in 0u64..9_000_000, b in 0u64..9_000_000,
        ) {
            let (from, to) = (ShardTime(a.min(b)), ShardTime(a.max(b)));
            let count = epoch.slots_between(from, to);
            prop_assume!(count < 2_000);
            let first = epoch.first_at_or_after(from);
            prop_assert!(first == 0 || epoch.due(first - 1) < from);
            prop_assert!(epoch.due(first) >= from);
            let listed = (first..).take_while(|slot| epoch.due(*slot) < to).count() as u64;
            prop_assert_eq!(count, listed);
        }

        #[test]
        fn the_current_slot_is_the_latest_that_is_due(epoch in any_epoch(), now in 0u64..9_000_000) {
            match epoch.current(ShardTime(now)) {
                None => prop_assert!(epoch.due(0).0 > now),
                Some(slot) => {
                    prop_assert!(epoch.due(slot).0 <= now);
                    prop_assert!(epoch.due(slot + 1).0 > now);
                }
            }
        }
    }
}
