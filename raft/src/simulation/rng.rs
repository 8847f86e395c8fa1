//! The per-thread seeded random generator. Without a seed, the system's generator is used.

use std::{cell::RefCell, ops::Range};

use rand::{RngExt, SeedableRng, rngs::StdRng};

thread_local! {
    static SEEDED: RefCell<Option<StdRng>> = const { RefCell::new(None) };
}

/// Seeds all randomness on this thread.
pub(super) fn seed(seed: u64) {
    SEEDED.set(Some(StdRng::seed_from_u64(seed)));
}

pub(super) fn unseed() {
    SEEDED.set(None);
}

/// Returns a random number in a range.
pub(crate) fn random_in(range: Range<u64>) -> u64 {
    SEEDED.with_borrow_mut(|seeded| match seeded {
        Some(random) => random.random_range(range),
        None => rand::random_range(range),
    })
}
