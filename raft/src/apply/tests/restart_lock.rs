//! At most one node holds the restart lock, whichever leader grants it.

use model::{NodeId, WallTime};

use super::*;
use crate::command::{NodeDescription, NodeRun, NodeStanding, Rejection, RestartLockChange};

fn run(node: u64) -> NodeRun {
    NodeRun { node: NodeId(node), since: WallTime(7) }
}

fn change(meta: &mut Harness, change: RestartLockChange) -> Reply {
    meta.apply(Command::RestartLock(change))
}

/// Returns `meta` of a three-node cluster in which two nodes wait for the lock.
fn meta() -> Harness {
    let mut meta = Harness::meta();
    for n in 1..=3 {
        let facts =
            Box::new(NodeDescription { name: format!("n{n}"), ..NodeDescription::default() });
        if n == 1 {
            meta.apply(Command::DescribeNode { node: NodeId(n), facts });
        } else {
            meta.apply(Command::AdmitNode { key: format!("k{n}"), facts });
        }
    }
    assert_eq!(change(&mut meta, RestartLockChange::Wait(run(3))), Reply::Done);
    assert_eq!(change(&mut meta, RestartLockChange::Wait(run(2))), Reply::Done);
    meta
}

#[test]
fn only_one_of_two_waiting_nodes_gets_the_lock() {
    let mut meta = meta();
    let rejected = Reply::Rejected(Rejection::NotFound);
    assert_eq!(
        change(&mut meta, RestartLockChange::Grant(run(1))),
        rejected,
        "the node has not requested the lock"
    );
    assert_eq!(change(&mut meta, RestartLockChange::Grant(run(3))), Reply::Done);
    assert_eq!(change(&mut meta, RestartLockChange::Grant(run(2))), rejected);
    meta.reload();
    assert!(meta.state.restart_lock.is_held_by(run(3)));
    assert_eq!(change(&mut meta, RestartLockChange::Release(NodeId(3))), Reply::Done);
    assert_eq!(change(&mut meta, RestartLockChange::Release(NodeId(3))), rejected);
    assert_eq!(change(&mut meta, RestartLockChange::Grant(run(2))), Reply::Done);
}

#[test]
fn a_renewal_retains_the_queue_position_and_removal_releases_the_lock() {
    let mut meta = meta();
    change(&mut meta, RestartLockChange::Wait(run(3)));
    let order = |meta: &Harness| -> Vec<u64> {
        meta.state.restart_lock.waiting.iter().map(|turn| turn.run.node.0).collect()
    };
    assert_eq!(order(&meta), [3, 2]);
    change(&mut meta, RestartLockChange::Grant(run(3)));
    let removed = NodeStanding::Removed;
    meta.apply(Command::SetNodeState { node: NodeId(3), standing: removed, left: 0 });
    assert!(!meta.state.restart_lock.involves(NodeId(3)));
    let gone = Reply::Rejected(Rejection::NoSuchNode(NodeId(3)));
    assert_eq!(change(&mut meta, RestartLockChange::Wait(run(3))), gone);
}
