//! Forwards writes and read barriers to the leader, so that any node can serve any shard.

use std::time::Duration;

use futures_util::future::{Either, select};
use model::NodeId;
use openraft::{ServerState, errors::RaftError, type_config::async_runtime::watch::WatchReceiver};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use super::{
    PeerError,
    message::{Request, Response},
};
use crate::{
    base::error::{ProposeError, ReadError},
    bug,
    command::Envelope,
    group::{Group, Role, batcher::Committed, read_index},
};

/// Total time that a read waits for a leader and for the replica to catch up.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout of one read-index request. A frozen leader never responds.
const READ_INDEX_TIMEOUT: Duration = Duration::from_millis(500);
/// Time that a write waits for a leader to be known.
const LEADER_WAIT_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout of a forwarded write. Longer than the leader's own commit timeout.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(12);
/// Grace period for the response of a replaced leader.
const OLD_LEADER_GRACE: Duration = Duration::from_millis(250);
/// Time that a forwarded write waits for a newly elected leader to open its term.
const TERM_OPEN_TIMEOUT: Duration = Duration::from_millis(250);
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// Waits for a role change, at most for `pause`.
async fn wait_for_role_change(role: &mut watch::Receiver<Role>, pause: Duration) {
    if let Ok(Err(_)) = timeout(pause, role.changed()).await {
        // The sender is gone, so just sleep.
        sleep(pause).await;
    }
}

/// The result of one attempt at a read barrier.
enum BarrierOutcome {
    CaughtUp,
    /// A retry may succeed.
    Retry,
    /// Consensus has stopped on this node.
    Stopped,
}

impl Group {
    /// Proposes locally if this node is the leader, otherwise forwards to the leader.
    pub(crate) async fn propose_or_forward(
        &self,
        envelope: Envelope,
    ) -> Result<Committed, ProposeError> {
        let until = Instant::now() + self.scale(LEADER_WAIT_TIMEOUT);
        let mut role = self.role();
        let mut may_be_done = false;
        loop {
            // The role can change between attempts.
            let now = *role.borrow_and_update();
            let attempt = match now {
                Role::Leader(_) => self.propose(envelope.clone()).await,
                Role::Follower { leader } => self.propose_at(leader, envelope.clone()).await,
            };
            match attempt {
                // Not applied, so a retry is safe.
                Err(ProposeError::NotLeader { .. }) if Instant::now() < until => {
                    wait_for_role_change(&mut role, self.scale(RETRY_DELAY)).await;
                }
                // A request with an idempotency key is applied at most once, so a retry is safe.
                Err(ProposeError::Unknown(_))
                    if envelope.request.is_some() && Instant::now() < until =>
                {
                    may_be_done = true;
                    wait_for_role_change(&mut role, self.scale(RETRY_DELAY)).await;
                }
                // A later error does not rule out that the earlier attempt was applied.
                Err(_) if may_be_done => return Err(ProposeError::Unknown(self.shard)),
                result => return result,
            }
        }
    }

    /// Proposes on behalf of another node. A newly elected leader first waits for its term to open.
    pub(super) async fn propose_for(&self, envelope: Envelope) -> Result<Committed, ProposeError> {
        if self.is_raft_leader() {
            let mut role = self.role();
            let _ = timeout(self.scale(TERM_OPEN_TIMEOUT), role.wait_for(Role::is_leader)).await;
        }
        self.propose(envelope).await
    }

    async fn propose_at(
        &self,
        leader: Option<NodeId>,
        envelope: Envelope,
    ) -> Result<Committed, ProposeError> {
        let not_leader = ProposeError::NotLeader { shard: self.shard, leader };
        let Some(node) = leader else { return Err(not_leader) };
        let request = Request::Propose(self.readable(envelope));
        let peer = self.peers.to(node);
        let call = Box::pin(peer.call(&request, self.scale(FORWARD_TIMEOUT)));
        match select(call, Box::pin(self.replaced(node))).await {
            Either::Left((Ok(Response::Proposed(result)), _)) => result,
            Either::Left((Err(PeerError::Unreachable { .. }), _)) => Err(not_leader),
            Either::Left(_) | Either::Right(_) => Err(ProposeError::Unknown(self.shard)),
        }
    }

    /// Returns once another node leads and the old leader has had a grace period to respond. A frozen leader would
    /// never respond.
    async fn replaced(&self, leader: NodeId) {
        loop {
            sleep(self.scale(OLD_LEADER_GRACE)).await;
            match self.role_now() {
                Role::Follower { leader: None } => {}
                Role::Follower { leader: Some(now) } if now == leader => {}
                Role::Follower { .. } | Role::Leader(_) => break,
            }
        }
        sleep(self.scale(OLD_LEADER_GRACE)).await;
    }

    /// Waits until this replica has applied everything that was acknowledged before the call.
    pub(crate) async fn barrier(&self) -> Result<(), ReadError> {
        let unavailable = || ReadError::Unavailable(vec![self.shard]);
        let confirmed = async {
            loop {
                match self.try_barrier().await {
                    BarrierOutcome::CaughtUp => return Ok(()),
                    BarrierOutcome::Retry => sleep(self.scale(RETRY_DELAY)).await,
                    BarrierOutcome::Stopped => return Err(unavailable()),
                }
            }
        };
        timeout(self.scale(READ_TIMEOUT), confirmed).await.unwrap_or_else(|_| Err(unavailable()))
    }

    async fn try_barrier(&self) -> BarrierOutcome {
        if bug!("bug-deposed-reads") && self.is_raft_leader() {
            return BarrierOutcome::CaughtUp;
        }
        let leader = match self.role_now() {
            Role::Leader(_) => return self.try_barrier_as_leader().await,
            Role::Follower { leader: Some(leader) } => leader,
            Role::Follower { leader: None } => return BarrierOutcome::Retry,
        };
        match self.peers.to(leader).call(&Request::ReadIndex, self.scale(READ_INDEX_TIMEOUT)).await
        {
            Ok(Response::ReadAt(index)) => {
                let mut applied = self.replica.applied();
                let reached = applied.wait_for(|applied| applied.0 >= index).await;
                if reached.is_ok() { BarrierOutcome::CaughtUp } else { BarrierOutcome::Stopped }
            }
            Ok(_) | Err(_) => BarrierOutcome::Retry,
        }
    }

    /// Returns true if openraft considers this node the leader, which can persist long after the others have elected a
    /// new one.
    fn is_raft_leader(&self) -> bool {
        self.raft.server_metrics().borrow_watched().state == ServerState::Leader
    }

    async fn try_barrier_as_leader(&self) -> BarrierOutcome {
        match self.raft.ensure_linearizable(read_index(&self.peers.slowdown)).await {
            Ok(_) => BarrierOutcome::CaughtUp,
            Err(RaftError::Fatal(_)) => BarrierOutcome::Stopped,
            Err(RaftError::APIError(_)) => BarrierOutcome::Retry,
        }
    }
}
