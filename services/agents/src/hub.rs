//! The state that a node's agent connections share, and its interface to the node and the API.

use std::{
    collections::{BTreeMap, HashMap},
    ops::Deref,
    sync::Arc,
    time::Duration,
};

use history::History;
use kit::{Probe, ProbeResult, findings::FindingStore};
use model::{
    Kinds, ResourceId, ResourceSpec, agent::AGENT_RULES, details::Details, kind::Check,
    spec::Defaults,
};
use parking_lot::Mutex;
use raft::Shards;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::Semaphore,
    task::JoinSet,
    time::Instant,
};
use tokio_util::sync::CancellationToken;
use tracing::{Instrument, debug};

use crate::{
    Ingester, Registry, actions, assignments,
    directory::{Connection, Directory, Presence},
    handshake::{self, PendingHandshakes},
    liveness::{AgentCheck, LivenessProbe},
    metrics::Metrics,
    peers::{self, Journal},
    permits::Permits,
    probe::{self, RemoteProbe},
    registry::defaults::{self, ReadDefaults},
    relay, route, scrapes,
    session::{End, Session},
};

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// A node without a quorum runs an agent's checks for this long. Then it sends the agent to look for a majority, which
/// would otherwise report it as silent, and the agent records the results that no node has stored.
const STAY_WITHOUT_QUORUM: model::Millis = model::Millis::from_secs(45);

/// A node's agents. Cloning is cheap.
#[derive(Clone)]
pub struct Hub(Arc<State>);

/// The shared state. Its locks are taken in the order of its fields.
pub struct State {
    pub(crate) shards: Shards,
    pub(crate) kinds: Kinds,
    pub(crate) registry: Registry,
    pub(crate) ingester: Ingester,
    pub(crate) findings: Arc<dyn FindingStore>,
    pub(crate) metrics: Metrics,
    pub(crate) handshakes: PendingHandshakes,
    pub(crate) authentications: Semaphore,
    pub(crate) permits: Permits,
    pub(crate) stopping: CancellationToken,
    /// The agent that each resource was last sent to.
    pub(crate) assigned: Mutex<HashMap<ResourceId, String>>,
    pub(crate) sessions: Mutex<HashMap<String, Arc<Session>>>,
    pub(crate) journal: Journal,
    pub(crate) directory: Mutex<Directory>,
}

impl Deref for Hub {
    type Target = State;

    fn deref(&self) -> &State {
        &self.0
    }
}

impl Hub {
    /// Starts the background tasks on the current runtime, and serves the calls of other nodes.
    #[must_use]
    pub fn start(
        shards: &Shards,
        history: &History,
        findings: Arc<dyn FindingStore>,
        kinds: Kinds,
        metrics: Metrics,
    ) -> Self {
        let hub = Self(Arc::new(State {
            shards: shards.clone(),
            kinds,
            registry: Registry::new(shards.clone()),
            ingester: Ingester::new(shards.clone(), history.clone()),
            findings,
            metrics,
            handshakes: PendingHandshakes::default(),
            authentications: Semaphore::new(handshake::MAX_AUTHENTICATIONS),
            permits: Permits::default(),
            stopping: CancellationToken::new(),
            assigned: Mutex::default(),
            sessions: Mutex::default(),
            journal: Journal::new(),
            directory: Mutex::new(Directory::new(Instant::now())),
        }));
        relay::register_call(&hub);
        peers::register_call(&hub);
        route::register_call(&hub);
        actions::register_call(&hub);
        handshake::register_call(&hub);
        scrapes::register_call(&hub);
        let state = Arc::downgrade(&hub.0);
        history.explain_agents_with(move |agent| Self(state.upgrade()?).why_no_scrapes(agent));
        let state = Arc::downgrade(&hub.0);
        history.fetch_through_agents_with(Box::new(move |agent, http, request| {
            let hub = state.upgrade().map(Self);
            Box::pin(async move { scrapes::fetch_here(hub?, agent, http, request).await })
        }));
        for shard in shards.shard_ids() {
            let follow = move |hub| assignments::follow(hub, shard);
            tasks::spawn_supervised("agents-assignments", &hub.stopping, hub.clone(), follow);
        }
        tasks::spawn_supervised("agents-sweep", &hub.stopping, hub.clone(), Self::sweep);
        hub
    }

    /// Applies the `defaults` that `read` returns to the hosts of agents, while this node leads `meta`.
    pub fn follow_defaults(&self, read: impl Fn() -> Defaults + Send + Sync + 'static) {
        let read: ReadDefaults = Arc::new(read);
        let follow = move |hub| defaults::follow(hub, Arc::clone(&read));
        tasks::spawn_supervised("agents-defaults", &self.stopping, self.clone(), follow);
    }

    /// Ends all connections, so that the agents move to other nodes without counting as silent.
    pub fn stop(&self) {
        self.stopping.cancel();
        for session in self.all_sessions() {
            session.end(End::node_fault("this node is stopping"));
            self.publish(&session);
        }
    }

    /// Returns the enrolled agents and their tokens.
    #[must_use]
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// Serves one agent until its connection ends.
    pub async fn serve(&self, stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) {
        Box::pin(handshake::serve(self, stream)).await;
    }

    /// Returns the connected agents of all reachable nodes, by name.
    #[must_use]
    pub fn connections(&self) -> BTreeMap<String, Connection> {
        self.directory.lock().connections()
    }

    /// Returns the probe of an `agent` check or of a resource with a `probe_agent`, and `None` for any other.
    #[must_use]
    pub fn probe(&self, spec: &ResourceSpec) -> Option<Arc<dyn Probe>> {
        match &spec.probe_agent {
            Some(agent) => Some(Arc::new(RemoteProbe::new(self, agent, spec))),
            None if spec.check.kind() == AgentCheck::NAME => {
                LivenessProbe::new(self, &spec.id).map(|probe| Arc::new(probe) as _)
            }
            None => None,
        }
    }

    /// Runs an `agent` check, or that of a resource with a `probe_agent`, once outside its schedule. Returns `None` for
    /// any other, and an error if the agent is too old or does not respond.
    pub async fn extra_check(
        &self,
        spec: &ResourceSpec,
        timeout: Duration,
    ) -> Option<Result<ProbeResult, String>> {
        let agent = match spec.probe_agent.as_deref() {
            Some(agent) => agent,
            None if spec.check.kind() == AgentCheck::NAME => {
                spec.id.as_str().strip_prefix("agent:")?
            }
            None => return None,
        };
        Some(probe::extra_check(self, agent, spec, timeout).await)
    }

    /// Fetches the details of a check from the agent that runs it.
    ///
    /// # Errors
    ///
    /// The agent is not connected or does not respond.
    pub async fn details(
        &self,
        agent: &str,
        id: &ResourceId,
    ) -> Result<Option<Arc<Details>>, String> {
        probe::details(self, agent, id).await
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn(self.stopping.clone().run_until_cancelled_owned(task).in_current_span());
    }

    pub(crate) fn session(&self, agent: &str) -> Option<Arc<Session>> {
        self.sessions.lock().get(agent).cloned()
    }

    /// Returns true if this node holds the agent's connection.
    #[must_use]
    pub fn is_connected_here(&self, agent: &str) -> bool {
        self.sessions.lock().contains_key(agent)
    }

    pub(crate) fn all_sessions(&self) -> Vec<Arc<Session>> {
        self.sessions.lock().values().cloned().collect()
    }

    /// Publishes the state of a session to all nodes, and removes the session if it has ended.
    pub(crate) fn publish(&self, session: &Arc<Session>) {
        let (name, mut sessions) = (&session.hello.name, self.sessions.lock());
        if !sessions.get(name).is_some_and(|current| Arc::ptr_eq(current, session)) {
            return;
        }
        let presence = session.presence();
        if !matches!(presence, Presence::Connected(_)) {
            sessions.remove(name);
        }
        self.metrics.connected.set(i64::try_from(sessions.len()).unwrap_or(i64::MAX));
        self.journal.push(name, presence.clone());
        self.directory.lock().update(self.shards.node_id(), name, presence, Instant::now());
    }

    /// Follows the cluster's members, and ends the sessions that may no longer continue.
    async fn sweep(self) {
        let (mut followers, mut followed) = (JoinSet::new(), Vec::new());
        let mut verified = None;
        let mut announced = (Vec::new(), 0);
        loop {
            // Older nodes do not know the call, and cannot have agents.
            if self.shards.rules_version() >= AGENT_RULES {
                for node in peers::members(&self) {
                    if !followed.contains(&node) {
                        followed.push(node);
                        let follow = move |hub| peers::follow(hub, node);
                        followers.spawn(tasks::supervised(
                            "agents-directory",
                            self.clone(),
                            follow,
                        ));
                    }
                }
            }
            let has_quorum = self.shards.has_any_leader();
            self.directory.lock().tick(has_quorum, Instant::now());
            if self.handshakes.is_congested() {
                self.directory.lock().record_congestion(Instant::now());
            }
            let version = Some(self.registry.version());
            let must_verify = std::mem::replace(&mut verified, version) != version;
            self.review_sessions(must_verify);
            self.announce_servers(&mut announced);
            raft::next_poll(SWEEP_INTERVAL).await;
        }
    }

    /// Sends the nodes' addresses and the rules version to the connected agents if either has changed, as when a single
    /// node has grown or the last node is upgraded.
    fn announce_servers(&self, announced: &mut (Vec<String>, u32)) {
        let current = (handshake::servers(self), self.shards.rules_version());
        if current == *announced {
            return;
        }
        debug!(servers = current.0.len(), "announcing the nodes' addresses to the agents");
        *announced = current;
        for session in self.all_sessions() {
            let welcome = handshake::welcome(self);
            self.spawn(async move { session.send(welcome).await });
        }
    }

    fn review_sessions(&self, must_verify: bool) {
        let is_isolated = self.directory.lock().is_isolated(Instant::now());
        for session in self.all_sessions() {
            let may_stay = self.shards.has_local_copy()
                && self.shards.now().since(session.since) < STAY_WITHOUT_QUORUM;
            if is_isolated && !may_stay {
                session.end(End::node_fault(handshake::NO_QUORUM));
            } else if must_verify && !self.registry.is_valid(&session.hello) {
                session.end(End::revoked(&session.hello.name));
            } else {
                handshake::resolve_duplicate(self, &session);
            }
        }
    }
}
