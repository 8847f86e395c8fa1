//! Leadership and replica placement.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use model::{NodeId, ShardId};
use tokio::{sync::watch, task::JoinHandle};

use super::Shards;
use crate::{
    base::error::ProposeError,
    cluster::{fitness::Fitness, placement::Policy, survey::Survey},
    group::{Role, handover::LeadershipGuard, members::MembershipError},
};

impl Shards {
    /// Subscribes to this node's role in a shard.
    #[must_use]
    pub fn role(&self, shard: ShardId) -> watch::Receiver<Role> {
        self.groups().group(shard).role()
    }

    /// Returns a guard that delays leadership transfers of a shard, up to a timeout.
    #[must_use]
    pub fn leadership_guard(&self, shard: ShardId) -> LeadershipGuard {
        self.groups().group(shard).hold()
    }

    /// Subscribes to the flag that requests a shard's leader tasks to stop, because leadership is about to be
    /// transferred.
    #[must_use]
    pub fn yielding(&self, shard: ShardId) -> watch::Receiver<bool> {
        self.groups().group(shard).yielding()
    }

    /// Sets whether this node may be given leadership. A node whose leader tasks are not running yet would leave its
    /// shards unchecked.
    pub fn accept_leadership(&self, accepts: bool) {
        self.manager.accept_leadership(accepts);
    }

    /// Sets the nodes that lack an encryption key. While this node leads `meta`, it moves leadership away from them.
    pub fn set_nodes_without_key(&self, nodes: BTreeSet<NodeId>) {
        *self.manager.nodes_without_key.lock() = nodes;
    }

    /// Returns how fit to lead each node is that has responded to a survey.
    #[must_use]
    pub fn fitness(&self, survey: &Survey) -> BTreeMap<NodeId, Fitness> {
        self.manager.fitness(survey)
    }

    /// Transfers each leadership of this node to a caught-up voter, if there is one, so that a shutdown causes no
    /// election delay. Gives up after `time_limit`.
    pub fn transfer_all_leadership(&self, time_limit: Duration) -> BoxFuture<'_, ()> {
        Box::pin(self.manager.transfer_all_leadership(time_limit))
    }

    /// Returns how many groups a node leads, or 0 if it does not respond.
    pub fn leader_count(&self, node: NodeId) -> BoxFuture<'_, usize> {
        Box::pin(self.manager.leader_count(node))
    }

    /// Returns the groups that would lose their quorum or their only replica without this node.
    ///
    /// # Errors
    /// `meta` is unavailable.
    pub fn groups_needing(&self, node: NodeId) -> BoxFuture<'_, Result<Vec<u64>, ProposeError>> {
        Box::pin(self.manager.groups_needing(node))
    }

    /// Starts the task that enforces `policy` whenever this node leads `meta`. It is called before each round.
    pub fn reconcile(&self, policy: impl Fn() -> Policy + Send + Sync + 'static) -> JoinHandle<()> {
        Arc::clone(&self.manager).reconcile(Arc::new(policy))
    }

    /// The number of the group that holds a shard.
    #[must_use]
    pub fn group_number(shard: ShardId) -> u64 {
        u64::from(shard.0) + 1
    }

    /// Sets the voters of a group that this node leads, after waiting for new ones to catch up. Previous voters that
    /// are not listed leave the group.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn set_voters<'a>(
        &'a self,
        group: u64,
        voters: &'a BTreeSet<NodeId>,
    ) -> BoxFuture<'a, Result<(), MembershipError>> {
        Box::pin(async move { self.manager.group_of(group)?.set_voters(voters).await })
    }

    /// Transfers a group's leadership to another voter and waits until this node has stepped down.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn transfer(&self, group: u64, to: NodeId) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.manager.group_of(group)?.transfer_gracefully(to).await })
    }

    /// Adds a learner to a group that this node leads.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn add_learner(
        &self,
        group: u64,
        node: NodeId,
    ) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.manager.group_of(group)?.add_learner(node).await })
    }

    /// Removes a learner.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn drop_learner(
        &self,
        group: u64,
        node: NodeId,
    ) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.manager.group_of(group)?.drop_learner(node).await })
    }

    /// Completes a membership change whose leader failed before the second phase. openraft (0.10.2) leaves
    /// that to the application.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn finish_change(&self, group: u64) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.manager.group_of(group)?.finish_change().await })
    }
}
