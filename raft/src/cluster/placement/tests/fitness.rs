//! Examples with nodes that are unfit to lead.

use model::NodeId;

use super::builder::nodes;
use crate::cluster::{
    fitness::{Fitness, Handicap},
    placement::{Policy, View, plan},
};

/// Builds three nodes, with one group for each of these leaders. The first is `meta`.
fn led_by(leaders: &[u64]) -> View {
    let add =
        |view: View, (group, leader): (u64, &u64)| view.group(&[1, 2, 3], &[]).led(group, *leader);
    (0..).zip(leaders).fold(nodes(&["", "", ""]), add)
}

fn plan_with(view: &View, fitness: [Fitness; 3]) -> String {
    let fitness = (1..).map(NodeId).zip(fitness).collect();
    plan(view, &Policy { fitness, ..Policy::default() }).to_string()
}

fn fit() -> Fitness {
    Fitness::default()
}

fn recovered() -> Fitness {
    Fitness { declines_meta: true, ..fit() }
}

fn slow() -> Fitness {
    Fitness { trouble: Some(Handicap::Starved), ..recovered() }
}

fn starved() -> Fitness {
    Fitness { handicaps: vec![Handicap::Starved], ..slow() }
}

fn full() -> Fitness {
    Fitness { handicaps: vec![Handicap::DiskFull], ..fit() }
}

#[test]
fn a_starved_node_hands_over_its_groups() {
    assert_eq!(
        plan_with(&led_by(&[1, 1, 2, 3]), [starved(), fit(), fit()]),
        "meta: transfer to 2: node 1 (n1) has been short of CPU\n\
         shard 0: transfer to 3: node 1 (n1) has been short of CPU"
    );
}

#[test]
fn a_node_gets_shards_back_after_its_quiet_period_but_not_meta() {
    let view = led_by(&[2, 2, 3]);
    assert_eq!(plan_with(&view, [starved(), fit(), fit()]), "nothing to move");
    assert_eq!(plan_with(&view, [slow(), fit(), fit()]), "nothing to move");
    assert_eq!(
        plan_with(&view, [recovered(), fit(), fit()]),
        "shard 0: transfer to 1: leaders: n2 leads 2, n1 leads 0"
    );
}

#[test]
fn meta_returns_to_a_recovered_node_only_from_one_that_cannot_work() {
    let view = led_by(&[1]);
    assert_eq!(plan_with(&view, [starved(), recovered(), recovered()]), "nothing to move");
    assert!(plan_with(&view, [starved(), recovered(), fit()]).starts_with("meta: transfer to 3"));
    assert!(plan_with(&view, [full(), recovered(), starved()]).starts_with("meta: transfer to 2"));
}

#[test]
fn equally_slow_nodes_only_balance_their_shards() {
    assert_eq!(plan_with(&led_by(&[1, 2, 3]), [slow(), slow(), fit()]), "nothing to move");
    assert_eq!(
        plan_with(&led_by(&[1, 1, 2]), [slow(), slow(), slow()]),
        "shard 0: transfer to 3: leaders: n1 leads 2, n3 leads 0"
    );
}

#[test]
fn a_node_whose_disk_is_full_leads_only_where_all_others_are_full() {
    assert_eq!(
        plan_with(&led_by(&[3, 1]), [full(), full(), fit()]),
        "shard 0: transfer to 3: node 1 (n1) has a full disk"
    );
    assert_eq!(plan_with(&led_by(&[1, 1]), [full(), full(), full()]), "nothing to move");
    let worse = Fitness { handicaps: vec![Handicap::DiskFull, Handicap::WithoutKey], ..fit() };
    assert!(plan_with(&led_by(&[1]), [worse, full(), full()]).starts_with("meta: transfer to 2"));
}
