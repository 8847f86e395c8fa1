//! The exec check: runs a Nagios or Icinga plugin, whose exit status reports the state of the target.
//!
//! Invariant: only programs in the node's `commands:` map are run, and none of their processes outlives the check.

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

/// The `exec` check kind.
pub const KIND: CheckKind = CheckKind::of::<Exec>();

/// Maximum number of concurrent programs. Each uses far more memory than a probe of another kind.
const MOST_PROGRAMS: usize = 256;

/// Builds exec probes.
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

/// The probe of one exec check.
struct ExecProbe {
    program: Program,
    args: Vec<String>,
    places: Arc<Semaphore>,
    /// Held until the previous process is gone, so that processes stuck in the kernel do not pile up.
    turn: Arc<Mutex<()>>,
}

impl ExecProbe {
    async fn examine(&self, budget: Budget, metrics: &mut Metrics) -> Result<Outcome, ProbeError> {
        let turn = async { Ok(Arc::clone(&self.turn).lock_owned().await) };
        let turn = budget.run(turn, || {
            self.crashed("is still hanging from the previous check; look for a stuck disk or mount")
        });
        let turn = turn.await?;
        let place = async { Ok(Arc::clone(&self.places).acquire_owned().await) };
        let full = || {
            ProbeError::missed(
                Miss::Overload,
                format!("the limit of {MOST_PROGRAMS} concurrent check programs is reached"),
            )
        };
        let place = budget.run(place, full).await?.expect("the semaphore is never closed");
        let starting = self.start((turn, place));
        let running = budget.run(starting, || self.crashed("could not be read in time")).await?;
        let late = "did not finish in time and was killed; give it a shorter timeout of its own, usually with `-t`";
        let ended = budget.run(running.end(), || self.crashed(late)).await?;
        put(metrics, "duration_ms", millis(budget.used()));
        let said = Said::of(&ended);
        names::record(&said.data, metrics);
        verdict::of(self.program.name(), ended.status, &said.text)
    }

    /// Starts the program on a file I/O thread, because the plugin directory may be a network mount that hangs.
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
