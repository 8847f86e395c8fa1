//! The discovery source interface. A source discovers and watches the resources of one API and reports their state.
//!
//! Sources are polled and push no state: the feeder looks up a resource after a change notification, and writes only
//! what differs from the shards. A burst of changes therefore costs one lookup per resource, and a restarted source
//! repeats nothing.
//!
//! Invariant: a source reports a resource as gone only after a complete list that does not contain it.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use model::{
    Resource, ResourceId, ResourceSpec,
    change::ResourceChange,
    cost,
    details::Details,
    kind::{Key, ValueType},
    lifecycle::ReceivedMessage,
    observation::SourceObservation,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The label that links a cloud machine with what runs on it: the Kubernetes provider id, in lower case.
pub const PROVIDER_ID: &str = "provider_id";

/// The key of the kinds that a team can declare. The upper bound is the capacity of a shard.
pub const MAX_RESOURCES: Key = Key::new(
    "max_resources",
    ValueType::Integer(1, 1_000_000),
    "The maximum number of resources. A team with a quota must set it, and it counts towards that quota.",
);

/// Returns a source's value of [`MAX_RESOURCES`].
#[must_use]
pub fn max_resources(source: &ResourceSpec) -> Option<usize> {
    usize::try_from(source.check.document()[MAX_RESOURCES.name].as_u64()?).ok()
}

/// Discovers and watches the resources of one API.
pub trait Source: Send + Sync + 'static {
    /// Watches the API for as long as the future is polled, and notifies `listener` of possible changes. Retries on
    /// errors and never returns.
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()>;

    /// Returns the current state of a resource. It is called often, so it must read only memory.
    fn lookup(&self, id: &ResourceId) -> ResourceLookup;

    /// Returns the source's feeds, such as one per object kind. Every resource whose health the source reports belongs
    /// to one feed.
    fn feeds(&self) -> Vec<Feed>;

    /// Passes in the resources that previous runs left in one shard. Called once per shard and start, before or during
    /// `watch`.
    fn inherit(&self, rows: &[Arc<Resource>]) {
        let _ = rows;
    }

    /// Passes in a spec that a shard has just stored, so that a source that caches specs can drop its own copy.
    fn share_spec(&self, spec: &Arc<ResourceSpec>) {
        let _ = spec;
    }

    /// Switches to dry-run mode: billable API calls are skipped, and only their cost is reported.
    fn enable_dry_run(&self) {}

    /// Starts to record the API's responses, redacted, for a bug report. Called before `watch`.
    fn record_responses(&self) {}

    /// Returns the recorded responses; `None` if the source records none.
    fn recorded_responses(&self) -> Option<Value> {
        None
    }

    /// Lets a source that polls many targets ask other nodes before it reports one as down. Called before `watch`.
    fn confirm_with(&self, peers: Arc<dyn Confirmation>) {
        let _ = peers;
    }

    /// Returns true if one of the source's targets responds to this node. It serves the [`Confirmation`] of another
    /// node, so the source is not running.
    fn reaches<'a>(&'a self, target: &'a str) -> BoxFuture<'a, bool> {
        let _ = target;
        Box::pin(std::future::ready(false))
    }

    /// Returns the details of a discovered resource from memory. The source's kind must declare `HAS_DETAILS`.
    fn object_details(&self, id: &ResourceId) -> Option<Details> {
        let _ = id;
        None
    }

    /// Runs a cost query, if the source has cost data. This may be CPU-intensive.
    fn cost(&self, query: &cost::CostQuery) -> Option<cost::CostReport> {
        let _ = query;
        None
    }
}

/// The metric of a source that counts the targets which only other nodes reach.
pub const REACHED_ELSEWHERE: &str = "targets_reached_elsewhere";

/// The other nodes that could run a source.
pub trait Confirmation: Send + Sync {
    /// Calls [`Source::reaches`] on them.
    fn confirm<'a>(&'a self, target: &'a str) -> BoxFuture<'a, Confirmed>;
}

/// The result of a [`Confirmation`], with a note that names the nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Confirmed {
    /// Another node reaches the target.
    Reached(String),
    /// None of the nodes that responded reaches it.
    Unreachable(String),
    /// No other node responded.
    NotAsked,
}

/// Receives change notifications from a source.
pub trait Listener: Send + Sync {
    /// A resource may have been added, changed or removed. It is looked up soon; repeated notifications are coalesced.
    fn changed(&self, id: ResourceId);

    /// A feed has failed or recovered.
    fn feed_changed(&self);

    /// Returns the store of this run; `None` if nothing is stored, as in a dry run.
    fn store(&self) -> Option<&dyn SourceStore> {
        None
    }
}

/// The replicated state of a source that follows a log of changes, and so cannot list its resources again. An error
/// leaves the outcome unknown, and the source must start over with [`Self::load`].
pub trait SourceStore: Send + Sync {
    /// Fences off earlier runs, and ends the pauses of removed resources. Returns the last saved checkpoint, or `null`,
    /// and the ids of the source's resources.
    fn load(&self) -> BoxFuture<'_, Result<(Value, BTreeSet<ResourceId>), String>>;

    /// Returns one of the resources that [`Self::load`] has named, from the local replica.
    fn resource(&self, id: &ResourceId) -> Option<Arc<Resource>>;

    /// Waits until the shards have applied everything that was passed to [`Listener::changed`].
    fn flush(&self) -> BoxFuture<'_, ()>;

    /// Pauses a resource for a reason or, with `None`, resumes it, unless a later run has loaded the checkpoint. See
    /// [`model::pause`].
    fn set_pause<'a>(
        &'a self,
        id: &'a ResourceId,
        reason: Option<&'a str>,
    ) -> BoxFuture<'a, Result<(), String>>;

    /// Stores the changes that are not stored yet. Call it before their resources are removed, to retain their labels.
    fn record<'a>(&'a self, changes: &'a [ReportedChange]) -> BoxFuture<'a, Result<(), String>>;

    /// Publishes a change and its message as an event, if its resource exists. A retry is safe.
    fn publish<'a>(&'a self, change: &'a ReportedChange) -> BoxFuture<'a, Result<(), String>>;

    /// Replaces the checkpoint, unless a later run has loaded it.
    fn save(&self, checkpoint: Value) -> BoxFuture<'_, Result<(), String>>;
}

/// A change that a source has read from its log.
#[derive(Debug, Clone)]
pub struct ReportedChange {
    /// The same for every delivery of this change, and unique among those of its resource.
    pub key: String,
    /// The resource, which need not exist.
    pub resource_id: ResourceId,
    /// The resource's labels, if its shard may not have them yet.
    pub labels: Option<model::Labels>,
    /// The change.
    pub change: ResourceChange,
    /// The message that reports it.
    pub received: ReceivedMessage,
}

/// The state of a resource according to its source.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ResourceLookup {
    /// The resource exists.
    Present(Box<DiscoveredResource>),
    /// The resource exists and has its own check. It belongs to no feed.
    Checked(Box<ResourceSpec>),
    /// The resource is missing from a complete list.
    Gone,
    /// The state is not known; the resource is left unchanged.
    Unknown,
}

/// A resource that a source has discovered.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DiscoveredResource {
    /// The resource's spec; see [`ResourceSpec::fed`].
    pub spec: ResourceSpec,
    /// Its observed health.
    pub sighting: SourceObservation,
    /// The delay after which its state may change through time alone. The scheduled steps of its faults need no lookup.
    pub recheck_after: Option<Duration>,
    /// The remaining time for which it must exist before it becomes a resource, so that short-lived objects are
    /// ignored.
    pub settle_time: Option<Duration>,
    /// The [`PROVIDER_ID`] of the machine that it runs on. If another source has discovered that machine, this resource
    /// depends on it.
    pub machine: Option<String>,
}

/// One stream of objects that a source watches.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Feed {
    /// Its name, as in [`ResourceSpec::fed`].
    pub name: String,
    /// Its sync state.
    pub state: FeedState,
}

/// The sync state of a feed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeedState {
    /// No complete list has been received yet. Its resources are left unchanged for a while.
    Syncing,
    /// The state of all its resources is current.
    Synced,
    /// The feed has failed for this reason. Its resources are UNKNOWN, with their last known state.
    Failed(String),
}
