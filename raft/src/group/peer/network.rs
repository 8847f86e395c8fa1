//! openraft's network interface, implemented on top of a transport.

use std::{future::Future, sync::Arc, time::Duration};

use futures_util::future::{Either, FutureExt, select};
use model::NodeId;
use openraft::{
    AnyError, OptionalSend, RaftNetworkFactory,
    errors::{RPCError, ReplicationClosed, StreamingError, Unreachable},
    impls::{BasicNode, Vote},
    network::{Backoff, RPCOption, RaftNetworkV2},
    raft::{
        AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderError,
        TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use tokio::time::{Instant, timeout};

use super::{
    Call, PeerError, PeerTransport, Priority,
    bounds::{RejectionLog, check_term},
    message::{
        Append, Appended, Ballot, NotTransferred, Request, Response, Transfer, decode, encode,
    },
    snapshot::{self, ChunkLocks, OutgoingSnapshots},
};
use crate::{
    base::timing::RPC_TIMEOUT,
    group::{
        heartbeat::HeartbeatTick,
        heartbeat_gate::HeartbeatGate,
        slowdown::{Factor, Slowdown},
    },
    store::{
        snapshot::{Snapshot, SnapshotBytes},
        types::{LeaderId, LogEntry, MAX_TERM_JUMP, StoredLogId, StoredVote, TypeConfig},
    },
};

/// Timeout of requests that wait for the other side's disk, which may be slow without being gone.
const DISK_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum size of the entries in one call. The rest follows in the next.
const MAX_APPEND_BYTES: usize = 512 << 10;
/// Minimum assumed throughput in bytes per second, which extends the timeout of large appends. A dead connection is
/// detected long before that timeout.
const MIN_BYTES_PER_SECOND: usize = 32 << 10;

/// Opens connections for one group.
#[derive(Clone)]
pub(crate) struct Peers {
    pub(crate) group: u64,
    pub(crate) transport: Arc<dyn PeerTransport>,
    pub(crate) heartbeat_tick: HeartbeatTick,
    pub(crate) chunk_locks: ChunkLocks,
    pub(crate) sending: OutgoingSnapshots,
    pub(crate) gate: HeartbeatGate,
    pub(crate) rejections: RejectionLog,
    pub(crate) slowdown: Slowdown,
}

/// One group's client for one node.
#[derive(Clone)]
pub(crate) struct Peer {
    group: u64,
    pub(super) node: NodeId,
    transport: Arc<dyn PeerTransport>,
    pub(super) chunk_locks: ChunkLocks,
    sending: OutgoingSnapshots,
    gate: HeartbeatGate,
    rejections: RejectionLog,
    slowdown: Slowdown,
    /// The heartbeat tick, if this client sends only heartbeats.
    heartbeat_tick: Option<HeartbeatTick>,
    /// True if this client sends snapshots.
    snapshots: bool,
}

impl Peers {
    /// Returns a client for one node.
    pub(super) fn to(&self, node: NodeId) -> Peer {
        let (transport, silence) = (Arc::clone(&self.transport), self.gate.clone());
        let rejections = self.rejections.clone();
        let (group, chunk_locks, outgoing_snapshots) =
            (self.group, self.chunk_locks.clone(), self.sending.clone());
        Peer {
            group,
            node,
            transport,
            chunk_locks,
            sending: outgoing_snapshots,
            gate: silence,
            rejections,
            slowdown: self.slowdown.clone(),
            heartbeat_tick: None,
            snapshots: false,
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for Peers {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, _node: &BasicNode) -> Peer {
        self.to(NodeId(target))
    }

    async fn new_heartbeat_client(&mut self, target: u64, _node: &BasicNode) -> Peer {
        Peer { heartbeat_tick: Some(self.heartbeat_tick.clone()), ..self.to(NodeId(target)) }
    }

    async fn new_snapshot_client(&mut self, target: u64, _node: &BasicNode) -> Peer {
        Peer { snapshots: true, ..self.to(NodeId(target)) }
    }
}

impl Peer {
    /// Sends a request and waits for the response.
    ///
    /// # Errors
    /// See [`PeerError`]. An undecodable response counts as a rejection.
    pub(super) async fn call(
        &self,
        request: &Request,
        deadline: Duration,
    ) -> Result<Response, PeerError> {
        let size = match request {
            Request::Append(append) => append.entries.len() * 512,
            Request::SnapshotChunk(chunk) => chunk.bytes.len(),
            _ => 0,
        };
        let body = encode(request, size);
        let call = Call { group: self.group, body, deadline, priority: self.priority(request) };
        self.decode(&self.transport.call(self.node, call).await?)
    }

    fn decode(&self, response: &[u8]) -> Result<Response, PeerError> {
        decode(response)
            .map_err(|detail| PeerError::Rejected { node: self.node, detail: detail.to_string() })
    }

    /// Sends a heartbeat or a vote request, and measures the round trip. After the timeout the request
    /// goes on in the background: a late response shows that the peer is slow, not dead.
    async fn request_timed(
        &self,
        request: &Request,
        wait: Factor,
    ) -> Result<Response, Unreachable<TypeConfig>> {
        let (body, deadline) = (encode(request, 0), Factor::MAX.scale(RPC_TIMEOUT));
        let call = Call { group: self.group, body, deadline, priority: self.priority(request) };
        let (node, slowdown, began) = (self.node, self.slowdown.clone(), Instant::now());
        let mut sent = self.transport.call(node, call).inspect(move |response| {
            if response.is_ok() {
                slowdown.record(node.0, began.elapsed());
            }
        });
        let deadline = wait.scale(RPC_TIMEOUT);
        let response = timeout(deadline, &mut sent).await.unwrap_or_else(|_| {
            tokio::spawn(sent);
            Err(PeerError::TimedOut { node, deadline })
        });
        response.and_then(|bytes| self.decode(&bytes)).map_err(|error| unreachable(&error))
    }

    /// Batches the heartbeats of one tick. Heartbeats that confirm a read look the same and are slightly delayed if
    /// they coincide with a tick. Commit notifications use the client for entries and are never delayed, because a
    /// caller waits for them.
    fn priority(&self, request: &Request) -> Priority {
        match request {
            Request::SnapshotChunk(_) => Priority::Bulk,
            Request::Append(_)
                if self.heartbeat_tick.as_ref().is_some_and(HeartbeatTick::just_began) =>
            {
                Priority::Batched
            }
            _ => Priority::Immediate,
        }
    }

    pub(super) async fn request(
        &self,
        request: &Request,
        deadline: Duration,
    ) -> Result<Response, Unreachable<TypeConfig>> {
        self.call(request, deadline).await.map_err(|error| unreachable(&error))
    }

    /// Validates the vote in a response. openraft would adopt even an implausible term and continue from there.
    fn checked_vote<V: From<StoredVote>>(
        &self,
        vote: StoredVote,
        sent_vote: &Vote<LeaderId>,
    ) -> Result<V, Unreachable<TypeConfig>> {
        let near = check_term(vote, sent_vote.leader_id.term, MAX_TERM_JUMP);
        near.map_err(|detail| {
            self.rejections.warn(self.group, self.node, &detail);
            unreachable(&PeerError::Rejected { node: self.node, detail })
        })?;
        Ok(vote.into())
    }

    /// Builds the error for a response of the wrong type.
    pub(super) fn unexpected_response(&self, response: &Response) -> Unreachable<TypeConfig> {
        let detail = format!("unexpected response: {response:?}");
        unreachable(&PeerError::Rejected { node: self.node, detail })
    }

    async fn ballot(
        &self,
        request: &VoteRequest<TypeConfig>,
        kind: fn(Ballot) -> Request,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let ballot = Ballot {
            vote: (&request.vote).into(),
            last: request.last_log_id.map(Into::into),
            transfer: request.leadership_transfer_from.is_some(),
        };
        // A late vote still counts, and waiting for it blocks nothing.
        match self.request_timed(&kind(ballot), Factor::MAX).await? {
            Response::Voted { vote, granted, last } => Ok(VoteResponse {
                vote: self.checked_vote(vote, &request.vote)?,
                vote_granted: granted,
                last_log_id: last.map(Into::into),
            }),
            other => Err(self.unexpected_response(&other).into()),
        }
    }
}

/// Delays between attempts to send a snapshot to an unreachable node.
const SNAPSHOT_BACKOFF: model::Backoff =
    model::Backoff::new(Duration::from_millis(200), Duration::from_secs(5));

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = SnapshotBytes;

    /// Backs off between snapshot attempts. openraft (0.10.2) serialises the whole group before each attempt,
    /// and the group applies nothing meanwhile.
    fn backoff(&self) -> Option<Backoff> {
        let mut backoff = SNAPSHOT_BACKOFF;
        self.snapshots.then(|| Backoff::new(std::iter::repeat_with(move || backoff.next_delay())))
    }

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        if self.gate.is_closed() {
            return Err(
                Unreachable::new(&AnyError::error("this node's own disk is stalled")).into()
            );
        }
        let (entries, size) = take_batch(request.entries.iter().map(LogEntry::from));
        let previous = request.prev_log_id.map(StoredLogId::from);
        let sent = entries.last().map(|entry| entry.id).or(previous);
        let append = Append {
            vote: (&request.vote).into(),
            previous,
            entries,
            committed: request.leader_commit.map(Into::into),
            quorum_age_ms: self.gate.quorum_age_ms(),
            slowdown: self.slowdown.factor().percent(),
        };
        let append = Request::Append(append);
        let response = if self.heartbeat_tick.is_some() {
            self.request_timed(&append, self.slowdown.factor()).await?
        } else {
            let outgoing_snapshots = Duration::from_secs((size / MIN_BYTES_PER_SECOND) as u64);
            self.request(&append, self.slowdown.scale(DISK_TIMEOUT) + outgoing_snapshots).await?
        };
        match response {
            Response::Appended(Appended::All) => Ok(Ok(sent.map(Into::into))),
            Response::Appended(Appended::UpTo(last))
                if is_part(previous, last) && is_part(last, sent) =>
            {
                Ok(Ok(last.map(Into::into)))
            }
            Response::Appended(Appended::Conflict) if let Some(log_id) = request.prev_log_id => {
                Ok(Err(AppendError::Conflict { log_id, hint: None }))
            }
            Response::Appended(Appended::HigherVote(vote)) => {
                Ok(Err(AppendError::HigherVote(self.checked_vote(vote, &request.vote)?)))
            }
            other => Err(self.unexpected_response(&other).into()),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.ballot(&request, Request::Vote).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.ballot(&request, Request::PreVote).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote<LeaderId>,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let _under_way = self.sending.begin(snapshot.meta.last_log_id.map_or(0, |id| id.index));
        let sent = snapshot::send(self, (&vote).into(), snapshot);
        match select(Box::pin(sent), Box::pin(cancel)).await {
            Either::Left((sent, _)) => Ok(SnapshotResponse::new(self.checked_vote(sent?, &vote)?)),
            Either::Right((closed, _)) => Err(closed.into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let transfer = Transfer {
            vote: request.from_leader().into(),
            to: *request.to_node_id(),
            last: request.last_log_id().map(|id| (*id).into()),
        };
        match self.request(&Request::Transfer(transfer), self.slowdown.scale(DISK_TIMEOUT)).await? {
            Response::Transferred(outcome) => {
                Ok(outcome.map_err(|reason| not_transferred(&reason)))
            }
            other => Err(self.unexpected_response(&other).into()),
        }
    }
}

/// Returns the longest prefix that fits into a call, at least one entry, and its size.
fn take_batch(entries: impl Iterator<Item = LogEntry>) -> (Vec<LogEntry>, usize) {
    let mut all = 0;
    let mut fitting = Vec::new();
    for entry in entries {
        let size = entry.size();
        if all + size > MAX_APPEND_BYTES && !fitting.is_empty() {
            break;
        }
        all += size;
        fitting.push(entry);
    }
    (fitting, all)
}

/// Returns true if the acknowledged log id is within what was sent.
fn is_part(last: Option<StoredLogId>, sent: Option<StoredLogId>) -> bool {
    last.map(|id| (id.term, id.index)) <= sent.map(|id| (id.term, id.index))
        && last.map(|id| id.index) <= sent.map(|id| id.index)
}

/// Maps every error to `Unreachable`, so that openraft backs off before it retries.
pub(super) fn unreachable(error: &PeerError) -> Unreachable<TypeConfig> {
    Unreachable::new(&AnyError::new(error))
}

fn not_transferred(reason: &NotTransferred) -> TransferLeaderError<TypeConfig> {
    match *reason {
        NotTransferred::VoteChanged { expected, actual } => {
            TransferLeaderError::VoteChanged { expected: expected.into(), actual: actual.into() }
        }
        NotTransferred::NotFlushed { expected, actual } => TransferLeaderError::LogNotFlushed {
            expected: expected.map(Into::into),
            actual: actual.map(Into::into),
        },
    }
}
