//! The alerting service of a node. The `meta` leader owns the [`alerts::Dispatcher`] and stores each decision in the log
//! before sending. Every node serves queries from its replica and queues requests for the leader.
//!
//! Invariants:
//! - only one node decides to send stored alerts, and a deposed leader cannot store an attempt;
//! - all work runs on dedicated threads, so that an alert storm does not delay checks.

mod account;
pub mod display;
mod expiry;
mod external_store;
mod extra_checks;
mod forward;
mod health;
mod heartbeat;
mod incidents;
mod last_delivery;
mod layers;
mod leader;
mod leader_state;
mod lost_pages;
mod metrics;
mod mutes;
mod node_problems;
mod not_in_force;
mod on_call;
mod owner;
mod people;
mod polls;
mod preview;
mod query;
mod records;
mod registry;
mod reroutes;
mod rules;
mod schedule_history;
mod scoped_writes;
mod self_alerts;
mod send;
mod senders;
mod settings;
pub mod steps;
mod stored_rules;
mod test_message;
mod undelivered;
mod unstored;
mod uptime;
mod user_change;

use std::{
    collections::BTreeSet,
    io,
    panic::resume_unwind,
    sync::{Arc, OnceLock},
    time::Duration,
};

use alerts::Dispatcher;
pub use expiry::{Expiring, ExpiringKind};
pub use extra_checks::RunExtraCheck;
pub use health::unconfirmed::CheckResult;
use history::History;
pub use incidents::{CheckedRequest, IncidentError, IncidentSearch};
pub use layers::SettingsSource;
pub use lost_pages::lost_pages;
use model::{Revision, ShardId, WallTime};
pub use node_problems::NodeProblem;
pub use not_in_force::{NotInForce, NotInForceKind, NotInForceList};
pub use on_call::{NewOverride, Override, ScheduleError};
pub use owner::Owned;
use parking_lot::Mutex;
pub use people::{ContactOption, PEOPLE_RULES, knows_people};
pub use preview::Draft;
pub use query::AlertingError;
use raft::Shards;
pub use receivers::{
    GLOBAL, Policy, RECEIVER, forms, pagerduty_rest_url, read as read_template,
    remove_empty_settings,
};
pub use registry::{ReceiverError, ReceiverStatus};
pub use reroutes::{Reroute, reroutes, reroutes_among};
pub use rules::{Evaluations, add_external_labels};
pub use settings::{
    ALERTMANAGER_KEYS, Alertmanager, Contact, DeclaredTeam, KEYS, OtherReceivers, Settings,
    SettingsContext,
};
pub use stored_rules::decode_rule_object;
use tokio::{
    runtime::{Builder, Handle, Runtime},
    sync::{Semaphore, watch},
    task::{JoinError, JoinHandle, JoinSet},
    time::Instant,
};
use tokio_util::sync::CancellationToken;
pub use uptime::{Infrastructures, ObjectiveStatus, Outage, Summary};
pub use user_change::UserChange;

/// Time that shutdown waits for in-flight notifications, so that the next leader need not send them again.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(4);
/// A leader that has stored nothing for this long cannot alert.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// First rules version that release 0.2.0 does not support.
const UPGRADED_RULES_VERSION: u32 = 7;
/// First rules version in which all nodes can send acknowledgements and polls, and decode an inconclusive outcome.
const FOLLOW_UP_RULES: u32 = 9;
const MAX_CONCURRENT_TESTS: usize = 8;
const MAX_CONCURRENT_TOKEN_WRITES: usize = 32;

/// Handle to this node's alerting service. Cheap to clone.
#[derive(Clone)]
pub struct Pager(Arc<Shared>);

/// A dispatcher, with the kv store revision and the settings that it was built from.
type View = (Revision, Arc<Settings>, Arc<Dispatcher>);

struct Shared {
    shards: Shards,
    history: History,
    settings: watch::Sender<Arc<Settings>>,
    layers: Mutex<layers::Layers>,
    /// Limits the number of test messages in flight.
    tests: Arc<Semaphore>,
    contact_tests: Mutex<test_message::RecentTests>,
    /// Limits the number of first uses of tokens that are being stored.
    token_writes: Arc<Semaphore>,
    handle: Handle,
    running: Mutex<Option<(Runtime, Option<JoinHandle<()>>)>>,
    stop: CancellationToken,
    started: WallTime,
    /// Cached state for queries.
    view: tokio::sync::Mutex<Option<View>>,
    /// Limits the number of concurrent expensive queries.
    readers: Arc<Semaphore>,
    /// Rule evaluation status, while this node is the leader.
    evaluations: Mutex<Option<Evaluations>>,
    /// The same for the rules that this node evaluates while it cannot commit. The API never shows it.
    local_evaluations: Mutex<Option<Evaluations>>,
    /// Last time at which all decisions were stored, while this node is the leader.
    stored: Mutex<Option<Instant>>,
    /// Records of this node's alerts that cannot be stored.
    unstored: Mutex<Vec<(String, Arc<[u8]>)>>,
    unconfirmed: Mutex<health::unconfirmed::Unconfirmed>,
    /// The shards whose checks this node runs itself.
    without_quorum: watch::Sender<BTreeSet<ShardId>>,
    senders: senders::Senders,
    /// Limits the number of messages in flight for other nodes.
    peer_sends: Semaphore,
    run_extra_check: OnceLock<RunExtraCheck>,
    problems: node_problems::Sources,
    not_in_force: not_in_force::Sources,
    counts: metrics::Counts,
    /// Time after its end for which an incident is retained.
    incident_retention: watch::Sender<Option<Duration>>,
}

impl Pager {
    /// Starts the service.
    ///
    /// # Errors
    ///
    /// Fails if its threads cannot be spawned.
    pub fn start(shards: Shards, history: History, source: SettingsSource) -> io::Result<Self> {
        let settings = source();
        let mut builder = Builder::new_multi_thread();
        builder
            .enable_all()
            .thread_name("pager")
            .worker_threads(2)
            .max_blocking_threads(16)
            .thread_stack_size(promql::STACK_SIZE);
        let runtime = builder.build()?;
        let shared = Arc::new(Shared {
            started: shards.now(),
            shards,
            history,
            layers: Mutex::new(layers::Layers::new(source, Arc::clone(&settings))),
            tests: Arc::new(Semaphore::new(MAX_CONCURRENT_TESTS)),
            contact_tests: Mutex::default(),
            token_writes: Arc::new(Semaphore::new(MAX_CONCURRENT_TOKEN_WRITES)),
            settings: watch::Sender::new(settings),
            handle: runtime.handle().clone(),
            running: Mutex::default(),
            stop: CancellationToken::new(),
            view: tokio::sync::Mutex::default(),
            readers: Arc::new(Semaphore::new(2)),
            evaluations: Mutex::default(),
            local_evaluations: Mutex::default(),
            stored: Mutex::default(),
            unstored: Mutex::default(),
            unconfirmed: Mutex::default(),
            without_quorum: watch::Sender::default(),
            senders: senders::Senders::default(),
            peer_sends: Semaphore::new(senders::MAX_PEER_SENDS as usize),
            run_extra_check: OnceLock::new(),
            problems: node_problems::Sources::default(),
            not_in_force: not_in_force::Sources::default(),
            counts: metrics::Counts::default(),
            incident_retention: watch::Sender::default(),
        });
        node_problems::register(&shared);
        not_in_force::register(&shared);
        senders::register(&shared);
        unstored::register(&shared);
        let leading = shared.spawn_tasks();
        *shared.running.lock() = Some((runtime, Some(leading)));
        let shards = shared.shards.clone();
        let pager = Self(shared);
        pager.watch_expiries(move || expiry::used_tokens(&shards));
        Ok(pager)
    }

    /// Applies the settings of its source, without losing any alert or timer. Blocks.
    pub fn refresh(&self) {
        self.0.refresh();
    }

    /// Returns the current settings.
    #[must_use]
    pub fn settings(&self) -> Arc<Settings> {
        self.0.settings()
    }

    /// Returns the start time of the service.
    #[must_use]
    pub fn started(&self) -> WallTime {
        self.0.started
    }

    /// Stops sending and waits for in-flight notifications. Queries are still served.
    pub async fn stop_sending(&self) {
        self.0.stop.cancel();
        let leading = self.0.running.lock().as_mut().and_then(|(_, leading)| leading.take());
        if let Some(leading) = leading {
            let draining = async {
                tokio::join!(leading, self.0.peer_sends.acquire_many(senders::MAX_PEER_SENDS))
            };
            // Notifications still in flight after the timeout have an unknown outcome.
            let _ = tokio::time::timeout(DRAIN_TIMEOUT, draining).await;
        }
    }

    /// Stops the service. Call it before the Raft groups close.
    pub async fn stop(&self) {
        self.stop_sending().await;
        if let Some((runtime, _)) = self.0.running.lock().take() {
            runtime.shutdown_background();
        }
    }
}

impl Shared {
    /// Returns the task of the leader, which shutdown waits for.
    fn spawn_tasks(self: &Arc<Self>) -> JoinHandle<()> {
        let _runtime = self.handle.enter();
        tasks::spawn_supervised("pager-unstored", &self.stop, Arc::clone(self), unstored::run);
        tasks::spawn_supervised("pager-settings", &self.stop, Arc::clone(self), layers::run);
        tokio::spawn(self.shards.while_leader(
            "pager-leader",
            &self.stop,
            Arc::clone(self),
            leader::lead,
        ))
    }

    fn settings(&self) -> Arc<Settings> {
        Arc::clone(&self.settings.borrow())
    }

    /// True if this node is the leader and cannot store its decisions.
    fn is_stalled(&self) -> bool {
        self.stored.lock().is_some_and(|stored| stored.elapsed() >= STALL_TIMEOUT)
    }

    fn node_name(&self) -> String {
        self.shards.node_name(self.shards.node_id())
    }

    /// Runs an expensive read of the kv store or the shards on a blocking thread.
    async fn blocking_read<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> Result<T, AlertingError> {
        let (permit, shared) = (Arc::clone(&self.readers).acquire_owned().await, Arc::clone(self));
        let done = self.handle.spawn_blocking(move || {
            let _permit = permit;
            work(&shared)
        });
        done.await
            .map_err(io::Error::other)
            .flatten()
            .map_err(|reason| AlertingError::Unavailable(reason.to_string()))
    }
}

/// Returns the result of a child task that has ended. Passes its panic on to the supervisor of the caller.
fn finished<T: 'static>(tasks: &mut JoinSet<T>) -> Option<T> {
    std::iter::from_fn(|| tasks.try_join_next()).find_map(unwind_on_panic)
}

/// Returns `None` for a task that was aborted.
fn unwind_on_panic<T>(joined: Result<T, JoinError>) -> Option<T> {
    match joined.map_err(JoinError::try_into_panic) {
        Ok(result) => Some(result),
        Err(Ok(panic)) => resume_unwind(panic),
        Err(Err(_)) => None,
    }
}
