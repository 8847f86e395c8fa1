//! Scraping. Every node discovers the targets of each job, and the leader of the shard that a target hashes to scrapes
//! it, through another node if it cannot reach the target.
//!
//! Invariant: a sample has its scheduled scrape time, which depends only on the target. So two leaders never double the
//! samples.

mod cache;
mod commit;
pub(crate) mod discovery;
mod fetch;
mod keyframes;
mod limits;
mod no_targets;
mod protocols;
pub(crate) mod relabel;
mod request;
mod samples;
mod store;
mod target;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, OnceLock},
    time::Duration,
};

use model::{Millis, ShardId};
use parking_lot::Mutex;
use series::Labels;
use tokio::{
    sync::{Semaphore, watch},
    time::sleep,
};
use tracing::{debug, warn};

use crate::{History, Shared, endpoint::HttpAccess, failover::Route};
use cache::Cache;
pub(crate) use discovery::{Discovered, Discovery, Failover, Owner};
pub(crate) use limits::Limits;
pub use no_targets::NoTargets;
pub(crate) use protocols::Protocols;
use relabel::Relabel;
pub(crate) use request::ScrapeRequest;
pub(crate) use samples::REPORT_SERIES;
use target::{Plan, Target};

const MAX_TARGETS: usize = 20_000;
/// Scrapes start in groups, this many milliseconds apart, because one that wakes the node alone finds the CPU's caches
/// cold. Larger groups would show in `scrape_duration_seconds`.
const PHASE_STEP_MS: u64 = 100;

/// An entry of `scrape_configs`.
#[derive(Debug, Clone)]
pub(crate) struct Job {
    pub(crate) name: String,
    /// Hash of the entry as it is written.
    pub(crate) definition: u128,
    pub(crate) interval: Millis,
    /// Default labels of each target: `job`, `__scheme__`, `__metrics_path__`, `__scrape_…__`, `__param_…`.
    pub(crate) defaults: Labels,
    /// All values of each URL parameter. A label can only set the first.
    pub(crate) params: BTreeMap<String, Vec<String>>,
    pub(crate) honor_labels: bool,
    pub(crate) honor_timestamps: bool,
    pub(crate) track_timestamps_staleness: bool,
    pub(crate) extra_metrics: bool,
    pub(crate) protocols: Protocols,
    pub(crate) limits: Limits,
    pub(crate) access: HttpAccess,
    pub(crate) discoveries: Vec<Discovery>,
    pub(crate) relabel: Relabel,
    pub(crate) metric_relabel: Relabel,
}

/// A target, and its last scrape by this node.
#[derive(Debug, Clone, Default)]
pub struct TargetState {
    /// Name of the job.
    pub job: String,
    /// Labels added to its series.
    pub labels: Labels,
    /// Scrape URL, with secrets redacted.
    pub url: String,
    /// Time between scrapes.
    pub interval: Millis,
    /// Timeout of a scrape.
    pub timeout: Millis,
    /// Time of the last scrape; `None` if another node scrapes it.
    pub at: Option<i64>,
    /// Duration of the last scrape.
    pub seconds: f64,
    /// Error of the last scrape.
    pub error: Option<String>,
}

struct KnownTarget {
    state: TargetState,
    /// For scrapes on behalf of other nodes.
    plan: Plan,
}

pub(crate) struct TargetStates {
    all: Mutex<BTreeMap<(String, Target), KnownTarget>>,
    /// By the name of the job; `None` while it has targets.
    empty_jobs: Mutex<HashMap<String, Option<NoTargets>>>,
    /// Limits the number of response bodies read concurrently.
    body_reads: Arc<Semaphore>,
    commits: OnceLock<commit::Queue>,
}

impl Default for TargetStates {
    fn default() -> Self {
        Self {
            all: Mutex::default(),
            empty_jobs: Mutex::default(),
            body_reads: Arc::new(Semaphore::new(16)),
            commits: OnceLock::new(),
        }
    }
}

impl History {
    /// Returns all targets that this node has discovered.
    #[must_use]
    pub fn targets(&self) -> Vec<TargetState> {
        self.0.targets.all.lock().values().map(|known| known.state.clone()).collect()
    }
}

/// Waits for the next time that is about `phase` after a multiple of the interval, and returns it.
pub(crate) async fn next_slot(shared: &Shared, interval: Millis, phase: u64) -> i64 {
    let now = shared.now();
    let phase = phase % interval.0 / PHASE_STEP_MS * PHASE_STEP_MS;
    let wait = interval.0 - now.cast_unsigned().wrapping_sub(phase) % interval.0;
    // The extra millisecond prevents returning the same time twice.
    sleep(Duration::from_millis(wait + 1)).await;
    now + wait.cast_signed()
}

/// Runs one task per target of a job, until the job is removed. A target that outlasts a change of the job continues
/// without a gap.
pub(crate) async fn run(shared: Arc<Shared>, mut jobs: watch::Receiver<Arc<Job>>) {
    let (mut found, mut was_truncated) = (Discovered::default(), false);
    let mut running: HashMap<Target, watch::Sender<Plan>> = HashMap::new();
    loop {
        let job = Arc::clone(&jobs.borrow_and_update());
        let update = async {
            let failover =
                Failover { shared: &shared, owner: Owner::Job { definition: job.definition } };
            found.refresh(&job.name, &job.discoveries, Some(failover)).await;
            let (wanted, is_truncated) = target::plan(&job, found.targets(), MAX_TARGETS);
            if !std::mem::replace(&mut was_truncated, is_truncated) && is_truncated {
                warn!(job = job.name, "only {MAX_TARGETS} targets of a job are scraped; split it");
            }
            let reason = wanted.is_empty().then(|| NoTargets::of(&job, &found));
            shared.targets.empty_jobs.lock().insert(job.name.clone(), reason);
            running.retain(|target, _| wanted.contains_key(target));
            for (target, plan) in wanted {
                if let Some(plans) = running.get(&target) {
                    plans.send_if_modified(|old| std::mem::replace(old, plan.clone()) != plan);
                } else {
                    let (sender, plans) = watch::channel(plan);
                    let state = (Arc::clone(&shared), target.clone(), plans);
                    shared.threads.supervise("history-scrape", state, |(shared, target, plans)| {
                        scrape_loop(shared, target, plans)
                    });
                    running.insert(target, sender);
                }
            }
            sleep(found.pause(job.interval)).await;
        };
        let changed = tokio::select! {
            () = update => continue,
            changed = jobs.changed() => changed,
        };
        shared.targets.empty_jobs.lock().remove(&job.name);
        if changed.is_err() {
            return;
        }
        found = Discovered::default();
    }
}

/// Scrapes a target until the sender of its plan is dropped.
async fn scrape_loop(shared: Arc<Shared>, target: Target, mut plans: watch::Receiver<Plan>) {
    let hash = xxhash_rust::xxh3::xxh3_64(format!("{} {}", target.labels, target.url).as_bytes());
    let role = shared.shards.role(ShardId((hash >> 32) as u32 % shared.shards.shard_count()));
    let mut plan = plans.borrow_and_update().clone();
    let (key, mut cache) = ((plan.job.name.clone(), target.clone()), Cache::default());
    let idle = |plan: &Plan| TargetState {
        job: plan.job.name.clone(),
        labels: target.labels.clone(),
        url: model::redact::url(&target.url),
        interval: plan.interval,
        timeout: plan.timeout,
        error: plan.error.clone(),
        ..TargetState::default()
    };
    let publish = |state, plan: &Plan| {
        shared.targets.all.lock().insert(key.clone(), KnownTarget { state, plan: plan.clone() });
    };
    debug!(job = plan.job.name, url = %model::redact::url(&target.url), "target added");
    publish(idle(&plan), &plan);
    let mut route = Route::default();
    let mut was_failing = false;
    loop {
        let time = tokio::select! {
            biased;
            changed = plans.changed() => changed.map(|()| None),
            time = next_slot(&shared, plan.interval, hash) => Ok(Some(time)),
        };
        let Ok(time) = time else {
            debug!(job = plan.job.name, url = %model::redact::url(&target.url), "target dropped");
            break;
        };
        let Some(time) = time else {
            plan = plans.borrow_and_update().clone();
            cache.invalidate();
            route = Route::default();
            if let Some(known) = shared.targets.all.lock().get_mut(&key) {
                known.plan = plan.clone();
            }
            continue;
        };
        let mut state = idle(&plan);
        if role.borrow().is_leader() {
            (state.seconds, state.error) =
                Box::pin(fetch::scrape(&shared, (&target, &plan), &route, time, &mut cache)).await;
            state.at = Some(time);
        } else {
            cache = Cache::default();
            route = Route::default();
        }
        if let Some(reason) = state.error.as_ref().filter(|_| !was_failing) {
            warn!(
                job = state.job,
                url = state.url,
                reason,
                "a scrape has failed, or some of its samples were rejected"
            );
        }
        was_failing = state.error.is_some();
        publish(state, &plan);
    }
    shared.targets.all.lock().remove(&key);
    // The target's new node has its own queue, whose samples these markers could overtake.
    if shared.external_since().is_some() && !role.borrow().is_leader() {
        return;
    }
    let stale_markers = cache.stale_markers(shared.now());
    // Without these staleness markers, the series would end only after the five-minute lookback.
    let _ = shared.write_with_retries(stale_markers, plan.interval.as_duration()).await;
}
