//! What other crates see of this one: all shards of the cluster, asked at any node.
//!
//! Invariant: nothing is decided here. Each method hands its question to the layer that answers it. What it returns is
//! boxed, so that consensus is compiled in this crate, and not again in each one that waits for it.

mod access;
mod author;
mod backup;
mod book;
mod changes;
mod documents;
mod journal;
mod leads;
mod nodes;
mod resources;
mod sinks;
mod sources;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use model::{NodeId, ResourceId, ShardId, WallTime, event::ClusterIdentity};

use crate::{
    base::{clock::Clock, error::OpenError, name::GroupName, stalls::Stalls},
    fleet::Fleet,
    node::{Groups, Options, query::ShardStatus},
    store::room::DiskRoom,
};

pub use author::Author;

/// The handle on all groups of this node. Clones share it.
#[derive(Clone)]
pub struct Shards {
    fleet: Arc<Fleet>,
}

impl Shards {
    /// Opens the data directory. In a fresh one a cluster of one is founded, unless the node
    /// joins another. Waits until every group leads of which this node is the only voter.
    ///
    /// # Errors
    /// Says what is wrong with the directory and what to do about it.
    pub fn open(options: Options) -> BoxFuture<'static, Result<Self, OpenError>> {
        Box::pin(async move { Ok(Self { fleet: Arc::new(Fleet::open(options).await?) }) })
    }

    /// Lets what is in flight land, makes it durable, and stops.
    pub fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.groups().close())
    }

    /// Which cluster this is.
    #[must_use]
    pub fn cluster(&self) -> &ClusterIdentity {
        self.groups().cluster()
    }

    /// Which node this is.
    #[must_use]
    pub fn node_id(&self) -> NodeId {
        self.groups().node_id()
    }

    /// How many shards the cluster has.
    #[must_use]
    pub fn shard_count(&self) -> u32 {
        self.groups().shard_count()
    }

    /// All shards, in order.
    pub fn shard_ids(&self) -> impl Iterator<Item = ShardId> + use<> {
        self.groups().shard_ids()
    }

    /// The shard that holds a resource.
    #[must_use]
    pub fn shard_of(&self, id: &ResourceId) -> ShardId {
        self.groups().shard_of(id)
    }

    /// The node's wall clock.
    #[must_use]
    pub fn now(&self) -> WallTime {
        self.groups().now()
    }

    /// The node's clocks.
    #[must_use]
    pub fn clock(&self) -> &Arc<dyn Clock> {
        self.groups().clock()
    }

    /// Every shard, as this node sees it.
    #[must_use]
    pub fn status(&self) -> Vec<ShardStatus> {
        self.groups().status()
    }

    /// Whether at least one shard has a leader that this node can reach (SEMANTICS 16).
    #[must_use]
    pub fn is_led(&self) -> bool {
        self.groups().is_led()
    }

    /// The groups of which this node lacks something that was committed when it started; none once it was level.
    #[must_use]
    pub fn behind(&self) -> Vec<GroupName> {
        self.groups().behind()
    }

    /// The room on the data directory's file system; none for a node in memory.
    #[must_use]
    pub fn disk_room(&self) -> Option<DiskRoom> {
        self.groups().disk_room()
    }

    /// Whether the disk has made nothing durable for so long that other nodes are to lead.
    #[must_use]
    pub fn disk_hangs(&self) -> bool {
        self.groups().workers.sync.hangs()
    }

    /// The time in which this process could not run.
    #[must_use]
    pub fn stalls(&self) -> Stalls {
        self.groups().slowdown().stalls().clone()
    }

    /// The severity of this node's CPU shortage, from 1 (none) to 16 (SEMANTICS 25).
    #[must_use]
    pub fn cpu_slowdown(&self) -> f64 {
        f64::from(self.groups().slowdown().cpu().percent()) / 100.0
    }

    /// How many fsyncs there were, and how long they took together.
    #[must_use]
    pub fn sync_stats(&self) -> (u64, Duration) {
        self.groups().workers.sync.stats().read()
    }

    /// Has what was shown of this node's host while its disk was full become an event, once there is room again.
    /// Runs until the node closes.
    pub fn tell_trouble(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.groups().tell_trouble())
    }

    /// Raises the rules of the groups that this node leads, as soon as all nodes of the cluster know them. Ends when
    /// nothing is left to raise, or the node closes.
    pub fn raise_rules(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.fleet.raise_rules())
    }

    pub(crate) fn groups(&self) -> &Groups {
        &self.fleet.groups
    }
}
