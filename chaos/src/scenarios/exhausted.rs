//! Row 28: a single node, or one of three, runs out of file descriptors or threads until the limit is raised again.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    mechanism::{
        cgroup::{Controller, Group, PIDS},
        limits::{LIMITS, open_file_count, set_open_file_limit},
    },
    scenario::{Fault, Scenario, Setup},
    testbed::{Started, Testbed},
    workload::SlowReaders,
};

pub(super) const DESCRIPTORS: Scenario = Scenario {
    row: 28,
    name: "descriptors",
    fault: "open files are limited to the current number for a few seconds",
    invariants: "AEPLCMU",
    needs: &[LIMITS],
    begin: |_| Ok(Box::new(Descriptors)),
    ..Scenario::DEFAULTS
};

pub(super) const THREADS: Scenario = Scenario {
    row: 28,
    name: "threads",
    fault: "threads are limited to the current number, or to too few to start",
    invariants: "AEPLCMU",
    needs: &[PIDS],
    begin: begin_threads,
    ..Scenario::DEFAULTS
};

pub(super) const DESCRIPTORS_OF_THREE: Scenario = Scenario {
    name: "descriptors-of-three",
    fault: "one of three nodes has its open files limited to the current number for a few seconds",
    nodes: 3,
    ..DESCRIPTORS
};

pub(super) const THREADS_OF_THREE: Scenario = Scenario {
    name: "threads-of-three",
    fault: "one of three nodes has its threads limited to the current number, or to too few to start",
    nodes: 3,
    ..THREADS
};

const LIST: &str = "/api/v1/infrastructure/resources?limit=5000";
const READERS: usize = 50;
/// Upper bound of the random thread limit. About half of the values below it are too low to start.
const MAX_START_LIMIT: u64 = 200;
/// Part of the node's error when it has too few threads.
const TOO_FEW: &str = "more threads, but a node needs";

struct Descriptors;

impl Fault for Descriptors {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            testbed.run(Duration::from_secs(1)).await?;
            let n = testbed.victim().await?;
            let span = span(testbed);
            let spare = testbed.random().random_range(0..4);
            let limit = open_file_count(&testbed.nodes()[n])?.saturating_sub(2) + spare;
            testbed.record_fault(format!("at most {limit} open files in {} for {span:?}", name(n)));
            let before = set_open_file_limit(&testbed.nodes()[n], limit)?;
            testbed.run_with_leader_changes(span).await?;
            set_open_file_limit(&testbed.nodes()[n], before)?;
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

struct Threads {
    groups: Vec<Group>,
}

fn begin_threads(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    Ok(Box::new(Threads { groups: setup.confined(Controller::Pids)? }))
}

impl Fault for Threads {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            testbed.run(Duration::from_secs(1)).await?;
            let n = testbed.victim().await?;
            if testbed.round().is_multiple_of(2) {
                self.while_it_starts(testbed, n).await?;
            } else {
                self.while_it_runs(testbed, n).await?;
            }
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

impl Threads {
    async fn while_it_runs(&self, testbed: &mut Testbed, n: usize) -> Result<()> {
        let (span, group) = (span(testbed), &self.groups[n]);
        let limit = group.read("pids.current")?;
        testbed.record_fault(format!("at most {limit} threads in {} for {span:?}", name(n)));
        group.set("pids.max", &limit)?;
        // Large list requests need threads.
        let readers = SlowReaders::start(&testbed.nodes()[n].address(), LIST, READERS);
        let ran = testbed.run_with_leader_changes(span).await;
        drop(readers);
        group.set("pids.max", &"max")?;
        ran
    }

    /// The node may fail to start, but must start once the limit is lifted.
    async fn while_it_starts(&self, testbed: &mut Testbed, n: usize) -> Result<()> {
        let limit = testbed.random().random_range(1..MAX_START_LIMIT);
        testbed.record_fault(format!(
            "kill -9 of {}, and a start with at most {limit} threads",
            name(n)
        ));
        testbed.kill_at(n)?;
        self.groups[n].set("pids.max", &limit)?;
        let started = testbed.try_start_at(n).await;
        self.groups[n].set("pids.max", &"max")?;
        match started? {
            Started::Ready => Ok(()),
            Started::Exited(log_tail) => {
                ensure!(
                    log_tail.contains(TOO_FEW),
                    "the node exited with an unexpected error at a limit of {limit} threads: {log_tail}"
                );
                testbed.record_fault(format!("the node failed to start: {log_tail}"));
                testbed.start_at(n).await
            }
        }
    }
}

fn span(testbed: &mut Testbed) -> Duration {
    Duration::from_millis(testbed.random().random_range(2_000..5_000))
}
