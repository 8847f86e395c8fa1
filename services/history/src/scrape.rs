//! Scraping. Every node discovers the targets of each job, and the leader of the shard that a target hashes to scrapes
//! it, through another node if it cannot reach the target. The target of an agent is fetched there, and stored by
//! the node that holds its connection.
//!
//! Invariant: a sample has its scheduled scrape time, which depends only on the target. So two leaders never double the
//! samples.

mod agents;
mod cache;
mod commit;
pub(crate) mod discovery;
mod fetch;
mod keyframes;
mod limits;
pub(crate) mod listing;
pub(crate) mod local;
mod no_targets;
mod preview;
mod profiles;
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

use endpoint::scrape::until_next_slot;
use model::{Millis, NodeId, ResourceId, ShardId, WallTime, agent::agent_id};
use parking_lot::Mutex;
use raft::Role;
use serde_json::Value;
use series::{Labels, Scope};
use tokio::{
    sync::{Semaphore, watch},
    time::{sleep, timeout},
};
use tracing::{debug, warn};

use crate::{Problem, Shared, endpoint::HttpAccess, failover::Route};
pub use agents::AgentScrapes;
use cache::Cache;
pub(crate) use discovery::{Discovered, Discovery, Failover, Owner};
pub(crate) use limits::Limits;
pub use no_targets::{IncompleteJob, NoTargets};
pub use preview::PreviewError;
pub(crate) use protocols::Protocols;
use relabel::Relabel;
pub(crate) use request::ScrapeRequest;
pub(crate) use samples::{FAILURE_SERIES, REPORT_SERIES};
use target::{Place, Plan, Target};

const MAX_TARGETS: usize = 20_000;
/// The limit for a job with a `scope`, which a team's user can save.
const MAX_TEAM_TARGETS: usize = 2_000;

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
    /// The keys of `access` as they are written, for agents. They never get the value of a node's secret.
    pub(crate) written_access: Value,
    pub(crate) agent: Option<String>,
    pub(crate) scope: Scope,
    pub(crate) profile: Option<String>,
    pub(crate) discoveries: Vec<Discovery>,
    pub(crate) relabel: Relabel,
    pub(crate) metric_relabel: Relabel,
}

impl Job {
    pub(crate) fn selects_resources(&self) -> bool {
        self.discoveries.iter().any(|one| matches!(one, Discovery::Resources(_)))
    }

    fn max_targets(&self) -> usize {
        if self.scope.is_all() { MAX_TARGETS } else { MAX_TEAM_TARGETS }
    }

    fn may_use_agents(&self) -> bool {
        self.agent.is_some() || self.selects_resources()
    }
}

/// A target, and its last scrape by this node.
#[derive(Debug, Clone, Default)]
pub struct TargetState {
    /// Name of the job.
    pub job: String,
    /// The job's team.
    pub scope: Scope,
    /// The agent that scrapes it.
    pub agent: Option<String>,
    /// True if it is not scraped now, as while its agent is disconnected. `error` says why.
    pub is_unmonitored: bool,
    /// Its agent, and the resource from which it was discovered.
    pub parents: Vec<ResourceId>,
    /// The HTTP check of its URL.
    pub check: Option<ResourceId>,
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
    /// The number of consecutive scrapes that have failed through a fault of the node or agent.
    pub missed: u32,
}

impl TargetState {
    fn idle(target: &Target, plan: &Plan) -> Self {
        Self {
            job: plan.job.name.clone(),
            scope: plan.job.scope.clone(),
            agent: plan.agent().map(str::to_owned),
            is_unmonitored: plan.place == Place::Nowhere,
            parents: plan.agent().map(agent_id).into_iter().chain(plan.resource.clone()).collect(),
            check: plan.check.clone(),
            labels: target.labels.clone(),
            url: model::redact::url(&target.url),
            interval: plan.interval,
            timeout: plan.timeout,
            error: plan.error.clone(),
            ..Self::default()
        }
    }

    /// Records a scrape, and logs the first of a run of failures.
    fn record(&mut self, at: i64, seconds: f64, error: Option<String>, is_missed: bool) {
        let was_failing = self.at.is_some() && self.error.is_some();
        if let Some(reason) = error.as_ref().filter(|_| !was_failing) {
            warn!(
                job = self.job,
                url = self.url,
                reason,
                "a scrape has failed, or some of its samples were rejected"
            );
        }
        self.at = Some(at);
        self.seconds = seconds;
        self.error = error;
        self.missed = if is_missed { self.missed.saturating_add(1) } else { 0 };
    }

    /// Returns true if scrapes keep being missed. One miss is normal after a pause, and an agent's previous node retains
    /// an old state.
    fn is_blind(&self, now: i64) -> bool {
        let is_current = |at| WallTime(now).since(WallTime(at)) <= self.interval.times(4);
        self.missed > 1 && self.at.is_some_and(is_current)
    }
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
    /// By the name of the job, which may still have the targets of an earlier refresh.
    discovery_errors: Mutex<HashMap<String, Option<String>>>,
    discovered: discovery::known::KnownTargets,
    /// Limits the number of response bodies read concurrently.
    body_reads: Arc<Semaphore>,
    commits: OnceLock<commit::Queue>,
    agents: agents::Registry,
}

impl Default for TargetStates {
    fn default() -> Self {
        Self {
            all: Mutex::default(),
            empty_jobs: Mutex::default(),
            discovery_errors: Mutex::default(),
            discovered: discovery::known::KnownTargets::default(),
            body_reads: Arc::new(Semaphore::new(16)),
            commits: OnceLock::new(),
            agents: agents::Registry::default(),
        }
    }
}

impl Shared {
    fn is_named(&self, name: &str) -> bool {
        self.peers().is_empty() || self.shards.node_named(name) == Some(self.shards.node_id())
    }
}

impl TargetStates {
    pub(crate) fn count(&self) -> usize {
        self.all.lock().len()
    }

    /// Returns a problem for each target that is not scraped through our own fault.
    pub(crate) fn problems(&self, now: i64) -> Vec<Problem> {
        let all = self.all.lock();
        let blind = all.values().map(|known| &known.state).filter(|state| state.is_blind(now));
        let problem = |state: &TargetState| Problem::ScrapesMissed {
            target: format!("{} on {}", state.job, state.labels.get("instance")),
        };
        blind.map(problem).collect()
    }
}

/// Waits for the next time that is about `phase` after a multiple of the interval, and returns it.
pub(crate) async fn next_slot(shared: &Shared, interval: Millis, phase: u64) -> i64 {
    let now = shared.now();
    let wait = until_next_slot(WallTime(now), interval, phase).0;
    // The extra millisecond prevents returning the same time twice.
    sleep(Duration::from_millis(wait + 1)).await;
    now + wait.cast_signed()
}

/// Runs one task per target of a job, until the job is removed. A target that outlasts a change of the job continues
/// without a gap.
pub(crate) async fn run(shared: Arc<Shared>, mut jobs: watch::Receiver<Arc<Job>>) {
    let (mut found, mut was_truncated) = (Discovered::default(), false);
    let mut running: HashMap<Target, watch::Sender<Plan>> = HashMap::new();
    let mut job = Arc::clone(&jobs.borrow_and_update());
    loop {
        let owner = Owner::Job { definition: job.definition };
        let update = async {
            let failover = Failover { shared: &shared, owner };
            found.refresh(&job.name, &job.discoveries, Some(failover)).await;
            let max = job.max_targets();
            let (mut wanted, is_truncated) = target::plan(&job, found.targets(), max);
            for (target, plan) in &mut wanted {
                plan.authorize(&shared.shards);
                plan.verify_check(target, &shared.shards);
            }
            if !std::mem::replace(&mut was_truncated, is_truncated) && is_truncated {
                warn!(job = job.name, "only {max} targets of a job are scraped; split it");
            }
            let reason = wanted.is_empty().then(|| NoTargets::of(&job, &found));
            shared.targets.empty_jobs.lock().insert(job.name.clone(), reason);
            let error = found.error().map(str::to_owned);
            shared.targets.discovery_errors.lock().insert(job.name.clone(), error);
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
        shared.targets.discovery_errors.lock().remove(&job.name);
        shared.targets.discovered.remove(owner, &job.name);
        if changed.is_err() {
            return;
        }
        let next = Arc::clone(&jobs.borrow_and_update());
        found = found.carry_over(&job, &next);
        job = next;
    }
}

/// Delays a scrape that is due during an election, which no node would otherwise make.
async fn wait_for_election(mut role: watch::Receiver<Role>, own: NodeId, interval: Millis) {
    let is_decided = |role: &Role| match role {
        Role::Leader(_) => true,
        // The winner is a follower until it has opened its term.
        Role::Follower { leader } => leader.is_some_and(|leader| leader != own),
    };
    let _ = timeout(interval.as_duration() / 2, role.wait_for(is_decided)).await;
}

/// Scrapes a target until the sender of its plan is dropped.
async fn scrape_loop(shared: Arc<Shared>, target: Target, mut plans: watch::Receiver<Plan>) {
    let hash = xxhash_rust::xxh3::xxh3_64(format!("{} {}", target.labels, target.url).as_bytes());
    let role = shared.shards.role(ShardId((hash >> 32) as u32 % shared.shards.shard_count()));
    let mut plan = plans.borrow_and_update().clone();
    let (key, mut cache) = ((plan.job.name.clone(), target.clone()), Cache::default());
    let mut state = TargetState::idle(&target, &plan);
    let publish = |state: &TargetState, plan: &Plan| {
        let known = KnownTarget { state: state.clone(), plan: plan.clone() };
        shared.targets.all.lock().insert(key.clone(), known);
    };
    let is_own = |plan: &Plan| match &plan.place {
        Place::Leader => role.borrow().is_leader(),
        Place::Node(name) => shared.is_named(name),
        Place::Agent(_) | Place::Nowhere => false,
    };
    debug!(job = plan.job.name, url = %model::redact::url(&target.url), "target added");
    publish(&state, &plan);
    shared.targets.agents.insert(&target, &plan);
    let mut route = Route::default();
    loop {
        let time = tokio::select! {
            biased;
            changed = plans.changed() => changed.map(|()| None),
            time = next_slot(&shared, plan.interval, hash), if plan.agent().is_none() => Ok(Some(time)),
        };
        let Ok(time) = time else {
            debug!(job = plan.job.name, url = %model::redact::url(&target.url), "target dropped");
            break;
        };
        let Some(time) = time else {
            let old = std::mem::replace(&mut plan, plans.borrow_and_update().clone());
            if old.place != plan.place {
                shared.targets.agents.remove(&target, &old);
            }
            shared.targets.agents.insert(&target, &plan);
            cache.invalidate();
            route = Route::default();
            state = TargetState::idle(&target, &plan);
            publish(&state, &plan);
            continue;
        };
        if plan.place == Place::Leader {
            wait_for_election(role.clone(), shared.shards.node_id(), plan.interval).await;
        }
        if is_own(&plan) {
            let request = ScrapeRequest { target: target.clone(), plan: plan.clone() };
            Box::pin(fetch::scrape(&shared, request, &route, time, &mut cache, &mut state)).await;
        } else {
            cache = Cache::default();
            route = Route::default();
            state = TargetState::idle(&target, &plan);
        }
        publish(&state, &plan);
    }
    shared.targets.agents.remove(&target, &plan);
    shared.targets.all.lock().remove(&key);
    // The target's new node has its own queue, whose samples these markers could overtake.
    if shared.external_since().is_some() && !is_own(&plan) {
        return;
    }
    Box::pin(store::end_series(&shared, &plan, &cache)).await;
}
