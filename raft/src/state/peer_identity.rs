//! Classifies a peer by its claimed identity and its certificate: member, removed or unknown.
//!
//! Invariant: a removed node is rejected, whichever id or name it claims.

use std::collections::BTreeMap;

use model::NodeId;

use super::NodeRecord;
use crate::command::{CertIdentity, NodeStanding, Rejection};

/// Returns the removed node that a certificate belongs to, by name or by key, so a renamed node is still recognised.
/// Names and keys that a current member also has do not count, since nodes may share a certificate.
pub(crate) fn find_banned<'a>(
    nodes: &'a BTreeMap<NodeId, NodeRecord>,
    cert_identity: &CertIdentity,
) -> Option<(NodeId, &'a str)> {
    let is_member = |node: &&NodeRecord| node.standing != NodeStanding::Removed;
    let here = || nodes.values().filter(is_member);
    let is_banned = |node: &NodeRecord| {
        let name = &node.facts.name;
        let by_name = cert_identity.has_name(name)
            && !here().any(|other| other.facts.name.eq_ignore_ascii_case(name));
        let by_key = node.keys.contains(&cert_identity.key)
            && !here().any(|other| other.keys.contains(&cert_identity.key));
        !is_member(&node) && !node.may_return && (by_name || by_key)
    };
    let found = nodes.iter().find(|(_, node)| is_banned(node));
    found.map(|(id, node)| (*id, node.facts.name.as_str()))
}

/// The membership of a peer, according to the local replica of `meta`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerMembership {
    /// The peer is a member.
    Member,
    /// Its id is higher than any known here, so it may have just joined.
    NotYetKnown,
}

/// The reason why a peer is not a member.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotAMember {
    /// The node was removed.
    #[error("{0}")]
    Removed(Rejection),
    /// The id was never assigned, although higher ones were.
    #[error(
        "there is no node {0} in this cluster; start it with an empty data_dir so that it joins"
    )]
    UnknownId(NodeId),
    /// The id belongs to a node with another name.
    #[error("node {node} is named {known} in this cluster, not {name}")]
    NameMismatch {
        /// The id.
        node: NodeId,
        /// The registered name.
        known: String,
        /// The claimed name.
        name: String,
    },
}

/// Verifies a peer's claimed id and name and its certificate against the membership.
///
/// # Errors
/// The peer is not a member.
pub(crate) fn verify_peer(
    nodes: &BTreeMap<NodeId, NodeRecord>,
    node: NodeId,
    name: &str,
    cert_identity: &CertIdentity,
) -> Result<PeerMembership, NotAMember> {
    let Some(record) = nodes.get(&node) else {
        let last = nodes.keys().next_back();
        let is_later = last.is_none_or(|last| *last < node);
        return if is_later {
            Ok(PeerMembership::NotYetKnown)
        } else {
            Err(NotAMember::UnknownId(node))
        };
    };
    if record.standing == NodeStanding::Removed {
        return Err(NotAMember::Removed(Rejection::NodeRemoved(node)));
    }
    let known = &record.facts.name;
    if !known.eq_ignore_ascii_case(name) {
        let (known, name) = (known.clone(), name.to_owned());
        return Err(NotAMember::NameMismatch { node, known, name });
    }
    let is_its_own = record.keys.is_empty() || record.keys.contains(&cert_identity.key);
    let previous = nodes.iter().find(|(_, other)| {
        other.standing == NodeStanding::Removed && other.keys.contains(&cert_identity.key)
    });
    match previous {
        Some((id, other)) if !is_its_own => {
            Err(NotAMember::Removed(Rejection::NodeBanned(*id, other.facts.name.clone())))
        }
        _ => Ok(PeerMembership::Member),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{KeyDigest, NodeDescription};

    fn cert_identity(name: &str, key: u8) -> CertIdentity {
        CertIdentity { names: vec![name.to_owned()], key: KeyDigest([key; 32]) }
    }

    fn record(name: &str, key: u8, standing: NodeStanding) -> NodeRecord {
        let facts = NodeDescription { name: name.to_owned(), ..NodeDescription::default() };
        let keys = vec![KeyDigest([key; 32])];
        NodeRecord { standing, keys, ..NodeRecord::new(facts, String::new()) }
    }

    /// n2 was removed, and another machine has its name now.
    fn nodes() -> BTreeMap<NodeId, NodeRecord> {
        [
            (NodeId(1), record("n1", 1, NodeStanding::Active)),
            (NodeId(2), record("n2", 2, NodeStanding::Removed)),
            (NodeId(3), record("n3", 3, NodeStanding::Removed)),
            (NodeId(5), record("n2", 5, NodeStanding::Draining)),
        ]
        .into()
    }

    #[test]
    fn an_unassigned_id_is_rejected_and_a_higher_one_is_not_yet_known() {
        let requested =
            |node, name, key| verify_peer(&nodes(), NodeId(node), name, &cert_identity(name, key));
        assert_eq!(requested(1, "N1", 1), Ok(PeerMembership::Member));
        assert_eq!(
            requested(1, "n1", 9),
            Ok(PeerMembership::Member),
            "the certificate was renewed"
        );
        assert_eq!(requested(4, "n3", 3), Err(NotAMember::UnknownId(NodeId(4))));
        assert_eq!(requested(77, "n3", 3), Ok(PeerMembership::NotYetKnown));
        assert!(matches!(requested(3, "n3", 3), Err(NotAMember::Removed(_))));
        assert!(matches!(requested(1, "n3", 3), Err(NotAMember::NameMismatch { .. })));
    }

    #[test]
    fn a_removed_node_cannot_impersonate_its_replacement() {
        let requested = |key| verify_peer(&nodes(), NodeId(5), "n2", &cert_identity("n2", key));
        assert_eq!(requested(5), Ok(PeerMembership::Member));
        let rejected = requested(2).unwrap_err().to_string();
        assert!(rejected.contains("bellwether cluster allow n2"), "{rejected}");
    }

    #[test]
    fn a_certificate_is_banned_by_key_and_by_any_name_that_no_member_has() {
        let nodes = nodes();
        assert_eq!(
            find_banned(&nodes, &cert_identity("n3", 9)),
            Some((NodeId(3), "n3")),
            "renewed"
        );
        assert_eq!(
            find_banned(&nodes, &cert_identity("n9", 3)),
            Some((NodeId(3), "n3")),
            "renamed"
        );
        let several =
            CertIdentity { names: vec!["n9".to_owned(), "N3".to_owned()], ..cert_identity("", 9) };
        assert_eq!(find_banned(&nodes, &several), Some((NodeId(3), "n3")));
        assert_eq!(find_banned(&nodes, &cert_identity("n9", 9)), None);
        assert_eq!(find_banned(&nodes, &cert_identity("n2", 5)), None);
    }
}
