//! One task per group that batches the proposals of many callers into few log entries.
//!
//! There is no batching timer. While an entry of writes is in flight, new proposals wait for the next entry. An idle
//! group therefore responds immediately, and a busy one shares entries and fsyncs.
//!
//! Invariant: a term's first entry contains only `TermStarted`, and is committed before any other entry of that term
//! (SEMANTICS 1).

mod in_flight;
mod packing;

use std::{sync::Arc, time::Duration};

use futures_util::future::{FutureExt, ready};
use model::{Millis, NodeId, Revision, ShardId, ShardTime, Term, fault::FAULT_RULES};
use openraft::{
    ServerState, errors::ClientWriteError, impls::ProgressResponder, metrics::RaftServerMetrics,
    type_config::async_runtime::watch::WatchReceiver,
};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::{Instant, MissedTickBehavior, interval, sleep},
};
use tracing::{debug, warn};

use super::{
    Leadership, Role,
    heartbeat_gate::HeartbeatGate,
    machine::{Raft, Replica},
    read_index,
    renewal::Renewals,
    slowdown::Slowdown,
};
use crate::{
    base::{clock::Clock, error::ProposeError, name::GroupName, timing::LEASE},
    bug,
    command::{Command, Envelope, Proposal, Reply, Stamp},
    failpoint,
    store::{
        disk::Fatal,
        disk_space::DiskSpace,
        log::LogStore,
        types::{CommittedLeaderId, ServerMetrics, TypeConfig},
    },
};
use in_flight::{Callers, EntryInFlight, EntryKind, InFlight};
use packing::take_batch;

/// Maximum number of commands per entry.
const MAX_COMMANDS_PER_ENTRY: usize = 1_024;
/// An entry that is not committed within this time has an unknown outcome.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for a new leader to confirm that it has applied all committed entries.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval at which a leader tries to open its term.
const LEADERSHIP_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Interval at which an idle group proposes a tick.
const IDLE_TICK_INTERVAL: Duration = Duration::from_secs(10);

/// The result of an applied proposal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Committed {
    /// The command's reply.
    pub reply: Reply,
    /// The log index of its entry.
    pub revision: Revision,
    /// The shard.
    pub shard: ShardId,
    /// The term of its entry.
    pub term: Term,
}

/// A queued command and the channel for its result.
pub(crate) struct Pending {
    pub(crate) envelope: Envelope,
    /// Its encoded size in bytes.
    pub(crate) size: usize,
    pub(crate) reply_tx: oneshot::Sender<Result<Committed, ProposeError>>,
}

type CommitResult = Result<(Vec<Reply>, Revision, Term), ProposeError>;

/// The batching task of one group.
pub(crate) struct Batcher {
    pub(crate) shard: ShardId,
    pub(crate) node: NodeId,
    pub(crate) raft: Raft,
    pub(crate) replica: Arc<Replica>,
    pub(crate) log: LogStore,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) inbox: mpsc::Receiver<Pending>,
    pub(crate) disk_space: Option<Arc<DiskSpace>>,
    /// Called if consensus stops unexpectedly, which would leave the group without a leader or with a stale view of it.
    pub(crate) fatal: Fatal,
    /// The leadership state according to openraft.
    pub(crate) consensus: ServerMetrics,
    /// The role published to the rest of the node. It becomes `Leader` only once the term is open.
    pub(crate) role: watch::Sender<Role>,
    pub(crate) gate: HeartbeatGate,
    pub(crate) renewals: Renewals,
    pub(crate) slowdown: Slowdown,
    /// True while writes are paused for a leadership transfer.
    pub(crate) paused: watch::Receiver<bool>,
    /// True if the disk has been full since this leader's last entry.
    pub(crate) was_disk_full: bool,
}

impl Batcher {
    /// Runs until the inbox is closed and all in-flight entries have completed.
    pub(crate) async fn run(mut self) {
        let mut in_flight = InFlight::default();
        let (mut waiting, mut ended) = (Vec::new(), false);
        self.follow_leadership().await;
        let mut poll = interval(LEADERSHIP_POLL_INTERVAL);
        poll.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // Tracked outside the `select!`, so that other wake-ups do not postpone an idle shard's tick.
        let (mut idle_tick, mut led) = (self.next_idle_tick(), false);
        loop {
            // A follower drains the queue regardless of in-flight entries, so that callers are redirected to the
            // leader.
            let leads = self.leadership().is_some();
            if std::mem::replace(&mut led, leads) != leads {
                idle_tick = self.next_idle_tick();
            }
            self.was_disk_full = leads && (self.was_disk_full || self.is_disk_full());
            let paused = *self.paused.borrow() && leads;
            let can_send = (in_flight.has_capacity() || !leads) && !paused;
            let idle = in_flight.is_empty() && leads && !paused;
            let until_due = self.until_due().min(idle_tick - Instant::now());
            tokio::select! {
                biased;
                changed = self.consensus.changed(), if !ended => match changed {
                    Ok(()) => self.follow_leadership().await,
                    Err(_) => {
                        ended = true;
                        let group = GroupName(self.replica.keys.group());
                        (self.fatal)(&format!("consensus of {group} stopped unexpectedly"));
                    }
                },
                // A persistent interval, so that a busy inbox cannot postpone it.
                _ = poll.tick(), if !self.is_settled() => {
                    self.follow_leadership().await;
                    // A term that is slow to open must not starve the inbox.
                    poll.reset_after(self.slowdown.scale(LEADERSHIP_POLL_INTERVAL));
                }
                () = self.gate.lease_lost(), if leads => self.follow_leadership().await,
                Ok(()) = self.paused.changed() => {}
                Some((callers, result)) = in_flight.next_completed(), if !in_flight.is_empty() => {
                    deliver(self.shard, callers, result);
                }
                () = ready(()), if can_send && !waiting.is_empty() => {
                    idle_tick = self.next_idle_tick();
                    if let Some(entry) = self.launch(take_batch(&mut waiting)) {
                        in_flight.begin(entry);
                    }
                }
                count = self.inbox.recv_many(&mut waiting, MAX_COMMANDS_PER_ENTRY), if can_send => {
                    if count == 0 {
                        break;
                    }
                }
                () = sleep(until_due), if idle => {
                    idle_tick = self.next_idle_tick();
                    if let Some(entry) = self.tick() {
                        in_flight.begin(entry);
                    }
                }
            }
        }
        while let Some((callers, result)) = in_flight.next_completed().await {
            deliver(self.shard, callers, result);
        }
    }

    /// Rounds down on the boot clock, so that the idle groups of a node tick together and share an fsync.
    fn next_idle_tick(&self) -> Instant {
        let past = self.clock.boot_millis() % (IDLE_TICK_INTERVAL.as_secs() * 500);
        Instant::now() + IDLE_TICK_INTERVAL - Duration::from_millis(past)
    }

    fn leadership(&self) -> Option<Leadership> {
        match &*self.role.borrow() {
            Role::Leader(leadership) => Some(*leadership),
            Role::Follower { .. } => None,
        }
    }

    /// Returns the term that this node leads according to openraft, or else the known leader.
    ///
    /// A deposed leader still lists itself as the last leader, so its server state is what counts.
    fn leading(&self) -> Result<u64, Option<NodeId>> {
        let consensus = self.consensus.borrow_watched();
        match consensus.state {
            ServerState::Leader if self.has_quorum(&consensus) || self.is_new(&consensus) => {
                Ok(consensus.vote.leader_id.term)
            }
            _ => Err(consensus.current_leader.filter(|id| *id != self.node.0).map(NodeId)),
        }
    }

    /// Returns true if a quorum has responded within the lease. openraft never demotes an isolated leader, although the
    /// others may have elected a new one (SEMANTICS 22).
    fn has_quorum(&self, consensus: &RaftServerMetrics<TypeConfig>) -> bool {
        if consensus.membership_config.membership().voter_ids().count() < 2 {
            return true;
        }
        let age = self.renewals.quorum_age(&self.raft);
        age.is_some_and(|age| age < self.slowdown.scale(LEASE)) && !self.gate.is_closed()
    }

    /// Returns true if this node was just elected: it has no quorum response yet and has not opened its term, which
    /// will contact a quorum.
    fn is_new(&self, consensus: &RaftServerMetrics<TypeConfig>) -> bool {
        let received = self.raft.data_metrics().borrow_watched().last_quorum_acked;
        let term = consensus.vote.leader_id.term;
        received.is_none() && self.leadership().is_none_or(|led| led.term.0 != term)
    }

    /// Returns true if the role needs no polling: this node is not the leader, or has opened its term.
    fn is_settled(&self) -> bool {
        self.consensus.borrow_watched().state != ServerState::Leader || self.leadership().is_some()
    }

    async fn follow_leadership(&mut self) {
        drop(self.consensus.borrow_and_update());
        let role = match self.leading() {
            Ok(term) if self.leadership().is_some_and(|led| led.term.0 == term) => return,
            Ok(term) => self.open_term(term).await,
            Err(leader) => Role::Follower { leader },
        };
        self.role.send_if_modified(|previous| std::mem::replace(previous, role) != role);
    }

    /// Applies everything that previous leaders committed, then opens the term.
    async fn open_term(&mut self, term: u64) -> Role {
        if bug!("bug-no-barrier") {
            let began = self.replica.state.read().head.time;
            return Role::Leader(Leadership {
                term: Term(term),
                began,
                base: self.clock.boot_millis(),
            });
        }
        let barrier = self.raft.ensure_linearizable(read_index(&self.slowdown));
        let follower = Role::Follower { leader: None };
        match self.slowdown.timeout(BARRIER_TIMEOUT, barrier).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => {
                debug!(shard = %self.shard, term, %error, "no quorum confirmed the leadership");
                return follower;
            }
            Err(_) => {
                warn!(shard = %self.shard, term, "this node was elected, but does not lead: it did not apply committed entries in time");
                return follower;
            }
        }
        if !self.has_applied_its_log().await {
            return follower;
        }
        let base = self.clock.boot_millis();
        let stamp = self.stamp(true, self.since_previous_command(base), base);
        let proposal = Proposal { stamp, envelopes: [Command::TermStarted.into()].into() };
        match write(self.raft.clone(), self.slowdown.clone(), self.shard, term, proposal).await {
            Ok(_) => {
                let began = self.replica.state.read().head.term_began;
                debug!(shard = %self.shard, term, "became leader");
                Role::Leader(Leadership { term: Term(term), began, base })
            }
            Err(error) => {
                warn!(shard = %self.shard, term, %error, "this node was elected, but does not lead: it could not start its term");
                follower
            }
        }
    }

    /// Waits until the whole log is applied. Entries written during a quorum loss, and earlier attempts to open this
    /// term, affect the elapsed time.
    async fn has_applied_its_log(&self) -> bool {
        let last = self.log.last().map_or(0, |id| id.index);
        let mut applied = self.replica.applied();
        let caught_up = self
            .slowdown
            .timeout(BARRIER_TIMEOUT, applied.wait_for(|applied| applied.0 >= last))
            .await;
        caught_up.is_ok_and(|waited| waited.is_ok())
    }

    /// Returns the time since the previous command (SEMANTICS 1). Uses the boot clock if that entry was stamped in this
    /// boot or received since the start, otherwise the wall clock difference, at least zero.
    fn since_previous_command(&self, boot_millis: u64) -> u64 {
        let (last, applied, confirmed) = {
            let state = self.replica.state.read();
            (state.head.stamp, state.applied, state.head.clock.wall)
        };
        let Some(last) = last else { return 0 };
        if last.boot == self.clock.boot() {
            return boot_millis.saturating_sub(last.boot_millis);
        }
        match self.log.received(applied) {
            Some(received) => boot_millis.saturating_sub(received),
            // The last entry may have been stamped by a clock that was behind.
            None => self.clock.wall().since(last.wall.max(confirmed)).0,
        }
    }

    fn stamp(&self, first_of_term: bool, elapsed: u64, boot_millis: u64) -> Stamp {
        Stamp {
            node: self.node,
            first_of_term,
            elapsed,
            boot: self.clock.boot(),
            boot_millis,
            wall: self.clock.wall(),
        }
    }

    fn launch(&mut self, pending: Vec<Pending>) -> Option<EntryInFlight> {
        let (envelopes, callers) = pending.into_iter().map(|p| (p.envelope, p.reply_tx)).unzip();
        self.propose(envelopes, callers)
    }

    /// Proposes one entry. Fails the callers immediately if this node is not the leader.
    fn propose(&mut self, mut envelopes: Vec<Envelope>, callers: Callers) -> Option<EntryInFlight> {
        let Some(leadership) = self.leadership() else {
            deliver(self.shard, callers, Err(self.not_leader()));
            return None;
        };
        let now = self.clock.boot_millis();
        let stamp = self.stamp(false, now.saturating_sub(leadership.base), now);
        let kind = EntryKind::of(&envelopes);
        let has_rejected_writes = std::mem::take(&mut self.was_disk_full) || self.is_disk_full();
        if has_rejected_writes && self.replica.state.read().head.rules_version >= FAULT_RULES {
            // Last, so that the replies still line up with the callers.
            envelopes.push(Command::DiskWasFull.into());
        }
        let proposal = Proposal { stamp, envelopes: envelopes.into() };
        let attempt = write(
            self.raft.clone(),
            self.slowdown.clone(),
            self.shard,
            leadership.term.0,
            proposal,
        );
        let result = async move { (callers, attempt.await) }.boxed();
        Some(EntryInFlight { kind, completion: result })
    }

    /// Proposes a tick, which fires timers and runs retention. Retention is how a full disk regains space.
    fn tick(&mut self) -> Option<EntryInFlight> {
        if self.disk_space.as_ref().is_some_and(|space| space.is_critical()) {
            return None;
        }
        self.propose(vec![Command::Tick.into()], Vec::new())
    }

    fn not_leader(&self) -> ProposeError {
        let leader = match &*self.role.borrow() {
            Role::Follower { leader } => *leader,
            Role::Leader(_) => None,
        };
        ProposeError::NotLeader { shard: self.shard, leader }
    }

    fn is_disk_full(&self) -> bool {
        self.disk_space.as_ref().is_some_and(|space| space.is_full())
    }

    fn until_due(&self) -> Duration {
        let Some(leadership) = self.leadership().filter(|_| !self.is_disk_full()) else {
            return IDLE_TICK_INTERVAL;
        };
        let now = leadership.shard_time(self.clock.boot_millis());
        let next = self.replica.state.read().timers.next();
        next.map_or(IDLE_TICK_INTERVAL, |due: ShardTime| {
            due.since(now).max(Millis(1)).as_duration()
        })
        .min(IDLE_TICK_INTERVAL)
    }
}

/// Writes one entry, fenced by the term, and waits for its replies.
async fn write(
    raft: Raft,
    slowdown: Slowdown,
    shard: ShardId,
    term: u64,
    proposal: Proposal,
) -> CommitResult {
    let (responder, completed) = ProgressResponder::<TypeConfig, _>::complete_only();
    let leader = CommittedLeaderId::new(term);
    let sent = raft.write(proposal).with_leader(leader).responder(responder).await;
    if let Err(fatal) = sent {
        debug!(%shard, %fatal, "consensus has stopped");
        return Err(ProposeError::Stopping(shard));
    }
    match slowdown.timeout(COMMIT_TIMEOUT, completed).await {
        Ok(Ok(Ok(response))) => {
            if let Some(millis) = failpoint!("bug-publish-before-commit") {
                sleep(Duration::from_millis(millis)).await;
            }
            let id = response.log_id;
            Ok((response.data.0, Revision(id.index), Term(id.leader_id.term)))
        }
        Ok(Ok(Err(ClientWriteError::ForwardToLeader(to)))) => {
            Err(ProposeError::NotLeader { shard, leader: to.leader_id.map(NodeId) })
        }
        Ok(Ok(Err(_)) | Err(_)) | Err(_) => Err(ProposeError::Unknown(shard)),
    }
}

fn deliver(shard: ShardId, callers: Callers, result: CommitResult) {
    match result {
        Ok((replies, revision, term)) => {
            for (caller, reply) in callers.into_iter().zip(replies) {
                // If the caller is gone, the write still stands and only the reply is lost.
                let _ = caller.send(Ok(Committed { reply, revision, shard, term }));
            }
        }
        Err(error) => {
            for caller in callers {
                let _ = caller.send(Err(error.clone()));
            }
        }
    }
}
