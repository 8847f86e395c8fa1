//! Derives from the cut links which sites must be paged, and which may be.
//!
//! Invariant: the result depends on neither leaders nor replica placement. Nothing is demanded of a flapping link, so
//! it counts as cut.

use crate::history::{LinkPlan, Notification, Remote};

/// A shard has three voters, so this many nodes can be its quorum even as a minority of the cluster.
const SHARD_QUORUM: usize = 2;

/// Returns true if the site is down, and the links that still work suffice to page that.
pub(crate) fn must_page(plan: &LinkPlan, site: usize) -> bool {
    if plan.sites[site].outage.is_none() {
        return false;
    }
    let can_page = |nodes: &[usize]| {
        any_reaches(plan, nodes, Remote::Site(site)) && any_reaches(plan, nodes, Remote::Receiver)
    };
    let majority = majority(plan);
    // Only with a quorum in every group must one node send what another has seen.
    let has_every_quorum = plan.nodes - majority.len() < SHARD_QUORUM;
    (has_every_quorum && can_page(&majority)) || (0..plan.nodes).any(|node| can_page(&[node]))
}

/// Returns true if the site is down, or appears so to nodes that cannot ask one that reaches it.
pub(super) fn may_page(plan: &LinkPlan, site: usize, page: &Notification) -> bool {
    if plan.sites[site].outage.is_some() {
        return true;
    }
    let site = Remote::Site(site);
    let majority = majority(plan);
    if !majority.is_empty() && !any_reaches(plan, &majority, site) {
        return true;
    }
    let is_misled = |node: &usize| !majority.contains(node) && is_cut(plan, *node, site);
    let misled = (0..plan.nodes).filter(is_misled).count();
    if page.unconfirmed || majority.is_empty() { misled > 0 } else { misled >= SHARD_QUORUM }
}

/// Returns the connected nodes that are more than half of the cluster; empty if there are none.
fn majority(plan: &LinkPlan) -> Vec<usize> {
    let mut components = (0..plan.nodes).map(|node| component(plan, node));
    components.find(|nodes| 2 * nodes.len() > plan.nodes).unwrap_or_default()
}

/// Returns the nodes that `start` reaches by any path, including itself.
fn component(plan: &LinkPlan, start: usize) -> Vec<usize> {
    let mut reached = vec![start];
    while let Some(next) = (0..plan.nodes).find(|node| {
        !reached.contains(node) && reached.iter().any(|other| are_linked(plan, *node, *other))
    }) {
        reached.push(next);
    }
    reached
}

fn are_linked(plan: &LinkPlan, one: usize, other: usize) -> bool {
    !is_cut(plan, one, Remote::Node(other)) && !is_cut(plan, other, Remote::Node(one))
}

fn any_reaches(plan: &LinkPlan, nodes: &[usize], remote: Remote) -> bool {
    nodes.iter().any(|node| !is_cut(plan, *node, remote))
}

fn is_cut(plan: &LinkPlan, node: usize, remote: Remote) -> bool {
    plan.cuts.iter().any(|cut| cut.node == node && cut.remote == remote)
}
