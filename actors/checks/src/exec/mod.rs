//! The exec check: a Nagios or Icinga plugin, whose exit status tells how its target is.
//!
//! Invariant: only what the node's `commands:` map lists is run, and nothing of it is left when the check is over.

mod data;
mod declared;
mod names;
mod output;
mod process;
mod program;
#[cfg(test)]
mod tests;
mod verdict;

use std::sync::Arc;

use client::{
    Budget, ProbeError,
    file_threads::OF_CHECKS,
    timings::{millis, put},
};
use futures_util::future::BoxFuture;
use kit::{CheckKind, Declared, Finding, Probe, Prober, Shared, conclude};
use model::{Metrics, Miss, Outcome};
use serde::Deserialize;
use serde_json::Value;
use tokio::{
    sync::{Mutex, Semaphore},
    time::Instant,
};

use self::{
    declared::ExecCheck,
    output::Said,
    process::{Held, Running},
    program::Program,
};

/// Plugins.
pub const KIND: CheckKind = CheckKind::of::<Exec>();

/// Programs that run at the same time. Each takes far more memory than a probe of another kind.
const MOST_PROGRAMS: usize = 256;

/// Makes probes that run programs.
struct Exec {
    shared: Arc<Shared>,
    places: Arc<Semaphore>,
}

impl Prober for Exec {
    type Check = ExecCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self { shared, places: Arc::new(Semaphore::new(MOST_PROGRAMS)) }
    }

    fn probe(&self, check: ExecCheck, _declared: Declared<'_>) -> Result<Arc<dyn Probe>, String> {
        let ExecCheck { command, args } = check;
        let entry = self.shared.sections.get("commands").and_then(|map| map.get(&command));
        let entry = entry.unwrap_or(&Value::Null);
        let program = Program::deserialize(entry)
            .map_err(|_| format!("the `commands:` map of this node has no `{command}`"))?;
        let places = Arc::clone(&self.places);
        Ok(Arc::new(ExecProbe { program, args, places, turn: Arc::default() }))
    }
}

/// An exec check, prepared.
struct ExecProbe {
    program: Program,
    args: Vec<String>,
    places: Arc<Semaphore>,
    /// Held until the last program is gone: one that hangs in the kernel must not be joined by another each time.
    turn: Arc<Mutex<()>>,
}

impl ExecProbe {
    async fn examine(&self, budget: Budget, metrics: &mut Metrics) -> Result<Outcome, ProbeError> {
        let turn = async { Ok(Arc::clone(&self.turn).lock_owned().await) };
        let turn = budget.run(turn, || {
            self.crashed("still hangs from the last check; look for a disk that hangs")
        });
        let turn = turn.await?;
        let place = async { Ok(Arc::clone(&self.places).acquire_owned().await) };
        let full = || {
            ProbeError::missed(
                Miss::Overload,
                format!("{MOST_PROGRAMS} programs of checks run already"),
            )
        };
        let place = budget.run(place, full).await?.expect("nobody closes it");
        let starting = self.start((turn, place));
        let running = budget.run(starting, || self.crashed("could not be read in time")).await?;
        let late = "did not end in time and was killed; give it a shorter time limit of its own, mostly `-t`";
        let ended = budget.run(running.end(), || self.crashed(late)).await?;
        put(metrics, "duration_ms", millis(budget.used()));
        let said = Said::of(&ended);
        names::record(&said.data, metrics);
        verdict::of(self.program.name(), ended.status, &said.text)
    }

    /// Starts it on a thread for files, because a folder of plugins may be on another host and hang.
    async fn start(&self, held: Held) -> Result<Running, ProbeError> {
        let (program, args) = (self.program.clone(), self.args.clone());
        let started = OF_CHECKS
            .run(&self.program.path, move || Running::start(program.command(&args)?, held));
        started.await.unwrap_or_else(|panic| Err(self.crashed(&panic.to_string())))
    }

    fn crashed(&self, what: &str) -> ProbeError {
        ProbeError::missed(Miss::Crashed, format!("{} {what}", self.program.name()))
    }
}

impl Probe for ExecProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, Finding> {
        Box::pin(async move {
            let mut metrics = Metrics::default();
            let result = self.examine(Budget::until(deadline), &mut metrics).await;
            conclude(result, metrics)
        })
    }
}
