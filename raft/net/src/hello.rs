//! The Hello, each side's first frame, and its validation.

use model::{NodeId, event::ClusterIdentity};

use crate::{
    secured::Caller,
    text::{NAME, tidy},
    wire::proto,
};

/// The range of peer protocol versions that this node supports. Version 1, of Bellwether 0.1.0, was not extensible.
pub(crate) const OLDEST: u32 = 2;
/// See [`OLDEST`].
pub(crate) const NEWEST: u32 = 2;

/// This node's identity, as presented to peers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Myself {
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
pub enum Refused {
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
         supports {OLDEST} to {NEWEST}; stop all nodes of the cluster, then start them all with the newer version"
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
    #[error("the peer has this node's id {0}; do not run two nodes on copies of one data directory")]
    Myself(NodeId),
    /// The peer expected another node at this node's address.
    #[error("found node {here} at this address, expected node {meant}")]
    Mistaken {
        /// This node's id.
        here: NodeId,
        /// The expected id.
        meant: NodeId,
    },
    /// The peer is not admitted to the cluster.
    #[error("{0}")]
    NotAdmitted(String),
    /// The peer's first frame is not a Hello.
    #[error("the peer did not identify itself")]
    Speechless,
}

impl Refused {
    /// Returns the `reason` label for metrics.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self {
            Self::ForeignCluster { .. } => "foreign_cluster",
            Self::Version { .. } => "version",
            Self::Name { .. } => "wrong_name",
            Self::Myself(_) => "own_id",
            Self::Mistaken { .. } => "wrong_node",
            Self::NotAdmitted(_) => "not_admitted",
            Self::Speechless => "garbage",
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
    pub(crate) anew: bool,
    /// The peer's address and certificate.
    pub(crate) caller: Caller,
}

impl Myself {
    pub(crate) fn hello(&self) -> proto::Hello {
        proto::Hello {
            oldest: OLDEST,
            newest: NEWEST,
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
    pub(crate) fn greet(
        &self,
        hello: Option<proto::Hello>,
        caller: &Caller,
    ) -> Result<Peer, Refused> {
        let hello = readable(hello.ok_or(Refused::Speechless)?)?;
        let proto::Hello { name, version, oldest, newest, anew, .. } = hello;
        let carried = &caller.certificate.shown.names;
        if !carries(carried, &name) {
            return Err(Refused::Name { name, carried: carried.clone() });
        }
        if !speaks(oldest, newest) {
            return Err(Refused::Version { name, version, oldest, newest });
        }
        let ours = &self.cluster;
        let theirs = (hello.cluster_id.as_str(), hello.incarnation);
        if theirs != (ours.id.to_string().as_str(), ours.incarnation) {
            let theirs = described(&hello.cluster_name, theirs.0, theirs.1);
            let ours = described(&ours.name, &ours.id.to_string(), ours.incarnation);
            return Err(Refused::ForeignCluster { name, theirs, ours });
        }
        let node = NodeId(hello.node);
        if node == self.node {
            return Err(Refused::Myself(node));
        }
        // Accepting the connection would replace the working link to that peer.
        if hello.to != 0 && hello.to != self.node.0 {
            return Err(Refused::Mistaken { here: self.node, meant: NodeId(hello.to) });
        }
        Ok(Peer { node, name, version, anew, caller: caller.clone() })
    }
}

/// Checks the lengths of the Hello's strings and sanitises them for display.
fn readable(mut hello: proto::Hello) -> Result<proto::Hello, Refused> {
    let fields = [
        ("the node name", &mut hello.name),
        ("the version", &mut hello.version),
        ("the cluster id", &mut hello.cluster_id),
        ("the cluster name", &mut hello.cluster_name),
    ];
    for (field, text) in fields {
        if text.len() > NAME {
            let why = format!("{field} is too long");
            return Err(Refused::NotAdmitted(why));
        }
        *text = tidy(text, NAME);
    }
    Ok(hello)
}

/// Returns true if the version range overlaps this node's.
pub(crate) fn speaks(oldest: u32, newest: u32) -> bool {
    oldest <= NEWEST && newest >= OLDEST
}

/// Returns true if `name` is among a certificate's names, ignoring case as for host names.
pub(crate) fn carries(names: &[String], name: &str) -> bool {
    names.iter().any(|carried| carried.eq_ignore_ascii_case(name))
}

fn described(name: &str, id: &str, incarnation: u64) -> String {
    format!("{name:?} ({id}, incarnation {incarnation})")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use raft::Shown;

    use super::*;
    use crate::tls::Certificate;

    fn myself(node: u64) -> Myself {
        let id = "00000000-0000-0000-0000-000000000007".parse().unwrap();
        let cluster = ClusterIdentity { id, incarnation: 1, name: "home".to_owned() };
        let name = format!("n{node}");
        Myself { cluster, node: NodeId(node), name, version: "0.1.0".to_owned() }
    }

    fn carried(name: &str) -> Caller {
        let shown = Shown { names: vec![name.to_owned()], ..Shown::default() };
        let certificate = Arc::new(Certificate { shown, ..Certificate::default() });
        Caller { address: "127.0.0.1:1".parse().unwrap(), certificate }
    }

    #[test]
    fn a_node_of_the_same_cluster_is_known_by_its_certificate() {
        let hello = Some(myself(2).hello());
        let peer = myself(1).greet(hello.clone(), &carried("N2")).unwrap();
        assert_eq!((peer.node, peer.name.as_str()), (NodeId(2), "n2"));
        let error = myself(1).greet(hello, &carried("n3")).unwrap_err();
        assert_eq!(error.label(), "wrong_name");
        assert!(error.to_string().contains("bellwether certs --out DIR n2"), "{error}");
    }

    #[test]
    fn a_version_of_three_megabytes_or_with_control_characters_reaches_no_log() {
        let said = |version: String| {
            let hello = proto::Hello { version, ..myself(2).hello() };
            myself(1).greet(Some(hello), &carried("n2"))
        };
        let refused = said("9".repeat(3 << 20)).unwrap_err().to_string();
        assert_eq!(refused, "the version is too long");
        assert_eq!(said("1\n\u{1b}[31m".to_owned()).unwrap().version, "1\u{fffd}\u{fffd}[31m");
    }

    #[test]
    fn who_is_no_node_of_this_cluster_is_refused_with_the_reason() {
        let refused = |change: &dyn Fn(&mut proto::Hello)| {
            let mut hello = myself(2).hello();
            change(&mut hello);
            myself(1).greet(Some(hello), &carried("n2")).unwrap_err()
        };
        let foreign = refused(&|hello| hello.cluster_id = "other".to_owned());
        assert!(foreign.to_string().contains("(other, incarnation 1)"), "{foreign}");
        let restored = refused(&|hello| hello.incarnation = 2);
        assert_eq!(restored.label(), "foreign_cluster");
        let newer = refused(&|hello| (hello.oldest, hello.newest) = (7, 9));
        assert!(newer.to_string().contains("7 to 9") && newer.to_string().contains("2 to 2"));
        assert_eq!(refused(&|hello| hello.node = 1), Refused::Myself(NodeId(1)));
        let mistaken = refused(&|hello| hello.to = 3);
        assert_eq!(mistaken.to_string(), "found node 1 at this address, expected node 3");
        assert_eq!(myself(1).greet(None, &carried("n2")), Err(Refused::Speechless));
    }
}
