//! The crate's public interface: access to all shards of the cluster from any node.
//!
//! Invariant: apart from `adjustments`, `meta_leader`, `local_copy`, `indexes`, `machines`, `teams`, `window_views` and
//! `sealed`, each method delegates to a lower layer.
//! The futures are boxed, so that consensus is compiled once in this crate instead of in every caller's.

mod access;
mod adjustments;
mod audited;
mod backup;
mod changes;
mod declared_windows;
mod documents;
mod indexes;
mod jobs;
mod journal;
mod kv;
mod leadership;
mod local_copy;
mod machines;
mod meta_leader;
mod nodes;
mod peer_call;
mod resources;
mod sealed;
mod sinks;
mod sources;
mod teams;
#[cfg(test)]
mod tests;
mod window_views;

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::future::BoxFuture;
use model::{NodeId, ResourceId, ShardId, ShardTime, WallTime, event::ClusterIdentity};
use parking_lot::Mutex;

use crate::{
    base::{clock::Clock, error::OpenError, name::GroupName, opaque::Opaque, stalls::Stalls},
    cluster::ClusterManager,
    groups::{Groups, Options, query::ShardStatus},
    store::disk_space::DataDirSpace,
};

pub use access::ExpireAuditError;
pub use audited::AuditedWriter;
pub use declared_windows::ConfiguredWindow;
pub use indexes::KvWrites;
pub use peer_call::PeerCall;
pub use window_views::ViewTracker;

/// The handle on all groups of this node. Clones share it.
#[derive(Clone)]
pub struct Shards {
    manager: Opaque<Arc<ClusterManager>>,
    copy: Arc<Mutex<Option<local_copy::LocalCopy>>>,
    indexes: Arc<indexes::Indexes>,
    unseal: Arc<OnceLock<sealed::Unseal>>,
}

impl Shards {
    /// Opens the data directory. An empty one bootstraps a single-node cluster, unless the node is joining. Waits until
    /// this node leads every group of which it is the sole voter.
    ///
    /// # Errors
    /// The directory cannot be used. The message names the remedy.
    pub fn open(options: Options) -> BoxFuture<'static, Result<Self, OpenError>> {
        Box::pin(async move {
            let manager = Arc::new(ClusterManager::open(options).await?);
            Ok(Self {
                manager: Opaque::new(manager),
                copy: Arc::default(),
                indexes: Arc::default(),
                unseal: Arc::default(),
            })
        })
    }

    /// Waits for in-flight proposals, makes them durable, and stops.
    pub fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.groups().close())
    }

    /// Closes, and waits until the data directory can be opened again, which is when all clones have been dropped.
    pub async fn close_and_unlock(self) {
        self.close().await;
        let released = self.groups().lock.as_ref().map(|lock| lock.released.clone());
        drop(self);
        if let Some(released) = released {
            released.cancelled().await;
        }
    }

    /// Returns the cluster's identity.
    #[must_use]
    pub fn cluster(&self) -> &ClusterIdentity {
        self.groups().cluster()
    }

    /// Returns this node's id.
    #[must_use]
    pub fn node_id(&self) -> NodeId {
        self.groups().node_id()
    }

    /// Returns the number of shards.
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

    /// The node's wall clock, or the median of all nodes' if a majority contradicts it.
    #[must_use]
    pub fn now(&self) -> WallTime {
        self.groups().now()
    }

    /// The time by which data may be deleted: the wall clock, without a jump ahead that may still be corrected
    /// (SEMANTICS 1). `None` until the cluster has accepted a wall clock.
    #[must_use]
    pub fn confirmed_now(&self) -> Option<WallTime> {
        let clock = &self.groups().meta().replica.state.read().head.clock;
        clock.is_set.then(|| clock.wall.min(self.now()))
    }

    /// The time that `meta` would have if it committed an entry now.
    #[must_use]
    pub fn estimated_meta_time(&self) -> ShardTime {
        let head = &self.groups().meta().replica.state.read().head;
        head.time.plus(self.now().since(head.wall))
    }

    /// The node's own clocks, uncorrected.
    #[must_use]
    pub fn clock(&self) -> &Arc<dyn Clock> {
        self.groups().clock()
    }

    /// The clock of [`Self::now`]. Unlike a clone of `Shards`, it does not keep the store open.
    #[must_use]
    pub fn cluster_clock(&self) -> Arc<dyn Clock> {
        Arc::clone(&self.groups().clock) as Arc<dyn Clock>
    }

    /// Sets the wall clocks of the other nodes, each minus this node's [`Clock::boot_millis`] at the same moment.
    pub fn set_peer_clocks(&self, offsets: Vec<i64>) {
        self.groups().clock.set_peers(offsets);
    }

    /// Returns the milliseconds by which this node's clock is ahead, if it is off.
    #[must_use]
    pub fn clock_skew(&self) -> Option<i64> {
        self.groups().clock.skew()
    }

    /// Returns the status of every shard on this node.
    #[must_use]
    pub fn status(&self) -> Vec<ShardStatus> {
        self.groups().status()
    }

    /// Returns true if this node can reach the leader of at least one shard (SEMANTICS 16).
    #[must_use]
    pub fn has_any_leader(&self) -> bool {
        self.groups().has_any_leader()
    }

    /// Returns the groups that are still catching up since this node started. Always empty once it has caught up.
    #[must_use]
    pub fn behind(&self) -> Vec<GroupName> {
        self.groups().behind()
    }

    /// Returns the disk space of the data directory, or `None` for an in-memory node.
    #[must_use]
    pub fn disk_usage(&self) -> Option<DataDirSpace> {
        self.groups().disk_usage()
    }

    /// Returns true if an fsync has been pending for so long that other nodes should take over leadership.
    #[must_use]
    pub fn is_disk_stalled(&self) -> bool {
        self.groups().workers.sync.is_stalled()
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

    /// Returns the bytes of memory in RocksDB's memtables, block cache and table readers; 0 for an in-memory node.
    #[must_use]
    pub fn store_memory_usage(&self) -> u64 {
        self.groups().store_memory_usage()
    }

    /// Returns the number of fsyncs and their total duration.
    #[must_use]
    pub fn sync_stats(&self) -> (u64, Duration) {
        self.groups().workers.sync.stats().read()
    }

    /// Publishes an event for each period in which this node's disk was full, once there is space again. Runs until the
    /// node closes.
    pub fn record_disk_full_periods(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.groups().record_disk_full_periods())
    }

    /// Raises the rules version of the groups that this node leads once all nodes support it. Returns when all groups
    /// are current or the node closes.
    pub fn raise_rules(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.manager.raise_rules())
    }

    pub(crate) fn groups(&self) -> &Groups {
        &self.manager.groups
    }

    #[cfg(test)]
    pub(crate) fn manager(&self) -> &ClusterManager {
        &self.manager
    }
}
