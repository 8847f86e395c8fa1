use super::*;
use crate::history::{
    Cut, LinkFault, Outage,
    Remote::{self, Node, Receiver},
};

const ID: &str = "endpoint:shop";
const SITE: Remote = Remote::Site(0);
const DOWN: Option<Outage> = Some(Outage::ServerError);

/// Returns a plan with one site.
fn plan(nodes: usize, outage: Option<Outage>, links: &[(usize, Remote)]) -> LinkPlan {
    let sites = vec![Site { id: ID.to_owned(), outage }];
    let cuts = links.iter().map(|(node, remote)| cut(*node, *remote)).collect();
    LinkPlan { nodes, sites, cuts }
}

fn cut(node: usize, remote: Remote) -> Cut {
    Cut { node, remote, fault: LinkFault::DropInbound, flaps_every: None }
}

/// Also cuts the first `count` nodes off from the others.
fn split(mut plan: LinkPlan, count: usize) -> LinkPlan {
    for node in 0..count {
        plan.cuts.extend((count..plan.nodes).map(|other| cut(node, Node(other))));
    }
    plan
}

fn page(at: u64) -> Notification {
    let resource = Some(ID.to_owned());
    Notification { at, firing: true, critical: true, resource, ..Notification::default() }
}

fn unconfirmed() -> Notification {
    Notification { unconfirmed: true, key: "unconfirmed".to_owned(), ..page(0) }
}

fn resolved(alert: Notification) -> Notification {
    Notification { firing: false, ..alert }
}

#[test]
fn node_without_a_quorum_must_page_if_it_reaches_both_site_and_receiver() {
    let mut plan = split(plan(3, DOWN, &[(1, Receiver), (2, Receiver)]), 1);
    assert!(must_page(&plan, 0));
    plan.cuts.push(cut(0, SITE));
    assert!(!must_page(&plan, 0));
}

#[test]
fn nodes_that_are_connected_through_a_third_must_page_together() {
    let links = [(0, Node(2)), (0, Receiver), (1, Receiver), (1, SITE), (2, SITE)];
    let mut plan = plan(3, DOWN, &links);
    assert!(must_page(&plan, 0));
    plan.cuts.push(cut(2, Node(1)));
    assert!(!must_page(&plan, 0));
}

#[test]
fn page_counts_only_before_the_deadline_and_before_healing() {
    let mut round = LinkRound { plan: plan(3, DOWN, &[]), outages_at: 1_000, healed_at: 200_000 };
    assert!(missing_pages(&round, &[page(121_000)]).is_empty());
    let warning = Notification { critical: false, ..page(2_000) };
    let unrelated = Notification { resource: None, ..page(2_000) };
    let useless = [warning, unrelated, resolved(page(2_000)), page(121_001)];
    assert_eq!(missing_pages(&round, &useless).len(), 1);
    round.healed_at = 30_000;
    assert_eq!(missing_pages(&round, &[page(31_000)]).len(), 1);
}

#[test]
fn healthy_site_may_be_paged_only_if_no_connected_node_reaches_it() {
    let mut plan = plan(3, None, &[(0, Node(2)), (0, SITE), (1, SITE)]);
    assert_eq!(false_pages(&plan, &[page(0)]).len(), 1);
    assert_eq!(false_pages(&plan, &[unconfirmed()]).len(), 1);
    plan.cuts.push(cut(1, Node(2)));
    assert!(false_pages(&plan, &[page(0)]).is_empty());
}

#[test]
fn isolated_node_may_page_a_site_that_it_cannot_reach_only_as_unconfirmed() {
    let mut plan = split(plan(3, None, &[]), 1);
    assert_eq!(false_pages(&plan, &[unconfirmed()]).len(), 1);
    plan.cuts.push(cut(0, SITE));
    assert!(false_pages(&plan, &[unconfirmed()]).is_empty());
    assert_eq!(false_pages(&plan, &[page(0)]).len(), 1);
}

#[test]
fn two_of_five_nodes_may_confirm_a_failure_as_the_quorum_of_a_shard() {
    let mut plan = split(plan(5, None, &[(0, SITE)]), 2);
    assert_eq!(false_pages(&plan, &[page(0)]).len(), 1);
    plan.cuts.push(cut(1, SITE));
    assert!(false_pages(&plan, &[page(0)]).is_empty());
}

#[test]
fn each_alert_must_be_resolved_under_its_own_key() {
    let notifications = vec![unconfirmed(), page(1), resolved(page(2))];
    let mut history = History { notifications, ..History::default() };
    assert_eq!(violations(&history).len(), 1);
    history.notifications.push(resolved(unconfirmed()));
    assert!(violations(&history).is_empty());
}
