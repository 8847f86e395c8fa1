//! One Raft group on this node: its log, replica and proposal batcher.

pub(crate) mod applier;
pub(crate) mod batcher;
pub(crate) mod checkpoint;
pub(crate) mod elections;
mod freshness;
pub(crate) mod handover;
pub(crate) mod heartbeat;
mod heartbeat_gate;
pub(crate) mod machine;
pub(crate) mod members;
pub(crate) mod peer;
mod quiescence;
pub(crate) mod renewal;
pub(crate) mod report;
pub(crate) mod slowdown;
pub(crate) mod workers;

use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures_util::FutureExt;
use model::{Millis, NodeId, ShardId, ShardTime, Term};
use openraft::{Config, LinearizerOption, SnapshotPolicy, impls::BasicNode};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::JoinHandle,
};

use crate::{
    base::{
        clock::Clock,
        error::{OpenError, ProposeError},
        timing::{LEASE, MAX_SLOWDOWN, millis},
    },
    command::Envelope,
    store::{
        disk::{Disk, Fatal},
        disk_space::DiskSpace,
        log::LogStore,
    },
};
use batcher::{Batcher, Committed, Pending};
use elections::ElectionTimer;
use handover::{HandOver, TransferPermits};
use heartbeat::HeartbeatTick;
use heartbeat_gate::HeartbeatGate;
use machine::{Machine, Raft, Replica};
use peer::{
    ChunkLocks, LeaderContact, PeerTransport, Peers, RejectionLog, SnapshotMemory, SnapshotReceiver,
};
use renewal::Renewals;
use slowdown::Slowdown;
use workers::Workers;

/// Capacity of the proposal queue. Beyond it, proposals fail as overloaded.
const QUEUE_CAPACITY: usize = 16_384;

/// This node's role in a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// This node is a follower, or the group has no leader.
    Follower {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// This node is the leader and has opened its term.
    Leader(Leadership),
}

impl Role {
    /// Returns true if this node is the leader.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        matches!(self, Self::Leader(_))
    }
}

/// A Raft term in which this node is leader, and the mapping from its boot clock to the shard's replicated clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leadership {
    /// The fencing token.
    pub term: Term,
    /// The start of the term, in shard time.
    pub began: ShardTime,
    /// The boot clock at that moment.
    pub(crate) base: u64,
}

impl Leadership {
    /// Converts a reading of this node's boot clock to shard time.
    #[must_use]
    pub fn shard_time(&self, boot_millis: u64) -> ShardTime {
        self.began.plus(Millis(boot_millis.saturating_sub(self.base)))
    }
}

/// One Raft group on this node.
pub(crate) struct Group {
    pub(crate) shard: ShardId,
    pub(crate) replica: Arc<Replica>,
    pub(crate) log: LogStore,
    pub(crate) raft: Raft,
    pub(crate) peers: Peers,
    pub(crate) handover: HandOver,
    pub(crate) transfer_permits: TransferPermits,
    pub(crate) workers: Workers,
    pub(crate) gate: HeartbeatGate,
    renewals: Renewals,
    /// The snapshot being received from the leader.
    pub(crate) snapshot_receiver: SnapshotReceiver,
    /// Tracks leader contact and votes, to time elections.
    pub(crate) election_timer: ElectionTimer,
    pub(crate) contact: parking_lot::Mutex<LeaderContact>,
    was_sole_voter: bool,
    pub(crate) disk_space: Option<Arc<DiskSpace>>,
    role: watch::Receiver<Role>,
    inbox: parking_lot::Mutex<Option<mpsc::Sender<Pending>>>,
    batcher: parking_lot::Mutex<Option<JoinHandle<()>>>,
}

/// The policy for purging a group's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PurgePolicy {
    /// Number of entries between snapshots.
    pub(crate) snapshot_after: u64,
    /// Number of entries retained behind a snapshot, for slightly lagging replicas.
    pub(crate) retained: u64,
}

impl PurgePolicy {
    pub(crate) const DEFAULT: Self = Self { snapshot_after: 20_000, retained: 2_000 };
}

/// Components shared by all groups of a node.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) node: NodeId,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) workers: Workers,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) fatal: Fatal,
    pub(crate) disk_space: Option<Arc<DiskSpace>>,
    pub(crate) transport: Arc<dyn PeerTransport>,
    pub(crate) heartbeat_tick: HeartbeatTick,
    pub(crate) slowdown: Slowdown,
    pub(crate) chunk_locks: ChunkLocks,
    pub(crate) memory: SnapshotMemory,
    pub(crate) transfer_permits: TransferPermits,
    /// If true, a group without members is initialised with this node as its sole voter instead of waiting to be added.
    pub(crate) bootstraps: bool,
    pub(crate) purge_policy: PurgePolicy,
    pub(crate) journal_enabled: bool,
}

impl Shared {
    /// Builds a group's network factory.
    fn peers(&self, group: u64, heartbeat_gate: &HeartbeatGate, replica: &Replica) -> Peers {
        let transport = Arc::clone(&self.transport);
        let (heartbeat_tick, chunk_locks) = (self.heartbeat_tick.clone(), self.chunk_locks.clone());
        let (sending, heartbeat_gate) =
            (replica.outgoing_snapshots.clone(), heartbeat_gate.clone());
        let (rejections, slowdown) = (RejectionLog::default(), self.slowdown.clone());
        Peers {
            group,
            transport,
            heartbeat_tick,
            chunk_locks,
            sending,
            gate: heartbeat_gate,
            rejections,
            slowdown,
        }
    }
}

impl Group {
    /// Starts a group and its batcher. A sole voter is elected immediately.
    pub(crate) async fn open(
        group: u64,
        log: LogStore,
        replica: Arc<Replica>,
        shared: &Shared,
    ) -> Result<Self, OpenError> {
        let heartbeat_gate = HeartbeatGate::default();
        let peers = shared.peers(group, &heartbeat_gate, &replica);
        let (raft, was_sole_voter) =
            start(peers.clone(), shared, log.clone(), Arc::clone(&replica)).await?;
        let shard = ShardId(u32::try_from(group.saturating_sub(1)).unwrap_or(u32::MAX));
        let (role, role_seen) = watch::channel(Role::Follower { leader: None });
        let (inbox, pending) = mpsc::channel(QUEUE_CAPACITY);
        let handover = HandOver::default();
        let renewals = Renewals::default();
        let batcher = Batcher {
            shard,
            node: shared.node,
            raft: raft.clone(),
            replica: Arc::clone(&replica),
            log: log.clone(),
            clock: Arc::clone(&shared.clock),
            inbox: pending,
            disk_space: shared.disk_space.clone(),
            fatal: Arc::clone(&shared.fatal),
            consensus: raft.server_metrics(),
            role,
            gate: heartbeat_gate.clone(),
            renewals: renewals.clone(),
            slowdown: shared.slowdown.clone(),
            paused: handover.paused(),
            was_disk_full: false,
        };
        let batcher = tokio::spawn(async move {
            let fatal = Arc::clone(&batcher.fatal);
            // A restart is not safe, because the outcome of the entries in flight is unknown.
            if AssertUnwindSafe(batcher.run()).catch_unwind().await.is_err() {
                fatal("the batcher of proposals panicked");
            }
        });
        Ok(Self {
            shard,
            replica,
            log,
            peers,
            handover,
            transfer_permits: shared.transfer_permits.clone(),
            workers: shared.workers.clone(),
            gate: heartbeat_gate,
            renewals,
            snapshot_receiver: SnapshotReceiver::new(shared.memory.clone()),
            election_timer: ElectionTimer::new(
                shared.slowdown.clone(),
                Arc::clone(&shared.transport),
            ),
            contact: parking_lot::Mutex::default(),
            was_sole_voter,
            raft,
            disk_space: shared.disk_space.clone(),
            role: role_seen,
            inbox: parking_lot::Mutex::new(Some(inbox)),
            batcher: parking_lot::Mutex::new(Some(batcher)),
        })
    }

    /// Returns true if this node was the group's sole voter when it was opened.
    pub(crate) fn was_sole_voter(&self) -> bool {
        self.was_sole_voter
    }

    /// Stretches a timeout by the slowdown of this node or of the leader, whichever is larger.
    pub(crate) fn scale(&self, base: Duration) -> Duration {
        self.election_timer.factor().scale(base)
    }

    pub(crate) fn role(&self) -> watch::Receiver<Role> {
        self.role.clone()
    }

    /// Returns this node's current role.
    pub(crate) fn role_now(&self) -> Role {
        *self.role.borrow()
    }

    /// Checks that all nodes support a rules version, because a node crashes on a log entry that it cannot decode.
    pub(crate) fn require_rules(&self, needed: u32) -> Result<(), ProposeError> {
        let state = self.replica.state.read();
        if state.head.rules_version >= needed {
            Ok(())
        } else if state.head.cluster.is_none() {
            // This node has just joined, and learns the version with its replica.
            Err(ProposeError::NotLeader { shard: self.shard, leader: None })
        } else {
            Err(ProposeError::OlderNodes(self.shard))
        }
    }

    /// Removes what an older node of the group could not read.
    fn readable(&self, mut envelope: Envelope) -> Envelope {
        envelope.command.for_rules(self.replica.state.read().head.rules_version);
        envelope
    }

    pub(crate) async fn propose(&self, envelope: Envelope) -> Result<Committed, ProposeError> {
        let envelope = self.readable(envelope);
        if let Some(rejection) = self.disk_space.as_ref().and_then(|space| space.rejection()) {
            return Err(rejection);
        }
        let (reply_tx, reply_rx) = oneshot::channel();
        let inbox = self.inbox.lock().clone();
        let Some(inbox) = inbox else { return Err(ProposeError::Stopping(self.shard)) };
        let size = envelope.size();
        inbox.try_send(Pending { envelope, size, reply_tx }).map_err(
            |rejected| match rejected {
                mpsc::error::TrySendError::Full(_) => ProposeError::Overloaded(self.shard),
                mpsc::error::TrySendError::Closed(_) => ProposeError::Stopping(self.shard),
            },
        )?;
        drop(inbox);
        reply_rx.await.unwrap_or(Err(ProposeError::Unknown(self.shard)))
    }

    /// Waits for in-flight proposals, then stops consensus.
    pub(crate) async fn close(&self) {
        self.inbox.lock().take();
        let batcher = self.batcher.lock().take();
        if let Some(batcher) = batcher {
            // A panic in the task has already been reported.
            let _ = batcher.await;
        }
        let _ = self.raft.shutdown().await;
    }
}

/// Loads a group's applied state, verifying every record.
pub(crate) async fn load(group: u64, shared: &Shared) -> Result<Arc<Replica>, OpenError> {
    let (disk, fatal) = (Arc::clone(&shared.disk), Arc::clone(&shared.fatal));
    let loaded =
        shared.workers.applier.run_blocking(move || Replica::load(group, disk, fatal)).await;
    let replica = loaded.flatten().map_err(|error| OpenError::Corrupt(error.to_string()))?;
    replica.state.write().journal_enabled = shared.journal_enabled;
    Ok(replica)
}

async fn start(
    peers: Peers,
    shared: &Shared,
    log: LogStore,
    replica: Arc<Replica>,
) -> Result<(Raft, bool), OpenError> {
    let group = peers.group;
    let failed = |detail: String| OpenError::Consensus { group, detail };
    let node = shared.node.0;
    let config =
        Arc::new(config(group, shared.purge_policy).validate().map_err(|e| failed(e.to_string()))?);
    let (machine, starting) = Machine::starting(replica, shared.workers.applier.clone());
    let raft = openraft::Raft::new(node, config, peers, log, machine).await;
    starting.finish();
    let raft = Raft::new(raft.map_err(|e| failed(e.to_string()))?);
    let voters = raft.with_raft_state(|state| {
        state.membership_state.effective().voter_ids().collect::<Vec<u64>>()
    });
    let voters = voters.await.map_err(|e| failed(e.to_string()))?;
    let mut alone = voters == [node];
    if alone {
        // The only voter need not wait for an election timeout.
        raft.trigger().elect(false).await.map_err(|e| failed(e.to_string()))?;
    } else if voters.is_empty() && shared.bootstraps {
        let members = std::collections::BTreeMap::from([(node, BasicNode::default())]);
        raft.initialize(members).await.map_err(|e| failed(e.to_string()))?;
        alone = true;
    }
    Ok((raft, alone))
}

/// Confirms leadership with a round of heartbeats, and gives up after one lease.
fn read_index(slowdown: &Slowdown) -> LinearizerOption {
    LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(slowdown.scale(LEASE))
}

/// openraft (0.10.2) cannot change its timing at run time. It starts elections after its election timeout, and rejects
/// writes when no quorum has responded for `election_timeout_max`. So these lie beyond our longest lease, and
/// [`heartbeat`], [`elections`] and [`peer`] enforce the timing of SEMANTICS 25.
fn config(group: u64, purge_policy: PurgePolicy) -> Config {
    let longest = millis(LEASE * MAX_SLOWDOWN);
    Config {
        cluster_name: format!("group-{group}"),
        heartbeat_interval: longest,
        enable_heartbeat: false,
        election_timeout_min: longest + millis(LEASE),
        election_timeout_max: 2 * longest,
        install_snapshot_timeout: 60_000,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(purge_policy.snapshot_after),
        max_in_snapshot_log_to_keep: purge_policy.retained,
        enable_leader_restore: Some(false),
        enable_pre_vote: Some(true),
        // Statistics that nothing reads, which would take 2.4 MiB for 17 groups.
        log_stage_capacity: Some(1),
        // Resend entries to a replica that lost the end of its log. By default openraft would shut down the leader's
        // group.
        allow_log_reversion: Some(true),
        ..Config::default()
    }
}
