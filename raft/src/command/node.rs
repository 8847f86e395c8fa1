//! A node's self-reported information and its certificate identity.

use std::fmt;

use model::NodeId;
use serde::{Deserialize, Serialize};

/// The id of the node that bootstrapped the cluster. It is the only node that never joined.
pub(crate) const BOOTSTRAP_NODE: NodeId = NodeId(1);

/// The SHA-256 digest of a public key, as certificates carry it (RFC 5280, `subjectPublicKeyInfo`).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeyDigest(pub [u8; 32]);

/// The identity in a node's certificate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertIdentity {
    /// The names in the certificate.
    pub names: Vec<String>,
    /// The digest of its public key.
    pub key: KeyDigest,
}

impl CertIdentity {
    /// Returns true if the certificate contains this name, ignoring case.
    #[must_use]
    pub fn has_name(&self, name: &str) -> bool {
        self.names.iter().any(|carried| carried.eq_ignore_ascii_case(name))
    }
}

/// The information that a node reports about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDescription {
    /// Its name, unique within the cluster.
    pub name: String,
    /// Its region; may be empty.
    pub region: String,
    /// Its zone; may be empty.
    pub zone: String,
    /// Its address for other nodes; empty for a standalone node.
    pub address: String,
    /// Its API address.
    pub api: String,
    /// The version that it runs.
    pub version: String,
}

/// A node's membership state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum NodeStanding {
    /// The node is a regular member.
    Active,
    /// Its leaderships and replicas are being moved to other nodes.
    Draining,
    /// The node has left or is lost. Its id is never used again.
    Removed,
}

impl fmt::Display for NodeStanding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Active => "active",
            Self::Draining => "draining",
            Self::Removed => "removed",
        })
    }
}
