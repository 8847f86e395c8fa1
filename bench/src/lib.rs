//! Benchmarks that compare Bellwether with a named peer in the same run.
//!
//! Absolute times are not meaningful on a shared machine. Bellwether ("ours") and the peer therefore run alternately,
//! in pairs. The report gives the median and the range of the pairs' ratios, along with a disk and loopback baseline
//! from the same run.
//!
//! The modules, in reading order:
//! - [`bench`](mod@bench): the list of benchmarks, one file each;
//! - [`plan`]: run options, scratch directories, and progress on standard error;
//! - [`report`]: rows, targets and ratios, as a table and as JSON;
//! - [`baseline`]: fdatasync latency and loopback round-trip time;
//! - [`load`]: closed and open loops, with latency from the scheduled start;
//! - [`process`]: child processes (readiness, resource usage, shutdown), and [`ports`] for them;
//! - [`packets`]: the kernel's packet counts between processes;
//! - [`component`]: third-party binaries that the project's scripts build;
//! - [`peer`]: launchers and clients for the peers;
//! - [`wire`]: the generated gRPC clients;
//! - [`previous`]: the comparison with an older binary;
//! - [`page`]: the tables of the manual, from the JSON.
//!
//! To add a benchmark, create `bench/NAME.rs` with a `pub(super) const BENCH: Bench` and an
//! `async fn run(plan: &Plan) -> anyhow::Result<Outcome>`, and add it to `bench::all`. In `run`, measure both sides
//! with `plan.pairs()`, which alternates the side that goes first. Push one [`report::Row`] per workload and metric,
//! with the samples of both sides in pair order. If the peer is unavailable on this machine, use
//! [`report::Row::not_run`] with the reason; never omit the row. Return an error for an incorrect result, because it
//! invalidates the measurement.

pub mod baseline;
pub mod bench;
pub mod load;
pub mod packets;
pub mod page;
pub mod peer;
pub mod plan;
pub mod previous;
pub mod report;
pub mod wire;

pub use harness::{component, ports, process};
