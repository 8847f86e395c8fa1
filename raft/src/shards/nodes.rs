//! The nodes of the cluster, and what they say to each other.

use std::time::Duration;

use futures_util::future::BoxFuture;
use model::NodeId;
use tokio::time::Instant;

use super::Shards;
use crate::{
    base::error::ProposeError,
    command::{KeyDigest, NodeFacts, NodeStanding, Refusal, Shown},
    fleet::survey::{NodeReport, Survey},
    state::{
        NodeRecord, Turns,
        acquaintance::{Acquaintance, Stranger, acquaintance, barred},
    },
};

impl Shards {
    /// All nodes that ever were, from this node's replica of `meta`.
    #[must_use]
    pub fn nodes(&self) -> Vec<(NodeId, NodeRecord)> {
        self.fleet.nodes()
    }

    /// How many nodes have left.
    #[must_use]
    pub fn nodes_left(&self) -> usize {
        self.fleet.nodes_left()
    }

    /// Which node may be away for a restart, and which wait for that, as this node has it.
    #[must_use]
    pub fn turns(&self) -> Turns {
        self.fleet.turns()
    }

    /// Lets a node into the cluster. Repeated with the same key, it gets the same id.
    ///
    /// # Errors
    /// `Ok(Err(refusal))` where another node has its name, or its certificate is that of one that was
    /// removed; [`ProposeError`] where `meta` does not answer: safe to repeat.
    pub fn admit_node(
        &self,
        key: String,
        facts: NodeFacts,
        shown: Shown,
    ) -> BoxFuture<'_, Result<Result<NodeId, Refusal>, ProposeError>> {
        Box::pin(self.fleet.admit_node(key, facts, shown))
    }

    /// Tells the cluster what this node says of itself now; nothing where that is known.
    ///
    /// # Errors
    /// See [`Shards::admit_node`].
    pub fn describe_self(
        &self,
        facts: NodeFacts,
    ) -> BoxFuture<'_, Result<Result<(), Refusal>, ProposeError>> {
        Box::pin(self.fleet.describe_self(facts))
    }

    /// Tells the cluster which key this node's certificate has now; nothing where that is known.
    ///
    /// # Errors
    /// See [`Shards::admit_node`].
    pub fn show_key(
        &self,
        key: KeyDigest,
    ) -> BoxFuture<'_, Result<Result<(), Refusal>, ProposeError>> {
        Box::pin(self.fleet.show_key(key))
    }

    /// Lets a node that was removed join again, as a new one.
    ///
    /// # Errors
    /// See [`Shards::admit_node`].
    pub fn allow_node(
        &self,
        node: NodeId,
    ) -> BoxFuture<'_, Result<Result<(), Refusal>, ProposeError>> {
        Box::pin(self.fleet.allow_node(node, None))
    }

    /// Takes a lost node out of the cluster and lets its successor in, in one step.
    ///
    /// # Errors
    /// See [`Shards::admit_node`]. It is refused while the node answers, and where a group needs it for its majority.
    pub fn replace_lost(
        &self,
        node: NodeId,
    ) -> BoxFuture<'_, Result<Result<(), Refusal>, ProposeError>> {
        Box::pin(self.fleet.replace_lost(node, None))
    }

    /// Whether another node says anything now.
    pub fn is_heard(&self, node: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(self.fleet.is_heard(node))
    }

    /// Changes what is to become of a node's replicas. `left` is [`Shards::nodes_left`] from
    /// before it was looked whether that may be.
    ///
    /// # Errors
    /// See [`Shards::admit_node`].
    pub fn set_standing(
        &self,
        node: NodeId,
        standing: NodeStanding,
        left: usize,
    ) -> BoxFuture<'_, Result<Result<(), Refusal>, ProposeError>> {
        Box::pin(self.fleet.set_standing(node, standing, left, None))
    }

    /// Why nobody with such a certificate has a say in the cluster, if so: its node was removed.
    #[must_use]
    pub fn barred(&self, shown: &Shown) -> Option<Refusal> {
        let state = self.groups().meta().replica.state.read();
        barred(&state.nodes, shown).map(|(id, name)| Refusal::NodeBarred(id, name.to_owned()))
    }

    /// Whether a node takes part that says who it is and has shown its certificate.
    ///
    /// # Errors
    /// Says why it does not.
    pub fn acquaintance(
        &self,
        node: NodeId,
        name: &str,
        shown: &Shown,
    ) -> Result<Acquaintance, Stranger> {
        acquaintance(&self.groups().meta().replica.state.read().nodes, node, name, shown)
    }

    /// Another node can be reached again: it is sent what it lacks at once. openraft would try up to a
    /// second later, and until then a group with one voter less would stand still.
    pub fn reached(&self, node: NodeId) {
        self.fleet.reached(node);
    }

    /// Serves the call `name` for other nodes. `handler` gets a clone of `state`, the request body and a deadline,
    /// and returns the response body. It must validate the request and limit its own concurrency.
    ///
    /// # Panics
    /// The name is already registered.
    pub fn register_call<S, F>(
        &self,
        name: &'static str,
        state: S,
        handler: impl Fn(S, Vec<u8>, Instant) -> F + Send + Sync + 'static,
    ) where
        S: Clone + Send + Sync + 'static,
        F: Future<Output = Result<Vec<u8>, String>> + Send + 'static,
    {
        self.fleet.handlers.register(
            name,
            Box::new(move |body, deadline| Box::pin(handler(state.clone(), body, deadline))),
        );
    }

    /// Calls the handler that another node has registered as `name`. `time_limit` sets the handler's deadline, and
    /// `timeout` limits the wait for the response.
    ///
    /// # Errors
    /// The node is unreachable or too slow, has no such handler, or the handler failed.
    pub fn call_node<'a>(
        &'a self,
        node: NodeId,
        name: &'a str,
        body: Vec<u8>,
        (time_limit, timeout): (Duration, Duration),
    ) -> BoxFuture<'a, Result<Vec<u8>, String>> {
        Box::pin(self.fleet.call_node(node, name, body, (time_limit, timeout)))
    }

    /// The member of the cluster with this name.
    #[must_use]
    pub fn node_named(&self, name: &str) -> Option<NodeId> {
        self.fleet.node_named(name)
    }

    /// The nodes of a region.
    ///
    /// # Errors
    /// It has none. Says which regions have.
    pub fn region(&self, region: &str) -> Result<Vec<NodeId>, String> {
        self.fleet.region(region)
    }

    /// Answers what the node `from` asks a group of this one.
    ///
    /// # Errors
    /// Says why there is no answer: no such group, bytes that are no message, a node that stops.
    pub fn answer_peer<'a>(
        &'a self,
        from: NodeId,
        group: u64,
        body: &'a [u8],
    ) -> BoxFuture<'a, Result<Vec<u8>, String>> {
        Box::pin(self.fleet.answer(from, group, body))
    }

    /// Asks all nodes of the cluster, each no longer than a second.
    pub fn survey(&self) -> BoxFuture<'_, Survey> {
        Box::pin(self.fleet.survey())
    }

    /// What this node knows.
    #[must_use]
    pub fn node_report(&self) -> NodeReport {
        self.fleet.node_report()
    }
}
