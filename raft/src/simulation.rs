//! Deterministic simulation of a cluster on one thread with a virtual clock.
//!
//! Invariant: one seed gives one history. There are no threads, time advances only when all tasks wait, and all
//! randomness comes from the seeded generator.

mod bugs;
mod cluster;
mod flapping;
mod history;
mod idle;
mod leaders;
mod links;
mod mutants;
mod overload;
mod rng;
mod runtime;
mod tests;
mod watch;

use std::time::Duration;

pub(crate) use bugs::in_force;
pub(crate) use cluster::Cluster;
pub(crate) use rng::random_in;
pub(crate) use runtime::Runtime;

/// Runs a history to completion.
pub(crate) fn run<T>(seed: u64, history: impl Future<Output = T>) -> T {
    rng::seed(seed);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a single-threaded runtime can always be built");
    let result = runtime.block_on(history);
    rng::unseed();
    result
}

/// Returns a random apply latency, occasionally long enough for a leader change.
pub(crate) fn apply() -> Duration {
    let micros = if random_in(0..50) == 0 { random_in(5_000..400_000) } else { random_in(50..500) };
    Duration::from_micros(micros)
}

/// Returns a random fsync latency: usually that of a fast disk, occasionally that of a slow one.
pub(crate) fn fsync() -> Duration {
    let micros =
        if random_in(0..50) == 0 { random_in(5_000..80_000) } else { random_in(200..2_000) };
    Duration::from_micros(micros)
}
