//! All Raft groups of this node: startup and shutdown, cross-shard queries, and the distribution of `meta`'s documents
//! to the shards.

mod catch_up;
pub(crate) mod config;
mod disk_full;
pub(crate) mod journal;
pub(crate) mod maintenance;
mod open;
mod options;
pub(crate) mod propose;
pub(crate) mod query;
pub(crate) mod restore;
mod sources;

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use model::{NodeId, ResourceId, ShardId, WallTime, event::ClusterIdentity};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::{
    base::{
        clock::Clock,
        cluster_clock::ClusterClock,
        error::{OpenError, ProposeError},
    },
    command::{BootstrapParams, Command, Reply},
    group::{
        Group, Role, Shared,
        elections::Elections,
        handover::TransferPermits,
        heartbeat::{HeartbeatTask, HeartbeatTick},
        peer::{ChunkLocks, SnapshotMemory},
        slowdown::Slowdown,
        workers::Workers,
    },
    store::{
        disk_space::{DataDirSpace, DiskMonitor, DiskSpace},
        identity::{DirectoryLock, Identity},
        watermark::WatermarkFile,
        watermark_writer::{self, WatermarkState},
    },
};

use catch_up::StartupProgress;
pub use options::{JoinAssignment, Options};

/// Interval of the warning about a group whose sole voter is not the leader yet.
const SLOW_START: Duration = Duration::from_secs(30);
/// Delay before a failed write during startup is retried.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// All Raft groups of this node.
pub(crate) struct Groups {
    identity: Identity,
    cluster: ClusterIdentity,
    pub(crate) clock: Arc<ClusterClock>,
    /// Group 0, then one per shard.
    pub(crate) all: Vec<Group>,
    _heartbeat: HeartbeatTask,
    _elections: Elections,
    _checkpoints: tokio_util::task::AbortOnDropHandle<()>,
    pub(crate) workers: Workers,
    start: StartupProgress,
    closing: AtomicBool,
    watermark_writer: watermark_writer::WatermarkWriter,
    disk_space: Option<Arc<DiskSpace>>,
    disk_monitor: DiskMonitor,
    pub(crate) data_dir: Option<PathBuf>,
    pub(crate) lock: Option<Arc<DirectoryLock>>,
}

impl Groups {
    /// Opens the data directory. An empty one bootstraps a single-node cluster, unless the node is joining. Waits until
    /// this node leads every group of which it is the sole voter.
    pub(crate) async fn open(options: Options) -> Result<Self, OpenError> {
        let lock = options.data_dir.as_deref().map(DirectoryLock::take).transpose()?.map(Arc::new);
        let gauged = open::measure_disk_space(&options)?;
        let space = gauged.as_ref().map(|(room, _)| Arc::clone(room));
        let identity = open::identify(&options)?;
        let side_file = options.data_dir.as_deref().map(WatermarkFile::new);
        let synced = watermark_writer::read(side_file.as_ref(), options.accept_data_loss)?;
        let disk = open::open_disk(&options, lock.clone()).await?;
        let workers = open::start_workers(&options, &disk)?;
        let clock = Arc::new(ClusterClock::new(Arc::clone(&options.clock)));
        let shared = Shared {
            node: identity.node_id,
            disk,
            workers: workers.clone(),
            clock: Arc::<ClusterClock>::clone(&clock),
            fatal: Arc::clone(&options.fatal),
            disk_space: space.clone(),
            transport: Arc::clone(&options.transport),
            heartbeat_tick: HeartbeatTick::default(),
            slowdown: Slowdown::start(),
            chunk_locks: ChunkLocks::default(),
            memory: SnapshotMemory::of(options.memory_limit),
            transfer_permits: TransferPermits::default(),
            bootstraps: identity.is_bootstrap_node() && (options.standalone || !identity.founded),
            purge_policy: open::purge_policy(&options),
            journal_enabled: options.journal_enabled,
        };
        let total = identity.shards + 1;
        let watermark_state = side_file.map(WatermarkState::new);
        let logs = open::open_logs(total, &synced, watermark_state.as_ref(), &shared)
            .inspect_err(|_| workers.close())?;
        // Load all groups before starting any, so that a failed start leaves no group that still writes.
        let replicas = open::load_all(total, &shared, &*options.progress).await;
        let replicas = replicas.inspect_err(|_| workers.close())?;
        let identity = open::accept_loss(identity, &options, logs.iter().zip(&replicas));
        let identity = identity.inspect_err(|_| workers.close())?;
        let opening = (0..).zip(logs).zip(replicas);
        let opening = opening.map(|((n, log), replica)| Group::open(n, log, replica, &shared));
        let groups = open::all_or_none(join_all(opening).await).await;
        let groups = groups.inspect_err(|_| workers.close())?;
        let heartbeat_task = HeartbeatTask::start(&groups, &shared);
        let elections = Elections::start(&groups);
        let checkpoints = crate::group::checkpoint::start(&groups, &shared);
        let logs = groups.iter().map(|group| group.log.clone()).collect();
        let watermark_state = watermark_writer::WatermarkWriter::start(
            watermark_state,
            logs,
            Arc::clone(&options.fatal),
        );
        let cluster = identity.cluster();
        let disk_monitor = DiskMonitor::start(gauged, Arc::clone(&shared.disk));
        let opened = Self {
            identity,
            cluster,
            start: StartupProgress::new(options.clock.wall()),
            clock,
            all: groups,
            _heartbeat: heartbeat_task,
            _elections: elections,
            _checkpoints: checkpoints,
            workers,
            closing: AtomicBool::new(false),
            watermark_writer: watermark_state,
            disk_space: space,
            disk_monitor,
            data_dir: options.data_dir.clone(),
            lock,
        };
        let bootstrapped = opened.bootstrap().await;
        if let Err(error) = bootstrapped.and_then(|()| opened.mark_bootstrapped(&options.data_dir))
        {
            opened.close().await;
            return Err(error);
        }
        info!(shards = opened.shard_count(), "{}", opened.startup_message());
        Ok(opened)
    }

    /// Returns the cluster's identity.
    pub(crate) fn cluster(&self) -> &ClusterIdentity {
        &self.cluster
    }

    /// Returns this node's id.
    pub(crate) fn node_id(&self) -> NodeId {
        self.identity.node_id
    }

    /// Returns the number of shards.
    pub(crate) fn shard_count(&self) -> u32 {
        self.identity.shards
    }

    /// All shards, in order.
    pub(crate) fn shard_ids(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..self.shard_count()).map(ShardId)
    }

    /// The shard that holds a resource.
    pub(crate) fn shard_of(&self, id: &ResourceId) -> ShardId {
        ShardId::of(id, self.shard_count())
    }

    /// The node's wall clock, or the median of all nodes' if a majority contradicts it.
    pub(crate) fn now(&self) -> WallTime {
        self.clock.wall()
    }

    /// The node's own clocks, uncorrected.
    pub(crate) fn clock(&self) -> &Arc<dyn Clock> {
        &self.clock.local
    }

    /// Returns the bytes of memory that the store uses. All groups share it.
    pub(crate) fn store_memory_usage(&self) -> u64 {
        self.meta().replica.store.disk().memory_usage()
    }

    /// Returns the disk space of the data directory, or `None` for an in-memory node.
    pub(crate) fn disk_usage(&self) -> Option<DataDirSpace> {
        self.disk_space.as_ref().map(|space| space.now())
    }

    /// Waits for in-flight proposals, makes them durable, and stops.
    pub(crate) async fn close(&self) {
        self.closing.store(true, Ordering::Relaxed);
        for group in &self.all {
            group.close().await;
        }
        let (workers, watermark_state) = (self.workers.clone(), self.watermark_writer.clone());
        let disk_monitor = self.disk_monitor.clone();
        let disk = Arc::clone(self.meta().replica.store.disk());
        let replicas: Vec<_> = self.all.iter().map(|group| Arc::clone(&group.replica)).collect();
        let applier = workers.applier.clone();
        let closed = applier.run_blocking(move || {
            disk_monitor.close();
            workers.close();
            watermark_state.close();
            // Otherwise the next start would replay the log.
            let written = replicas.iter().try_for_each(|replica| replica.write_back().map(drop));
if let Err(error) = written.and(disk.flush_applied()) {
                warn!(%error, "the state could not be flushed to disk: the next start takes longer");
            }
        });
        // A panic in these threads has already been reported.
        let _ = closed.await;
    }

    /// Returns true once [`Self::close`] has been called.
    pub(crate) fn is_closing(&self) -> bool {
        self.closing.load(Ordering::Relaxed)
    }

    pub(crate) fn slowdown(&self) -> &Slowdown {
        &self.meta().peers.slowdown
    }

    pub(crate) fn meta(&self) -> &Group {
        &self.all[0]
    }

    pub(crate) fn group(&self, shard: ShardId) -> &Group {
        &self.all[shard.0 as usize + 1]
    }

    pub(crate) fn shard_groups(&self) -> &[Group] {
        &self.all[1..]
    }

    fn startup_message(&self) -> &'static str {
        let alone = self.all.iter().all(Group::was_sole_voter);
        if alone { "all groups lead" } else { "all groups have started" }
    }

    /// Records that the groups are bootstrapped, so that it never happens twice.
    fn mark_bootstrapped(&self, data_dir: &Option<PathBuf>) -> Result<(), OpenError> {
        match data_dir {
            Some(directory) if !self.identity.founded => {
                self.identity.as_bootstrapped().write(directory)
            }
            _ => Ok(()),
        }
    }

    async fn bootstrap(&self) -> Result<(), OpenError> {
        for (number, group) in (0..).zip(&self.all) {
            if !group.was_sole_voter() {
                continue;
            }
            let failed = |detail: String| OpenError::Consensus { group: number, detail };
            let mut role = group.role();
            loop {
                match timeout(SLOW_START, role.wait_for(Role::is_leader)).await {
                    Ok(Ok(_)) => break,
                    Ok(Err(_)) => return Err(failed("its task has stopped".to_owned())),
                    Err(_) => warn!(
                        group = number,
                        "the start is slow: this group has no leader yet; check the node's CPU and disk"
                    ),
                }
            }
            if group.replica.state.read().head.cluster.is_some() {
                continue;
            }
            let params =
                BootstrapParams { cluster: self.cluster.clone(), shards: self.shard_count() };
            let reply = propose_with_retry(group, Command::Bootstrap(params)).await;
            match reply.map_err(|e| failed(e.to_string()))? {
                Reply::Done => {}
                other => {
                    return Err(failed(format!(
                        "unexpected reply to the bootstrap command: {other:?}"
                    )));
                }
            }
            // A new cluster has no older nodes, so it starts with the current rules version.
            let rules = Command::RaiseRules(model::health::RULES);
            propose_with_retry(group, rules).await.map_err(|e| failed(e.to_string()))?;
        }
        Ok(())
    }
}

/// Proposes an idempotent command until it is applied, or fails for a reason that waiting does not fix.
async fn propose_with_retry(group: &Group, command: Command) -> Result<Reply, ProposeError> {
    loop {
        match group.propose(command.clone().into()).await {
            Err(error) if error.is_transient() => {
                warn!(group = group.number(), "bootstrapping timed out; retrying");
                sleep(RETRY_DELAY).await;
            }
            result => return result.map(|response| response.reply),
        }
    }
}
