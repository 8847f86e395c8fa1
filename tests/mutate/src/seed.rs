//! The seeds of all randomized tests.
//!
//! Invariant: a test makes the same choices in every run, unless `BELLWETHER_SEED` selects others.

use std::env;

const DEFAULT_SEED: u64 = 1;

/// Returns `BELLWETHER_SEED`, or a fixed seed.
///
/// # Panics
///
/// Panics if the variable is not a number.
#[must_use]
pub fn seed() -> u64 {
    number("BELLWETHER_SEED").unwrap_or(DEFAULT_SEED)
}

/// Returns one seed for each history of a simulation, starting with [`seed`]. `BELLWETHER_HISTORIES` overrides their
/// number.
///
/// # Panics
///
/// Panics if a variable is not a number.
pub fn seeds(histories: u64) -> impl Iterator<Item = u64> {
    let first = seed();
    let count = number("BELLWETHER_HISTORIES").unwrap_or(histories);
    (0..count).map(move |offset| first.wrapping_add(offset))
}

/// A mistyped seed must not look like a failure that cannot be reproduced.
fn number(variable: &str) -> Option<u64> {
    let text = env::var(variable).ok().filter(|text| !text.is_empty())?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is not a number: {text}")))
}
