//! Tests of draining and removing nodes.

use super::builder::nodes;
use crate::cluster::placement::{Standing, View};

fn draining(places: &[&str], id: u64) -> View {
    nodes(places).standing(id, Standing::Draining)
}

#[test]
fn a_fourth_node_takes_the_replicas_of_a_draining_one() {
    let four = || draining(&["", "", "", ""], 3);
    assert_eq!(
        four().group(&[1, 2, 3], &[4]).group(&[2, 1, 3], &[]).group(&[3, 1, 2], &[]).plan(),
        "meta: set voters 1, 2, 4: node 3 (n3) is draining\n\
         shard 0: add learner 4: node 3 (n3) is draining\n\
         shard 1: transfer to 1: node 3 (n3) is draining"
    );
    assert_eq!(
        four().group(&[1, 2, 4], &[]).group(&[2, 1, 3], &[4]).group(&[1, 2, 3], &[]).plan(),
        "shard 0: set voters 1, 2, 4: node 3 (n3) is draining\nshard 1: add learner 4: node 3 (n3) is draining\n1 more group is queued"
    );
    assert_eq!(
        four().group(&[1, 2, 4], &[3]).group(&[2, 1, 4], &[]).group(&[4, 1, 2], &[]).plan(),
        "nothing to move"
    );
}

#[test]
fn without_a_fourth_node_a_draining_one_only_loses_leadership() {
    let three = || draining(&["", "", ""], 3).group(&[1, 2, 3], &[]);
    assert_eq!(
        three().group(&[3, 1, 2], &[]).plan(),
        "meta: blocked: node 3 (n3) is draining: no node to take its replica; add one, or \
         remove the node (bellwether cluster delete NODE) to continue with 2\n\
         shard 0: transfer to 2: node 3 (n3) is draining"
    );
    assert_eq!(
        three().plan(),
        "meta: blocked: node 3 (n3) is draining: no node to take its replica; add one, or \
         remove the node (bellwether cluster delete NODE) to continue with 2"
    );
}

#[test]
fn without_a_fourth_node_a_removed_one_leaves_two_voters() {
    let removed = || nodes(&["", "", ""]).standing(3, Standing::Removed);
    assert_eq!(
        removed().group(&[1, 2, 3], &[]).plan(),
        "meta: set voters 1, 2: node 3 (n3) was removed"
    );
    assert_eq!(removed().group(&[1, 2], &[]).plan(), "nothing to move");
    assert_eq!(
        removed().away(2, 1).group(&[1, 2, 3], &[]).plan(),
        "meta: blocked: node 3 (n3) was removed: only 1 of the next 2 voters are alive and caught up"
    );
}

#[test]
fn meta_shrinks_from_five_to_three_when_one_of_five_drains() {
    let view = draining(&["", "", "", "", ""], 5).group(&[5, 1, 2, 3, 4], &[]);
    assert_eq!(view.plan(), "meta: transfer to 1: node 5 (n5) is draining");
    let view = view.led(0, 1);
    assert_eq!(view.plan(), "meta: set voters 1, 2, 3: node 5 (n5) is draining");
}

#[test]
fn a_sole_voter_hands_over_via_two_voters() {
    let two = || draining(&["", ""], 1);
    assert_eq!(two().group(&[1], &[2]).plan(), "meta: set voters 1, 2: node 1 (n1) is draining");
    assert_eq!(two().group(&[1, 2], &[]).plan(), "meta: transfer to 2: node 1 (n1) is draining");
    assert_eq!(two().group(&[2, 1], &[]).plan(), "meta: set voters 2: node 1 (n1) is draining");
    assert_eq!(
        draining(&[""], 1).group(&[1], &[]).plan(),
        "meta: blocked: node 1 (n1) is draining: no node to take its replica; add one"
    );
}

#[test]
fn dead_voters_are_replaced_before_draining_ones() {
    let view = draining(&["", "", "", "", ""], 2).away(3, 11).group(&[4, 1, 5], &[2, 3]);
    let view = view.group(&[1, 2, 3], &[4, 5]);
    assert_eq!(view.plan(), "shard 0: set voters 1, 2, 4: node 3 (n3) has been down for 11 min");
}

#[test]
fn a_learner_stays_until_its_replacement_has_caught_up() {
    let three = || draining(&["", "", ""], 2).group(&[1], &[2, 3]).group(&[1], &[2, 3]);
    assert_eq!(three().late(1, 3).plan(), "nothing to move");
    assert_eq!(three().plan(), "shard 0: drop learner 2: node 2 (n2) is draining");
}
