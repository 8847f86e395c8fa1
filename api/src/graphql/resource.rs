//! A resource, and what can be reached from it.

use std::{collections::BTreeMap, sync::Arc};

use async_graphql::{Context, Json, Object, Result, SimpleObject};
use model::{ResourceId, event::Event};
use raft::{Consistency, Row};
use serde_json::Value;

use super::{
    asked,
    bounds::{READ, SCAN, list, report},
};
use crate::{
    access::Call,
    coverage::{CoverageView, sum_up},
    events::history,
    query::Query as Parameters,
    resources::{Span, find},
    state::ApiState,
    uptime::{self, TimelineView},
    view::{Health, MetricsView},
};

pub(super) struct Resource(pub(super) Row);

/// Something that has happened to a resource.
#[derive(SimpleObject)]
#[graphql(name = "Event")]
struct EventView {
    /// The same for the same event, whoever tells it.
    id: String,
    /// The type of the CloudEvent.
    r#type: &'static str,
    /// Its place among the resource's events, from 1.
    sequence: u64,
    time: String,
    health_status: Health,
    previous_status: Option<Health>,
    reason: String,
}

impl EventView {
    fn of(event: Event, api: &ApiState) -> Self {
        Self {
            id: event.id(api.shards().cluster()).to_string(),
            r#type: event.kind.type_name(),
            sequence: event.sequence.0,
            time: event.time.to_string(),
            health_status: event.status.into(),
            previous_status: event.previous.map(Health::from),
            reason: event.reason,
        }
    }
}

/// Those of these that are there for the caller, as this node has them.
async fn related(api: &ApiState, ids: impl Iterator<Item = &ResourceId>) -> Vec<Resource> {
    let mut found = Vec::new();
    for id in ids {
        found.extend(find(api, id, Consistency::Stale).await.ok().map(|(_, row)| Resource(row)));
    }
    found
}

impl Resource {
    fn children(&self, api: &ApiState) -> Vec<Arc<model::Resource>> {
        let mut all = api.shards().dependents_here(self.0.resource.id());
        all.retain(|row| api.caller().reach().includes(&row.spec.labels));
        all
    }
}

/// Something that is watched. Times are RFC 3339.
#[Object]
impl Resource {
    async fn id(&self) -> &str {
        self.0.resource.id().as_str()
    }

    /// Such as `HOST`. Later versions may have more.
    async fn resource_type(&self) -> &str {
        self.0.resource.spec.resource_type.as_str()
    }

    async fn name(&self) -> &str {
        &self.0.resource.spec.name
    }

    async fn namespace(&self) -> Option<&str> {
        self.0.resource.spec.namespace.as_deref()
    }

    async fn cluster_id(&self) -> Option<&str> {
        self.0.resource.spec.cluster_id.as_deref()
    }

    async fn region(&self) -> Option<&str> {
        self.0.resource.spec.region.as_deref()
    }

    async fn description(&self) -> Option<&str> {
        self.0.resource.spec.description.as_deref()
    }

    async fn labels(&self) -> BTreeMap<String, String> {
        let all = self.0.resource.spec.labels.iter();
        all.map(|(key, value)| (key.to_owned(), value.to_string())).collect()
    }

    /// Who declared it: `config`, `api` or a source's id.
    async fn managed_by(&self) -> String {
        self.0.resource.identity.owner.to_string()
    }

    /// What is checked, as over REST.
    async fn check(&self, context: &Context<'_>) -> Result<Json<Value>> {
        Ok(Json(asked(context, Call::GetResource)?.kinds().shown(&self.0.resource.spec.check)))
    }

    async fn health_status(&self) -> Health {
        self.0.resource.status().into()
    }

    async fn reason(&self) -> String {
        self.0.resource.state.health.reason()
    }

    async fn health_since(&self) -> String {
        self.0.resource.state.health_since.to_string()
    }

    /// When the accepted observation was made.
    async fn last_updated(&self) -> String {
        self.0.resource.state.last_updated.to_string()
    }

    /// Since when its shard decides nothing any more; null while it does.
    async fn stale_since(&self) -> Option<String> {
        self.0.stale_since.map(|since| since.to_string())
    }

    /// How many events it has had.
    async fn sequence(&self) -> u64 {
        self.0.resource.state.sequence.0
    }

    /// What was measured last.
    async fn metrics(&self) -> MetricsView {
        MetricsView::of(&self.0.resource.state.metrics)
    }

    /// The resource from whose trouble its own follows.
    async fn suppressed_by(&self, context: &Context<'_>) -> Result<Option<Self>> {
        let cause = self.0.resource.state.suppressed_by.iter().map(|(id, _)| id);
        Ok(related(asked(context, Call::GetResource)?, cause).await.pop())
    }

    /// What it cannot work without.
    #[graphql(complexity = "list(first, child_complexity)")]
    async fn depends_on(
        &self,
        context: &Context<'_>,
        #[graphql(default = 20, validator(minimum = 1, maximum = 1_000))] first: i32,
    ) -> Result<Vec<Self>> {
        let ids = self.0.resource.spec.depends_on.iter().take(usize::try_from(first)?);
        Ok(related(asked(context, Call::GetResource)?, ids).await)
    }

    /// What depends on it directly, the unwell first.
    #[graphql(complexity = "2 * READ + list(first, child_complexity)")]
    async fn dependents(
        &self,
        context: &Context<'_>,
        #[graphql(default = 20, validator(minimum = 1, maximum = 1_000))] first: i32,
    ) -> Result<Vec<Self>> {
        let api = asked(context, Call::ListResources)?;
        let (all, first) = (self.children(api), usize::try_from(first)?);
        let ranked = all.iter().map(|row| (row.status() == model::HealthStatus::Healthy, row.id()));
        let mut ranked: Vec<_> = ranked.collect();
        if ranked.len() > first {
            ranked.select_nth_unstable(first);
            ranked.truncate(first);
        }
        ranked.sort_unstable();
        let ids: Vec<ResourceId> = ranked.into_iter().map(|(_, id)| id.clone()).collect();
        Ok(related(api, ids.iter()).await)
    }

    /// How many those are.
    #[graphql(complexity = "2 * READ")]
    async fn dependent_count(&self, context: &Context<'_>) -> Result<usize> {
        Ok(self.children(asked(context, Call::ListResources)?).len())
    }

    /// Its events with a sequence greater than `after`, the oldest first.
    #[graphql(complexity = "READ + list(first, child_complexity)")]
    async fn events(
        &self,
        context: &Context<'_>,
        #[graphql(default)] after: u64,
        #[graphql(default = 20, validator(minimum = 1, maximum = 1_000))] first: i32,
    ) -> Result<Option<Vec<EventView>>> {
        let api = asked(context, Call::ListEvents)?;
        let question = Parameters::of([("after", after.to_string()), ("limit", first.to_string())]);
        let found = history(api, self.0.resource.id(), question).await?.events;
        Ok(Some(found.into_iter().map(|record| EventView::of(record.event, api)).collect()))
    }

    /// How much of its schedule was kept.
    #[graphql(complexity = "report(READ, 1, child_complexity)")]
    async fn coverage(
        &self,
        context: &Context<'_>,
        #[graphql(default = "1h")] since: String,
    ) -> Result<Option<CoverageView>> {
        let id = self.0.resource.id().to_string();
        let question = Parameters::of([("since", since), ("resource_id", id)]);
        Ok(Some(CoverageView::of(sum_up(asked(context, Call::GetCoverage)?, question).await?.1)))
    }

    /// What it went through.
    #[graphql(complexity = "report(5 * READ, 10, child_complexity)")]
    async fn uptime(
        &self,
        context: &Context<'_>,
        #[graphql(default = "30d")] since: String,
    ) -> Result<Option<TimelineView>> {
        let (api, question) =
            (asked(context, Call::GetUptime)?, Parameters::of([("since", since)]));
        Ok(Some(uptime::timeline(api, self.0.resource.id(), question).await?.1))
    }

    /// For each metric, pairs of seconds since 1970 and the value. The last hour, unless told.
    #[graphql(complexity = "SCAN / 4")]
    async fn series(
        &self,
        context: &Context<'_>,
        from: Option<String>,
        to: Option<String>,
        step: Option<String>,
    ) -> Result<Option<Json<Value>>> {
        let api = asked(context, Call::GetResourceSeries)?;
        let given = [("from", from), ("to", to), ("step", step)];
        let mut question = Parameters::of(given.map(|(name, one)| (name, one.unwrap_or_default())));
        let span = Span::read(&mut question);
        question.finish()?;
        let mut found = serde_json::to_value(span.of(api, &self.0.resource).await?)?;
        Ok(Some(Json(found["series"].take())))
    }
}
