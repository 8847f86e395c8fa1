//! All Raft groups of this node: startup and shutdown, cross-shard queries, and the distribution of `meta`'s documents
//! to the shards.

pub(crate) mod config;
pub(crate) mod journal;
mod level;
pub(crate) mod maintain;
mod open;
mod options;
pub(crate) mod propose;
pub(crate) mod query;
pub(crate) mod restore;
mod sources;
mod stall;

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
        error::{OpenError, ProposeError},
    },
    command::{Command, Founding, Reply},
    group::{
        Group, Role, Shared,
        beat::{Beat, Beats},
        elections::Elections,
        handover::Turns,
        peer::{Memory, Pieces},
        slowdown::Slowdown,
        workers::Workers,
    },
    store::{
        identity::{DirectoryLock, Identity},
        marks::{self, Marks},
        room::{DiskRoom, Room, Watch},
        watermark::WatermarkFile,
    },
};

use level::Start;
pub use options::{Joins, Options};

/// Interval of the warning about a group whose sole voter is not the leader yet.
const SLOW_START: Duration = Duration::from_secs(30);
/// Delay before a failed write during startup is retried.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// All Raft groups of this node.
pub(crate) struct Groups {
    identity: Identity,
    cluster: ClusterIdentity,
    clock: Arc<dyn Clock>,
    /// Group 0, then one per shard.
    pub(crate) all: Vec<Group>,
    _beat: Beat,
    _elections: Elections,
    pub(crate) workers: Workers,
    start: Start,
    closing: AtomicBool,
    marks: marks::Keeper,
    room: Option<Arc<Room>>,
    room_watch: Watch,
    _lock: Option<DirectoryLock>,
}

impl Groups {
    /// Opens the data directory. An empty one bootstraps a single-node cluster, unless the node is joining. Waits until
    /// this node leads every group of which it is the sole voter.
    pub(crate) async fn open(options: Options) -> Result<Self, OpenError> {
        let lock = options.data_dir.as_deref().map(DirectoryLock::take).transpose()?;
        let gauged = open::find_room(&options)?;
        let room = gauged.as_ref().map(|(room, _)| Arc::clone(room));
        let identity = open::identify(&options)?;
        let side_file = options.data_dir.as_deref().map(WatermarkFile::new);
        let synced = marks::read(side_file.as_ref(), options.accept_data_loss)?;
        let disk = open::open_disk(&options).await?;
        let workers = open::start_workers(&options, &disk)?;
        let shared = Shared {
            node: identity.node_id,
            disk,
            workers: workers.clone(),
            clock: Arc::clone(&options.clock),
            fatal: Arc::clone(&options.fatal),
            room: room.clone(),
            transport: Arc::clone(&options.transport),
            beats: Beats::default(),
            slowdown: Slowdown::start(),
            pieces: Pieces::default(),
            memory: Memory::of(options.memory_limit),
            turns: Turns::default(),
            founds: identity.is_founder() && (options.alone || !identity.founded),
            shortening: open::shortening(&options),
            keeps_journal: options.keeps_journal,
        };
        let total = identity.shards + 1;
        let marks = side_file.map(Marks::new);
        let logs = open::open_logs(total, &synced, marks.as_ref(), &shared)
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
        let beat = Beat::start(&groups, &shared);
        let elections = Elections::start(&groups);
        let logs = groups.iter().map(|group| group.log.clone()).collect();
        let marks = marks::Keeper::start(marks, logs, Arc::clone(&options.fatal));
        let cluster = identity.cluster();
        let room_watch = Watch::start(gauged, Arc::clone(&shared.disk));
        let opened = Self {
            identity,
            cluster,
            start: Start::new(options.clock.wall()),
            clock: options.clock,
            all: groups,
            _beat: beat,
            _elections: elections,
            workers,
            closing: AtomicBool::new(false),
            marks,
            room,
            room_watch,
            _lock: lock,
        };
        let founded = opened.found().await;
        if let Err(error) = founded.and_then(|()| opened.note_founded(&options.data_dir)) {
            opened.close().await;
            return Err(error);
        }
        info!(shards = opened.shard_count(), "{}", opened.how_it_runs());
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

    /// The node's wall clock.
    pub(crate) fn now(&self) -> WallTime {
        self.clock.wall()
    }

    /// The node's clocks.
    pub(crate) fn clock(&self) -> &Arc<dyn Clock> {
        &self.clock
    }

    /// Returns the disk space of the data directory, or `None` for an in-memory node.
    pub(crate) fn disk_room(&self) -> Option<DiskRoom> {
        self.room.as_ref().map(|room| room.now())
    }

    /// Waits for in-flight proposals, makes them durable, and stops.
    pub(crate) async fn close(&self) {
        self.closing.store(true, Ordering::Relaxed);
        for group in &self.all {
            group.close().await;
        }
        let (workers, marks) = (self.workers.clone(), self.marks.clone());
        let room_watch = self.room_watch.clone();
        let disk = Arc::clone(&self.meta().replica.disk);
        let beside = workers.applier.clone();
        let closed = beside.beside(move || {
            room_watch.close();
            workers.close();
            marks.close();
            // Otherwise the next start would replay the log.
            if let Err(error) = disk.flush_applied() {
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

    fn how_it_runs(&self) -> &'static str {
        let alone = self.all.iter().all(Group::was_alone);
        if alone { "all groups lead" } else { "all groups have started" }
    }

    /// Records that the groups are bootstrapped, so that it never happens twice.
    fn note_founded(&self, data_dir: &Option<PathBuf>) -> Result<(), OpenError> {
        match data_dir {
            Some(directory) if !self.identity.founded => {
                self.identity.once_founded().write(directory)
            }
            _ => Ok(()),
        }
    }

    async fn found(&self) -> Result<(), OpenError> {
        for (number, group) in (0..).zip(&self.all) {
            if !group.was_alone() {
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
            let founding = Founding { cluster: self.cluster.clone(), shards: self.shard_count() };
            let reply = propose_with_retry(group, Command::Found(founding)).await;
            match reply.map_err(|e| failed(e.to_string()))? {
                Reply::Done => {}
                other => return Err(failed(format!("unexpected reply to the bootstrap command: {other:?}"))),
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
            result => return result.map(|answer| answer.reply),
        }
    }
}
