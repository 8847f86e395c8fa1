//! The peer addresses of the cluster's nodes.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    ops::Bound,
    sync::Arc,
};

use model::NodeId;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::host::Member;

/// Maximum number of members accepted from one peer's report.
const MAX_REPORTED_MEMBERS: usize = 10_000;

/// Addresses by node, with change notifications. Clones share the same state.
#[derive(Debug, Clone, Default)]
pub struct AddressBook {
    members: Arc<watch::Sender<BTreeMap<NodeId, Member>>>,
    /// The highest node id that the cluster has assigned, as far as this node knows.
    last_assigned_id: Arc<Mutex<NodeId>>,
    /// Addresses at which nodes have responded directly. Stored separately, because the cluster's record of a node that
    /// has moved stays out of date until a quorum is connected.
    observed: Arc<Mutex<BTreeMap<NodeId, String>>>,
    /// Counts connections from unknown nodes. A change triggers a new query of the seeds.
    unknown_peers: Arc<watch::Sender<u64>>,
}

impl AddressBook {
    /// Sets the authoritative member list for ids up to `last`. Members with higher ids joined later and are only known
    /// from peers' reports, so they are retained.
    pub fn replace(&self, members: impl IntoIterator<Item = Member>, last: NodeId) {
        let mut members: BTreeMap<_, _> = members.into_iter().map(|m| (m.node, m)).collect();
        *self.last_assigned_id.lock() = last;
        self.members.send_if_modified(|known| {
            let later = known.range((Bound::Excluded(last), Bound::Unbounded));
            members.extend(later.map(|(node, member)| (*node, member.clone())));
            let changed = *known != members;
            *known = members;
            changed
        });
    }

    /// Adds unknown members that another node has reported.
    pub fn add_reported(&self, members: impl IntoIterator<Item = Member>) {
        let last = *self.last_assigned_id.lock();
        self.members.send_if_modified(|known| {
            let before = known.len();
            for member in
                members.into_iter().filter(|member| member.node > last).take(MAX_REPORTED_MEMBERS)
            {
                known.entry(member.node).or_insert(member);
            }
            known.len() > before
        });
    }

    /// Returns true if a node with this id and name is known, even if only from a peer's report. An unknown id triggers
    /// a query of the configured peers.
    pub(crate) fn is_known(&self, node: NodeId, name: &str) -> bool {
        let known = self.members.borrow().get(&node).map(|known| known.name.clone());
        if known.is_none() {
            self.unknown_peers.send_modify(|count| *count += 1);
        }
        known.is_some_and(|known| known.eq_ignore_ascii_case(name))
    }

    /// Like [`Self::is_known`], for the origin of a relayed call.
    pub(crate) fn contains(&self, node: NodeId) -> bool {
        let is_known = self.members.borrow().contains_key(&node);
        if !is_known {
            self.unknown_peers.send_modify(|count| *count += 1);
        }
        is_known
    }

    pub(crate) fn unknown_peers(&self) -> watch::Receiver<u64> {
        self.unknown_peers.subscribe()
    }

    /// Returns true if a member has an address on this host.
    pub(crate) fn has_host(&self, host: IpAddr) -> bool {
        let is_there = |member: &Member| {
            member.address.parse::<SocketAddr>().is_ok_and(|at| at.ip().to_canonical() == host)
        };
        self.members.borrow().values().any(is_there)
    }

    /// Records that a node responded directly at an address.
    pub(crate) fn observed(&self, node: NodeId, address: String) {
        self.observed.lock().insert(node, address);
    }

    /// Returns the address to try after `failed`, alternating between the cluster's record and the address at which the
    /// node last responded.
    pub(crate) fn next_address(&self, member: &Member, failed: &str) -> String {
        let observed = self.observed.lock().get(&member.node).cloned();
        observed.filter(|_| failed == member.address).unwrap_or_else(|| member.address.clone())
    }

    /// Returns all known nodes.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        self.members.borrow().values().cloned().collect()
    }

    pub(crate) fn changes(&self) -> watch::Receiver<BTreeMap<NodeId, Member>> {
        self.members.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: u64, name: &str) -> Member {
        Member { node: NodeId(node), name: name.to_owned(), address: format!("10.0.0.{node}:1") }
    }

    #[test]
    fn peer_reports_only_add_members_that_joined_later() {
        let book = AddressBook::default();
        book.add_reported([member(1, "n1"), member(4, "n4")]);
        book.replace([member(1, "n1")], NodeId(3));
        assert!(book.is_known(NodeId(4), "N4"), "node 4 joined after the authoritative list");
        book.add_reported([member(2, "n2"), member(5, "n5")]);
        assert!(!book.is_known(NodeId(2), "n2"), "the cluster removed node 2");
        assert!(book.is_known(NodeId(5), "n5") && !book.is_known(NodeId(5), "n2"));
        assert_eq!(
            *book.unknown_peers().borrow(),
            1,
            "only the unknown node triggers a seed query"
        );
        book.replace([member(1, "n1")], NodeId(5));
        assert_eq!(book.members(), [member(1, "n1")]);
        assert!(book.has_host([10, 0, 0, 1].into()) && !book.has_host([10, 0, 0, 5].into()));
    }
}
