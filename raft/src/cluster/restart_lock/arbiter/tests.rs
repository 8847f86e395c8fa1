use std::collections::{BTreeMap, BTreeSet};

use model::WallTime;

use super::*;
use crate::{
    cluster::{fitness::Strain, survey::NodeReport},
    command::{NodeDescription, NodeRun},
};

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

/// The status of a three-node cluster at one moment.
struct World {
    nodes: Vec<(NodeId, NodeRecord)>,
    survey: Survey,
}

impl World {
    /// All nodes are up and caught up, and the first one leads.
    fn new() -> Self {
        let all = [N1, N2, N3];
        let nodes = all.map(|id| {
            let facts = NodeDescription { name: format!("n{id}"), ..NodeDescription::default() };
            (id, NodeRecord::new(facts, String::new()))
        });
        let report = |node: NodeId| NodeReport {
            node,
            groups: BTreeMap::new(),
            disk: None,
            move_lines: Vec::new(),
            move_details: Vec::new(),
            rules: 4,
            started: WallTime(1),
            ready: true,
            strain: Strain::default(),
        };
        let mut reports: BTreeMap<_, _> = all.map(|id| (id, report(id))).into();
        let matched = all.map(|id| (id, 5_000)).into();
        let voters: BTreeSet<_> = all.into();
        let led = GroupReport { leads: true, voters, last: 5_000, matched, ..Default::default() };
        let groups = [(0, led.clone()), (1, led)].into();
        reports.insert(N1, NodeReport { groups, ..report(N1) });
        Self { nodes: nodes.into(), survey: Survey { reports, unreachable: BTreeMap::new() } }
    }

    fn stop(&mut self, node: NodeId) -> NodeReport {
        self.survey.unreachable.insert(node, "refused".to_owned());
        self.survey.reports.remove(&node).unwrap()
    }

    fn arbiter(&self) -> Arbiter<'_> {
        Arbiter { nodes: &self.nodes, survey: &self.survey, shards: 1 }
    }

    fn next(&self, restart_lock: &RestartLock, seconds: u64) -> Option<RestartLockChange> {
        self.arbiter().next(restart_lock, ShardTime(seconds * 1_000))
    }
}

fn run(node: NodeId) -> NodeRun {
    NodeRun { node, since: WallTime(1) }
}

fn turn(node: NodeId) -> RestartClaim {
    RestartClaim { run: run(node), since: ShardTime(0), at: WallTime(0) }
}

fn waiting(nodes: &[NodeId]) -> RestartLock {
    RestartLock { held: None, waiting: nodes.iter().copied().map(turn).collect() }
}

fn held(node: NodeId) -> RestartLock {
    RestartLock { held: Some(turn(node)), waiting: vec![turn(N1)] }
}

#[test]
fn the_lock_is_granted_in_order_and_not_while_a_node_is_down() {
    let mut world = World::new();
    assert_eq!(world.next(&waiting(&[N3, N2]), 1), Some(RestartLockChange::Grant(run(N3))));
    assert_eq!(world.next(&waiting(&[]), 1), None);
    world.stop(N2);
    assert_eq!(world.next(&waiting(&[N3]), 1), None);
    assert_eq!(world.arbiter().reason(&waiting(&[N3]), N3), "n2 does not respond: refused");
}

#[test]
fn a_node_that_blocks_the_others_goes_first() {
    let mut world = World::new();
    world.survey.reports.get_mut(&N2).unwrap().ready = false;
    assert_eq!(world.next(&waiting(&[N3, N2]), 1), Some(RestartLockChange::Grant(run(N2))));
    assert_eq!(world.arbiter().reason(&waiting(&[N3, N2]), N3), "n2 is not ready yet");
}

#[test]
fn the_lock_is_released_once_its_holder_is_back_and_caught_up() {
    let mut world = World::new();
    let mut report = world.stop(N3);
    assert_eq!(world.next(&held(N3), 600), None, "the holder may be down for a long time");
    report.started = WallTime(2);
    world.survey.reports.insert(N3, NodeReport { ready: false, ..report.clone() });
    assert_eq!(world.next(&held(N3), 600), None);
    world.survey.reports.insert(N3, report);
    let leader = world.survey.reports.get_mut(&N1).unwrap();
    leader.groups.get_mut(&1).unwrap().matched.insert(N3, 10);
    assert_eq!(world.next(&held(N3), 600), None);
    assert_eq!(world.arbiter().lag(N3).unwrap(), "n3 is 4990 entries behind in shard 0");
    let leader = world.survey.reports.get_mut(&N1).unwrap();
    leader.groups.get_mut(&1).unwrap().matched.insert(N3, 4_900);
    assert_eq!(world.next(&held(N3), 600), Some(RestartLockChange::Release(N3)));
}

#[test]
fn unused_locks_and_unrenewed_requests_expire() {
    let world = World::new();
    assert_eq!(world.next(&held(N3), 119), None);
    assert!(world.arbiter().reason(&held(N3), N1).ends_with("and has not stopped yet"));
    assert_eq!(world.next(&held(N3), 121), Some(RestartLockChange::Release(N3)));
    assert_eq!(world.next(&waiting(&[N3]), 21), Some(RestartLockChange::Release(N3)));
}

#[test]
fn the_holder_may_restart_again_before_it_has_caught_up() {
    let mut world = World::new();
    let report = world.survey.reports.get_mut(&N3).unwrap();
    (report.started, report.ready) = (WallTime(2), false);
    let again = RestartClaim { run: NodeRun { node: N3, since: WallTime(2) }, ..turn(N3) };
    let restart_lock = RestartLock { waiting: vec![turn(N1), again], ..held(N3) };
    assert_eq!(world.next(&restart_lock, 1), Some(RestartLockChange::Grant(again.run)));
}

#[test]
fn a_drained_node_is_not_waited_for() {
    let mut world = World::new();
    world.nodes[1].1.standing = NodeStanding::Draining;
    world.stop(N2);
    assert_eq!(world.next(&waiting(&[N3]), 1), None, "it still votes");
    let leader = world.survey.reports.get_mut(&N1).unwrap();
    for group in leader.groups.values_mut() {
        group.voters.remove(&N2);
    }
    assert_eq!(world.next(&waiting(&[N3]), 1), Some(RestartLockChange::Grant(run(N3))));
    assert_eq!(
        world.next(&held(N2), 1),
        Some(RestartLockChange::Release(N2)),
        "a drained node loses the lock"
    );
}

#[test]
fn a_removed_node_is_waited_for_while_it_votes() {
    let mut world = World::new();
    world.nodes[1].1.standing = NodeStanding::Removed;
    world.stop(N2);
    assert_eq!(world.next(&waiting(&[N3]), 1), None);
    assert!(world.arbiter().reason(&waiting(&[N3]), N3).starts_with("n2 still votes"));
}
