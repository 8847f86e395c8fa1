//! At most one node holds the restart lock, whichever leader grants it.

use model::{NodeId, WallTime};

use super::*;
use crate::command::{NodeFacts, NodeRun, NodeStanding, Refusal, TurnChange};

fn run(node: u64) -> NodeRun {
    NodeRun { node: NodeId(node), since: WallTime(7) }
}

fn change(meta: &mut Harness, change: TurnChange) -> Reply {
    meta.apply(Command::Turn(change))
}

/// Returns `meta` of a three-node cluster in which two nodes wait for the lock.
fn meta() -> Harness {
    let mut meta = Harness::meta();
    for n in 1..=3 {
        let facts = Box::new(NodeFacts { name: format!("n{n}"), ..NodeFacts::default() });
        if n == 1 {
            meta.apply(Command::DescribeNode { node: NodeId(n), facts });
        } else {
            meta.apply(Command::AdmitNode { key: format!("k{n}"), facts });
        }
    }
    assert_eq!(change(&mut meta, TurnChange::Wait(run(3))), Reply::Done);
    assert_eq!(change(&mut meta, TurnChange::Wait(run(2))), Reply::Done);
    meta
}

#[test]
fn two_that_ask_at_once_do_not_both_get_the_turn() {
    let mut meta = meta();
    let refused = Reply::Refused(Refusal::NotFound);
    assert_eq!(change(&mut meta, TurnChange::Give(run(1))), refused, "the node has not requested the lock");
    assert_eq!(change(&mut meta, TurnChange::Give(run(3))), Reply::Done);
    assert_eq!(change(&mut meta, TurnChange::Give(run(2))), refused);
    meta.reload();
    assert!(meta.state.turns.has(run(3)));
    assert_eq!(change(&mut meta, TurnChange::End(NodeId(3))), Reply::Done);
    assert_eq!(change(&mut meta, TurnChange::End(NodeId(3))), refused);
    assert_eq!(change(&mut meta, TurnChange::Give(run(2))), Reply::Done);
}

#[test]
fn who_asks_again_keeps_its_place_and_who_has_left_has_none() {
    let mut meta = meta();
    change(&mut meta, TurnChange::Wait(run(3)));
    let order = |meta: &Harness| -> Vec<u64> {
        meta.state.turns.waiting.iter().map(|turn| turn.run.node.0).collect()
    };
    assert_eq!(order(&meta), [3, 2]);
    change(&mut meta, TurnChange::Give(run(3)));
    let removed = NodeStanding::Removed;
    meta.apply(Command::StandNode { node: NodeId(3), standing: removed, left: 0 });
    assert!(!meta.state.turns.names(NodeId(3)));
    let gone = Reply::Refused(Refusal::NoSuchNode(NodeId(3)));
    assert_eq!(change(&mut meta, TurnChange::Wait(run(3))), gone);
}
