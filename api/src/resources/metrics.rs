//! `GET …/nodes/{node_id}/metrics`: the metrics of a node, by id or name.

use api_types::resources::metrics::{MetricsView, SeriesView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{ResourceId, ResourceType};
use raft::{Consistency, Filter, ListQuery, Read, Row};
use serde::Serialize;

use super::Span;
use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    headers::Stamp,
    path::NamePath,
    query::Query,
    state::ApiState,
};

const NODE_TYPES: [ResourceType; 2] = [ResourceType::KubernetesNode, ResourceType::Host];

/// Returns the metrics of the KUBERNETES_NODE or HOST with the given id or name.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/nodes/{node_id}/metrics", tag = "resources",
    operation_id = "getNodeMetrics",
    params(
        ("node_id" = String, Path, description = "The node's id or name", min_length = 1, max_length = 200, pattern = r"^[^\x00-\x1f\x7f-\x9f]+$"),
        ("consistency" = Option<String>, Query, description = "`linearizable` (the default) or `stale`", pattern = "^(linearizable|stale)$"),
        Span,
    ),
    responses((status = 200, description = "The latest metrics. With `from`, `to` or `step`, the response also has `resource_id` and `series`", body = MetricsView))
)]
pub(crate) async fn get_node_metrics(
    RequestContext(api): RequestContext,
    NamePath(name): NamePath,
    mut query: Query,
) -> Result<Response, ApiError> {
    let (consistency, span) = (query.consistency(), Span::read(&mut query));
    query.finish()?;
    let read = find_node(&api, &name, consistency).await?;
    let metrics = MetricsView::of(&read.value.resource.state.metrics);
    let past = if span == Span::default() {
        None
    } else {
        Some(span.of(&api, &read.value.resource).await?)
    };
    Ok((Stamp::of(&read), Json(MetricsWithHistory { metrics, past })).into_response())
}

#[derive(Serialize)]
struct MetricsWithHistory<M> {
    #[serde(flatten)]
    metrics: M,
    #[serde(flatten)]
    past: Option<SeriesView>,
}

/// Finds a node's resource by id or name.
pub(crate) async fn find_node(
    api: &ApiState,
    name: &str,
    consistency: Consistency,
) -> Result<Read<Row>, ApiError> {
    if let Some(read) = by_id(api, name, consistency).await? {
        return Ok(read);
    }
    for resource_type in NODE_TYPES {
        if let Some(read) = by_name(api, name, resource_type, consistency).await? {
            return Ok(read);
        }
    }
    let detail = format!("there is no KUBERNETES_NODE or HOST with the id or name {name:?}");
    Err(ApiError::new(Kind::NotFound, detail))
}

async fn by_id(
    api: &ApiState,
    name: &str,
    consistency: Consistency,
) -> Result<Option<Read<Row>>, ApiError> {
    let Ok(id) = ResourceId::new(name) else { return Ok(None) };
    let Read { value, revision, served, missing } = api.shards().get(&id, consistency).await?;
    let row = api.caller().scope().find(value);
    let row = row.filter(|row| NODE_TYPES.contains(&row.resource.spec.resource_type));
    Ok(row.map(|value| Read { value, revision, served, missing }))
}

async fn by_name(
    api: &ApiState,
    name: &str,
    resource_type: ResourceType,
    consistency: Consistency,
) -> Result<Option<Read<Row>>, ApiError> {
    let filter = Filter {
        resource_type: [resource_type].into(),
        name_prefix: Some(name.to_owned()),
        ..Filter::default()
    };
    let filter = api.caller().scope().narrow(filter);
    let limit = api.limits().list_default;
    let mut list_query = ListQuery { filter, limit, consistency, ..ListQuery::default() };
    loop {
        let Read { value: page, revision, served, missing } =
            api.shards().list(&list_query).await?;
        let found = page.rows.into_iter().find(|row| row.resource.spec.name == name);
        if let Some(value) = found {
            return Ok(Some(Read { value, revision, served, missing }));
        }
        match page.next {
            Some(after) => list_query.after = Some(after),
            None => return Ok(None),
        }
    }
}
