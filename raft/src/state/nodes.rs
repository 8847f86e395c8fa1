//! The node records in `meta`.
//!
//! Invariant: an id is never reused. Removed nodes retain their record for that reason.

use serde::{Deserialize, Serialize};

use crate::{
    command::{CertIdentity, KeyDigest, NodeDescription, NodeStanding},
    store::record::Record,
};

/// A node as stored in `meta`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// Its self-reported information.
    pub facts: NodeDescription,
    /// The join key, which the node generates once, so that a retried join gets the same id.
    pub key: String,
    /// Its membership state.
    pub standing: NodeStanding,
    /// The digests of its certificates' public keys, oldest first.
    pub keys: Vec<KeyDigest>,
    /// True if it was removed and a node with its certificate may join under a new id.
    pub may_return: bool,
}

impl NodeRecord {
    /// Creates the record of an active node.
    #[must_use]
    pub fn new(facts: NodeDescription, key: String) -> Self {
        let (standing, keys) = (NodeStanding::Active, Vec::new());
        Self { facts, key, standing, keys, may_return: false }
    }

    /// Returns true if the certificate has this node's name or one of its keys.
    pub(crate) fn matches_certificate(&self, cert_identity: &CertIdentity) -> bool {
        cert_identity.has_name(&self.facts.name) || self.keys.contains(&cert_identity.key)
    }
}

impl Record for NodeRecord {
    const VERSION: u8 = 1;
}

/// Counts the removed nodes.
pub(crate) fn count_removed<'a>(nodes: impl Iterator<Item = &'a NodeRecord>) -> usize {
    nodes.filter(|node| node.standing == NodeStanding::Removed).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::record::{decode, encode};

    /// The record format of version 0.1.0.
    #[derive(Serialize, Deserialize)]
    struct Released {
        facts: NodeDescription,
        key: String,
        standing: NodeStanding,
    }

    impl Record for Released {
        const VERSION: u8 = 1;
    }

    #[test]
    fn a_node_removed_by_version_0_1_0_may_not_rejoin() {
        let facts = NodeDescription { name: "n3".to_owned(), ..NodeDescription::default() };
        let released =
            Released { facts: facts.clone(), key: "k".to_owned(), standing: NodeStanding::Removed };
        let read: NodeRecord = decode(b"k", &encode(b"k", &released)).unwrap();
        let standing = NodeStanding::Removed;
        assert_eq!(read, NodeRecord { standing, ..NodeRecord::new(facts, "k".to_owned()) });
        assert!(!read.may_return);
    }
}
