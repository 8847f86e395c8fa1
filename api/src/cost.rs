//! `GET /api/v1/cost` and `…/cost/waste`: queries every source that has cost data, on whichever node it runs.
//!
//! Invariant: if a source is missing, the request fails unless the client allows partial results, in which case the
//! response names that source.

mod share;
mod statement;

use std::sync::Arc;

use api_types::{
    cost::{CostView, WasteListView},
    problem::ProblemView,
};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use futures_util::{FutureExt, StreamExt, stream};
use model::{
    ResourceSpec,
    access::AccessRight::Read,
    cost::{CostQuery, CostReport, Day, GroupBy, MAX_ROWS, RETENTION_DAYS, SpendQuery},
};
use raft::Consistency;
pub use reports::statement::CostHook;
use utoipa_axum::routes;

pub(crate) use self::statement::cluster_costs;
use crate::{
    access::{Call, Caller, RequestContext},
    error::{ApiError, Kind},
    headers::Stamp,
    query::{Query, number},
    routes::{Class::LargeRead, Routes},
    sources,
    state::ApiState,
};

const GET_COST: Call = Call::scoped("GetCost", Read);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, GET_COST, routes!(get_cost));
    routes.add(LargeRead, GET_COST, routes!(list_waste));
    routes.add(LargeRead, GET_COST, routes!(statement::get_cost_statement));
}

const DEFAULT_ROWS: usize = 100;
/// Maximum number of sources queried concurrently.
const MAX_CONCURRENT_SOURCES: usize = 16;

/// Returns cloud costs from the billing exports. Amounts in different currencies are never added together.
#[utoipa::path(
    get, path = "/api/v1/cost", tag = "resources", operation_id = "getCost",
    params(
        ("by" = Option<String>, Query, description = "The dimension to group by. Default: `owner`", pattern = "^(owner|resource|day|service|account)$"),
        ("from" = Option<String>, Query, description = "First day, at most 93 days ago. Default: the first day of the month of `to`", format = Date),
        ("to" = Option<String>, Query, description = "Last day. Default: today", format = Date),
        ("owner" = Option<String>, Query, description = "Only costs of this owner. An empty value selects costs without an owner", max_length = 256),
        ("resource" = Option<String>, Query, description = "Only costs of this resource: its id in Bellwether or in the billing export", min_length = 1, max_length = 256),
        ("limit" = Option<u64>, Query, description = "Maximum number of rows. Default: 100", minimum = 1, maximum = 5_000),
        ("partial" = Option<String>, Query, description = "`allow`: return partial results if sources are unavailable", pattern = "^allow$"),
    ),
    responses(
        (status = 200, description = "The costs", body = CostView),
        (status = 422, description = "`from` is after `to`, or outside the retention period", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_cost(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let today = Day::of(api.shards().now());
    let (group_by, to) = (
        query.take("by", str::parse).unwrap_or(GroupBy::Owner),
        query.take("to", str::parse::<Day>).unwrap_or(today),
    );
    let from = query.take("from", str::parse).unwrap_or_else(|| to.first_of_month());
    let owner =
        query.take("owner", |owner| if owner.is_empty() { Ok(String::new()) } else { name(owner) });
    let requested =
        SpendQuery { by: group_by, from, to, owner, resource: query.take("resource", name) };
    let (limit, partial) = finish_query(query)?;
    let earliest = today.plus(-RETENTION_DAYS);
    if from > to || from < earliest {
        let detail = format!(
            "`from` is {from}; it must be no later than `to`, {to}, and no earlier than {earliest}"
        );
        return Err(ApiError::new(Kind::Unprocessable, detail));
    }
    let (stamp, responses) =
        query_sources(&api, &CostQuery::Spent(requested.clone()), partial).await?;
    Ok((stamp, Json(CostView::of(&requested, today, responses, limit))).into_response())
}

/// Lists idle, unattached and oversized resources, most expensive first.
#[utoipa::path(
    get, path = "/api/v1/cost/waste", tag = "resources", operation_id = "listWaste",
    params(
        ("limit" = Option<u64>, Query, description = "Maximum number of resources. Default: 100", minimum = 1, maximum = 5_000),
        ("partial" = Option<String>, Query, description = "`allow`: return partial results if sources are unavailable", pattern = "^allow$"),
    ),
    responses((status = 200, description = "Idle, unattached and oversized resources", body = WasteListView))
)]
pub(crate) async fn list_waste(
    RequestContext(api): RequestContext,
    query: Query,
) -> Result<Response, ApiError> {
    let (limit, partial) = finish_query(query)?;
    let (stamp, responses) = query_sources(&api, &CostQuery::Waste, partial).await?;
    Ok((stamp, Json(WasteListView::of(responses, limit))).into_response())
}

/// Validates the name of an owner or resource.
fn name(text: &str) -> Result<String, &'static str> {
    let fits = (1..=256).contains(&text.chars().count());
    fits.then(|| text.to_owned()).ok_or("expected 1 to 256 characters")
}

/// Parses `limit` and `partial`, and rejects unknown parameters.
fn finish_query(mut query: Query) -> Result<(usize, bool), ApiError> {
    let limit = query
        .take("limit", number(1, MAX_ROWS as u64))
        .and_then(|limit| usize::try_from(limit).ok());
    let partial = query.partial();
    query.finish().map(|()| (limit.unwrap_or(DEFAULT_ROWS), partial))
}

/// Queries all sources, and returns the part of each result that is in the caller's scope, with the source's name.
pub(crate) async fn query_sources(
    api: &ApiState,
    cost_query: &CostQuery,
    partial: bool,
) -> Result<(Stamp, Vec<(String, Result<CostReport, String>)>), ApiError> {
    // A charge or resource can be in the caller's scope although its source is not.
    let (scope, unscoped) = (api.caller().scope(), api.with_caller(Caller::default()));
    let (stamp, rows) = sources::declared(&unscoped, Consistency::Linearizable, partial).await?;
    let specs = rows.iter().map(|row| &row.resource.spec);
    let with_cost_data =
        specs.filter(|spec| api.kinds().of(&spec.check).is_some_and(|kind| kind.supports_cost));
    let mut requested = Vec::new();
    for source in with_cost_data {
        for query in share::queries(scope.selector(), source, cost_query) {
            let (pending, source) =
                ((api.hooks().cost)(source.id.clone(), query), Arc::clone(source));
            requested
                .push(pending.map(move |response| visible_part(api, &source, response)).boxed());
        }
    }
    let responses: Vec<_> =
        stream::iter(requested).buffered(MAX_CONCURRENT_SOURCES).collect().await;
    match responses.iter().find_map(|(name, response)| Some((name, response.as_ref().err()?))) {
        Some((name, reason)) if !partial => Err(ApiError::new(
            Kind::Unavailable,
            format!(
                "the source {name} returned no cost data: {reason}; retry, or use `partial=allow`"
            ),
        )),
        _ => Ok((stamp, responses)),
    }
}

/// Removes the waste outside the caller's scope, and the name and errors of a source outside it.
fn visible_part(
    api: &ApiState,
    source: &ResourceSpec,
    response: Result<CostReport, String>,
) -> (String, Result<CostReport, String>) {
    let scope = api.caller().scope();
    let response = response.and_then(|mut report| {
        report.waste.retain(|waste| scope.contains_id(api.shards(), &waste.resource_id));
        if report.is_missing { Err(report.trouble.unwrap_or_default()) } else { Ok(report) }
    });
    if scope.includes(&source.labels) {
        return (source.name.clone(), response);
    }
    let hidden = |_| "its data is incomplete".to_owned();
    let response =
        response.map(|report| CostReport { trouble: report.trouble.map(hidden), ..report });
    ("shared".to_owned(), response.map_err(hidden))
}
