//! Cluster membership: joining, describing and removing nodes.

use model::NodeId;

use super::ClusterManager;
use crate::{
    base::error::ProposeError,
    command::{
        AuditRecord, AuditedAction, CertIdentity, Command, KeyDigest, NodeDescription,
        NodeStanding, Rejection, Reply,
    },
    state::{NodeRecord, count_removed},
};

impl ClusterManager {
    /// Returns all nodes, including removed ones, from the local replica of `meta`.
    pub(crate) fn nodes(&self) -> Vec<(NodeId, NodeRecord)> {
        let state = self.groups.meta().replica.state.read();
        state.nodes.iter().map(|(id, record)| (*id, record.clone())).collect()
    }

    /// Returns the name of a node, or its id if the local replica of `meta` does not have it.
    pub(crate) fn node_name(&self, node: NodeId) -> String {
        let state = self.groups.meta().replica.state.read();
        state.nodes.get(&node).map_or_else(|| node.to_string(), |record| record.facts.name.clone())
    }

    /// Joins a node to the cluster. A retry with the same key gets the same id.
    pub(crate) async fn admit_node(
        &self,
        key: String,
        facts: NodeDescription,
        cert_identity: CertIdentity,
    ) -> Result<Result<NodeId, Rejection>, ProposeError> {
        let command = Command::JoinNode { key, facts: Box::new(facts), shown: cert_identity };
        let response = self.groups.meta().propose_or_forward(command.into()).await?;
        match response.reply {
            Reply::Node(id) => Ok(Ok(id)),
            Reply::Rejected(rejection) => Ok(Err(rejection)),
            _ => Err(ProposeError::Unknown(response.shard)),
        }
    }

    /// Publishes this node's information, unless it is unchanged.
    pub(crate) async fn describe_self(
        &self,
        facts: NodeDescription,
    ) -> Result<Result<(), Rejection>, ProposeError> {
        let node = self.groups.node_id();
        let known = self.groups.meta().replica.state.read().nodes.get(&node).cloned();
        if known.is_some_and(|record| record.facts == facts) {
            return Ok(Ok(()));
        }
        self.change_node(Command::DescribeNode { node, facts: Box::new(facts) }).await
    }

    /// Publishes the key of this node's certificate, unless it is unchanged.
    pub(crate) async fn register_key(
        &self,
        key: KeyDigest,
    ) -> Result<Result<(), Rejection>, ProposeError> {
        let node = self.groups.node_id();
        let known = self.groups.meta().replica.state.read().nodes.get(&node).cloned();
        if known.is_some_and(|record| record.keys.last() == Some(&key)) {
            return Ok(Ok(()));
        }
        self.change_node(Command::RegisterNodeKey { node, key }).await
    }

    /// Allows a removed node to join again under a new id.
    pub(crate) async fn allow_node(
        &self,
        node: NodeId,
        by: Option<AuditRecord>,
    ) -> Result<Result<(), Rejection>, ProposeError> {
        let allowing = AuditedAction::AllowNode { node };
        self.change_node(self.groups.command_for(self.groups.meta(), allowing, by)?).await
    }

    /// Returns the number of removed nodes.
    pub(crate) fn removed_node_count(&self) -> usize {
        count_removed(self.groups.meta().replica.state.read().nodes.values())
    }

    /// Sets a node's membership state. `left` is the value of [`Self::removed_node_count`] from before the safety check.
    pub(crate) async fn set_node_state(
        &self,
        node: NodeId,
        standing: NodeStanding,
        left: usize,
        by: Option<AuditRecord>,
    ) -> Result<Result<(), Rejection>, ProposeError> {
        let standing = AuditedAction::SetNodeState { node, standing, left };
        self.change_node(self.groups.command_for(self.groups.meta(), standing, by)?).await
    }

    pub(super) async fn change_node(
        &self,
        command: Command,
    ) -> Result<Result<(), Rejection>, ProposeError> {
        let response = self.groups.meta().propose_or_forward(command.into()).await?;
        match response.reply {
            Reply::Done => Ok(Ok(())),
            Reply::Rejected(rejection) => Ok(Err(rejection)),
            _ => Err(ProposeError::Unknown(response.shard)),
        }
    }
}
