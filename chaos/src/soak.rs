//! The soak test. For an hour, three nodes monitor thousands of targets while a fault is injected every minute.
//! Afterwards the ledger must match the probes that the targets received, memory and file counts must be flat, and the
//! scenarios' invariants must hold.
//!
//! The faults come from scenarios (`draw.rs`) and run one at a time: the next starts once the cluster has recovered.
//! Faults that stop a process never affect one protected node, so that one process's memory covers the whole run.
//!
//! Invariant: uptime is computed from the history alone, and the external count uses no data from the nodes.

mod draw;
mod grid;
mod outcome;
mod sample;
mod spans;
mod trend;
mod uptime;

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};

use self::{
    draw::{Draw, Drawn},
    sample::{Period, Samples},
};
use crate::{
    arena::Arena,
    history::{History, Unbounded},
    mechanism::limits,
    progress::say,
    report,
    runner::{self, Options, Verdict},
    scenario::Scenario,
    workload::Workload,
};

pub use outcome::Outcome;

/// The invariants checked in addition to the uptime count. Corruption (**D**) and shard isolation (**S**) are left to
/// the scenarios that inject those faults.
const INVARIANTS: &str = "AEPLGCMU";
/// The node whose process is never stopped.
const SPARED: usize = 2;
/// Time limit for a fault, including recovery.
const HEALS: Duration = Duration::from_secs(150);
/// Time limit for the first check of every target.
const CHECKED: Duration = Duration::from_secs(60);
const LOOK: Duration = Duration::from_secs(1);
/// Number of fault-free intervals at the start and the end. They establish each target's check phase, and let the slots
/// of the last fault end.
const QUIET: u32 = 3;
/// Mean interval between target flips in milliseconds, which gives thousands of events per hour.
const FLIP_EVERY: u64 = 500;
/// One in this many targets is always down. Half of all are always up, and the rest flip.
const DOWN: usize = 50;
/// A client's pause between writes or reads, in milliseconds. It is long because the soak's main load is checks.
const PAUSE: u64 = 1_000;

/// Parameters of a soak test.
#[derive(Debug, Clone)]
pub struct Soak {
    /// Seed, node binary and verbosity. `rounds` is the number of faults.
    pub options: Options,
    /// Number of targets.
    pub resources: usize,
    /// Check interval in milliseconds, at most ten seconds.
    pub interval: u64,
    /// Interval between the starts of two faults, provided that the first has healed.
    pub every: Duration,
    /// Directory for the results.
    pub results: PathBuf,
}

impl Soak {
    fn scenario(&self, faults: &[Scenario]) -> Scenario {
        let (up, down) = (self.resources / 2, self.resources / DOWN);
        let workload = Workload {
            http: self.resources - up - down,
            tcp: 0,
            always_up: up,
            always_down: down,
            writers: 1,
            pause: PAUSE,
            sharing: false,
            interval: self.interval,
            flip_every: FLIP_EVERY,
        };
        Scenario {
            name: "soak",
            fault: "repeated random faults",
            invariants: INVARIANTS,
            nodes: 3,
            network: faults.iter().any(|fault| fault.network),
            workload,
            gap: faults.iter().map(|fault| fault.gap).max().unwrap_or_default(),
            ..Scenario::USUAL
        }
    }

    fn interval(&self) -> Duration {
        Duration::from_millis(self.interval)
    }

    fn tell(&self, missing: &[(&'static str, String)]) {
        let Self { options, resources, every, .. } = self;
        let (faults, interval) = (options.rounds, self.interval());
        say(&format!(
            "soak: {resources} targets, each checked every {interval:?}; {faults} faults, one every \
             {every:?}; seed {}",
            options.seed
        ));
        for (fault, why) in missing {
            say(&format!("  not injected: {fault}: {why}"));
        }
    }
}

/// Runs the soak test, checks the invariants and writes the results.
///
/// # Errors
///
/// Fails if the results cannot be written.
pub async fn run(soak: &Soak) -> Result<Outcome> {
    report::prepare(&soak.results)?;
    limits::raise_own();
    let began = Instant::now();
    let (faults, missing) = draw::possible();
    let scenario = soak.scenario(&faults);
    soak.tell(&missing);
    let mut samples = Samples::create(&outcome::file(soak, "samples.jsonl"))?;
    let mut verdict = Verdict::begun(&scenario, soak.options.seed);
    let history = lived(soak, &scenario, &faults, &mut samples, &mut verdict).await;
    let outcome = tokio::task::block_in_place(|| {
        if verdict.failed.is_none() {
            verdict.invariants = runner::judge(&history);
        }
        verdict.seconds = began.elapsed().as_secs_f64();
        Outcome::of(verdict, &history, samples.periods, missing)
    });
    outcome.write(soak, &history)?;
    Ok(outcome)
}

/// Runs the cluster from first start to final inspection and returns the history. Records an early failure in
/// `verdict`.
async fn lived(
    soak: &Soak,
    scenario: &Scenario,
    faults: &[Scenario],
    samples: &mut Samples,
    verdict: &mut Verdict,
) -> History {
    let place = runner::prepare(scenario, &soak.options, |site| Draw::begin(faults, site));
    let (mut arena, mut draw) = match place.await {
        Ok(place) => place,
        Err(why) => {
            verdict.failed = Some(format!("cannot set up the soak test: {why:#}"));
            return History::default();
        }
    };
    if let Err(why) = through(soak, &mut arena, &mut draw, samples).await {
        verdict.failed = Some(format!("fault {}: {why:#}", arena.round));
        arena.history.targets = arena.crowd.logs(arena.began);
    }
    verdict.rounds = arena.round;
    let mut history = std::mem::take(&mut arena.history);
    history.log = runner::logs(&arena);
    runner::end(arena, draw);
    history
}

/// Injects all faults, from the first check to the final inspection.
async fn through(
    soak: &Soak,
    arena: &mut Arena,
    draw: &mut Draw,
    samples: &mut Samples,
) -> Result<()> {
    until_all_are_checked(arena).await?;
    arena.run(soak.interval() * QUIET).await?;
    arena.crowd.stir(soak.options.seed);
    for number in 1..=soak.options.rounds {
        let began = Instant::now();
        arena.round = number;
        let mut period = hurt(arena, draw.draw()).await?;
        arena.run(soak.every.saturating_sub(began.elapsed())).await?;
        period.at = arena.now();
        period.nodes = sample::costs(arena).await?;
        say(&format!("  {period} (of {})", soak.options.rounds));
        samples.add(period)?;
    }
    arena.crowd.calm().await;
    arena.run(soak.interval() * QUIET).await?;
    say("  all faults are done; collecting the final state");
    arena.look().await
}

async fn until_all_are_checked(arena: &mut Arena) -> Result<()> {
    let started = Instant::now();
    loop {
        let logs = arena.crowd.logs(arena.began);
        let unchecked = logs.iter().filter(|target| target.probes.is_empty()).count();
        if unchecked == 0 {
            return Ok(());
        }
        let waited = started.elapsed();
        ensure!(waited < CHECKED, "{unchecked} targets are not checked after {waited:?}");
        arena.run(LOOK).await?;
    }
}

/// Injects one fault and returns when the cluster has recovered.
async fn hurt(arena: &mut Arena, drawn: &mut Drawn) -> Result<Period> {
    let (from, round) = (arena.now(), arena.round);
    let (notes, starts) = (arena.history.faults.len(), arena.history.starts.len());
    arena.spared = drawn.ends_a_process().then_some(SPARED);
    let Drawn { scenario, fault } = drawn;
    let done = tokio::time::timeout(HEALS, fault.round(arena)).await;
    let done = done.unwrap_or_else(|_| bail!("the cluster has not recovered after {HEALS:?}"));
    done.with_context(|| scenario.name)?;
    let until = arena.now();
    let history = &mut arena.history;
    if !scenario.invariants.contains('G') {
        history.unbounded.push(Unbounded { from, until });
    }
    let (notes, starts) = (&history.faults[notes..], &history.starts[starts..]);
    let moments = notes.iter().map(|note| note.at).chain(starts.iter().map(|start| start.at));
    let healed = moments.max().unwrap_or(from);
    Ok(Period {
        number: round,
        fault: scenario.name,
        what: notes.first().map(|note| note.what.clone()).unwrap_or_default(),
        whole_after: until.saturating_sub(healed),
        at: until,
        nodes: Vec::new(),
    })
}
