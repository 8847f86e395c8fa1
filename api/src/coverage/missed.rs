//! `GET /api/v1/coverage/missed`: the resources that missed scheduled checks, and why.

use api_types::coverage::MissedView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{ResourceId, coverage::Coverage};

use super::{DEFAULT_PERIOD, missed_by_reason, parse_period};
use crate::{
    access::RequestContext,
    error::ApiError,
    headers::Stamp,
    query::{FilterParams, Query, filter, number},
};

/// Default and maximum number of rows in a response.
const DEFAULT_ROWS: u64 = 100;
const MAX_ROWS: u64 = 1_000;
/// Maximum number of resources whose coverage is read for one request.
const MAX_RESOURCES: usize = 20_000;

/// Lists the resources that missed scheduled checks, those with the most misses first.
#[utoipa::path(
    get, path = "/api/v1/coverage/missed", tag = "coverage", operation_id = "listMissedChecks",
    params(
        ("since" = Option<String>, Query, description = "Length of the period, ending now. Default: `1h`. Maximum: `30d`", format = "bellwether-span"),
        ("limit" = Option<u64>, Query, description = "Maximum number of resources. Default: 100", minimum = 1, maximum = 1000),
        FilterParams,
    ),
    responses((status = 200, description = "The resources, worst first", body = [MissedView]))
)]
pub(crate) async fn list_missed(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let since = query.take("since", parse_period).unwrap_or(DEFAULT_PERIOD);
    let limit = query.take("limit", number(1, MAX_ROWS)).unwrap_or(DEFAULT_ROWS);
    let filter = api.caller().scope().narrow(filter(&mut query));
    query.finish()?;
    let shards = api.shards();
    let rows = shards.shard_ids().flat_map(|shard| shards.resources(shard));
    let matching = rows.filter(|row| filter.matches(row)).count();
    if matching > MAX_RESOURCES {
        let detail = format!(
            "{matching} resources match, but one request can examine at most {MAX_RESOURCES}; narrow the query with `labels`"
        );
        return Err(ApiError::invalid_at("?labels", detail));
    }
    let read = shards.missed_checks(since, &filter).await?;
    let stamp = Stamp::of(&read);
    let mut missed: Vec<MissedView> =
        read.value.into_iter().map(|(id, coverage)| row(id, &coverage)).collect();
    missed.sort_by(|a, b| b.count.cmp(&a.count).then_with(|| a.resource_id.cmp(&b.resource_id)));
    missed.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
    Ok((stamp, Json(missed)).into_response())
}

fn row(resource_id: ResourceId, coverage: &Coverage) -> MissedView {
    MissedView {
        resource_id: resource_id.into(),
        expected: coverage.expected,
        count: coverage.missed_total(),
        missed: missed_by_reason(coverage),
    }
}
