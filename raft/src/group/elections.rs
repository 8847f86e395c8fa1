//! Starts an election as soon as a lease expires, staggered across a group's replicas.
//!
//! Replicas that start simultaneously split the vote, so each has its own turn. The lease and the turns grow with the
//! slowdown. openraft's own timers fire much later (`group::config`).
//!
//! Invariant: nothing here decides who leads. It only requests a pre-vote, which changes no state and is rejected by
//! replicas in contact with a leader.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use model::NodeId;
use openraft::{
    ServerState, raft::TransferLeaderRequest, type_config::async_runtime::watch::WatchReceiver,
};
use parking_lot::Mutex;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep},
};

use super::{
    Group,
    heartbeat::poll_once,
    machine::Raft,
    peer::PeerTransport,
    slowdown::{Factor, Slowdown},
};
use crate::{base::timing::LEASE, store::types::StoredVote};

/// Extra wait after the lease, so that the other replicas' leases have expired too.
const MARGIN: Duration = Duration::from_millis(20);
/// Time that a replica has for its election before the next replica starts. Longer than a vote takes.
const TURN: Duration = Duration::from_millis(300);
/// Maximum poll interval. Shorter than any lease that starts in between.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// An id that no node has.
const NO_NODE: u64 = u64::MAX;

/// A replica's election timer, driven by leader contact and votes. Clones share it.
#[derive(Clone)]
pub(crate) struct ElectionTimer {
    times: Arc<Mutex<Times>>,
    slowdown: Slowdown,
    transport: Arc<dyn PeerTransport>,
}

#[derive(Debug, Clone, Copy)]
struct Times {
    /// The last message from a leader.
    leader: Option<(NodeId, Instant)>,
    /// The slowdown that the leader announced.
    announced: Factor,
    /// The start of this replica, or the last time at which it led.
    reset: Instant,
    /// The last vote, also for itself.
    voted: Option<Instant>,
    /// The last election that this replica started.
    begun: Option<Instant>,
}

impl Times {
    /// The last time at which this replica knew of a leader.
    fn last_contact(&self) -> Instant {
        self.leader.map_or(self.reset, |(_, at)| at.max(self.reset))
    }
}

impl ElectionTimer {
    pub(crate) fn new(slowdown: Slowdown, transport: Arc<dyn PeerTransport>) -> Self {
        let (announced, reset) = (Factor::ONE, Instant::now());
        let times = Times { leader: None, announced, reset, voted: None, begun: None };
        Self { times: Arc::new(Mutex::new(times)), slowdown, transport }
    }

    /// Records a message from a leader and its announced slowdown.
    pub(crate) fn on_leader_message(&self, node: NodeId, announced: Factor) {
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

    /// Returns true if a leader has sent a message within this time, whether or not it was accepted.
    pub(crate) fn leader_seen_within(&self, within: Duration) -> bool {
        self.times.lock().leader.is_some_and(|(_, at)| at.elapsed() < within)
    }

    /// Records a vote for another replica, which then gets time to announce its leadership.
    pub(crate) fn on_vote(&self) {
        self.times.lock().voted = Some(Instant::now());
    }

    /// Handles a candidate that cannot win because its log is shorter than this replica's. Returns true if this replica
    /// must start an election, and records that start.
    ///
    /// Only the first election after a leader's loss starts out of turn. The candidate reaches all replicas at once, so
    /// following it every time would split every vote.
    pub(crate) fn on_stale_candidate(&self) -> bool {
        let times = *self.times.lock();
        let has_tried = times.begun.is_some_and(|begun| begun >= times.last_contact());
        !has_tried && self.take_turn(0, 1)
    }

    /// Returns true, once, when the turn has come.
    fn take_turn(&self, turn: u32, turns: u32) -> bool {
        let is_due = self.due(turn, turns) <= Instant::now();
        if is_due {
            let mut times = self.times.lock();
            times.begun = Some(Instant::now());
            // Used once: later attempts rely on this node's own measurements.
            self.slowdown.inherit(std::mem::replace(&mut times.announced, Factor::ONE));
        }
        is_due
    }

    /// Returns the election deadline of the replica whose turn is number `turn` of `turns`.
    fn due(&self, turn: u32, turns: u32) -> Instant {
        let (factor, times) = (self.factor(), *self.times.lock());
        let silent = times.last_contact() + self.lease() + factor.scale(MARGIN + TURN * turn);
        let voted = times.voted.map(|at| at + factor.scale(TURN));
        // Each replica retries at another interval, so a split vote does not repeat.
        let again = times.begun.map(|at| at + factor.scale(TURN * (turns + turn)));
        [voted, again].into_iter().flatten().fold(silent, Instant::max)
    }
}

impl Group {
    /// Returns true if this replica rejects candidates: it has heard from its leader within the lease, or it leads and
    /// has heard from a quorum.
    pub(crate) fn has_lease(&self) -> bool {
        let (state, vote) = {
            let seen = self.raft.server_metrics();
            let seen = seen.borrow_watched();
            (seen.state, seen.vote)
        };
        if state != ServerState::Leader {
            return vote.committed
                && self.election_timer.leader_seen_within(self.election_timer.lease());
        }
        let age = self.renewals.quorum_age(&self.raft);
        self.raft.voter_ids().count() < 2 || age.is_some_and(|age| age < self.scale(LEASE))
    }
}

/// The task that starts elections for all groups. Dropping it stops the task.
pub(crate) struct Elections(JoinHandle<()>);

impl Drop for Elections {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The election task's view of one group.
#[derive(Clone)]
struct Watched {
    number: u64,
    raft: Raft,
    timer: ElectionTimer,
    /// The vote at the last poll.
    vote: Option<StoredVote>,
}

impl Elections {
    pub(crate) fn start(groups: &[Group]) -> Self {
        let watched = (0..).zip(groups).map(|(number, group)| {
            let (raft, timer) = (group.raft.clone(), group.election_timer.clone());
            Watched { number, raft, timer, vote: None }
        });
        let watched: Vec<Watched> = watched.collect();
        let state = (watched, super::quiescence::Quiescence::of(groups));
        let task = tasks::supervised("raft-elections", state, |state| async move {
            let (mut watched, mut quiescence) = state;
            loop {
                if quiescence.is_standalone() {
                    quiescence.changed().await;
                }
                let next = watched.iter_mut().filter_map(Watched::poll).min();
                sleep(
                    next.map_or(MAX_POLL_INTERVAL, |next| next - Instant::now())
                        .min(MAX_POLL_INTERVAL),
                )
                .await;
            }
        });
        Self(tokio::spawn(task))
    }
}

impl Watched {
    /// Starts an election if one is due, and returns the next deadline.
    fn poll(&mut self) -> Option<Instant> {
        let (turn, turns) = self.turn()?;
        if self.timer.take_turn(turn, turns) {
            start_pre_vote(&self.raft);
        }
        Some(self.timer.due(turn, turns))
    }

    /// Returns this replica's turn and the number of turns, or `None` if it is the leader or not a voter.
    fn turn(&mut self) -> Option<(u32, u32)> {
        let seen = self.raft.server_metrics();
        let seen = seen.borrow_watched();
        let vote = StoredVote::from(&seen.vote);
        if self.vote.replace(vote) != Some(vote) {
            // An election is under way, or has just ended.
            self.timer.on_vote();
        }
        if seen.state == ServerState::Leader {
            let mut times = self.timer.times.lock();
            (times.reset, times.announced) = (Instant::now(), Factor::ONE);
            return None;
        }
        let voters: BTreeSet<u64> = seen.membership_config.membership().voter_ids().collect();
        let leader = if vote.committed && vote.node != seen.id { vote.node } else { NO_NODE };
        turn(&voters, leader, seen.id, self.number)
    }
}

/// Requests a pre-vote. If the group's queue is full, a later poll retries.
pub(crate) fn start_pre_vote(raft: &Raft) {
    // openraft does not start a pre-vote during its own, longer lease. A transfer ends that lease.
    let vote = raft.server_metrics().borrow_watched().vote;
    let _ = poll_once(raft.handle_transfer_leader(TransferLeaderRequest::new(vote, NO_NODE, None)));
    let _ = poll_once(raft.trigger().elect(true));
}

/// Returns a voter's turn among the non-leaders. The order is rotated per group, so that a failed node's groups are
/// spread over the others.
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
        assert_eq!(turn(&voters, 3, 3, 0), None, "the leader has no turn");
        assert_eq!(turn(&voters, 3, 4, 0), None, "a non-voter has no turn");
        let firsts: BTreeSet<u64> = (0..4)
            .flat_map(|group| [1, 2, 5, 8].into_iter().filter(move |v| first(*v, group)))
            .collect();
        assert_eq!(firsts.len(), 4, "the first turn rotates");
    }

    fn first(voter: u64, group: u64) -> bool {
        turn(&BTreeSet::from([1, 2, 3, 5, 8]), 3, voter, group).unwrap().0 == 0
    }

    #[tokio::test(start_paused = true)]
    async fn a_turn_comes_after_the_lease_and_after_a_vote() {
        let timer = ElectionTimer::new(Slowdown::start(), Arc::new(OneLink));
        assert!(!timer.on_stale_candidate(), "it has just started");
        let due = |turn| timer.due(turn, 2) - Instant::now();
        timer.on_leader_message(NodeId(1), Factor::from_percent(300));
        assert_eq!(due(1), 3 * (LEASE + MARGIN + TURN), "the leader is slow");
        timer.on_leader_message(NodeId(2), Factor::from_percent(300));
        assert_eq!(due(0), LEASE + 3 * MARGIN, "its connection has closed");
        timer.on_leader_message(NodeId(1), Factor::from_percent(0));
        assert_eq!(due(0), LEASE + MARGIN);
        assert_eq!(due(1), LEASE + MARGIN + TURN);
        sleep(LEASE).await;
        assert!(!timer.on_stale_candidate());
        timer.on_vote();
        assert_eq!(due(0), TURN);
        sleep(TURN).await;
        assert!(timer.on_stale_candidate() && !timer.on_stale_candidate(), "once per turn");
        assert_eq!(due(0), TURN * 2, "the other replicas go first");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stale_candidate_starts_one_election_for_each_lost_leader() {
        let timer = ElectionTimer::new(Slowdown::start(), Arc::new(OneLink));
        for _ in 0..2 {
            timer.on_leader_message(NodeId(1), Factor::ONE);
            sleep(LEASE + MARGIN).await;
            assert!(timer.on_stale_candidate());
            sleep(TURN * 3).await;
            assert!(!timer.on_stale_candidate(), "a retry waits for this replica's own turn");
        }
    }
}
