//! Handles requests from the other replicas of a group.

use std::time::Duration;

use model::NodeId;
use openraft::{
    raft::{
        AppendEntriesRequest, AppendError, TransferLeaderError, TransferLeaderRequest, VoteRequest,
        VoteResponse,
    },
    type_config::async_runtime::watch::WatchReceiver,
};
use tokio::time::timeout;

use super::{
    MAX_CALL_BYTES, authorize,
    bounds::{check_term, max_leader_term_jump},
    message::{
        Append, Appended, Ballot, NotTransferred, Request, Response, SnapshotChunk, Transfer,
        decode, encode,
    },
    snapshot_receiver::Step,
};
use crate::{
    group::{Group, elections::start_pre_vote, read_index, slowdown::Factor},
    state::check,
    store::{
        snapshot::Snapshot,
        types::{LogEntry, MAX_TERM_JUMP, ServerMetrics, StoredLogId, StoredVote, TypeConfig},
    },
};

/// Time that a snapshot's first chunk waits for its leader's heartbeat.
const HEARTBEAT_WAIT: Duration = Duration::from_secs(1);
/// Maximum size of a snapshot chunk.
const MAX_CHUNK_BYTES: usize = 1 << 20;

impl Group {
    /// Handles a call from another node. Forwarded commands are validated against `meta`.
    ///
    /// # Errors
    /// The request is undecodable or invalid, or consensus has stopped.
    pub(crate) async fn handle_request(
        &self,
        from: NodeId,
        body: &[u8],
        meta: &Self,
    ) -> Result<Vec<u8>, String> {
        if body.len() > MAX_CALL_BYTES {
            return Err(format!(
                "the request has {} bytes; the limit is {MAX_CALL_BYTES}",
                body.len()
            ));
        }
        let request = decode(body).map_err(|error| error.to_string())?;
        let log_rejection =
            |reason: &String| self.peers.rejections.warn(self.peers.group, from, reason);
        self.validate_request(from, &request).inspect_err(log_rejection)?;
        let response = match request {
            Request::Append(append) => self.append(append).await,
            Request::Vote(ballot) => self.vote(ballot).await,
            Request::PreVote(ballot) => self.pre_vote(ballot).await,
            Request::SnapshotChunk(chunk) => self.snapshot_chunk(chunk).await,
            Request::Transfer(transfer) => self.hand_over(transfer).await,
            Request::ReadIndex => self.read_index().await,
            // Never forwarded again: two nodes that consider each other the leader would loop.
            Request::Propose(envelope) => {
                authorize::check(from, &envelope.command).inspect_err(log_rejection)?;
                self.validate_proposal(&envelope, body.len(), meta)
                    .await
                    .inspect_err(log_rejection)?;
                Ok(Response::Proposed(self.propose_for(envelope).await))
            }
        };
        response.map(|response| encode(&response, 0))
    }

    /// Checks that a correct replica on the node `from` could send this request. openraft assumes it.
    fn validate_request(&self, from: NodeId, request: &Request) -> Result<(), String> {
        let (vote, leads) = match request {
            Request::Append(Append { vote, .. })
            | Request::SnapshotChunk(SnapshotChunk { vote, .. })
            | Request::Transfer(Transfer { vote, .. }) => (*vote, true),
            Request::Vote(ballot) | Request::PreVote(ballot) => (ballot.vote, false),
            Request::ReadIndex | Request::Propose(_) => return Ok(()),
        };
        // Only an elected leader sends entries and snapshots, and never to itself.
        if vote.committed != leads || vote.node != from.0 || vote.node == *self.raft.node_id() {
            return Err(format!("the request has a vote that node {from} cannot have"));
        }
        let ours = self.raft.server_metrics().borrow_watched().vote.leader_id.term;
        let max = if leads {
            max_leader_term_jump(self.log.last().map(StoredLogId::from))
        } else {
            MAX_TERM_JUMP
        };
        check_term(vote, ours, max)?;
        match request {
            Request::Append(append) => append.is_bounded(),
            Request::SnapshotChunk(chunk) => chunk.is_bounded(),
            Request::Transfer(transfer) => transfer.is_bounded(),
            Request::Vote(ballot) | Request::PreVote(ballot) => ballot.is_bounded(),
            Request::ReadIndex | Request::Propose(_) => Ok(()),
        }
    }

    async fn vote(&self, ballot: Ballot) -> Result<Response, String> {
        if !ballot.transfer && self.has_lease() {
            // Rejected without a change of state.
            let response = self.raft.pre_vote(ballot.into()).await.map_err(|e| e.to_string())?;
            return Ok(voted(&VoteResponse { vote_granted: false, ..response }));
        }
        // openraft ignores its own, longer lease for a transfer from the leader that it follows.
        let ours = self.raft.server_metrics().borrow_watched().vote;
        let request = VoteRequest { leadership_transfer_from: Some(ours), ..ballot.into() };
        let response = self.raft.vote(request).await.map_err(|e| e.to_string())?;
        if response.vote_granted {
            self.election_timer.on_vote();
        }
        Ok(voted(&response))
    }

    /// Applies Raft's rule with our lease in place of openraft's.
    async fn pre_vote(&self, ballot: Ballot) -> Result<Response, String> {
        let request = VoteRequest::from(ballot);
        let (vote, last) = (request.vote, request.last_log_id);
        let ours = self.raft.pre_vote(request).await.map_err(|e| e.to_string())?;
        let (is_free, is_behind) = (!self.has_lease(), last < ours.last_log_id);
        if is_free && is_behind && self.election_timer.on_stale_candidate() {
            start_pre_vote(&self.raft);
        }
        let vote_granted = is_free && !is_behind && vote >= ours.vote;
        Ok(voted(&VoteResponse { vote_granted, ..ours }))
    }

    async fn read_index(&self) -> Result<Response, String> {
        let found = self.raft.get_read_log_id(read_index(&self.peers.slowdown)).await;
        let (read, _) = found.map_err(|e| e.to_string())?;
        Ok(Response::ReadAt(read.log_id().index))
    }

    async fn append(&self, append: Append) -> Result<Response, String> {
        if !append.entries.iter().all(LogEntry::is_valid) {
            return Err("an entry has an invalid membership".to_owned());
        }
        if !append.is_contiguous() {
            return Err("the entries are not contiguous".to_owned());
        }
        if !append.entries.is_empty() {
            self.check_disk_space()?;
            if self.workers.sync.is_stalled() {
                // Each retry would otherwise pile up in memory, waiting for the disk.
                return Err("the disk of this node is stalled".to_owned());
            }
        }
        let (term, committed) = (append.vote.term, append.committed.map(|id| id.index));
        let unheard = Duration::from_millis(append.quorum_age_ms.into());
        let request = AppendEntriesRequest {
            vote: append.vote.into(),
            prev_log_id: append.previous.map(Into::into),
            entries: append.entries.into_iter().map(Into::into).collect(),
            leader_commit: append.committed.map(Into::into),
        };
        let ours = self.raft.server_metrics().borrow_watched().vote.leader_id.term;
        if term >= ours {
            // Recorded before the append, which a slow disk delays.
            self.election_timer
                .on_leader_message(NodeId(append.vote.node), Factor::from_percent(append.slowdown));
        }
        let response = self.raft.append_entries(request).await.map_err(|e| e.to_string())?;
        if response.is_ok() {
            self.wait_for_own_disk().await;
            self.contact.lock().on_leader_message(committed, self.replica.revision().0, unheard);
        }
        Ok(Response::Appended(match response {
            Ok(_) => Appended::All,
            Err(AppendError::Conflict { .. }) => Appended::Conflict,
            Err(AppendError::HigherVote(vote)) => Appended::HigherVote((&vote).into()),
        }))
    }

    /// Waits until the entries received so far are durable. openraft (0.10.2) responds to a heartbeat without them, but
    /// the leader concludes from the response that this replica can commit, and from its delay how slow the replica is.
    async fn wait_for_own_disk(&self) {
        let received = self.log.last();
        // Another leader may truncate the log meanwhile.
        let is_durable = || self.log.durable() >= received.min(self.log.last());
        if !is_durable() {
            let _ = self.raft.watch_log_progress().wait_until(|_| is_durable()).await;
        }
    }

    async fn snapshot_chunk(&self, chunk: SnapshotChunk) -> Result<Response, String> {
        if chunk.bytes.len() > MAX_CHUNK_BYTES {
            return Err(format!("a snapshot chunk has at most {MAX_CHUNK_BYTES} bytes"));
        }
        self.check_leader(chunk.vote).await?;
        let turn = self.snapshot_receiver.chunk_lock()?;
        self.validate_snapshot(&chunk)?;
        self.check_disk_space()?;
        let leader = NodeId(chunk.vote.node);
        let log_rejection =
            |reason: &String| self.peers.rejections.warn(self.peers.group, leader, reason);
        let (whole, reserved) =
            match self.snapshot_receiver.add_chunk(&chunk).inspect_err(log_rejection)? {
                Step::Received(bytes) => return Ok(Response::Received(bytes)),
                Step::Complete(bytes, reserved) => (bytes, reserved),
            };
        // Validate before installing: a failed installation is fatal, and a peer's data must not crash this node.
        let (keys, max) = (self.replica.keys, self.snapshot_receiver.limit());
        // The check continues if the caller gives up, so it owns the lock that excludes other chunks.
        let checking = move || check(keys, &whole, max).map(|()| (whole, reserved, turn));
        let checked = self.workers.applier.run_blocking(checking).await;
        let checked = checked.flatten().map_err(|damaged| damaged.to_string());
        let (whole, _reserved, _turn) = checked.inspect_err(log_rejection)?;
        let _installing = self.workers.sync.installing();
        let snapshot = Snapshot { meta: chunk.applied.snapshot_meta(), snapshot: whole };
        let installed = self.raft.install_full_snapshot(chunk.vote.into(), snapshot).await;
        let vote = installed.map_err(|e| e.to_string())?.vote;
        Ok(Response::Installed((&vote).into()))
    }

    fn check_disk_space(&self) -> Result<(), String> {
        match &self.disk_space {
            Some(space) if space.is_exhausted() => Err("the disk of this node is full".to_owned()),
            _ => Ok(()),
        }
    }

    /// Checks that the vote is the current leader's, briefly waiting for that leader's first heartbeat. Snapshots from
    /// other nodes are not stored.
    async fn check_leader(&self, leader: StoredVote) -> Result<(), String> {
        let mut seen = self.raft.server_metrics();
        let ours = |seen: &ServerMetrics| StoredVote::from(&seen.borrow_watched().vote);
        if ours(&seen) != leader {
            let _early = self.snapshot_receiver.early_lock()?;
            let received = async { while ours(&seen) != leader && seen.changed().await.is_ok() {} };
            let _ = timeout(HEARTBEAT_WAIT, received).await;
        }
        let now = ours(&self.raft.server_metrics());
        (now == leader).then_some(()).ok_or_else(|| {
            format!(
                "the snapshot is from node {}, which is not this replica's leader in term {}",
                leader.node, now.term
            )
        })
    }

    /// Checks the properties of a snapshot that openraft assumes.
    fn validate_snapshot(&self, chunk: &SnapshotChunk) -> Result<(), String> {
        let members = &chunk.applied.members;
        let is_valid = members.are_none() || members.are_valid();
        if !is_valid || chunk.applied.last.is_none_or(|last| last.term > chunk.vote.term) {
            return Err("the snapshot has an invalid membership or log id".to_owned());
        }
        let (theirs, ours) = (chunk.applied.last, self.replica.last());
        if theirs.zip(ours).is_some_and(|(t, o)| t.term > o.term && t.index <= o.index) {
            return Err("the snapshot conflicts with this replica's applied state".to_owned());
        }
        Ok(())
    }

    async fn hand_over(&self, transfer: Transfer) -> Result<Response, String> {
        let last = transfer.last.map(Into::into);
        let request = TransferLeaderRequest::new(transfer.vote.into(), transfer.to, last);
        let response =
            self.raft.handle_transfer_leader(request).await.map_err(|e| e.to_string())?;
        Ok(Response::Transferred(response.map_err(|reason| not_transferred(&reason))))
    }
}

impl From<Ballot> for VoteRequest<TypeConfig> {
    fn from(ballot: Ballot) -> Self {
        Self::new(ballot.vote.into(), ballot.last.map(Into::into))
    }
}

fn voted(response: &VoteResponse<TypeConfig>) -> Response {
    Response::Voted {
        vote: (&response.vote).into(),
        granted: response.vote_granted,
        last: response.last_log_id.map(StoredLogId::from),
    }
}

fn not_transferred(reason: &TransferLeaderError<TypeConfig>) -> NotTransferred {
    match reason {
        TransferLeaderError::VoteChanged { expected, actual } => {
            NotTransferred::VoteChanged { expected: expected.into(), actual: actual.into() }
        }
        TransferLeaderError::LogNotFlushed { expected, actual } => NotTransferred::NotFlushed {
            expected: expected.map(Into::into),
            actual: actual.map(Into::into),
        },
    }
}
