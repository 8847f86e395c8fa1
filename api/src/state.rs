//! State shared by the handlers: the replicated data, and the hooks that the node provides.

use std::{collections::BTreeSet, fmt, path::PathBuf, sync::Arc, time::Duration};

use model::{
    Kinds, Millis, Revision,
    spec::{Defaults, Origin, SpecDecoder},
};
use prometheus_client::registry::Registry;
use raft::{Opaque, Shards};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::{
    access::{AttemptQueue, Caller, OidcAuth, ProxyAuth, RateLimits},
    commit_delay::CommitDelay,
    cost::CostHook,
    hosts::Hosts,
    layer::LargeReads,
    limits::Limits,
    links::Links,
    metrics::{GrpcMetrics, HttpMetrics, ResourceCountCache},
    pages::Pages,
    ping::spool::PingSpool,
    resources::{DetailsHook, editor::test_run::TestCheckHook},
    serve::Certificates,
    sinks::{SubscriptionHook, SubscriptionHookError},
    situation::SituationCache,
    status::StatusPages,
    usage::Usage,
    watch::RecentChanges,
};

/// The state of the handlers. Cheap to clone.
#[derive(Clone)]
pub struct ApiState(Opaque<Inner>, Caller);

struct Inner {
    shards: Shards,
    hooks: Hooks,
    http: HttpMetrics,
    grpc: GrpcMetrics,
    usage: Usage,
    resource_counts: ResourceCountCache,
    in_flight: Arc<Semaphore>,
    large_writes: Arc<Semaphore>,
    backups: Arc<Semaphore>,
    configurations: Arc<Semaphore>,
    pending_websockets: Arc<Semaphore>,
    agent_sockets: Arc<Semaphore>,
    pushes: Semaphore,
    commit_delay: CommitDelay,
    connections: Arc<Semaphore>,
    watches: Arc<Semaphore>,
    streams: Arc<Semaphore>,
    recent: Arc<RecentChanges>,
    situation_cache: SituationCache,
    large_reads: LargeReads,
    rate_limits: RateLimits,
    audit_queue: AttemptQueue,
    ping_spool: PingSpool,
}

/// Returns the context for decoding declarations from the API. Called for each one, so that a reload takes effect
/// immediately.
pub type Declarations = Arc<dyn Fn() -> Arc<DeclarationContext> + Send + Sync>;
/// Returns additional readiness checks.
pub type Readiness = Arc<dyn Fn() -> Vec<ReadinessCheck> + Send + Sync>;

/// Returns the reason to shed memory-intensive reads, if there is one. The argument is the number of bytes reserved by
/// reads in progress.
pub type MemoryPressureHook = Arc<dyn Fn(u64) -> Option<String> + Send + Sync>;

/// The services and callbacks that the node provides to the API.
#[derive(Clone)]
pub struct Hooks {
    /// The node's own metrics, exported at `/metrics` with those of the API.
    pub registry: Arc<Registry>,
    /// Context for decoding declarations.
    pub declarations: Declarations,
    /// The configuration service. Without it, changes of the configuration and of its objects are rejected.
    pub configuration: Option<configuration::Configuration>,
    /// Manages the subscriptions of sinks.
    pub subscriptions: SubscriptionHook,
    /// Queries a source for cost data.
    pub cost: CostHook,
    /// Queries a check for its details.
    pub details: DetailsHook,
    /// Runs an unsaved check once.
    pub test_check: TestCheckHook,
    /// The history service. Without it, time series queries are rejected.
    pub history: Option<history::History>,
    /// The alerting service. Without it, alert and uptime queries are rejected.
    pub pager: Option<pager::Pager>,
    /// The analysis service. Without it, requests for its results are rejected.
    pub analyzer: Option<analyzer::Analyzer>,
    /// The registry and the connections of agents. Without it, agents are rejected.
    pub agents: Option<hub::Hub>,
    /// The action service. Without it, its routes return 404.
    pub actions: Option<actions::Actions>,
    /// Security findings. Without them, their routes return 404.
    pub findings: Option<findings::Findings>,
    /// The directory for pings that cannot be committed. Without it, they are rejected.
    pub ping_directory: Option<PathBuf>,
    /// Files of the web UI; may be empty.
    pub pages: Pages,
    /// The public status pages.
    pub status_pages: StatusPages,
    /// The links to logs and traces.
    pub links: Links,
    /// Additional readiness checks.
    pub readiness: Readiness,
    /// The available check kinds.
    pub kinds: Kinds,
    /// Reports memory pressure, under which lists and watches are rejected.
    pub memory_pressure: MemoryPressureHook,
    /// Cancelled on shutdown: the node becomes unready and watches end with a bookmark.
    pub shutdown: CancellationToken,
    /// The accepted host names.
    pub hosts: Hosts,
    /// TLS certificates; `None` for plain text.
    pub tls: Option<Certificates>,
    /// Authentication settings. If `None`, every caller may do everything.
    pub access: Option<Access>,
    /// Size, concurrency and time limits.
    pub limits: Limits,
}

/// Authentication settings. Cluster tokens and local users are always accepted.
#[derive(Debug, Clone, Default)]
pub struct Access {
    /// OpenID Connect authentication, if configured.
    pub oidc: Option<OidcAuth>,
    /// Authentication by a reverse proxy, if configured.
    pub proxy: Option<ProxyAuth>,
    /// Lifetime of sessions. If `None`, it is 12 hours for local users and 1 hour for OpenID Connect.
    pub session_lifetime: Option<Millis>,
    /// True if applying a configuration and granting the admin role need a second admin.
    pub require_approval: bool,
    /// The kinds of object whose changes need approval too.
    pub require_approval_for: Vec<&'static configuration::kind::Kind>,
    /// True if every call that needs credentials is logged.
    pub access_log: bool,
    /// Age at which personal data is deleted. If `None`, it is not deleted by age.
    pub personal_data_retention: Option<Duration>,
    /// True if other machines can reach the node, and only `auth enable` protects it. It then rejects `auth disable`.
    pub is_exposed: bool,
}

/// The context for decoding a declaration.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DeclarationContext {
    /// Defaults for omitted keys.
    pub defaults: Defaults,
    /// The name of this node.
    pub node: String,
    /// The region of this node.
    pub region: Option<String>,
    /// The names of the node's secrets and of the stored ones.
    pub secrets: BTreeSet<String>,
}

/// One readiness check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadinessCheck {
    /// Name of the check.
    pub name: String,
    /// True if the check passed.
    pub ok: bool,
    /// True if a failure makes the node unready.
    pub required: bool,
    /// Human-readable result.
    pub detail: String,
}

impl DeclarationContext {
    /// Returns the decoder for declarations from clients, which cannot refer to files on the node (SEMANTICS 28).
    #[must_use]
    pub fn decoder(&self, kinds: Kinds) -> SpecDecoder<'_> {
        SpecDecoder {
            kinds,
            defaults: &self.defaults,
            origin: Origin::Api,
            node: &self.node,
            region: self.region.as_deref(),
            secrets: &self.secrets,
        }
    }
}

impl Default for Hooks {
    fn default() -> Self {
        let context = Arc::new(DeclarationContext::default());
        Self {
            registry: Arc::new(Registry::default()),
            declarations: Arc::new(move || Arc::clone(&context)),
            configuration: None,
            subscriptions: Arc::new(|call| {
                let detail = format!("this node runs no sink {:?}", call.sink);
                Box::pin(async { Err(SubscriptionHookError::NotFound(detail)) })
            }),
            cost: Arc::new(|_, _| Box::pin(async { Err("this node runs no sources".to_owned()) })),
            details: Arc::new(|_| Box::pin(async { Ok(None) })),
            test_check: Arc::new(|_| {
                Box::pin(async { Err("this node runs no checks".to_owned()) })
            }),
            history: None,
            pager: None,
            analyzer: None,
            agents: None,
            actions: None,
            findings: None,
            ping_directory: None,
            pages: &[],
            status_pages: StatusPages::default(),
            links: Links::default(),
            readiness: Arc::new(Vec::new),
            kinds: Kinds::default(),
            memory_pressure: Arc::new(|_| None),
            shutdown: CancellationToken::new(),
            hosts: Hosts::default(),
            tls: None,
            access: None,
            limits: Limits::default(),
        }
    }
}

impl fmt::Debug for Hooks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hooks").field("limits", &self.limits).finish_non_exhaustive()
    }
}

impl fmt::Debug for ApiState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiState").field("hooks", &self.0.hooks).finish_non_exhaustive()
    }
}

impl ApiState {
    /// Creates the state from the shards and the node's hooks.
    ///
    /// # Panics
    /// These shards already have an API state.
    #[must_use]
    pub fn new(shards: Shards, hooks: Hooks) -> Self {
        let inner = Opaque::new(Inner {
            http: HttpMetrics::new(),
            grpc: GrpcMetrics::new(),
            usage: Usage::start(&shards),
            resource_counts: ResourceCountCache::default(),
            in_flight: Arc::new(Semaphore::new(hooks.limits.in_flight)),
            large_writes: Arc::new(Semaphore::new(hooks.limits.large_writes)),
            backups: Arc::new(Semaphore::new(1)),
            configurations: Arc::new(Semaphore::new(1)),
            pending_websockets: Arc::new(Semaphore::new((hooks.limits.in_flight / 4).max(1))),
            agent_sockets: Arc::new(Semaphore::new(
                hooks.limits.agents.min(hooks.limits.connections / 4 * 3),
            )),
            commit_delay: CommitDelay::default(),
            pushes: Semaphore::new((hooks.limits.in_flight / 4).max(1)),
            connections: Arc::new(Semaphore::new(hooks.limits.connections)),
            watches: Arc::new(Semaphore::new(hooks.limits.watches)),
            streams: Arc::new(Semaphore::new(hooks.limits.streams)),
            recent: Arc::new(RecentChanges::new(shards.shard_count())),
            situation_cache: SituationCache::default(),
            large_reads: LargeReads::default(),
            rate_limits: RateLimits::new(&hooks.limits),
            audit_queue: AttemptQueue::default(),
            ping_spool: PingSpool::start(&shards, hooks.ping_directory.as_deref(), &hooks.shutdown),
            shards,
            hooks,
        });
        Self(inner, Caller::default())
    }

    /// Returns the same state, bound to `caller`.
    pub(crate) fn with_caller(&self, caller: Caller) -> Self {
        Self(self.0.clone(), caller)
    }

    /// Returns the caller of the current request.
    pub(crate) fn caller(&self) -> &Caller {
        &self.1
    }

    pub(crate) fn rate_limits(&self) -> &RateLimits {
        &self.0.rate_limits
    }

    pub(crate) fn audit_queue(&self) -> &AttemptQueue {
        &self.0.audit_queue
    }

    pub(crate) fn ping_spool(&self) -> &PingSpool {
        &self.0.ping_spool
    }

    pub(crate) fn large_reads(&self) -> &LargeReads {
        &self.0.large_reads
    }

    pub(crate) fn shards(&self) -> &Shards {
        &self.0.shards
    }

    pub(crate) fn hooks(&self) -> &Hooks {
        &self.0.hooks
    }

    /// Returns the available check kinds.
    pub(crate) fn kinds(&self) -> Kinds {
        self.0.hooks.kinds
    }

    pub(crate) fn limits(&self) -> &Limits {
        &self.0.hooks.limits
    }

    pub(crate) fn shutdown(&self) -> &CancellationToken {
        &self.0.hooks.shutdown
    }

    pub(crate) fn http(&self) -> &HttpMetrics {
        &self.0.http
    }

    pub(crate) fn grpc(&self) -> &GrpcMetrics {
        &self.0.grpc
    }

    pub(crate) fn usage(&self) -> &Usage {
        &self.0.usage
    }

    pub(crate) fn resource_counts(&self) -> &ResourceCountCache {
        &self.0.resource_counts
    }

    pub(crate) fn in_flight(&self) -> &Arc<Semaphore> {
        &self.0.in_flight
    }

    /// Permits for bulk writes.
    pub(crate) fn large_writes(&self) -> &Arc<Semaphore> {
        &self.0.large_writes
    }

    /// Permits for backup parts. Each part uses as much memory as its shard.
    pub(crate) fn backups(&self) -> &Arc<Semaphore> {
        &self.0.backups
    }

    /// Permits for applying a configuration.
    pub(crate) fn configurations(&self) -> &Arc<Semaphore> {
        &self.0.configurations
    }

    /// Permits for WebSockets that have not authenticated yet.
    pub(crate) fn pending_websockets(&self) -> &Arc<Semaphore> {
        &self.0.pending_websockets
    }

    /// Permits for the WebSockets of agents.
    pub(crate) fn agent_sockets(&self) -> &Arc<Semaphore> {
        &self.0.agent_sockets
    }

    /// Permits for streamed observations. They are separate, so that streams compete only with each other.
    pub(crate) fn pushes(&self) -> &Semaphore {
        &self.0.pushes
    }

    pub(crate) fn commit_delay(&self) -> &CommitDelay {
        &self.0.commit_delay
    }

    /// Permits for connections, shared by all listeners.
    pub(crate) fn connections(&self) -> &Arc<Semaphore> {
        &self.0.connections
    }

    pub(crate) fn watches(&self) -> &Arc<Semaphore> {
        &self.0.watches
    }

    /// Permits for gRPC streams.
    pub(crate) fn streams(&self) -> &Arc<Semaphore> {
        &self.0.streams
    }

    /// Cache of recent changes, shared by all watches.
    pub(crate) fn recent(&self) -> &Arc<RecentChanges> {
        &self.0.recent
    }

    /// Cache of the situation.
    pub(crate) fn situation_cache(&self) -> &SituationCache {
        &self.0.situation_cache
    }

    /// Returns the highest revision that this node has applied, for responses that read no resource.
    pub(crate) fn local_revision(&self) -> Revision {
        let shards = self.shards();
        shards.shard_ids().map(|shard| *shards.applied(shard).borrow()).max().unwrap_or_default()
    }
}
