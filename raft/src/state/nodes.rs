//! The nodes of the cluster, as `meta` knows them.
//!
//! Invariant: an id is given once. Who has left keeps its record, so that no other gets its id.

use serde::{Deserialize, Serialize};

use crate::{
    command::{KeyDigest, NodeFacts, NodeStanding, Shown},
    store::record::Record,
};

/// A node, as `meta` keeps it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// What it says of itself.
    pub facts: NodeFacts,
    /// Made by it once: a repeated request to join gets the same id.
    pub key: String,
    /// What is to become of its replicas.
    pub standing: NodeStanding,
    /// Of the public keys in its certificates, the latest last.
    pub keys: Vec<KeyDigest>,
    /// It was removed, and a node with its certificate may join as a new one.
    pub may_return: bool,
}

impl NodeRecord {
    /// One that takes part.
    #[must_use]
    pub fn new(facts: NodeFacts, key: String) -> Self {
        let (standing, keys) = (NodeStanding::Active, Vec::new());
        Self { facts, key, standing, keys, may_return: false }
    }

    /// Whether what is shown is, or could be, a certificate of this node.
    pub(crate) fn could_show(&self, shown: &Shown) -> bool {
        shown.carries(&self.facts.name) || self.keys.contains(&shown.key)
    }
}

impl Record for NodeRecord {
    const VERSION: u8 = 1;
}

/// How many nodes have left.
pub(crate) fn left<'a>(nodes: impl Iterator<Item = &'a NodeRecord>) -> usize {
    nodes.filter(|node| node.standing == NodeStanding::Removed).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::record::{decode, encode};

    /// As version 0.1.0 has stored it.
    #[derive(Serialize, Deserialize)]
    struct Released {
        facts: NodeFacts,
        key: String,
        standing: NodeStanding,
    }

    impl Record for Released {
        const VERSION: u8 = 1;
    }

    #[test]
    fn a_node_that_the_release_has_removed_is_read_as_one_that_may_not_return() {
        let facts = NodeFacts { name: "n3".to_owned(), ..NodeFacts::default() };
        let released =
            Released { facts: facts.clone(), key: "k".to_owned(), standing: NodeStanding::Removed };
        let read: NodeRecord = decode(b"k", &encode(b"k", &released)).unwrap();
        let standing = NodeStanding::Removed;
        assert_eq!(read, NodeRecord { standing, ..NodeRecord::new(facts, "k".to_owned()) });
        assert!(!read.may_return);
    }
}
