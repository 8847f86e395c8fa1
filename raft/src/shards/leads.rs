//! Leadership and replica placement.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use model::{NodeId, ShardId};
use tokio::{sync::watch, task::JoinHandle};

use super::Shards;
use crate::{
    base::error::ProposeError,
    fleet::placement::Policy,
    group::{Role, handover::Hold, members::MembersError},
};

impl Shards {
    /// Subscribes to this node's role in a shard.
    #[must_use]
    pub fn role(&self, shard: ShardId) -> watch::Receiver<Role> {
        self.groups().group(shard).role()
    }

    /// Returns a guard that delays leadership transfers of a shard, up to a timeout.
    #[must_use]
    pub fn hold(&self, shard: ShardId) -> Hold {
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
    pub fn accept_leads(&self, accepts: bool) {
        self.fleet.accept_leads(accepts);
    }

    /// Transfers each leadership of this node to a caught-up voter, if there is one, so that a shutdown causes no
    /// election delay. Gives up after `patience`.
    pub fn yield_leads(&self, patience: Duration) -> BoxFuture<'_, ()> {
        Box::pin(self.fleet.yield_leads(patience))
    }

    /// Returns how many groups a node leads, or 0 if it does not respond.
    pub fn leads_of(&self, node: NodeId) -> BoxFuture<'_, usize> {
        Box::pin(self.fleet.leads_of(node))
    }

    /// Returns the groups that would lose their quorum or their only replica without this node.
    ///
    /// # Errors
    /// `meta` is unavailable.
    pub fn would_lose(&self, node: NodeId) -> BoxFuture<'_, Result<Vec<u64>, ProposeError>> {
        Box::pin(self.fleet.would_lose(node))
    }

    /// Starts the task that enforces `policy` whenever this node leads `meta`.
    pub fn reconcile(&self, policy: Policy) -> JoinHandle<()> {
        Arc::clone(&self.fleet).reconcile(policy)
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
    /// See [`MembersError`].
    pub fn set_voters<'a>(
        &'a self,
        group: u64,
        voters: &'a BTreeSet<NodeId>,
    ) -> BoxFuture<'a, Result<(), MembersError>> {
        Box::pin(async move { self.fleet.group_of(group)?.set_voters(voters).await })
    }

    /// Transfers a group's leadership to another voter and waits until this node has stepped down.
    ///
    /// # Errors
    /// See [`MembersError`].
    pub fn transfer(&self, group: u64, to: NodeId) -> BoxFuture<'_, Result<(), MembersError>> {
        Box::pin(async move { self.fleet.group_of(group)?.hand_to(to).await })
    }

    /// Adds a learner to a group that this node leads.
    ///
    /// # Errors
    /// See [`MembersError`].
    pub fn add_learner(&self, group: u64, node: NodeId) -> BoxFuture<'_, Result<(), MembersError>> {
        Box::pin(async move { self.fleet.group_of(group)?.add_learner(node).await })
    }

    /// Removes a learner.
    ///
    /// # Errors
    /// See [`MembersError`].
    pub fn drop_learner(
        &self,
        group: u64,
        node: NodeId,
    ) -> BoxFuture<'_, Result<(), MembersError>> {
        Box::pin(async move { self.fleet.group_of(group)?.drop_learner(node).await })
    }

    /// Completes a membership change whose leader failed before the second phase. openraft (0.10.0-alpha.37) leaves
    /// that to the application.
    ///
    /// # Errors
    /// See [`MembersError`].
    pub fn finish_change(&self, group: u64) -> BoxFuture<'_, Result<(), MembersError>> {
        Box::pin(async move { self.fleet.group_of(group)?.finish_change().await })
    }
}
