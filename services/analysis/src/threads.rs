//! The two threads of the analysis: one updates the models, the other scans for recommendations.

use std::{
    io,
    sync::Arc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use model::{Resource, WallTime};
use tracing::{Instrument, debug};

use crate::{
    Recommendations, Shared,
    reader::{self, Interrupted, Reader},
    recommend,
    worker::Worker,
};

/// Nice increment, which gives each thread a ninth of the CPU share of a normal one.
const NICENESS: i32 = 10;
/// Delay before a node checks again whether it can run the analysis.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Time for which a former leader retains its models, because leadership often returns.
const STANDBY_TIMEOUT: Duration = Duration::from_secs(900);
/// The pause between scans, as a multiple of a scan's CPU time.
const SCAN_PAUSE_FACTOR: u32 = 200;
const MAX_SCAN_PAUSE: Duration = Duration::from_secs(6 * 3_600);
const HISTORY_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn spawn(shared: &Arc<Shared>) -> io::Result<Vec<JoinHandle<()>>> {
    let spawn = |name: &'static str, run: fn(&Shared)| {
        let shared = Arc::clone(shared);
        let builder = thread::Builder::new().name("analysis".to_owned());
        builder.stack_size(promql::STACK_SIZE).spawn(move || supervise(name, &shared, run))
    };
    Ok(vec![spawn("analysis-models", update_models)?, spawn("analysis-scan", scan)?])
}

fn supervise(name: &'static str, shared: &Shared, run: fn(&Shared)) {
    // On Linux this affects only the calling thread.
    if cfg!(target_os = "linux") {
        let _ = rustix::process::nice(NICENESS);
    }
    series::decode_on_this_thread();
    tasks::supervised_blocking(name, || run(shared));
}

fn update_models(shared: &Shared) {
    let (mut worker, mut last_run) = (None::<Worker>, Instant::now());
    while !shared.budget.is_stopping() {
        let (started, settings) = (Instant::now(), shared.settings());
        let run = |reader| worker.get_or_insert_default().run(shared, &reader, &settings);
        if shared.reader().and_then(run).is_ok() {
            last_run = Instant::now();
            shared.budget.sleep(settings.interval.saturating_sub(started.elapsed()));
            continue;
        }
        if last_run.elapsed() > STANDBY_TIMEOUT && worker.take().is_some() {
            debug!("dropping the models, because this node no longer runs the analysis");
            (*shared.report.lock(), *shared.anomalies.lock()) = Default::default();
        }
        shared.budget.sleep(RETRY_DELAY.min(settings.interval));
    }
}

fn scan(shared: &Shared) {
    while !shared.budget.is_stopping() {
        let (settings, before, now) = (shared.settings(), reader::cpu_time(), shared.shards.now());
        let reader = if settings.is_enabled { shared.reader() } else { Err(Interrupted) };
        let scanned = reader.and_then(|reader| {
            let found = recommend::scan(&reader, &shared.resources(), now.0)?;
            Ok((found, reader.store_error.into_inner()))
        });
        let Ok((recommend::Scanned { items, footprints }, warning)) = scanned else {
            shared.budget.sleep(RETRY_DELAY.min(settings.interval));
            continue;
        };
        // Those from a part of the samples could be wrong, and their absence would look healthy.
        if warning.is_some() && shared.recommendations.lock().computed_at.is_some() {
            Arc::make_mut(&mut shared.recommendations.lock()).warning = warning;
            shared.budget.sleep(settings.interval);
            continue;
        }
        debug!(recommendations = items.len(), "scanned for recommendations");
        let computed_at: Option<WallTime> = Some(now);
        *shared.recommendations.lock() =
            Arc::new(Recommendations { computed_at, items, warning, footprints });
        let pause = reader::cpu_time().saturating_sub(before) * SCAN_PAUSE_FACTOR;
        // A shorter interval than the default shortens the pause in proportion.
        let pause = pause.mul_f64((settings.interval.as_secs_f64() / 60.0).min(1.0));
        shared.budget.sleep(pause.clamp(settings.interval, MAX_SCAN_PAUSE));
    }
}

impl Shared {
    /// Returns a reader if this node leads `meta` and has all samples. A model would never see those that arrive later.
    fn reader(&self) -> Result<Reader<'_>, Interrupted> {
        if !self.shards.meta_role().borrow().is_leader() {
            return Err(Interrupted);
        }
        let history = self.history.clone();
        let is_complete = self.on_runtime(async move {
            history.query(HISTORY_TIMEOUT, |context| context.warnings.is_empty()).await
        });
        Reader::new(self).filter(|_| is_complete == Some(Ok(true))).ok_or(Interrupted)
    }

    /// Returns all resources of the local replicas.
    pub(crate) fn resources(&self) -> Vec<Arc<Resource>> {
        let of_shard = |shard| {
            let shards = self.shards.clone();
            self.on_runtime(async move { shards.resources(shard) }).unwrap_or_default()
        };
        self.shards.shard_ids().flat_map(of_shard).collect()
    }

    /// Runs a task on the main runtime and waits for it. A low-priority thread that held a lock of the replicated state
    /// could delay health decisions.
    pub(crate) fn on_runtime<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        self.runtime.block_on(self.runtime.spawn(task.in_current_span())).ok()
    }
}
