//! Tests of growing from one node to three and more.

use super::builder::nodes;
use crate::cluster::placement::{Policy, plan};

#[test]
fn a_single_node_holds_all_groups() {
    let view = nodes(&["", ""][..1]).group(&[1], &[]).group(&[1], &[]);
    assert_eq!(view.plan(), "nothing to move");
}

#[test]
fn a_second_node_gets_learners_only() {
    let view = nodes(&["", ""]).group(&[1], &[]).group(&[1], &[]).group(&[1], &[]);
    assert_eq!(
        view.plan(),
        "meta: add learner 2: every node holds a replica of meta\nshard 0: add learner 2: the group has only one voter and needs a second copy\n1 more group is queued"
    );
    let view = nodes(&["", ""]).group(&[1], &[2]).group(&[1], &[2]);
    assert_eq!(view.plan(), "nothing to move");
}

#[test]
fn a_third_node_grows_groups_from_one_to_three_voters_in_one_step() {
    let three = || nodes(&["", "", ""]);
    assert_eq!(
        three().group(&[1], &[2]).group(&[1], &[2]).plan(),
        "meta: add learner 3: grows from 1 to 3 voters\n\
         shard 0: add learner 3: grows from 1 to 3 voters"
    );
    assert_eq!(
        three().group(&[1], &[2]).late(0, 3).group(&[1], &[2, 3]).plan(),
        "meta: blocked: node 3 (n3) has not caught up yet: grows from 1 to 3 voters\n\
         shard 0: set voters 1, 2, 3: grows from 1 to 3 voters"
    );
    assert_eq!(three().group(&[1, 2, 3], &[]).group(&[2, 3, 1], &[]).plan(), "nothing to move");
}

#[test]
fn meta_grows_to_five_and_shards_do_not() {
    let view = nodes(&["", "", "", "", ""]).group(&[1, 2, 3], &[4, 5]).group(&[2, 4, 5], &[]);
    assert_eq!(view.plan(), "meta: set voters 1, 2, 3, 4, 5: grows from 3 to 5 voters");
    let view = nodes(&["", "", "", ""]).group(&[1, 2, 3], &[4]);
    assert_eq!(view.plan(), "nothing to move");
}

#[test]
fn shards_follow_the_number_of_voters_once_there_are_enough_nodes() {
    let five_voters = Policy { replicas: 5, everywhere: true, ..Policy::default() };
    let view = nodes(&["", "", "", ""]).group(&[1, 2, 3], &[4]).group(&[2, 3, 4], &[1]);
    assert_eq!(plan(&view, &five_voters).to_string(), "nothing to move");
    let five = || nodes(&["eu", "eu", "us", "us", "ap"]).group(&[3, 1, 2, 4, 5], &[]);
    assert_eq!(
        plan(&five().group(&[1, 3, 5], &[2, 4]), &five_voters).to_string(),
        "shard 0: set voters 1, 2, 3, 4, 5: grows from 3 to 5 voters"
    );
    assert_eq!(
        five().group(&[1, 2, 3, 4, 5], &[]).plan(),
        "shard 0: set voters 1, 3, 5: shrinks from 5 to 3 voters"
    );
}

#[test]
fn five_nodes_of_three_regions_hold_a_replica_in_each() {
    let five = || nodes(&["eu", "eu", "us", "us", "ap"]).group(&[3, 1, 2, 4, 5], &[]);
    assert_eq!(
        five().group(&[1, 2, 3], &[]).group(&[4, 2, 5], &[]).plan(),
        "shard 0: add learner 5: spread over regions: eu has 2 of 3"
    );
    assert_eq!(
        five().group(&[1, 2, 3], &[5]).group(&[4, 2, 5], &[]).plan(),
        "shard 0: set voters 1, 3, 5: spread over regions: eu has 2 of 3"
    );
    let spread = five().group(&[1, 3, 5], &[]).group(&[4, 2, 5], &[]);
    assert_eq!(spread.plan(), "nothing to move");
}

#[test]
fn zones_of_a_region_hold_one_replica_each() {
    let view = nodes(&["eu/a", "eu/a", "eu/b", "eu/c"]).group(&[1, 3, 4], &[2]);
    assert_eq!(
        view.group(&[2, 1, 3], &[]).plan(),
        "shard 0: add learner 4: spread over zones: a has 2 of 3"
    );
}

#[test]
fn imbalances_above_one_replica_are_fixed_a_few_at_a_time() {
    let four = || nodes(&["", "", "", ""]).group(&[1, 2, 3], &[4]);
    let (a, b) = (four().group(&[2, 1, 3], &[]), four().group(&[2, 1, 3], &[]));
    assert_eq!(a.plan(), "nothing to move");
    let b = b.group(&[3, 1, 2], &[]).group(&[1, 2, 3], &[]);
    assert_eq!(
        b.plan(),
        "shard 0: add learner 4: replicas: n1 holds 3, n4 holds 0\n\
         shard 1: add learner 4: replicas: n2 holds 3, n4 holds 1"
    );
}
