//! Writes and reads of resources.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::{
    HealthStatus, Millis, Resource, ResourceId, Sequence, ShardId,
    coverage::Coverage,
    event::{ACTION_RULES, ActionUpdate},
    health::{ESTIMATE_RULES, Estimates},
    rollup::ClusterHealth,
    selector::Selector,
};

use super::Shards;
use crate::{
    base::error::{ProposeError, ReadError},
    command::{Backfill, Command, Envelope, Push, Registration, Removal},
    group::batcher::Committed,
    groups::query::{Consistency, CoverageReport, ListQuery, Page, Read, ReadFreshness, Row},
    state::{Filter, OutboxRecord},
};

type MissedChecks = Vec<(ResourceId, Coverage)>;

impl Shards {
    /// Proposes a command to a shard's leader and waits until it is applied.
    ///
    /// # Errors
    /// See [`ProposeError`]; each variant documents what to do next.
    pub fn propose(
        &self,
        shard: ShardId,
        envelope: impl Into<Envelope>,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        self.propose_envelope(shard, envelope.into())
    }

    /// Stores the estimates of resources of one shard.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn set_estimates(
        &self,
        shard: ShardId,
        estimates: Vec<(ResourceId, Estimates)>,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        if let Err(error) = self.groups().group(shard).require_rules(ESTIMATE_RULES) {
            return Box::pin(std::future::ready(Err(error)));
        }
        self.propose(shard, Command::Estimates(estimates))
    }

    /// Publishes an event of an action's run. A retry is safe.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn publish_action(
        &self,
        sequence: model::Sequence,
        update: ActionUpdate,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        let subject = update.subject();
        let shard = self.shard_of(&subject);
        if let Err(error) = self.groups().group(shard).require_rules(ACTION_RULES) {
            return Box::pin(std::future::ready(Err(error)));
        }
        let request = Some(format!("{subject}:{sequence}"));
        self.propose(
            shard,
            Envelope { request, command: Command::ActionEvent(sequence, Box::new(update)) },
        )
    }

    fn propose_envelope(
        &self,
        shard: ShardId,
        envelope: Envelope,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        Box::pin(self.groups().propose(shard, envelope))
    }

    /// Declares a resource.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn declare(
        &self,
        registration: Registration,
        request: Option<String>,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        Box::pin(self.groups().declare(registration, request, None))
    }

    /// Removes a resource.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn remove(
        &self,
        removal: Removal,
        request: Option<String>,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        Box::pin(self.groups().remove(removal, request, None))
    }

    /// Submits a report for a resource with a push check.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn push(
        &self,
        push: Push,
        request: Option<String>,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        Box::pin(self.groups().push(push, request))
    }

    /// Proposes an agent's late results for the resources of one shard.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn backfill(
        &self,
        shard: ShardId,
        backfill: Backfill,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        Box::pin(self.groups().backfill(shard, backfill))
    }

    /// Returns one resource by its id.
    ///
    /// # Errors
    /// The shard is unavailable.
    pub fn get<'a>(
        &'a self,
        id: &'a ResourceId,
        consistency: Consistency,
    ) -> BoxFuture<'a, Result<Read<Option<Row>>, ReadError>> {
        Box::pin(self.groups().get(id, consistency))
    }

    /// Returns a page of matching resources from all shards, ordered by id.
    ///
    /// # Errors
    /// Lists the unavailable shards, unless the query allows partial results.
    pub fn list<'a>(
        &'a self,
        query: &'a ListQuery,
    ) -> BoxFuture<'a, Result<Read<Page>, ReadError>> {
        Box::pin(self.groups().list(query))
    }

    /// Returns all resources of a shard from the local replica.
    #[must_use]
    pub fn resources(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        self.groups().resources(shard)
    }

    /// Returns the resources whose ids equal `id` if letter case is ignored, from the local replicas.
    #[must_use]
    pub fn local_ignoring_case(&self, id: &ResourceId) -> Vec<Arc<Resource>> {
        self.shard_ids()
            .flat_map(|shard| self.groups().local_ignoring_case(shard, id.as_str()))
            .collect()
    }

    /// Like [`Shards::resources`], with the disk-full status of this node's host overlaid as in lists.
    #[must_use]
    pub fn local_resources_with_overlay(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        self.groups().local_resources_with_overlay(shard)
    }

    /// Returns the direct dependents of a resource, from the local replicas.
    #[must_use]
    pub fn local_dependents(&self, id: &ResourceId) -> Vec<Arc<Resource>> {
        self.shard_ids().flat_map(|shard| self.groups().local_dependents(shard, id)).collect()
    }

    /// Returns the health of a cluster, rolled up from the parts that `within` selects. `None` if there are none.
    ///
    /// # Errors
    /// Lists the unavailable shards, unless `partial` is set.
    pub fn cluster_health<'a>(
        &'a self,
        cluster_id: &'a str,
        within: &'a Selector,
        consistency: Consistency,
        partial: bool,
    ) -> BoxFuture<'a, Result<Read<Option<ClusterHealth>>, ReadError>> {
        Box::pin(self.groups().cluster_health(cluster_id, within, consistency, partial))
    }

    /// Counts the resources of all shards by health status.
    #[must_use]
    pub fn health_counts(&self) -> Vec<(HealthStatus, usize)> {
        self.groups().health_counts()
    }

    /// Returns the events of a resource's current incarnation after a sequence number, oldest first. `None` if the
    /// resource does not exist.
    ///
    /// # Errors
    /// The shard is unavailable, or a record is damaged.
    pub fn events<'a>(
        &'a self,
        id: &'a ResourceId,
        after: Sequence,
        limit: usize,
        consistency: Consistency,
    ) -> BoxFuture<'a, Result<Read<Option<Vec<OutboxRecord>>>, ReadError>> {
        Box::pin(self.groups().events(id, after, limit, consistency))
    }

    /// Returns the coverage of one resource or of all, over the last `since`. `None` if the resource does not exist.
    ///
    /// # Errors
    /// A shard is unavailable, or a record is damaged.
    pub fn coverage<'a>(
        &'a self,
        since: Millis,
        id: Option<&'a ResourceId>,
    ) -> BoxFuture<'a, Result<Read<Option<CoverageReport>>, ReadError>> {
        static ALL: Selector = Selector::ALL;
        Box::pin(self.groups().coverage(since, id, &ALL))
    }

    /// Returns the coverage of all resources that `within` selects.
    ///
    /// # Errors
    /// See [`Shards::coverage`].
    pub fn coverage_within<'a>(
        &'a self,
        since: Millis,
        within: &'a Selector,
    ) -> BoxFuture<'a, Result<Read<Option<CoverageReport>>, ReadError>> {
        Box::pin(self.groups().coverage(since, None, within))
    }

    /// Returns the matching resources that missed checks in the last `since`, each with its own coverage.
    ///
    /// # Errors
    /// See [`Shards::coverage`].
    pub fn missed_checks<'a>(
        &'a self,
        since: Millis,
        filter: &'a Filter,
    ) -> BoxFuture<'a, Result<Read<MissedChecks>, ReadError>> {
        Box::pin(self.groups().missed_checks(since, filter))
    }

    /// Returns the maximum staleness over all shards: the time without quorum contact, or without progress because the
    /// disk is full.
    #[must_use]
    pub fn age(&self) -> Millis {
        self.groups().age()
    }

    /// Returns the freshness of the local replicas of all shards.
    #[must_use]
    pub fn freshness(&self) -> ReadFreshness {
        self.groups().freshness()
    }
}
