//! Environment settings for a test run (rounds, scale, seed), and reporting of notes and skips.

use std::io::Write;

use rand::{SeedableRng, rngs::StdRng};

/// Prints a line that libtest does not capture, so that `make test` also shows it for passing tests.
pub fn note(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// Reports that a test cannot run on this machine. `make test` counts skips, and fails on them in CI.
pub fn skip(name: &str, reason: &str) {
    note(&format!("skipped: {name}: {reason}"));
}

/// The number of fault injection rounds: `BELLWETHER_ROUNDS`, or `default`.
#[must_use]
pub fn rounds(default: u32) -> u32 {
    number("BELLWETHER_ROUNDS").and_then(|n| u32::try_from(n).ok()).unwrap_or(default)
}

/// Returns true if `BELLWETHER_SCALE=full` selects the full load.
#[must_use]
pub fn full_scale() -> bool {
    std::env::var("BELLWETHER_SCALE").is_ok_and(|scale| scale == "full")
}

/// Returns a random number generator and prints its seed. `BELLWETHER_SEED` selects other choices.
#[must_use]
pub fn seeded(test: &str) -> (u64, StdRng) {
    let seed = mutate::seed();
    note(&format!("{test}: BELLWETHER_SEED={seed}"));
    (seed, StdRng::seed_from_u64(seed))
}

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}
