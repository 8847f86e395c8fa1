//! Renews the leases of all idle groups with one message per peer, so that their Raft tasks sleep.
//!
//! Invariant: a renewal only extends a lease that both sides still hold, in the same term. It commits nothing and
//! confirms no read. In any other situation the group sends Raft's heartbeats.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use model::NodeId;
use openraft::{Instant as _, type_config::async_runtime::watch::WatchReceiver};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::{
    Group,
    machine::Raft,
    peer::{Call, PeerError, PeerTransport, Priority, decode, encode},
    slowdown::{Factor, Slowdown},
};
use crate::{base::timing::RPC_TIMEOUT, store::types::StoredVote};

/// The group number of renewals, below those of the node and its transport. Version 0.3.0 rejects it.
pub(crate) const RENEWALS: u64 = u64::MAX - 3;
/// openraft knows nothing of renewals, so it needs a heartbeat before its shortest timeout of 8.5 s (`group::config`).
const MAX_SLEEP: Duration = Duration::from_secs(6);

#[derive(Debug, Serialize, Deserialize)]
struct Request {
    leases: Vec<Lease>,
    /// The leader's slowdown in percent.
    slowdown: u32,
}

/// An idle group, as its leader sees it.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Lease {
    pub(super) group: usize,
    term: u64,
    committed: u64,
    quorum_age_ms: u32,
}

/// The outcome of a renewal at one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Outcome {
    Renewed,
    /// Renewed, but the replica may lack entries or the commit index.
    Behind,
    Rejected,
    /// Heartbeats would not reach the replica either.
    Unreachable,
}

/// The responses to one group's renewals. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Renewals(Arc<Mutex<Responses>>);

#[derive(Debug, Default)]
struct Responses {
    term: u64,
    /// For each replica, when the last renewal that it accepted was sent.
    accepted: BTreeMap<u64, Instant>,
    /// The same for a quorum.
    quorum: Option<Instant>,
    /// The replicas that need no heartbeats.
    asleep: BTreeSet<u64>,
    /// The last term whose leadership was transferred.
    transferred: Option<u64>,
}

impl Renewals {
    /// Returns the time since a quorum last confirmed this leader, by any kind of message.
    pub(crate) fn quorum_age(&self, raft: &Raft) -> Option<Duration> {
        let age = raft.data_metrics().borrow_watched().last_quorum_acked?.elapsed();
        Some(self.0.lock().quorum.map_or(age, |at| at.elapsed().min(age)))
    }

    /// Returns true if a replica has confirmed this leader within `limit`.
    pub(crate) fn has_response(&self, raft: &Raft, node: u64, limit: Duration) -> bool {
        if self.0.lock().accepted.get(&node).is_some_and(|at| at.elapsed() < limit) {
            return true;
        }
        let data = raft.data_metrics();
        let data = data.borrow_watched();
        let received = data.heartbeat.as_ref().and_then(|all| *all.get(&node)?);
        received.is_some_and(|at| at.elapsed() < limit)
    }

    /// Ends the renewals of this term. If the transfer fails, only an election gives the group a working leader.
    pub(crate) fn on_transfer(&self, raft: &Raft) {
        let term = raft.server_metrics().borrow_watched().vote.leader_id.term;
        self.0.lock().transferred = Some(term);
    }

    /// Returns the lease to renew, if this leader has a quorum and has applied its whole log.
    pub(super) fn idle_lease(&self, group: usize, raft: &Raft, lease: Duration) -> Option<Lease> {
        let quorum_age = self.quorum_age(raft).filter(|age| *age < lease)?;
        let data = raft.data_metrics();
        let data = data.borrow_watched();
        let last = data.last_log.filter(|last| data.last_applied == Some(*last))?;
        // A leader's last entry is from its own term.
        let term = last.leader_id.term;
        let mut responses = self.0.lock();
        if data.last_quorum_acked?.elapsed() > MAX_SLEEP || responses.transferred >= Some(term) {
            return None;
        }
        if responses.term != term {
            *responses = Responses { term, ..Responses::default() };
        }
        let quorum_age_ms = u32::try_from(quorum_age.as_millis()).ok()?;
        Some(Lease { group, term, committed: last.index, quorum_age_ms })
    }

    /// Returns true if a replica needs no heartbeats, according to its last renewal.
    pub(super) fn is_asleep(&self, node: u64) -> bool {
        self.0.lock().asleep.contains(&node)
    }

    pub(super) fn record(&self, raft: &Raft, exchange: &Exchange, lease: Lease, outcome: Outcome) {
        let members = Arc::clone(&raft.server_metrics().borrow_watched().membership_config);
        let mut responses = self.0.lock();
        if responses.term != lease.term {
            return;
        }
        if matches!(outcome, Outcome::Renewed | Outcome::Unreachable) {
            responses.asleep.insert(exchange.node);
        } else {
            responses.asleep.remove(&exchange.node);
        }
        if matches!(outcome, Outcome::Renewed | Outcome::Behind) {
            for node in [exchange.node, *raft.node_id()] {
                let at = responses.accepted.entry(node).or_insert(exchange.sent);
                *at = exchange.sent.max(*at);
            }
            responses.quorum =
                quorum_time(members.membership().get_joint_config(), &responses.accepted);
        }
    }
}

/// Returns the latest time that a majority of each set of voters has reached.
fn quorum_time(sets: &[BTreeSet<u64>], accepted: &BTreeMap<u64, Instant>) -> Option<Instant> {
    let majority = |voters: &BTreeSet<u64>| {
        let mut times: Vec<Instant> =
            voters.iter().filter_map(|voter| accepted.get(voter).copied()).collect();
        times.sort_unstable();
        times.into_iter().nth_back(voters.len() / 2)
    };
    sets.iter().map(majority).min().flatten()
}

/// One request with its outcomes, of which there are none after a timeout.
pub(super) struct Exchange {
    node: u64,
    sent: Instant,
    pub(super) outcomes: Vec<(Lease, Outcome)>,
}

/// Renews leases at one node. A late response still counts, because it shows that the node is slow, not dead.
pub(super) async fn send(
    transport: &dyn PeerTransport,
    slowdown: &Slowdown,
    node: u64,
    leases: Vec<Lease>,
) -> Exchange {
    let count = leases.len();
    let request = Request { leases, slowdown: slowdown.factor().percent() };
    let call = Call {
        group: RENEWALS,
        body: encode(&request, 0),
        deadline: Factor::MAX.scale(RPC_TIMEOUT),
        priority: Priority::Immediate,
    };
    let sent = Instant::now();
    let outcomes = match transport.call(NodeId(node), call).await {
        Ok(body) => {
            slowdown.record(node, sent.elapsed());
            decode(&body).unwrap_or_else(|_| vec![Outcome::Rejected; count])
        }
        Err(PeerError::Rejected { .. }) => vec![Outcome::Rejected; count],
        Err(PeerError::Unreachable { .. }) => vec![Outcome::Unreachable; count],
        Err(PeerError::TimedOut { .. } | PeerError::Lost { .. }) => Vec::new(),
    };
    Exchange { node, sent, outcomes: request.leases.into_iter().zip(outcomes).collect() }
}

/// Handles the renewals of the node `from`.
///
/// # Errors
/// The request is undecodable, or too large for the number of groups.
pub(crate) fn serve(groups: &[Group], from: NodeId, body: &[u8]) -> Result<Vec<u8>, String> {
    /// Above the longest encoding of a lease together with the request's header.
    const MAX_BYTES_PER_GROUP: usize = 64;
    if body.len() > groups.len() * MAX_BYTES_PER_GROUP {
        return Err("the request has more leases than there are groups".to_owned());
    }
    let request: Request = decode(body).map_err(|error| error.to_string())?;
    let slowdown = Factor::from_percent(request.slowdown);
    let renew = |lease: &Lease| match groups.get(lease.group) {
        Some(group) => group.renew(from, lease, slowdown),
        None => Outcome::Rejected,
    };
    let outcomes: Vec<Outcome> = request.leases.iter().map(renew).collect();
    Ok(encode(&outcomes, 0))
}

impl Group {
    fn renew(&self, from: NodeId, lease: &Lease, slowdown: Factor) -> Outcome {
        let vote = StoredVote::from(&self.raft.server_metrics().borrow_watched().vote);
        let follows = vote == StoredVote { term: lease.term, node: from.0, committed: true };
        // Without a lease, this replica may have granted a vote that its metrics do not show yet.
        if !follows || !self.has_lease() || self.workers.sync.is_stalled() {
            return Outcome::Rejected;
        }
        self.election_timer.on_leader_message(from, slowdown);
        let applied = self.replica.revision().0;
        let quorum_age = Duration::from_millis(lease.quorum_age_ms.into());
        self.contact.lock().on_leader_message(Some(lease.committed), applied, quorum_age);
        if applied < lease.committed { Outcome::Behind } else { Outcome::Renewed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_needs_a_majority_of_each_set_of_voters() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let accepted = BTreeMap::from([(1, at(9)), (2, at(7)), (3, at(4)), (9, at(9))]);
        let old = BTreeSet::from([1, 2, 3]);
        assert_eq!(quorum_time(std::slice::from_ref(&old), &accepted), Some(at(7)));
        assert_eq!(quorum_time(&[[1, 2, 3, 4].into()], &accepted), Some(at(4)));
        assert_eq!(quorum_time(&[old.clone(), [1, 3, 4].into()], &accepted), Some(at(4)));
        assert_eq!(quorum_time(&[old, [1, 4, 5].into()], &accepted), None);
    }
}
