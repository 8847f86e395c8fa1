//! Resources: what is written of them, and what is known.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::{
    HealthStatus, Millis, Resource, ResourceId, Sequence, ShardId, rollup::ClusterHealth,
    selector::Selector,
};

use super::Shards;
use crate::{
    base::error::{ProposeError, ReadError},
    command::{Envelope, Push, Registration, Removal},
    group::batcher::Answer,
    node::query::{Consistency, CoverageReport, ListQuery, Page, Read, Row, Served},
    state::OutboxRecord,
};

impl Shards {
    /// Proposes a command to a shard, at its leader wherever that is, and waits until it is
    /// applied.
    ///
    /// # Errors
    /// See [`ProposeError`]: each variant says what to do next.
    pub fn propose(
        &self,
        shard: ShardId,
        envelope: impl Into<Envelope>,
    ) -> BoxFuture<'_, Result<Answer, ProposeError>> {
        self.propose_envelope(shard, envelope.into())
    }

    fn propose_envelope(
        &self,
        shard: ShardId,
        envelope: Envelope,
    ) -> BoxFuture<'_, Result<Answer, ProposeError>> {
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
    ) -> BoxFuture<'_, Result<Answer, ProposeError>> {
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
    ) -> BoxFuture<'_, Result<Answer, ProposeError>> {
        Box::pin(self.groups().remove(removal, request, None))
    }

    /// Reports for a push-fed resource.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn push(
        &self,
        push: Push,
        request: Option<String>,
    ) -> BoxFuture<'_, Result<Answer, ProposeError>> {
        Box::pin(self.groups().push(push, request))
    }

    /// One resource by its id.
    ///
    /// # Errors
    /// The shard does not answer.
    pub fn get<'a>(
        &'a self,
        id: &'a ResourceId,
        consistency: Consistency,
    ) -> BoxFuture<'a, Result<Read<Option<Row>>, ReadError>> {
        Box::pin(self.groups().get(id, consistency))
    }

    /// A page of the resources that match, ordered by id, gathered from all shards.
    ///
    /// # Errors
    /// Names the shards that do not answer, unless the query allows them to be missing.
    pub fn list<'a>(
        &'a self,
        query: &'a ListQuery,
    ) -> BoxFuture<'a, Result<Read<Page>, ReadError>> {
        Box::pin(self.groups().list(query))
    }

    /// All resources of a shard, as this node has them.
    #[must_use]
    pub fn resources(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        self.groups().resources(shard)
    }

    /// The same as lists show them: with the trouble that a full disk keeps from being stored.
    #[must_use]
    pub fn shown_here(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        self.groups().shown_here(shard)
    }

    /// The resources that depend on one directly, as this node has them.
    #[must_use]
    pub fn dependents_here(&self, id: &ResourceId) -> Vec<Arc<Resource>> {
        self.shard_ids().flat_map(|shard| self.groups().dependents_here(shard, id)).collect()
    }

    /// The health of a cluster, rolled up from those of its parts that `within` selects; `None` where there are none.
    ///
    /// # Errors
    /// Names the shards that do not answer, unless they may be missing.
    pub fn cluster_health<'a>(
        &'a self,
        cluster_id: &'a str,
        within: &'a Selector,
        consistency: Consistency,
        partial: bool,
    ) -> BoxFuture<'a, Result<Read<Option<ClusterHealth>>, ReadError>> {
        Box::pin(self.groups().cluster_health(cluster_id, within, consistency, partial))
    }

    /// How many resources have each health, over all shards.
    #[must_use]
    pub fn health_counts(&self) -> Vec<(HealthStatus, usize)> {
        self.groups().health_counts()
    }

    /// The events of a resource's present incarnation after a sequence, oldest first. `None`
    /// where there is no such resource.
    ///
    /// # Errors
    /// The shard does not answer, or a record is damaged.
    pub fn events<'a>(
        &'a self,
        id: &'a ResourceId,
        after: Sequence,
        limit: usize,
        consistency: Consistency,
    ) -> BoxFuture<'a, Result<Read<Option<Vec<OutboxRecord>>>, ReadError>> {
        Box::pin(self.groups().events(id, after, limit, consistency))
    }

    /// The coverage of one resource or of all, over the last `since`. `None` where there is no
    /// such resource.
    ///
    /// # Errors
    /// A shard does not answer, or a record is damaged.
    pub fn coverage<'a>(
        &'a self,
        since: Millis,
        id: Option<&'a ResourceId>,
    ) -> BoxFuture<'a, Result<Read<Option<CoverageReport>>, ReadError>> {
        static ALL: Selector = Selector::ALL;
        Box::pin(self.groups().coverage(since, id, &ALL))
    }

    /// The same of all resources that `within` selects.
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

    /// How old what this node knows of the shards may be: for how long it has not heard of a majority of the one
    /// that has been silent the longest, or one has decided nothing because its disk is full.
    #[must_use]
    pub fn age(&self) -> Millis {
        self.groups().age()
    }

    /// How fresh what this node has of all shards is.
    #[must_use]
    pub fn freshness(&self) -> Served {
        self.groups().freshness()
    }
}
