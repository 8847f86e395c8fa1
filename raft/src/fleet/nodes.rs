//! Cluster membership: joining, describing and removing nodes.

use model::NodeId;

use super::Fleet;
use crate::{
    base::error::ProposeError,
    command::{Asked, Command, Deed, KeyDigest, NodeFacts, NodeStanding, Refusal, Reply, Shown},
    state::{NodeRecord, left},
};

impl Fleet {
    /// Returns all nodes, including removed ones, from the local replica of `meta`.
    pub(crate) fn nodes(&self) -> Vec<(NodeId, NodeRecord)> {
        let state = self.groups.meta().replica.state.read();
        state.nodes.iter().map(|(id, record)| (*id, record.clone())).collect()
    }

    /// Joins a node to the cluster. A retry with the same key gets the same id.
    pub(crate) async fn admit_node(
        &self,
        key: String,
        facts: NodeFacts,
        shown: Shown,
    ) -> Result<Result<NodeId, Refusal>, ProposeError> {
        let command = Command::LetIn { key, facts: Box::new(facts), shown };
        let answer = self.groups.meta().propose_anywhere(command.into()).await?;
        match answer.reply {
            Reply::Node(id) => Ok(Ok(id)),
            Reply::Refused(refusal) => Ok(Err(refusal)),
            _ => Err(ProposeError::Unknown(answer.shard)),
        }
    }

    /// Publishes this node's information, unless it is unchanged.
    pub(crate) async fn describe_self(
        &self,
        facts: NodeFacts,
    ) -> Result<Result<(), Refusal>, ProposeError> {
        let node = self.groups.node_id();
        let known = self.groups.meta().replica.state.read().nodes.get(&node).cloned();
        if known.is_some_and(|record| record.facts == facts) {
            return Ok(Ok(()));
        }
        self.change_node(Command::DescribeNode { node, facts: Box::new(facts) }).await
    }

    /// Publishes the key of this node's certificate, unless it is unchanged.
    pub(crate) async fn show_key(
        &self,
        key: KeyDigest,
    ) -> Result<Result<(), Refusal>, ProposeError> {
        let node = self.groups.node_id();
        let known = self.groups.meta().replica.state.read().nodes.get(&node).cloned();
        if known.is_some_and(|record| record.keys.last() == Some(&key)) {
            return Ok(Ok(()));
        }
        self.change_node(Command::ShowKey { node, key }).await
    }

    /// Allows a removed node to join again under a new id.
    pub(crate) async fn allow_node(
        &self,
        node: NodeId,
        by: Option<Deed>,
    ) -> Result<Result<(), Refusal>, ProposeError> {
        let allowing = Asked::AllowNode { node };
        self.change_node(self.groups.asked(self.groups.meta(), allowing, by)?).await
    }

    /// Returns the number of removed nodes.
    pub(crate) fn nodes_left(&self) -> usize {
        left(self.groups.meta().replica.state.read().nodes.values())
    }

    /// Sets a node's membership state. `left` is the value of [`Self::nodes_left`] from before the safety check.
    pub(crate) async fn set_standing(
        &self,
        node: NodeId,
        standing: NodeStanding,
        left: usize,
        by: Option<Deed>,
    ) -> Result<Result<(), Refusal>, ProposeError> {
        let standing = Asked::StandNode { node, standing, left };
        self.change_node(self.groups.asked(self.groups.meta(), standing, by)?).await
    }

    pub(super) async fn change_node(
        &self,
        command: Command,
    ) -> Result<Result<(), Refusal>, ProposeError> {
        let answer = self.groups.meta().propose_anywhere(command.into()).await?;
        match answer.reply {
            Reply::Done => Ok(Ok(())),
            Reply::Refused(refusal) => Ok(Err(refusal)),
            _ => Err(ProposeError::Unknown(answer.shard)),
        }
    }
}
