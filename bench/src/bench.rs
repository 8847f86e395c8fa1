//! The list of benchmarks. Their results are in `docs/development/benchmarks.md`.

use futures_util::future::LocalBoxFuture;

use crate::{plan::Plan, report::Outcome};

mod agent;
mod agents;
mod checks;
mod failover;
mod followers;
mod http;
mod ingest;
mod kubernetes;
mod latency;
mod logs;
mod mass_failure;
mod ours;
mod postgres;
mod promql;
mod restart;
mod retention;
mod scrape;
mod snmp;
mod topic;
mod viewers;

/// The benchmarks that run by default, and that have a generated table in the manual.
pub const HEADLINE: [&str; 11] = [
    "small",
    "checks",
    "scrape",
    "ingest",
    "promql",
    "published",
    "mass-failure",
    "nodes",
    "failover",
    "large",
    "followers",
];

/// One pair of these takes minutes. With three, the headline benchmarks would take far more than an hour.
const LONGEST: [&str; 4] = ["scrape", "failover", "large", "followers"];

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

impl Bench {
    /// Returns the number of pairs to run unless the user chooses one.
    #[must_use]
    pub fn default_pairs(&self) -> usize {
        if LONGEST.contains(&self.name) { 1 } else { 3 }
    }

    /// Returns the name of the file with its JSON results.
    #[must_use]
    pub fn file_name(&self) -> String {
        format!("{}-{}.json", self.number, self.name)
    }
}

/// Returns all benchmarks, ordered by number.
#[must_use]
pub fn all() -> Vec<Bench> {
    vec![
        latency::published::BENCH,
        ingest::BENCH,
        promql::BENCH,
        checks::BENCH,
        followers::BENCH,
        failover::BENCH,
        restart::BENCH,
        kubernetes::BENCH,
        postgres::BENCH,
        agent::BENCH,
        agents::BENCH,
        snmp::BENCH,
        checks::small::BENCH,
        scrape::BENCH,
        retention::BENCH,
        viewers::BENCH,
        checks::large::BENCH,
        checks::HTTPS,
        checks::nodes::BENCH,
        logs::BENCH,
        mass_failure::BENCH,
    ]
}
