//! The Hello, each side's first frame, and its validation.

use model::{NodeId, event::ClusterIdentity};

use crate::{
    text::{MAX_NAME_BYTES, sanitize},
    tls_connection::Caller,
    wire::proto,
};

/// The range of peer protocol versions that this node supports. Version 1, of Bellwether 0.1.0, was not extensible.
pub(crate) const MIN_PROTOCOL_VERSION: u32 = 2;
/// See [`MIN_PROTOCOL_VERSION`].
pub(crate) const MAX_PROTOCOL_VERSION: u32 = 2;

/// This node's identity, as presented to peers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalNode {
    /// Its cluster.
    pub cluster: ClusterIdentity,
    /// Its id.
    pub node: NodeId,
    /// Its name, which must be in its certificate.
    pub name: String,
    /// The Bellwether version, for display.
    pub version: String,
}

/// The reason a peer is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerRejection {
    /// The peer belongs to another cluster.
    #[error(
        "node {name} belongs to cluster {theirs}, this node to {ours}; \
         correct `peers`, or give it a data_dir of its own"
    )]
    ForeignCluster {
        /// The peer's name.
        name: String,
        /// The peer's cluster.
        theirs: String,
        /// This node's cluster.
        ours: String,
    },
    /// The two nodes have no protocol version in common.
    #[error(
        "node {name} runs {version} and supports peer protocol versions {oldest} to {newest}, but this node \
         supports {MIN_PROTOCOL_VERSION} to {MAX_PROTOCOL_VERSION}; stop all nodes of the cluster, then start them all with the newer version"
    )]
    Version {
        /// The peer's name.
        name: String,
        /// The peer's Bellwether version.
        version: String,
        /// The oldest protocol version that the peer supports.
        oldest: u32,
        /// The newest protocol version that the peer supports.
        newest: u32,
    },
    /// The peer's certificate is for another node.
    #[error(
        "a certificate for {} was presented by node {name}; issue one with its own name: bellwether certs --out \
         DIR {name}",
        names(.carried)
    )]
    Name {
        /// The name that the peer claims.
        name: String,
        /// The names in its certificate.
        carried: Vec<String>,
    },
    /// The peer has the same id as this node.
    #[error(
        "the peer has this node's id {0}; do not run two nodes on copies of one data directory"
    )]
    DuplicateId(NodeId),
    /// The peer expected another node at this node's address.
    #[error("found node {here} at this address, expected node {expected}")]
    WrongNode {
        /// This node's id.
        here: NodeId,
        /// The expected id.
        expected: NodeId,
    },
    /// The peer is not admitted to the cluster.
    #[error("{0}")]
    NotAdmitted(String),
    /// The peer's first frame is not a Hello.
    #[error("the peer did not identify itself")]
    MissingHello,
}

impl PeerRejection {
    /// Returns the `reason` label for metrics.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self {
            Self::ForeignCluster { .. } => "foreign_cluster",
            Self::Version { .. } => "version",
            Self::Name { .. } => "wrong_name",
            Self::DuplicateId(_) => "own_id",
            Self::WrongNode { .. } => "wrong_node",
            Self::NotAdmitted(_) => "not_admitted",
            Self::MissingHello => "garbage",
        }
    }
}

fn names(names: &[String]) -> String {
    if names.is_empty() { "no name".to_owned() } else { names.join(", ") }
}

/// A peer's identity, from its Hello.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Peer {
    pub(crate) node: NodeId,
    pub(crate) name: String,
    pub(crate) version: String,
    /// True if this connection replaces a working one.
    pub(crate) is_reconnect: bool,
    /// The peer's address and certificate.
    pub(crate) caller: Caller,
}

impl LocalNode {
    pub(crate) fn hello(&self) -> proto::Hello {
        proto::Hello {
            oldest: MIN_PROTOCOL_VERSION,
            newest: MAX_PROTOCOL_VERSION,
            version: self.version.clone(),
            cluster_id: self.cluster.id.to_string(),
            incarnation: self.cluster.incarnation,
            cluster_name: self.cluster.name.clone(),
            node: self.node.0,
            name: self.name.clone(),
            to: 0,
            anew: false,
        }
    }

    /// Validates a peer's Hello against its certificate and this node's cluster.
    pub(crate) fn verify_hello(
        &self,
        hello: Option<proto::Hello>,
        caller: &Caller,
    ) -> Result<Peer, PeerRejection> {
        let hello = sanitized(hello.ok_or(PeerRejection::MissingHello)?)?;
        let proto::Hello { name, version, oldest, newest, anew: reconnect, .. } = hello;
        let carried = &caller.certificate.identity.names;
        if !contains_name(carried, &name) {
            return Err(PeerRejection::Name { name, carried: carried.clone() });
        }
        if !supports_protocol(oldest, newest) {
            return Err(PeerRejection::Version { name, version, oldest, newest });
        }
        let ours = &self.cluster;
        let theirs = (hello.cluster_id.as_str(), hello.incarnation);
        if theirs != (ours.id.to_string().as_str(), ours.incarnation) {
            let theirs = described(&hello.cluster_name, theirs.0, theirs.1);
            let ours = described(&ours.name, &ours.id.to_string(), ours.incarnation);
            return Err(PeerRejection::ForeignCluster { name, theirs, ours });
        }
        let node = NodeId(hello.node);
        if node == self.node {
            return Err(PeerRejection::DuplicateId(node));
        }
        // Accepting the connection would replace the working link to that peer.
        if hello.to != 0 && hello.to != self.node.0 {
            return Err(PeerRejection::WrongNode { here: self.node, expected: NodeId(hello.to) });
        }
        Ok(Peer { node, name, version, is_reconnect: reconnect, caller: caller.clone() })
    }
}

/// Checks the lengths of the Hello's strings and sanitises them for display.
fn sanitized(mut hello: proto::Hello) -> Result<proto::Hello, PeerRejection> {
    let fields = [
        ("the node name", &mut hello.name),
        ("the version", &mut hello.version),
        ("the cluster id", &mut hello.cluster_id),
        ("the cluster name", &mut hello.cluster_name),
    ];
    for (field, text) in fields {
        if text.len() > MAX_NAME_BYTES {
            let reason = format!("{field} is too long");
            return Err(PeerRejection::NotAdmitted(reason));
        }
        *text = sanitize(text, MAX_NAME_BYTES);
    }
    Ok(hello)
}

/// Returns true if the version range overlaps this node's.
pub(crate) fn supports_protocol(oldest: u32, newest: u32) -> bool {
    oldest <= MAX_PROTOCOL_VERSION && newest >= MIN_PROTOCOL_VERSION
}

/// Returns true if `name` is among a certificate's names, ignoring case as for host names.
pub(crate) fn contains_name(names: &[String], name: &str) -> bool {
    names.iter().any(|carried| carried.eq_ignore_ascii_case(name))
}

fn described(name: &str, id: &str, incarnation: u64) -> String {
    format!("{name:?} ({id}, incarnation {incarnation})")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use raft::CertIdentity;

    use super::*;
    use crate::tls::Certificate;

    fn myself(node: u64) -> LocalNode {
        let id = "00000000-0000-0000-0000-000000000007".parse().unwrap();
        let cluster = ClusterIdentity { id, incarnation: 1, name: "home".to_owned() };
        let name = format!("n{node}");
        LocalNode { cluster, node: NodeId(node), name, version: "0.1.0".to_owned() }
    }

    fn caller_named(name: &str) -> Caller {
        let cert_identity =
            CertIdentity { names: vec![name.to_owned()], ..CertIdentity::default() };
        let certificate =
            Arc::new(Certificate { identity: cert_identity, ..Certificate::default() });
        Caller { address: "127.0.0.1:1".parse().unwrap(), certificate }
    }

    #[test]
    fn peer_of_the_same_cluster_must_match_its_certificate() {
        let hello = Some(myself(2).hello());
        let peer = myself(1).verify_hello(hello.clone(), &caller_named("N2")).unwrap();
        assert_eq!((peer.node, peer.name.as_str()), (NodeId(2), "n2"));
        let error = myself(1).verify_hello(hello, &caller_named("n3")).unwrap_err();
        assert_eq!(error.label(), "wrong_name");
        assert!(error.to_string().contains("bellwether certs --out DIR n2"), "{error}");
    }

    #[test]
    fn oversized_version_is_rejected_and_control_characters_are_replaced() {
        let with_version = |version: String| {
            let hello = proto::Hello { version, ..myself(2).hello() };
            myself(1).verify_hello(Some(hello), &caller_named("n2"))
        };
        let rejected = with_version("9".repeat(3 << 20)).unwrap_err().to_string();
        assert_eq!(rejected, "the version is too long");
        assert_eq!(
            with_version("1\n\u{1b}[31m".to_owned()).unwrap().version,
            "1\u{fffd}\u{fffd}[31m"
        );
    }

    #[test]
    fn foreign_or_incompatible_peer_is_rejected_with_the_reason() {
        let rejected = |change: &dyn Fn(&mut proto::Hello)| {
            let mut hello = myself(2).hello();
            change(&mut hello);
            myself(1).verify_hello(Some(hello), &caller_named("n2")).unwrap_err()
        };
        let foreign = rejected(&|hello| hello.cluster_id = "other".to_owned());
        assert!(foreign.to_string().contains("(other, incarnation 1)"), "{foreign}");
        let restored = rejected(&|hello| hello.incarnation = 2);
        assert_eq!(restored.label(), "foreign_cluster");
        let newer = rejected(&|hello| (hello.oldest, hello.newest) = (7, 9));
        assert!(newer.to_string().contains("7 to 9") && newer.to_string().contains("2 to 2"));
        assert_eq!(rejected(&|hello| hello.node = 1), PeerRejection::DuplicateId(NodeId(1)));
        let mistaken = rejected(&|hello| hello.to = 3);
        assert_eq!(mistaken.to_string(), "found node 1 at this address, expected node 3");
        assert_eq!(
            myself(1).verify_hello(None, &caller_named("n2")),
            Err(PeerRejection::MissingHello)
        );
    }
}
