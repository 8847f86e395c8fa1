//! Handles requests from the other replicas of a group.

use std::time::Duration;

use model::NodeId;
use openraft::{
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, TransferLeaderError, TransferLeaderRequest,
        VoteRequest, VoteResponse,
    },
    type_config::async_runtime::watch::WatchReceiver,
};
use tokio::time::timeout;

use super::{
    MOST_BYTES,
    arriving::Step,
    bounds::{ahead, near},
    forwarded,
    message::{
        Append, Appended, Ballot, NotTransferred, Piece, Request, Response, Transfer, decode,
        encode,
    },
};
use crate::{
    group::{Group, elections::begin, read_index, slowdown::Factor},
    state::check,
    store::{
        snapshot::Snapshot,
        types::{LEAP, LogEntry, ServerMetrics, StoredLogId, StoredVote, TypeConfig},
    },
};

/// Time that a snapshot's first chunk waits for its leader's heartbeat.
const HEARD: Duration = Duration::from_secs(1);
/// Maximum size of a snapshot chunk.
const MOST_OF_A_PIECE: usize = 1 << 20;

impl Group {
    /// Handles a call from another node. Forwarded commands are validated against `meta`.
    ///
    /// # Errors
    /// The request is undecodable or invalid, or consensus has stopped.
    pub(crate) async fn answer(
        &self,
        from: NodeId,
        body: &[u8],
        meta: &Self,
    ) -> Result<Vec<u8>, String> {
        if body.len() > MOST_BYTES {
            return Err(format!("the request has {} bytes; the limit is {MOST_BYTES}", body.len()));
        }
        let request = decode(body).map_err(|unreadable| unreadable.to_string())?;
        let doubt = |why: &String| self.peers.doubts.tell(self.peers.group, from, why);
        self.can_be(from, &request).inspect_err(doubt)?;
        let response = match request {
            Request::Append(append) => self.append(append).await,
            Request::Vote(ballot) => self.vote(ballot).await,
            Request::PreVote(ballot) => self.pre_vote(ballot).await,
            Request::Piece(piece) => self.piece(piece).await,
            Request::Transfer(transfer) => self.hand_over(transfer).await,
            Request::ReadIndex => self.read_index().await,
            // Never forwarded again: two nodes that consider each other the leader would loop.
            Request::Propose(envelope) => {
                forwarded::check(from, &envelope.command).inspect_err(doubt)?;
                self.admits(&envelope, body.len(), meta).await.inspect_err(doubt)?;
                Ok(Response::Proposed(self.propose_for(envelope).await))
            }
        };
        response.map(|response| encode(&response, 0))
    }

    /// Checks that a correct replica on the node `from` could send this request. openraft assumes it.
    fn can_be(&self, from: NodeId, request: &Request) -> Result<(), String> {
        let (vote, leads) = match request {
            Request::Append(Append { vote, .. })
            | Request::Piece(Piece { vote, .. })
            | Request::Transfer(Transfer { vote, .. }) => (*vote, true),
            Request::Vote(ballot) | Request::PreVote(ballot) => (ballot.vote, false),
            Request::ReadIndex | Request::Propose(_) => return Ok(()),
        };
        // Only an elected leader sends entries and snapshots, and never to itself.
        if vote.committed != leads || vote.node != from.0 || vote.node == *self.raft.node_id() {
            return Err(format!("the request has a vote that node {from} cannot have"));
        }
        let ours = self.raft.server_metrics().borrow_watched().vote.leader_id.term;
        let most = if leads { ahead(self.log.last().map(StoredLogId::from)) } else { LEAP };
        near(vote, ours, most)?;
        match request {
            Request::Append(append) => append.is_bounded(),
            Request::Piece(piece) => piece.is_bounded(),
            Request::Transfer(transfer) => transfer.is_bounded(),
            Request::Vote(ballot) | Request::PreVote(ballot) => ballot.is_bounded(),
            Request::ReadIndex | Request::Propose(_) => Ok(()),
        }
    }

    async fn vote(&self, ballot: Ballot) -> Result<Response, String> {
        if !ballot.transfer && self.has_lease() {
            // Rejected without a change of state.
            let answer = self.raft.pre_vote(ballot.into()).await.map_err(|e| e.to_string())?;
            return Ok(voted(&VoteResponse { vote_granted: false, ..answer }));
        }
        // The flag makes openraft ignore its own, longer lease.
        let request = VoteRequest { leadership_transfer: true, ..ballot.into() };
        let answer = self.raft.vote(request).await.map_err(|e| e.to_string())?;
        if answer.vote_granted {
            self.calls.voted();
        }
        Ok(voted(&answer))
    }

    /// Applies Raft's rule with our lease in place of openraft's.
    async fn pre_vote(&self, ballot: Ballot) -> Result<Response, String> {
        let request = VoteRequest::from(ballot);
        let (vote, last) = (request.vote, request.last_log_id);
        let ours = self.raft.pre_vote(request).await.map_err(|e| e.to_string())?;
        let (is_free, is_behind) = (!self.has_lease(), last < ours.last_log_id);
        if is_free && is_behind && self.calls.challenged() {
            begin(&self.raft);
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
        if !append.entries.iter().all(LogEntry::is_sound) {
            return Err("an entry has an invalid membership".to_owned());
        }
        if !append.is_whole() {
            return Err("the entries are not contiguous".to_owned());
        }
        if !append.entries.is_empty() {
            self.has_room()?;
            if self.workers.sync.hangs() {
                // Each retry would otherwise pile up in memory, waiting for the disk.
                return Err("the disk of this node is stalled".to_owned());
            }
        }
        let (term, committed) = (append.vote.term, append.committed.map(|id| id.index));
        let unheard = Duration::from_millis(append.unheard.into());
        let request = AppendEntriesRequest {
            vote: append.vote.into(),
            prev_log_id: append.previous.map(Into::into),
            entries: append.entries.into_iter().map(Into::into).collect(),
            leader_commit: append.committed.map(Into::into),
        };
        let ours = self.raft.server_metrics().borrow_watched().vote.leader_id.term;
        if term >= ours {
            // Recorded before the append, which a slow disk delays.
            self.calls.leader(NodeId(append.vote.node), Factor::from_percent(append.slowdown));
        }
        let answer = self.raft.append_entries(request).await.map_err(|e| e.to_string())?;
        if matches!(
            answer,
            AppendEntriesResponse::Success | AppendEntriesResponse::PartialSuccess(_)
        ) {
            self.heard.lock().leader(committed, self.replica.revision().0, unheard);
        }
        Ok(Response::Appended(match answer {
            AppendEntriesResponse::Success => Appended::All,
            AppendEntriesResponse::PartialSuccess(last) => Appended::UpTo(last.map(Into::into)),
            AppendEntriesResponse::Conflict => Appended::Conflict,
            AppendEntriesResponse::HigherVote(vote) => Appended::HigherVote((&vote).into()),
        }))
    }

    async fn piece(&self, piece: Piece) -> Result<Response, String> {
        if piece.bytes.len() > MOST_OF_A_PIECE {
            return Err(format!("a snapshot chunk has at most {MOST_OF_A_PIECE} bytes"));
        }
        self.is_led_by(piece.vote).await?;
        let turn = self.arriving.turn()?;
        self.acceptable(&piece)?;
        self.has_room()?;
        let leader = NodeId(piece.vote.node);
        let refused = |why: &String| self.peers.doubts.tell(self.peers.group, leader, why);
        let (whole, reserved) = match self.arriving.take(&piece).inspect_err(refused)? {
            Step::Have(bytes) => return Ok(Response::Received(bytes)),
            Step::Whole(bytes, reserved) => (bytes, reserved),
        };
        // Validate before installing: a failed installation is fatal, and a peer's data must not crash this node.
        let (keys, most) = (self.replica.keys, self.arriving.limit());
        // The check continues if the caller gives up, so it owns the lock that excludes other chunks.
        let checking = move || check(keys, &whole, most).map(|()| (whole, reserved, turn));
        let checked = self.workers.applier.beside(checking).await;
        let checked = checked.flatten().map_err(|damaged| damaged.to_string());
        let (whole, _reserved, _turn) = checked.inspect_err(refused)?;
        let _installing = self.workers.sync.installing();
        let snapshot = Snapshot { meta: piece.applied.described(), snapshot: whole };
        let installed = self.raft.install_full_snapshot(piece.vote.into(), snapshot).await;
        let vote = installed.map_err(|e| e.to_string())?.vote;
        Ok(Response::Installed((&vote).into()))
    }

    fn has_room(&self) -> Result<(), String> {
        match &self.room {
            Some(room) if room.is_exhausted() => Err("the disk of this node is full".to_owned()),
            _ => Ok(()),
        }
    }

    /// Checks that the vote is the current leader's, briefly waiting for that leader's first heartbeat. Snapshots from
    /// other nodes are not stored.
    async fn is_led_by(&self, leader: StoredVote) -> Result<(), String> {
        let mut seen = self.raft.server_metrics();
        let ours = |seen: &ServerMetrics| StoredVote::from(&seen.borrow_watched().vote);
        if ours(&seen) != leader {
            let _early = self.arriving.early()?;
            let heard = async { while ours(&seen) != leader && seen.changed().await.is_ok() {} };
            let _ = timeout(HEARD, heard).await;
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
    fn acceptable(&self, piece: &Piece) -> Result<(), String> {
        let members = &piece.applied.members;
        let sound = members.are_none() || members.are_valid();
        if !sound || piece.applied.last.is_none_or(|last| last.term > piece.vote.term) {
            return Err("the snapshot has an invalid membership or log id".to_owned());
        }
        let (theirs, ours) = (piece.applied.last, self.replica.last());
        if theirs.zip(ours).is_some_and(|(t, o)| t.term > o.term && t.index <= o.index) {
            return Err("the snapshot conflicts with this replica's applied state".to_owned());
        }
        Ok(())
    }

    async fn hand_over(&self, transfer: Transfer) -> Result<Response, String> {
        let last = transfer.last.map(Into::into);
        let request = TransferLeaderRequest::new(transfer.vote.into(), transfer.to, last);
        let answer = self.raft.handle_transfer_leader(request).await.map_err(|e| e.to_string())?;
        Ok(Response::Transferred(answer.map_err(|why| not_transferred(&why))))
    }
}

impl From<Ballot> for VoteRequest<TypeConfig> {
    fn from(ballot: Ballot) -> Self {
        Self {
            vote: ballot.vote.into(),
            last_log_id: ballot.last.map(Into::into),
            leadership_transfer: ballot.transfer,
        }
    }
}

fn voted(answer: &VoteResponse<TypeConfig>) -> Response {
    Response::Voted {
        vote: (&answer.vote).into(),
        granted: answer.vote_granted,
        last: answer.last_log_id.map(StoredLogId::from),
    }
}

fn not_transferred(why: &TransferLeaderError<TypeConfig>) -> NotTransferred {
    match why {
        TransferLeaderError::VoteChanged { expected, actual } => {
            NotTransferred::VoteChanged { expected: expected.into(), actual: actual.into() }
        }
        TransferLeaderError::LogNotFlushed { expected, actual } => NotTransferred::NotFlushed {
            expected: expected.map(Into::into),
            actual: actual.map(Into::into),
        },
    }
}
