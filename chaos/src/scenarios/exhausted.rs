//! Row 28: a single node, or one of three, runs out of file descriptors or threads until the limit is raised again.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    arena::{Arena, Started},
    mechanism::{
        cgroup::{Controller, Group, PIDS},
        limits::{LIMITS, open_files, opened},
    },
    scenario::{Fault, Scenario, Site},
    workload::Hungry,
};

pub(super) const DESCRIPTORS: Scenario = Scenario {
    row: 28,
    name: "descriptors",
    fault: "open files are limited to the current number for a few seconds",
    invariants: "AEPLCMU",
    needs: &[LIMITS],
    begin: |_| Ok(Box::new(Descriptors)),
    ..Scenario::USUAL
};

pub(super) const THREADS: Scenario = Scenario {
    row: 28,
    name: "threads",
    fault: "threads are limited to the current number, or to too few to start",
    invariants: "AEPLCMU",
    needs: &[PIDS],
    begin: begin_threads,
    ..Scenario::USUAL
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
const TO_START: u64 = 200;
/// Part of the node's error when it has too few threads.
const TOO_FEW: &str = "more threads, but a node needs";

struct Descriptors;

impl Fault for Descriptors {
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            arena.run(Duration::from_secs(1)).await?;
            let n = arena.victim().await?;
            let span = span(arena);
            let spare = arena.random().random_range(0..4);
            let limit = opened(&arena.nodes()[n])?.saturating_sub(2) + spare;
            arena.fault(format!("at most {limit} open files in {} for {span:?}", name(n)));
            let before = open_files(&arena.nodes()[n], limit)?;
            arena.run_in_turns(span).await?;
            open_files(&arena.nodes()[n], before)?;
            arena.whole().await
        }
        .boxed()
    }
}

struct Threads {
    groups: Vec<Group>,
}

fn begin_threads(site: &mut Site<'_>) -> Result<Box<dyn Fault>> {
    Ok(Box::new(Threads { groups: site.confined(Controller::Pids)? }))
}

impl Fault for Threads {
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            arena.run(Duration::from_secs(1)).await?;
            let n = arena.victim().await?;
            if arena.round().is_multiple_of(2) {
                self.while_it_starts(arena, n).await?;
            } else {
                self.while_it_runs(arena, n).await?;
            }
            arena.whole().await
        }
        .boxed()
    }
}

impl Threads {
    async fn while_it_runs(&self, arena: &mut Arena, n: usize) -> Result<()> {
        let (span, group) = (span(arena), &self.groups[n]);
        let limit = group.read("pids.current")?;
        arena.fault(format!("at most {limit} threads in {} for {span:?}", name(n)));
        group.set("pids.max", &limit)?;
        // Large list requests need threads.
        let hungry = Hungry::start(&arena.nodes()[n].address(), LIST, READERS);
        let ran = arena.run_in_turns(span).await;
        drop(hungry);
        group.set("pids.max", &"max")?;
        ran
    }

    /// The node may fail to start, but must start once the limit is lifted.
    async fn while_it_starts(&self, arena: &mut Arena, n: usize) -> Result<()> {
        let limit = arena.random().random_range(1..TO_START);
        arena.fault(format!("kill -9 of {}, and a start with at most {limit} threads", name(n)));
        arena.kill_at(n)?;
        self.groups[n].set("pids.max", &limit)?;
        let started = arena.try_start_at(n).await;
        self.groups[n].set("pids.max", &"max")?;
        match started? {
            Started::Ready => Ok(()),
            Started::Refused(words) => {
                ensure!(words.contains(TOO_FEW), "the node exited with an unexpected error at a limit of {limit} threads: {words}");
                arena.fault(format!("the node failed to start: {words}"));
                arena.start_at(n).await
            }
        }
    }
}

fn span(arena: &mut Arena) -> Duration {
    Duration::from_millis(arena.random().random_range(2_000..5_000))
}
