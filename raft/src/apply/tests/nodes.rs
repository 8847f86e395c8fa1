//! Membership tests: ids are never reused, names are unique, and removed nodes stay banned.

use model::NodeId;

use super::*;
use crate::command::{CertIdentity, KeyDigest, NodeDescription, NodeStanding};

fn facts(name: &str) -> Box<NodeDescription> {
    Box::new(NodeDescription { name: name.to_owned(), ..NodeDescription::default() })
}

fn admit(meta: &mut Harness, key: &str, name: &str) -> Reply {
    meta.apply(Command::AdmitNode { key: key.to_owned(), facts: facts(name) })
}

fn set_state(meta: &mut Harness, node: u64, standing: NodeStanding, left: usize) -> Reply {
    meta.apply(Command::SetNodeState { node: NodeId(node), standing, left })
}

fn join(meta: &mut Harness, key: &str, name: &str, certificate: u8) -> Reply {
    let cert_identity =
        CertIdentity { names: vec![name.to_owned()], key: KeyDigest([certificate; 32]) };
    meta.apply(Command::JoinNode { key: key.to_owned(), facts: facts(name), shown: cert_identity })
}

/// Returns `meta` of a cluster that n1 has bootstrapped and n2 has joined.
fn two() -> Harness {
    let mut meta = Harness::meta();
    let founder = Command::DescribeNode { node: NodeId(1), facts: facts("n1") };
    assert_eq!(meta.apply(founder), Reply::Done);
    assert_eq!(admit(&mut meta, "k2", "n2"), Reply::Node(NodeId(2)));
    meta
}

#[test]
fn a_repeated_request_gets_the_same_id_and_no_id_is_given_twice() {
    let mut meta = two();
    assert_eq!(admit(&mut meta, "k2", "n2"), Reply::Node(NodeId(2)));
    assert_eq!(set_state(&mut meta, 2, NodeStanding::Removed, 0), Reply::Done);
    assert_eq!(admit(&mut meta, "k3", "n2"), Reply::Node(NodeId(3)), "the name is free again");
    meta.reload();
    assert_eq!(admit(&mut meta, "k4", "n4"), Reply::Node(NodeId(4)));
    let removed = Reply::Rejected(Rejection::NodeRemoved(NodeId(2)));
    assert_eq!(admit(&mut meta, "k2", "n2"), removed);
    assert_eq!(set_state(&mut meta, 2, NodeStanding::Active, 1), removed, "removal is permanent");
}

#[test]
fn names_and_join_keys_are_unique() {
    let mut meta = two();
    let taken = |node| Reply::Rejected(Rejection::NodeNameTaken("N1".to_owned(), NodeId(node)));
    assert_eq!(admit(&mut meta, "k3", "N1"), taken(1));
    let renamed = Command::DescribeNode { node: NodeId(2), facts: facts("N1") };
    assert_eq!(meta.apply(renamed), taken(1));
    let copied = Reply::Rejected(Rejection::JoinKeyReused(NodeId(2), "n2".to_owned()));
    assert_eq!(admit(&mut meta, "k2", "n3"), copied);
    let nobody = Command::DescribeNode { node: NodeId(9), facts: facts("n9") };
    assert_eq!(meta.apply(nobody), Reply::Rejected(Rejection::NoSuchNode(NodeId(9))));
}

#[test]
fn a_repeated_join_updates_the_address() {
    let mut meta = two();
    let mut moved = facts("n2");
    moved.address = "10.0.0.2:7422".to_owned();
    let again = Command::AdmitNode { key: "k2".to_owned(), facts: moved };
    assert_eq!(meta.apply(again), Reply::Node(NodeId(2)));
    assert_eq!(meta.state.nodes[&NodeId(2)].facts.address, "10.0.0.2:7422");
}

#[test]
fn one_of_two_concurrent_removals_is_rejected() {
    let mut meta = two();
    assert_eq!(admit(&mut meta, "k3", "n3"), Reply::Node(NodeId(3)));
    assert_eq!(set_state(&mut meta, 2, NodeStanding::Removed, 0), Reply::Done);
    let changed = Reply::Rejected(Rejection::NodesChanged);
    assert_eq!(set_state(&mut meta, 3, NodeStanding::Removed, 0), changed);
    assert_eq!(set_state(&mut meta, 3, NodeStanding::Draining, 0), Reply::Done);
}

#[test]
fn shards_reject_membership_commands() {
    let mut shard = Harness::bootstrapped();
    let invalid = Reply::Rejected(Rejection::WrongGroup);
    assert_eq!(admit(&mut shard, "k2", "n2"), invalid);
}

#[test]
fn a_removed_node_rejoins_only_once_after_it_was_allowed() {
    let mut meta = two();
    assert_eq!(join(&mut meta, "k3", "n3", 3), Reply::Node(NodeId(3)));
    assert_eq!(join(&mut meta, "k3", "n3", 3), Reply::Node(NodeId(3)), "a retry");
    assert_eq!(set_state(&mut meta, 3, NodeStanding::Removed, 0), Reply::Done);
    let barred = Reply::Rejected(Rejection::NodeBanned(NodeId(3), "n3".to_owned()));
    assert_eq!(join(&mut meta, "new", "n3", 3), barred, "with an empty directory");
    assert_eq!(join(&mut meta, "new", "n3", 4), barred, "with a renewed certificate");
    assert_eq!(join(&mut meta, "new", "n9", 3), barred, "under another name");
    meta.reload();
    assert_eq!(join(&mut meta, "new", "n3", 3), barred);
    let taken = Reply::Rejected(Rejection::NodeNotRemoved(NodeId(1)));
    assert_eq!(meta.apply(Command::AllowNode { node: NodeId(1) }), taken);
    assert_eq!(meta.apply(Command::AllowNode { node: NodeId(3) }), Reply::Done);
    assert_eq!(join(&mut meta, "new", "n3", 5), Reply::Node(NodeId(4)));
    assert_eq!(set_state(&mut meta, 4, NodeStanding::Removed, 1), Reply::Done);
    let again = join(&mut meta, "newer", "n3", 5);
    assert!(matches!(again, Reply::Rejected(Rejection::NodeBanned(..))), "{again:?}");
}

#[test]
fn a_node_removed_by_an_older_version_is_banned_by_name() {
    let mut meta = two();
    assert_eq!(set_state(&mut meta, 2, NodeStanding::Removed, 0), Reply::Done);
    assert!(meta.state.nodes[&NodeId(2)].keys.is_empty(), "that version stored no keys");
    let barred = Reply::Rejected(Rejection::NodeBanned(NodeId(2), "n2".to_owned()));
    assert_eq!(join(&mut meta, "new", "n2", 2), barred);
}

#[test]
fn only_the_latest_keys_of_a_node_are_retained() {
    let mut meta = two();
    let show = |key| Command::RegisterNodeKey { node: NodeId(2), key: KeyDigest([key; 32]) };
    for key in 0..20 {
        assert_eq!(meta.apply(show(key)), Reply::Done);
    }
    let retained = &meta.state.nodes[&NodeId(2)].keys;
    assert_eq!((retained.len(), retained.last()), (8, Some(&KeyDigest([19; 32]))));
}

#[test]
fn one_entry_removes_a_lost_node_and_allows_its_replacement() {
    let mut meta = two();
    assert_eq!(join(&mut meta, "k3", "n3", 3), Reply::Node(NodeId(3)));
    let replace = |left| Command::ReplaceNode { node: NodeId(3), left };
    assert_eq!(meta.apply(replace(1)), Reply::Rejected(Rejection::NodesChanged));
    assert_eq!(meta.apply(replace(0)), Reply::Done);
    assert_eq!(join(&mut meta, "new", "n3", 3), Reply::Node(NodeId(4)));
    let again = join(&mut meta, "newer", "n3", 3);
    assert!(matches!(again, Reply::Rejected(Rejection::NodeNameTaken(..))), "{again:?}");
}
