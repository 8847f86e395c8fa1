//! What the handlers share: the replicated state, and what the node that hosts them lends.

use std::{collections::BTreeSet, fmt, sync::Arc};

use futures_util::future::BoxFuture;
use model::{
    Kinds, Revision,
    decode::Problem,
    spec::{Defaults, Origin, SpecDecoder},
};
use prometheus_client::registry::Registry;
use raft::Shards;
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::{
    access::{Caller, Pace, People},
    config::{self, AppliedConfig, ConfigFacts},
    cost::CostHook,
    hosts::Hosts,
    layer::LargeReads,
    limits::Limits,
    metrics::{Census, GrpcMetrics, HttpMetrics},
    pages::Pages,
    serve::Certificates,
    sinks::{SubscriptionFault, SubscriptionHook},
    situation::Rooms,
    watch::Recent,
};

/// The context of the handlers. A cheap clone.
#[derive(Clone)]
pub struct ApiState(Arc<Inner>, Caller);

struct Inner {
    shards: Shards,
    hooks: Hooks,
    http: HttpMetrics,
    grpc: GrpcMetrics,
    census: Census,
    in_flight: Arc<Semaphore>,
    large_writes: Arc<Semaphore>,
    backups: Arc<Semaphore>,
    configurations: Arc<Semaphore>,
    dashboards: Semaphore,
    greetings: Arc<Semaphore>,
    pushes: Semaphore,
    connections: Arc<Semaphore>,
    watches: Arc<Semaphore>,
    streams: Arc<Semaphore>,
    recent: Arc<Recent>,
    rooms: Rooms,
    large_reads: LargeReads,
    pace: Pace,
}

/// Says by which rules declarations over the API are read; asked anew for each, so that a
/// reload counts at once.
pub type Declarations = Arc<dyn Fn() -> Arc<DeclarationContext> + Send + Sync>;
/// Reloads the configuration. The error lists what is wrong.
pub type Reload = Arc<dyn Fn() -> BoxFuture<'static, Result<(), Vec<String>>> + Send + Sync>;
/// Says what only this node knows of the configuration.
pub type ConfigHook = Arc<dyn Fn() -> ConfigFacts + Send + Sync>;
/// Reads a configuration that is to be that of the whole cluster. The error lists what is wrong.
pub type ReadConfig = Arc<dyn Fn(&Value) -> Result<AppliedConfig, Vec<Problem>> + Send + Sync>;
/// Says what else must hold before the node is ready.
pub type Readiness = Arc<dyn Fn() -> Vec<ReadinessCheck> + Send + Sync>;

/// Says why reads that take much memory are refused now, if they are; asked with the bytes that
/// those under way may yet take.
pub type Shortage = Arc<dyn Fn(u64) -> Option<String> + Send + Sync>;

/// What the node lends to the API.
#[derive(Clone)]
pub struct Hooks {
    /// The node's own metrics, shown at `/metrics` beside those of the API.
    pub registry: Arc<Registry>,
    /// How declarations are read.
    pub declarations: Declarations,
    /// What `POST /-/reload` does.
    pub reload: Reload,
    /// What only this node knows of the configuration.
    pub config: ConfigHook,
    /// How a configuration is read that is applied to the cluster.
    pub read_config: ReadConfig,
    /// What is done with the subscriptions of a sink.
    pub subscriptions: SubscriptionHook,
    /// How a source is asked about money.
    pub cost: CostHook,
    /// Its samples; without them, questions about the past are refused.
    pub history: Option<history::History>,
    /// Its alerting; without it, questions about alerts and uptime are refused.
    pub pager: Option<pager::Pager>,
    /// The files of its pages; there may be none.
    pub pages: Pages,
    /// What else must hold before the node is ready.
    pub readiness: Readiness,
    /// The kinds of check that there are.
    pub kinds: Kinds,
    /// Why lists and watches are refused now, if they are.
    pub short_of_memory: Shortage,
    /// Cancelled once the node stops: it turns unready and watches end with a bookmark.
    pub shutdown: CancellationToken,
    /// By which names clients may ask.
    pub hosts: Hosts,
    /// What clients are shown; without it they are spoken to in the clear.
    pub tls: Option<Certificates>,
    /// How callers are known; if absent, anybody may do everything.
    pub access: Option<Access>,
    /// The bounds.
    pub limits: Limits,
}

/// How callers are known: by the cluster's tokens.
#[derive(Debug, Clone, Default)]
pub struct Access {
    /// And people by a provider, if there is one.
    pub people: Option<People>,
}

/// What the reading of a declaration depends on.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DeclarationContext {
    /// What a declaration gets where it says nothing.
    pub defaults: Defaults,
    /// The name of this node.
    pub node: String,
    /// The region of this node.
    pub region: Option<String>,
    /// The names in the node's `secrets:` map.
    pub secrets: BTreeSet<String>,
}

/// One condition of readiness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadinessCheck {
    /// What is looked at.
    pub name: String,
    /// Whether it is well.
    pub ok: bool,
    /// Whether the node is unready while it is not.
    pub required: bool,
    /// What was found, for people.
    pub detail: String,
}

impl DeclarationContext {
    /// The decoder for declarations of clients: they can point at no file of the node
    /// (SEMANTICS 28).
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
    /// Defaults for everything; reloading reports that there is nothing to reload.
    fn default() -> Self {
        let context = Arc::new(DeclarationContext::default());
        Self {
            registry: Arc::new(Registry::default()),
            declarations: Arc::new(move || Arc::clone(&context)),
            reload: Arc::new(|| {
                Box::pin(async { Err(vec!["this node has no configuration to reload".to_owned()]) })
            }),
            config: Arc::new(ConfigFacts::default),
            read_config: Arc::new(config::reads_none),
            subscriptions: Arc::new(|call| {
                let detail = format!("this node runs no sink {:?}", call.sink);
                Box::pin(async { Err(SubscriptionFault::NotFound(detail)) })
            }),
            cost: Arc::new(|_, _| Box::pin(async { Err("this node runs no sources".to_owned()) })),
            history: None,
            pager: None,
            pages: &[],
            readiness: Arc::new(Vec::new),
            kinds: Kinds::default(),
            short_of_memory: Arc::new(|_| None),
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
    /// The context over `shards` and what the node lends.
    #[must_use]
    pub fn new(shards: Shards, hooks: Hooks) -> Self {
        let inner = Arc::new(Inner {
            http: HttpMetrics::new(),
            grpc: GrpcMetrics::new(),
            census: Census::default(),
            in_flight: Arc::new(Semaphore::new(hooks.limits.in_flight)),
            large_writes: Arc::new(Semaphore::new(hooks.limits.large_writes)),
            backups: Arc::new(Semaphore::new(1)),
            configurations: Arc::new(Semaphore::new(1)),
            dashboards: Semaphore::new(1),
            greetings: Arc::new(Semaphore::new((hooks.limits.in_flight / 4).max(1))),
            pushes: Semaphore::new((hooks.limits.in_flight / 4).max(1)),
            connections: Arc::new(Semaphore::new(hooks.limits.connections)),
            watches: Arc::new(Semaphore::new(hooks.limits.watches)),
            streams: Arc::new(Semaphore::new(hooks.limits.streams)),
            recent: Arc::new(Recent::new(shards.shard_count())),
            rooms: Rooms::default(),
            large_reads: LargeReads::default(),
            pace: Pace::new(&hooks.limits),
            shards,
            hooks,
        });
        Self(inner, Caller::default())
    }

    /// The same, asked by somebody.
    pub(crate) fn asked_by(&self, caller: Caller) -> Self {
        Self(Arc::clone(&self.0), caller)
    }

    /// Who asks.
    pub(crate) fn caller(&self) -> &Caller {
        &self.1
    }

    pub(crate) fn pace(&self) -> &Pace {
        &self.0.pace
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

    /// The kinds of check that there are.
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

    pub(crate) fn census(&self) -> &Census {
        &self.0.census
    }

    pub(crate) fn in_flight(&self) -> &Arc<Semaphore> {
        &self.0.in_flight
    }

    /// Writes of many resources that may yet begin.
    pub(crate) fn large_writes(&self) -> &Arc<Semaphore> {
        &self.0.large_writes
    }

    /// Parts of backups that may yet be packed: each takes as much memory as its shard.
    pub(crate) fn backups(&self) -> &Arc<Semaphore> {
        &self.0.backups
    }

    /// Configurations that may yet be applied.
    pub(crate) fn configurations(&self) -> &Arc<Semaphore> {
        &self.0.configurations
    }

    /// Dashboards are saved one after the other.
    pub(crate) fn dashboards(&self) -> &Semaphore {
        &self.0.dashboards
    }

    /// Sockets that may yet be open without having said who they are.
    pub(crate) fn greetings(&self) -> &Arc<Semaphore> {
        &self.0.greetings
    }

    /// Observations that came on streams and are worked on: they wait for each other, and not for others.
    pub(crate) fn pushes(&self) -> &Semaphore {
        &self.0.pushes
    }

    /// Connections that may yet be open, over all listeners.
    pub(crate) fn connections(&self) -> &Arc<Semaphore> {
        &self.0.connections
    }

    pub(crate) fn watches(&self) -> &Arc<Semaphore> {
        &self.0.watches
    }

    /// Streams of gRPC that may yet be open.
    pub(crate) fn streams(&self) -> &Arc<Semaphore> {
        &self.0.streams
    }

    /// What all watches share.
    pub(crate) fn recent(&self) -> &Arc<Recent> {
        &self.0.recent
    }

    /// What all who ask for the situation share.
    pub(crate) fn rooms(&self) -> &Rooms {
        &self.0.rooms
    }

    /// How far this node has applied: the revision of answers that read no resource.
    pub(crate) fn own_revision(&self) -> Revision {
        let shards = self.shards();
        shards.shard_ids().map(|shard| *shards.applied(shard).borrow()).max().unwrap_or_default()
    }
}
