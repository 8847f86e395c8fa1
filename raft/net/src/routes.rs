//! Chooses the path to each node, from this node's links and the paths that its neighbours advertise (path-vector
//! routing).
//!
//! Invariant: a path has no loop, and a stable direct link is always preferred.

use std::{collections::BTreeMap, time::Duration};

use model::NodeId;
use tokio::time::Instant;

/// Enough for five nodes that are connected only as a chain.
pub(crate) const MAX_HOPS: usize = 4;
/// A link that has failed is avoided until it has worked for this long, so that calls do not follow its flapping.
const HOLD_DOWN: Duration = Duration::from_secs(20);

/// A path to a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Route {
    pub(crate) cost: u32,
    /// The relays, followed by the destination.
    pub(crate) hops: Vec<NodeId>,
}

#[derive(Debug, Clone, Copy, Default)]
enum Quality {
    #[default]
    Stable,
    Recovering {
        since: Instant,
    },
    Unresponsive,
    Closed,
}

impl Quality {
    /// Each cost exceeds that of the longest path over better links.
    fn cost(self) -> Option<u32> {
        match self {
            Self::Stable => Some(1),
            Self::Recovering { .. } => Some(10),
            Self::Unresponsive => Some(100),
            Self::Closed => None,
        }
    }

    fn after_response(self, now: Instant) -> Self {
        match self {
            Self::Recovering { since } if now - since < HOLD_DOWN => self,
            Self::Stable | Self::Recovering { .. } => Self::Stable,
            Self::Unresponsive | Self::Closed => Self::Recovering { since: now },
        }
    }
}

#[derive(Default)]
struct Neighbour {
    quality: Quality,
    /// `None` unless it is known to accept relayed calls, which version 0.3.0 does not.
    advertised: Option<Vec<Route>>,
}

/// The routing table of one node.
#[derive(Default)]
pub(crate) struct Routes {
    neighbours: BTreeMap<NodeId, Neighbour>,
    best: BTreeMap<NodeId, Route>,
}

impl Routes {
    /// Records that a link works, and the routes of the node behind it.
    pub(crate) fn on_response(&mut self, node: NodeId, routes: Option<Vec<Route>>, now: Instant) {
        let neighbour = self.neighbours.entry(node).or_default();
        neighbour.quality = neighbour.quality.after_response(now);
        neighbour.advertised = routes;
        self.select();
    }

    pub(crate) fn on_timeout(&mut self, node: NodeId) {
        self.neighbours.entry(node).or_default().quality = Quality::Unresponsive;
        self.select();
    }

    pub(crate) fn on_close(&mut self, node: NodeId) {
        self.neighbours.insert(node, Neighbour { quality: Quality::Closed, advertised: None });
        self.select();
    }

    /// Returns the hops to a node, unless its direct link is the best path or there is none.
    pub(crate) fn detour(&self, to: NodeId) -> Option<&[NodeId]> {
        self.best.get(&to).map(|route| &route.hops[..]).filter(|hops| hops.len() > 1)
    }

    /// Returns the nodes that are reached through others.
    pub(crate) fn relayed(&self) -> Vec<NodeId> {
        self.best.keys().copied().filter(|node| self.detour(*node).is_some()).collect()
    }

    /// Returns the routes that a neighbour can use through this node.
    pub(crate) fn advertise_to(&self, neighbour: NodeId) -> Vec<Route> {
        let is_usable = |route: &&Route| {
            !route.hops.contains(&neighbour) && self.neighbours[&route.hops[0]].advertised.is_some()
        };
        self.best.values().filter(is_usable).cloned().collect()
    }

    fn select(&mut self) {
        self.best.clear();
        let itself = Route { cost: 0, hops: Vec::new() };
        for (node, neighbour) in &self.neighbours {
            let Some(cost) = neighbour.quality.cost() else { continue };
            let onward = neighbour.advertised.iter().flatten().chain([&itself]);
            for rest in onward.filter(|rest| rest.hops.len() < MAX_HOPS) {
                let destination = *rest.hops.last().unwrap_or(node);
                let hops = [&[*node], &rest.hops[..]].concat();
                let route = Route { cost: cost.saturating_add(rest.cost), hops };
                if self.best.get(&destination).is_none_or(|best| route < *best) {
                    self.best.insert(destination, route);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRIANGLE: [(usize, usize); 3] = [(0, 1), (1, 2), (0, 2)];

    fn id(index: usize) -> NodeId {
        NodeId(index as u64)
    }

    /// Lets the ends of each link poll each other until the tables are stable.
    fn converge(nodes: &mut [Routes; 5], links: &[(usize, usize)], now: Instant) {
        for _ in 0..=MAX_HOPS {
            for (from, to) in links.iter().flat_map(|&(a, b)| [(a, b), (b, a)]) {
                let routes = nodes[to].advertise_to(id(from));
                nodes[from].on_response(id(to), Some(routes), now);
            }
        }
    }

    #[test]
    fn the_ends_of_a_chain_reach_each_other() {
        let mut nodes = Default::default();
        converge(&mut nodes, &[(0, 1), (1, 2), (2, 3), (3, 4)], Instant::now());
        assert_eq!(nodes[0].detour(id(4)).unwrap(), [1, 2, 3, 4].map(id));
        assert_eq!(nodes[2].relayed(), [0, 4].map(id));
    }

    #[test]
    fn a_flapping_link_is_avoided_until_it_is_stable() {
        let mut nodes = Default::default();
        let mut now = Instant::now();
        converge(&mut nodes, &TRIANGLE, now);
        assert_eq!(nodes[0].relayed(), []);
        for _ in 0..3 {
            nodes[0].on_timeout(id(2));
            for _ in 0..2 {
                converge(&mut nodes, &TRIANGLE, now);
                assert_eq!(nodes[0].detour(id(2)).unwrap(), [1, 2].map(id));
                now += HOLD_DOWN / 2;
            }
        }
        converge(&mut nodes, &TRIANGLE, now);
        assert_eq!(nodes[0].relayed(), []);
    }

    #[test]
    fn a_dead_or_restarted_node_is_not_a_broken_link() {
        let mut nodes = Default::default();
        let all = [TRIANGLE, [(0, 3), (1, 3), (2, 3)]].concat();
        converge(&mut nodes, &all, Instant::now());
        nodes[..3].iter_mut().for_each(|node| node.on_close(id(3)));
        nodes[3] = Routes::default();
        for links in [&TRIANGLE[..], &all] {
            converge(&mut nodes, links, Instant::now());
            assert!(nodes.iter().all(|node| node.relayed().is_empty()));
        }
    }

    #[test]
    fn a_node_that_cannot_accept_relayed_calls_is_not_advertised() {
        let mut relay = Routes::default();
        relay.on_response(id(2), None, Instant::now());
        assert_eq!(relay.advertise_to(id(0)), []);
    }
}
