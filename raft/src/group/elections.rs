//! Begins an election as soon as a lease has ended, on one replica of a group after the other.
//!
//! Replicas that begin at the same time take the votes from each other, so they take turns. The lease
//! and the turns grow with the slowdown. openraft's own timers fire much later (`group::config`).
//!
//! Invariant: nothing here decides who leads. It asks for a pre-vote, which those refuse who hear of
//! a leader, and which changes nothing.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use model::NodeId;
use openraft::{
    Instant as _, ServerState, raft::TransferLeaderRequest,
    type_config::async_runtime::watch::WatchReceiver,
};
use parking_lot::Mutex;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep},
};

use super::{
    Group,
    beat::at_once,
    machine::Raft,
    peer::PeerTransport,
    slowdown::{Factor, Slowdown},
};
use crate::{base::timing::LEASE, store::types::StoredVote};

/// After the lease, so that others find theirs ended, too.
const MARGIN: Duration = Duration::from_millis(20);
/// How long a replica has for its election before the next one begins: longer than votes may take.
const TURN: Duration = Duration::from_millis(300);
/// The longest between two looks: shorter than any lease that begins meanwhile.
const LOOK: Duration = Duration::from_millis(250);
/// An id that no node has.
const NOBODY: u64 = u64::MAX;

/// What a replica has heard of those who lead or want to. Clones share it.
#[derive(Clone)]
pub(crate) struct Calls {
    times: Arc<Mutex<Times>>,
    slowdown: Slowdown,
    transport: Arc<dyn PeerTransport>,
}

#[derive(Debug, Clone, Copy)]
struct Times {
    /// The last call of a leader.
    leader: Option<(NodeId, Instant)>,
    /// The slowdown that it announced.
    announced: Factor,
    /// The start of this replica, or the last time at which it led.
    reset: Instant,
    /// The last vote, also for itself.
    voted: Option<Instant>,
    /// The last election that was begun here.
    begun: Option<Instant>,
}

impl Calls {
    pub(crate) fn new(slowdown: Slowdown, transport: Arc<dyn PeerTransport>) -> Self {
        let (announced, reset) = (Factor::ONE, Instant::now());
        let times = Times { leader: None, announced, reset, voted: None, begun: None };
        Self { times: Arc::new(Mutex::new(times)), slowdown, transport }
    }

    /// A leader has called, and announced its slowdown.
    pub(crate) fn leader(&self, node: NodeId, announced: Factor) {
        let mut times = self.times.lock();
        (times.leader, times.announced) = (Some((node, Instant::now())), announced);
    }

    /// The slowdown of this node or of the leader, whichever is larger.
    pub(crate) fn factor(&self) -> Factor {
        self.times.lock().announced.max(self.slowdown.factor())
    }

    /// The follower's lease. It is not stretched for a leader whose connection has closed.
    fn lease(&self) -> Duration {
        let leader = self.times.lock().leader;
        let is_gone = leader.is_some_and(|(node, _)| !self.transport.is_connected(node));
        if is_gone { LEASE } else { self.factor().scale(LEASE) }
    }

    /// Whether one has called within so long, whatever it found here.
    pub(crate) fn were_made(&self, within: Duration) -> bool {
        self.times.lock().leader.is_some_and(|(_, at)| at.elapsed() < within)
    }

    /// This replica has voted for another, who is to have the time to say that it leads.
    pub(crate) fn voted(&self) {
        self.times.lock().voted = Some(Instant::now());
    }

    /// Another asks for votes in vain, since its log is shorter than the one here: says whether it
    /// is for this replica to begin, and takes it that it does.
    pub(crate) fn challenged(&self) -> bool {
        self.take_turn(0, 1)
    }

    /// Returns true, once, when the turn has come.
    fn take_turn(&self, turn: u32, turns: u32) -> bool {
        let is_due = self.due(turn, turns) <= Instant::now();
        if is_due {
            let mut times = self.times.lock();
            times.begun = Some(Instant::now());
            // Once: later attempts go by what this node measures.
            self.slowdown.inherit(std::mem::replace(&mut times.announced, Factor::ONE));
        }
        is_due
    }

    /// When it is for the replica to begin whose turn is the `turn`th of `turns`.
    fn due(&self, turn: u32, turns: u32) -> Instant {
        let (factor, times) = (self.factor(), *self.times.lock());
        let heard = times.leader.map_or(times.reset, |(_, at)| at.max(times.reset));
        let silent = heard + self.lease() + factor.scale(MARGIN + TURN * turn);
        let voted = times.voted.map(|at| at + factor.scale(TURN));
        // Each replica retries at another interval, so a split vote does not repeat.
        let again = times.begun.map(|at| at + factor.scale(TURN * (turns + turn)));
        [voted, again].into_iter().flatten().fold(silent, Instant::max)
    }
}

impl Group {
    /// Whether this replica rejects candidates, because it has heard from its leader within the
    /// lease, or leads and has heard from a quorum.
    pub(crate) fn has_lease(&self) -> bool {
        let (state, vote) = {
            let seen = self.raft.server_metrics();
            let seen = seen.borrow_watched();
            (seen.state, seen.vote)
        };
        if state != ServerState::Leader {
            return vote.committed && self.calls.were_made(self.calls.lease());
        }
        let acked = self.raft.data_metrics().borrow_watched().last_quorum_acked;
        self.raft.voter_ids().count() < 2
            || acked.is_some_and(|at| at.elapsed() < self.scale(LEASE))
    }
}

/// Looks after all groups until it is dropped.
pub(crate) struct Elections(JoinHandle<()>);

impl Drop for Elections {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// What is needed of a group.
struct Watched {
    number: u64,
    raft: Raft,
    calls: Calls,
    /// Its vote at the last look.
    vote: Option<StoredVote>,
}

impl Elections {
    pub(crate) fn start(groups: &[Group]) -> Self {
        let watched = (0..).zip(groups).map(|(number, group)| {
            let (raft, calls) = (group.raft.clone(), group.calls.clone());
            Watched { number, raft, calls, vote: None }
        });
        let mut watched: Vec<Watched> = watched.collect();
        Self(tokio::spawn(async move {
            loop {
                let next = watched.iter_mut().filter_map(Watched::look).min();
                sleep(next.map_or(LOOK, |next| next - Instant::now()).min(LOOK)).await;
            }
        }))
    }
}

impl Watched {
    /// Begins where it is time for it, and says when it will be.
    fn look(&mut self) -> Option<Instant> {
        let (turn, turns) = self.turn()?;
        if self.calls.take_turn(turn, turns) {
            begin(&self.raft);
        }
        Some(self.calls.due(turn, turns))
    }

    /// Which turn this replica has, and how many there are; none while it leads or has no vote.
    fn turn(&mut self) -> Option<(u32, u32)> {
        let seen = self.raft.server_metrics();
        let seen = seen.borrow_watched();
        let vote = StoredVote::from(&seen.vote);
        if self.vote.replace(vote) != Some(vote) {
            // An election is under way, or has just ended.
            self.calls.voted();
        }
        if seen.state == ServerState::Leader {
            let mut times = self.calls.times.lock();
            (times.reset, times.announced) = (Instant::now(), Factor::ONE);
            return None;
        }
        let voters: BTreeSet<u64> = seen.membership_config.membership().voter_ids().collect();
        let leader = if vote.committed && vote.node != seen.id { vote.node } else { NOBODY };
        turn(&voters, leader, seen.id, self.number)
    }
}

/// Asks for a pre-vote. A group whose queue is full lives, and is looked at again.
pub(crate) fn begin(raft: &Raft) {
    // openraft does not start a pre-vote during its own, longer lease. A transfer ends that lease.
    let vote = raft.server_metrics().borrow_watched().vote;
    let _ = at_once(raft.handle_transfer_leader(TransferLeaderRequest::new(vote, NOBODY, None)));
    let _ = at_once(raft.trigger().elect(true));
}

/// The turn of a voter, by the order of those who do not lead, which begins elsewhere for each
/// group so that no node has to lead all that another has led.
fn turn(voters: &BTreeSet<u64>, leader: u64, voter: u64, group: u64) -> Option<(u32, u32)> {
    let others: Vec<u64> = voters.iter().copied().filter(|node| *node != leader).collect();
    let (at, count) = (others.iter().position(|node| *node == voter)?, others.len() as u64);
    let turn = (at as u64 + group) % count;
    Some((u32::try_from(turn).ok()?, u32::try_from(count).ok()?))
}

#[cfg(test)]
mod tests {
    use futures_util::future::BoxFuture;

    use super::*;
    use crate::group::peer::{Call, PeerError};

    /// Connected to node 1 only.
    struct OneLink;

    impl PeerTransport for OneLink {
        fn call(&self, _: NodeId, _: Call) -> BoxFuture<'static, Result<Vec<u8>, PeerError>> {
            unreachable!("timers send nothing")
        }

        fn is_connected(&self, node: NodeId) -> bool {
            node == NodeId(1)
        }
    }

    #[test]
    fn each_voter_but_the_leader_has_a_turn_of_its_own() {
        let voters = BTreeSet::from([1, 2, 3, 5, 8]);
        for group in 0..20 {
            let turns: BTreeSet<u32> =
                [1, 2, 5, 8].map(|voter| turn(&voters, 3, voter, group).unwrap().0).into();
            assert_eq!(turns, BTreeSet::from([0, 1, 2, 3]), "group {group}");
        }
        assert_eq!(turn(&voters, 3, 3, 0), None, "it has led");
        assert_eq!(turn(&voters, 3, 4, 0), None, "it has no vote");
        let firsts: BTreeSet<u64> = (0..4)
            .flat_map(|group| [1, 2, 5, 8].into_iter().filter(move |v| first(*v, group)))
            .collect();
        assert_eq!(firsts.len(), 4, "the first turn goes round");
    }

    fn first(voter: u64, group: u64) -> bool {
        turn(&BTreeSet::from([1, 2, 3, 5, 8]), 3, voter, group).unwrap().0 == 0
    }

    #[tokio::test(start_paused = true)]
    async fn a_turn_comes_after_the_lease_and_after_a_vote() {
        let calls = Calls::new(Slowdown::start(), Arc::new(OneLink));
        assert!(!calls.challenged(), "it has just started");
        let due = |turn| calls.due(turn, 2) - Instant::now();
        calls.leader(NodeId(1), Factor::from_percent(300));
        assert_eq!(due(1), 3 * (LEASE + MARGIN + TURN), "the leader is slow");
        calls.leader(NodeId(2), Factor::from_percent(300));
        assert_eq!(due(0), LEASE + 3 * MARGIN, "its connection has closed");
        calls.leader(NodeId(1), Factor::from_percent(0));
        assert_eq!(due(0), LEASE + MARGIN);
        assert_eq!(due(1), LEASE + MARGIN + TURN);
        sleep(LEASE).await;
        assert!(!calls.challenged());
        calls.voted();
        assert_eq!(due(0), TURN);
        sleep(TURN).await;
        assert!(calls.challenged() && !calls.challenged(), "once in a turn");
        assert_eq!(due(0), TURN * 2, "the others have theirs first");
    }
}
