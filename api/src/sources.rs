//! `GET …/sources`: what finds resources by itself, how well it sees, and how many it manages.

use std::collections::BTreeMap;

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{HealthStatus, ResourceId, WallTime};
use raft::{Consistency, Filter, ListQuery, ReadError, Row};
use serde::{Deserialize, Serialize};
use tokio::task::yield_now;
use utoipa::ToSchema;

use crate::{
    access::Asked,
    error::ApiError,
    headers::Stamp,
    query::Query,
    state::ApiState,
    view::{MetricsView, shown_health},
};

/// The most sources of an answer.
const MOST: usize = 1_000;
/// So many resources are counted before others are served.
const AT_ONCE: usize = 50_000;

/// A source: it finds resources, and says how they are.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Source)]
pub struct SourceView {
    /// Its name.
    pub name: String,
    /// What it is, such as `kubernetes`.
    pub kind: String,
    /// The resource that it is. What it has found has this id in `managed_by`.
    #[schema(examples("source:prod"))]
    pub resource_id: String,
    /// How well it sees: HEALTHY, WARNING, CRITICAL, UNKNOWN or MAINTENANCE.
    #[schema(schema_with = shown_health)]
    pub health_status: String,
    /// Why.
    pub reason: String,
    /// When it was last looked at.
    #[schema(value_type = String, format = DateTime)]
    pub last_updated: WallTime,
    /// How many resources it manages, by their health.
    pub resources: BTreeMap<String, u64>,
    /// What was measured of the source itself.
    pub metrics: MetricsView,
}

/// A source as it is stored, and how many resources it manages.
pub(crate) struct Source {
    pub(crate) row: Row,
    pub(crate) resources: BTreeMap<HealthStatus, u64>,
}

impl SourceView {
    fn of(source: &Source) -> Self {
        let (spec, state) = (&source.row.resource.spec, &source.row.resource.state);
        Self {
            name: spec.name.clone(),
            kind: spec.check.kind().to_owned(),
            resource_id: spec.id.to_string(),
            health_status: source.row.resource.status().to_string(),
            reason: state.health.reason(),
            last_updated: state.last_updated,
            resources: source
                .resources
                .iter()
                .map(|(health, n)| (health.to_string(), *n))
                .collect(),
            metrics: MetricsView::of(&state.metrics),
        }
    }
}

/// Lists the sources, by name, at most 1,000.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/sources", tag = "resources", operation_id = "listSources",
    params(
        ("consistency" = Option<String>, Query, description = "`linearizable` (the default) or `stale`", pattern = "^(linearizable|stale)$"),
        ("partial" = Option<String>, Query, description = "`allow`: answer with the shards that do", pattern = "^allow$"),
    ),
    responses((status = 200, description = "The sources", body = [SourceView]))
)]
pub(crate) async fn list_sources(Asked(api): Asked, query: Query) -> Result<Response, ApiError> {
    let (stamp, sources) = all(&api, query).await?;
    let shown: Vec<SourceView> = sources.iter().map(SourceView::of).collect();
    Ok((stamp, Json(shown)).into_response())
}

/// Answers the question that the parameters are.
pub(crate) async fn all(
    api: &ApiState,
    mut query: Query,
) -> Result<(Stamp, Vec<Source>), ApiError> {
    let (consistency, partial) = (query.consistency(), query.partial());
    query.finish()?;
    let ((stamp, rows), mut sources) = (declared(api, consistency, partial).await?, Vec::new());
    for row in rows {
        let resources = managed(api, row.resource.id()).await?;
        sources.push(Source { row, resources });
    }
    Ok((stamp, sources))
}

/// The rows of the sources that the caller may see.
pub(crate) async fn declared(
    api: &ApiState,
    consistency: Consistency,
    partial: bool,
) -> Result<(Stamp, Vec<Row>), ApiError> {
    // All of them follow upon the one without a name.
    let before = ResourceId::of_source("");
    let question = ListQuery {
        after: Some(before.clone()),
        limit: MOST,
        consistency,
        partial,
        filter: api.caller().reach().narrow(Filter::default()),
    };
    let read = api.shards().list(&question).await?;
    let stamp = Stamp::of(&read);
    let named = |row: &Row| row.resource.id().as_str().starts_with(before.as_str());
    let is_source =
        |row: &Row| api.kinds().of(&row.resource.spec.check).is_some_and(|kind| kind.is_source);
    Ok((stamp, read.value.rows.into_iter().take_while(named).filter(is_source).collect()))
}

/// How many resources a source manages in each health. This node has by now what the source's row was read with.
async fn managed(
    api: &ApiState,
    source: &ResourceId,
) -> Result<BTreeMap<HealthStatus, u64>, ReadError> {
    let managed = Filter { managed_by: [source.to_string()].into(), ..Filter::default() };
    let mut question = ListQuery {
        filter: api.caller().reach().narrow(managed),
        limit: AT_ONCE,
        consistency: Consistency::Stale,
        partial: true,
        ..ListQuery::default()
    };
    let mut counts = BTreeMap::from(HealthStatus::ALL.map(|status| (status, 0)));
    loop {
        let page = api.shards().list(&question).await?.value;
        for row in &page.rows {
            *counts.entry(row.resource.status()).or_default() += 1;
        }
        question.after = page.next;
        if question.after.is_none() {
            return Ok(counts);
        }
        yield_now().await;
    }
}
