//! `GET /api/v1/cluster/usage`: the API usage of all nodes.

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use api_types::usage::{UsageRowView, UsageView};
use axum::Json;
use futures_util::future::join_all;
use model::NodeId;
use raft::NodeStanding;

use super::{
    CALL,
    table::{CallerKind, Counts, Key},
};
use crate::{
    access::RequestContext,
    error::ApiError,
    query::{Query, number},
    state::ApiState,
};

const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// The caller and the route of a row, unless the row sums over them.
type Group = (Option<(CallerKind, String)>, Option<String>);

/// Returns the API calls of the last hour by caller and route, summed over all nodes.
#[utoipa::path(
    get, path = "/api/v1/cluster/usage", tag = "cluster", operation_id = "getApiUsage",
    params(
        ("by" = Option<String>, Query, description = "Group by `caller` or by `route`. Default: by both", pattern = "^(caller|route)$"),
        ("limit" = Option<u64>, Query, description = "Maximum number of rows. Default: 100", minimum = 1, maximum = 10_000),
    ),
    responses((status = 200, description = "The usage", body = UsageView))
)]
pub(crate) async fn get_usage(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Json<UsageView>, ApiError> {
    let (by_caller, by_route) = query.take("by", grouping).unwrap_or((true, true));
    let limit = query.take("limit", number(1, 10_000)).unwrap_or(100) as usize;
    query.finish()?;
    let (rows, missing_nodes) = gather(&api).await;
    let mut groups = BTreeMap::<Group, Counts>::new();
    for (Key { kind, caller, route }, counts) in rows {
        let group = (by_caller.then_some((kind, caller)), by_route.then_some(route));
        groups.entry(group).or_default().add(&counts);
    }
    let total_items = groups.len();
    let mut items: Vec<_> = groups.into_iter().map(usage_row_view).collect();
    items.sort_by_key(|row| Reverse(row.calls));
    items.truncate(limit);
    Ok(Json(UsageView { items, total_items, missing_nodes }))
}

/// Parses `by` into two flags: by caller, and by route.
fn grouping(text: &str) -> Result<(bool, bool), &'static str> {
    match text {
        "caller" => Ok((true, false)),
        "route" => Ok((false, true)),
        _ => Err("expected `caller` or `route`; omit it to group by both"),
    }
}

/// Returns the rows of all nodes, and the names of the nodes that did not respond.
async fn gather(api: &ApiState) -> (Vec<(Key, Counts)>, Vec<String>) {
    let mut peers = api.shards().nodes();
    peers.retain(|(id, node)| {
        *id != api.shards().node_id() && node.standing != NodeStanding::Removed
    });
    let responses = join_all(peers.iter().map(|(id, _)| rows_of(api, *id))).await;
    let (mut rows, mut missing) = (api.usage().rows(), Vec::new());
    for ((_, node), response) in peers.into_iter().zip(responses) {
        match response {
            Some(theirs) => rows.extend(theirs),
            None => missing.push(node.facts.name),
        }
    }
    (rows, missing)
}

async fn rows_of(api: &ApiState, node: NodeId) -> Option<Vec<(Key, Counts)>> {
    CALL.call(api.shards(), node, &(), CALL_TIMEOUT).await.ok()
}

fn usage_row_view(((caller, route), counts): (Group, Counts)) -> UsageRowView {
    let (kind, caller) = caller.unzip();
    let is_timed = counts.timed > 0;
    UsageRowView {
        caller_kind: kind.map(|kind| kind.as_str().to_owned()),
        caller,
        route,
        calls: counts.calls,
        errors: counts.errors,
        mean_seconds: is_timed.then(|| counts.total_seconds / counts.timed as f64),
        max_seconds: is_timed.then_some(counts.max_seconds),
    }
}
