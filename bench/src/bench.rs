//! The list of benchmarks. Their results are in `docs/development/benchmarks.md`.

use futures_util::future::LocalBoxFuture;

use crate::{plan::Plan, report::Outcome};

mod agent;
mod agents;
mod analysis;
mod checks;
mod clouds;
mod events;
mod failover;
mod flood;
mod http;
mod idle;
mod ingest;
mod kubernetes;
mod latency;
mod logs;
mod memory;
mod ours;
mod peer_cluster;
mod postgres;
mod promql;
mod queries;
mod restart;
mod retention;
mod rules;
mod scrape;
mod sinks;
mod snmp;
mod subscribers;
mod topic;
mod viewers;
mod writes;

pub use writes::{
    serve::{Serve, serve},
    standalone::{LoadWritesArgs, load_writes},
};

/// One benchmark.
#[derive(Clone, Copy)]
pub struct Bench {
    /// Number that identifies the benchmark in `--only` and in reports.
    pub number: u32,
    /// Short name.
    pub name: &'static str,
    /// One-line description of the workload and the peer that it is compared with.
    pub description: &'static str,
    /// Runs the benchmark.
    pub run: for<'a> fn(&'a Plan) -> LocalBoxFuture<'a, anyhow::Result<Outcome>>,
}

/// Returns all benchmarks, ordered by number.
#[must_use]
pub fn all() -> Vec<Bench> {
    vec![
        latency::BENCH,
        latency::three::BENCH,
        latency::published::BENCH,
        ingest::BENCH,
        promql::BENCH,
        checks::BENCH,
        memory::BENCH,
        memory::followers::BENCH,
        queries::BENCH,
        subscribers::BENCH,
        failover::BENCH,
        restart::BENCH,
        kubernetes::BENCH,
        writes::BENCH,
        writes::three::BENCH,
        events::BENCH,
        clouds::BENCH,
        rules::BENCH,
        idle::BENCH,
        flood::BENCH,
        postgres::BENCH,
        agent::BENCH,
        agents::BENCH,
        snmp::BENCH,
        analysis::BENCH,
        sinks::BENCH,
        checks::small::BENCH,
        scrape::BENCH,
        retention::BENCH,
        viewers::BENCH,
        checks::small::LARGE,
        checks::HTTPS,
        checks::nodes::BENCH,
        checks::small::BURST,
        events::publish::BENCH,
        scrape::profiles::BENCH,
        logs::BENCH,
        kubernetes::findings::BENCH,
    ]
}
