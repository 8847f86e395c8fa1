use std::collections::{BTreeMap, BTreeSet};

use model::WallTime;

use super::*;
use crate::{
    command::{NodeFacts, NodeRun},
    fleet::survey::NodeReport,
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
            let facts = NodeFacts { name: format!("n{id}"), ..NodeFacts::default() };
            (id, NodeRecord::new(facts, String::new()))
        });
        let report = |node: NodeId| NodeReport {
            node,
            groups: BTreeMap::new(),
            disk: None,
            moves: Vec::new(),
            rules: 4,
            started: WallTime(1),
            ready: true,
        };
        let mut reports: BTreeMap<_, _> = all.map(|id| (id, report(id))).into();
        let matched = all.map(|id| (id, 5_000)).into();
        let voters: BTreeSet<_> = all.into();
        let led = GroupReport { leads: true, voters, last: 5_000, matched, ..Default::default() };
        let groups = [(0, led.clone()), (1, led)].into();
        reports.insert(N1, NodeReport { groups, ..report(N1) });
        Self { nodes: nodes.into(), survey: Survey { reports, silent: BTreeMap::new() } }
    }

    fn stop(&mut self, node: NodeId) -> NodeReport {
        self.survey.silent.insert(node, "refused".to_owned());
        self.survey.reports.remove(&node).unwrap()
    }

    fn judge(&self) -> Judge<'_> {
        Judge { nodes: &self.nodes, survey: &self.survey, shards: 1 }
    }

    fn next(&self, turns: &Turns, seconds: u64) -> Option<TurnChange> {
        self.judge().next(turns, ShardTime(seconds * 1_000))
    }
}

fn run(node: NodeId) -> NodeRun {
    NodeRun { node, since: WallTime(1) }
}

fn turn(node: NodeId) -> Turn {
    Turn { run: run(node), since: ShardTime(0), at: WallTime(0) }
}

fn waiting(nodes: &[NodeId]) -> Turns {
    Turns { held: None, waiting: nodes.iter().copied().map(turn).collect() }
}

fn held(node: NodeId) -> Turns {
    Turns { held: Some(turn(node)), waiting: vec![turn(N1)] }
}

#[test]
fn who_has_asked_first_goes_first_and_nobody_while_another_is_away() {
    let mut world = World::new();
    assert_eq!(world.next(&waiting(&[N3, N2]), 1), Some(TurnChange::Give(run(N3))));
    assert_eq!(world.next(&waiting(&[]), 1), None);
    world.stop(N2);
    assert_eq!(world.next(&waiting(&[N3]), 1), None);
    assert_eq!(world.judge().reason(&waiting(&[N3]), N3), "n2 does not respond: refused");
}

#[test]
fn one_that_the_others_wait_for_goes_before_them() {
    let mut world = World::new();
    world.survey.reports.get_mut(&N2).unwrap().ready = false;
    assert_eq!(world.next(&waiting(&[N3, N2]), 1), Some(TurnChange::Give(run(N2))));
    assert_eq!(world.judge().reason(&waiting(&[N3, N2]), N3), "n2 is not ready yet");
}

#[test]
fn a_turn_ends_once_its_node_is_back_and_level() {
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
    assert_eq!(world.judge().lag(N3).unwrap(), "n3 is 4990 entries behind in shard 0");
    let leader = world.survey.reports.get_mut(&N1).unwrap();
    leader.groups.get_mut(&1).unwrap().matched.insert(N3, 4_900);
    assert_eq!(world.next(&held(N3), 600), Some(TurnChange::End(N3)));
}

#[test]
fn who_does_not_use_the_turn_or_asks_no_more_holds_up_nobody() {
    let world = World::new();
    assert_eq!(world.next(&held(N3), 119), None);
    assert!(world.judge().reason(&held(N3), N1).ends_with("and has not stopped yet"));
    assert_eq!(world.next(&held(N3), 121), Some(TurnChange::End(N3)));
    assert_eq!(world.next(&waiting(&[N3]), 21), Some(TurnChange::End(N3)));
}

#[test]
fn who_has_the_turn_may_be_restarted_again_before_it_is_level() {
    let mut world = World::new();
    let report = world.survey.reports.get_mut(&N3).unwrap();
    (report.started, report.ready) = (WallTime(2), false);
    let again = Turn { run: NodeRun { node: N3, since: WallTime(2) }, ..turn(N3) };
    let turns = Turns { waiting: vec![turn(N1), again], ..held(N3) };
    assert_eq!(world.next(&turns, 1), Some(TurnChange::Give(again.run)));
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
    assert_eq!(world.next(&waiting(&[N3]), 1), Some(TurnChange::Give(run(N3))));
    assert_eq!(world.next(&held(N2), 1), Some(TurnChange::End(N2)), "a drained node loses the lock");
}

#[test]
fn a_removed_node_is_waited_for_while_it_votes() {
    let mut world = World::new();
    world.nodes[1].1.standing = NodeStanding::Removed;
    world.stop(N2);
    assert_eq!(world.next(&waiting(&[N3]), 1), None);
    assert!(world.judge().reason(&waiting(&[N3]), N3).starts_with("n2 still votes"));
}
