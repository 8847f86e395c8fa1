//! Cluster membership and calls between nodes.

use futures_util::future::BoxFuture;
use model::NodeId;

use super::Shards;
use crate::{
    base::error::ProposeError,
    cluster::survey::{NodeReport, Survey},
    command::{CertIdentity, KeyDigest, NodeDescription, NodeStanding, Rejection},
    state::{
        NodeRecord, RestartLock,
        peer_identity::{NotAMember, PeerMembership, find_banned, verify_peer},
    },
};

impl Shards {
    /// Returns all nodes, including removed ones, from the local replica of `meta`.
    #[must_use]
    pub fn nodes(&self) -> Vec<(NodeId, NodeRecord)> {
        self.manager.nodes()
    }

    /// Returns the other members, in the order in which they should take over outbound work: other regions first.
    #[must_use]
    pub fn peers(&self) -> Vec<(NodeId, NodeDescription)> {
        self.manager.peers()
    }

    /// Returns the number of removed nodes.
    #[must_use]
    pub fn removed_node_count(&self) -> usize {
        self.manager.removed_node_count()
    }

    /// Returns the holder and the queue of the restart lock, from the local replica.
    #[must_use]
    pub fn restart_lock(&self) -> RestartLock {
        self.manager.restart_lock()
    }

    /// Joins a node to the cluster. A retry with the same key gets the same id.
    ///
    /// # Errors
    /// `Ok(Err(_))` if the name is taken or the certificate belongs to a removed node. [`ProposeError`] if `meta` is
    /// unavailable; a retry is safe.
    pub fn admit_node(
        &self,
        key: String,
        facts: NodeDescription,
        cert_identity: CertIdentity,
    ) -> BoxFuture<'_, Result<Result<NodeId, Rejection>, ProposeError>> {
        Box::pin(self.manager.admit_node(key, facts, cert_identity))
    }

    /// Publishes this node's information, unless it is unchanged.
    ///
    /// # Errors
    /// See [`Shards::admit_node`].
    pub fn describe_self(
        &self,
        facts: NodeDescription,
    ) -> BoxFuture<'_, Result<Result<(), Rejection>, ProposeError>> {
        Box::pin(self.manager.describe_self(facts))
    }

    /// Publishes the key of this node's certificate, unless it is unchanged.
    ///
    /// # Errors
    /// See [`Shards::admit_node`].
    pub fn register_key(
        &self,
        key: KeyDigest,
    ) -> BoxFuture<'_, Result<Result<(), Rejection>, ProposeError>> {
        Box::pin(self.manager.register_key(key))
    }

    /// Allows a removed node to join again under a new id.
    ///
    /// # Errors
    /// See [`Shards::admit_node`].
    pub fn allow_node(
        &self,
        node: NodeId,
    ) -> BoxFuture<'_, Result<Result<(), Rejection>, ProposeError>> {
        Box::pin(self.manager.allow_node(node, None))
    }

    /// Removes a lost node and allows its replacement to join, in one entry.
    ///
    /// # Errors
    /// See [`Shards::admit_node`]. Rejected while the node responds or a group needs it for its quorum.
    pub fn replace_lost(
        &self,
        node: NodeId,
    ) -> BoxFuture<'_, Result<Result<(), Rejection>, ProposeError>> {
        Box::pin(self.manager.replace_lost(node, None))
    }

    /// Returns true if a node responds, even with an error.
    pub fn is_reachable(&self, node: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(self.manager.is_reachable(node))
    }

    /// Sets a node's membership state. `left` is the value of [`Shards::removed_node_count`] from before the safety check.
    ///
    /// # Errors
    /// See [`Shards::admit_node`].
    pub fn set_node_state(
        &self,
        node: NodeId,
        standing: NodeStanding,
        left: usize,
    ) -> BoxFuture<'_, Result<Result<(), Rejection>, ProposeError>> {
        Box::pin(self.manager.set_node_state(node, standing, left, None))
    }

    /// Returns a rejection if the certificate belongs to a removed node.
    #[must_use]
    pub fn check_ban(&self, cert_identity: &CertIdentity) -> Option<Rejection> {
        let state = self.groups().meta().replica.state.read();
        find_banned(&state.nodes, cert_identity)
            .map(|(id, name)| Rejection::NodeBanned(id, name.to_owned()))
    }

    /// Verifies a peer's claimed id and name and its certificate against the membership.
    ///
    /// # Errors
    /// The peer is not a member.
    pub fn verify_peer(
        &self,
        node: NodeId,
        name: &str,
        cert_identity: &CertIdentity,
    ) -> Result<PeerMembership, NotAMember> {
        verify_peer(&self.groups().meta().replica.state.read().nodes, node, name, cert_identity)
    }

    /// Resumes replication immediately to a node that is reachable again. openraft would retry up to a second later,
    /// and a group that needs this voter would be blocked until then.
    pub fn on_reconnect(&self, node: NodeId) {
        self.manager.on_reconnect(node);
    }

    /// Returns a node's name, or its id if the local replica of `meta` does not have the node.
    #[must_use]
    pub fn node_name(&self, node: NodeId) -> String {
        self.manager.node_name(node)
    }

    /// The member of the cluster with this name.
    #[must_use]
    pub fn node_named(&self, name: &str) -> Option<NodeId> {
        self.manager.node_named(name)
    }

    /// Returns the nodes of a region.
    ///
    /// # Errors
    /// The region has no nodes. The message lists the regions that have.
    pub fn region(&self, region: &str) -> Result<Vec<NodeId>, String> {
        self.manager.region(region)
    }

    /// Handles a request from the node `from` to one of this node's groups.
    ///
    /// # Errors
    /// The group does not exist, the request is invalid, or this node is stopping.
    pub fn handle_peer_request<'a>(
        &'a self,
        from: NodeId,
        group: u64,
        body: &'a [u8],
    ) -> BoxFuture<'a, Result<Vec<u8>, String>> {
        Box::pin(self.manager.handle_request(from, group, body))
    }

    /// Polls the status of all nodes, with a timeout of one second times the slowdown factor.
    pub fn survey(&self) -> BoxFuture<'_, Survey> {
        Box::pin(self.manager.survey())
    }

    /// Returns this node's status.
    #[must_use]
    pub fn node_report(&self) -> NodeReport {
        self.manager.node_report()
    }
}
