//! `GET /api/v1/cost/statement`.
//!
//! Invariant: a team's rows are selected after the split and the rounding, so they equal those that an admin sees.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api_types::{
    cost::{Statement, is_provisional},
    problem::ProblemView,
};
use axum::{
    Json,
    http::header::CONTENT_TYPE,
    response::{IntoResponse, Response},
};
use futures_util::{FutureExt, StreamExt, stream};
use model::{
    ResourceId, ResourceSpec,
    cost::{CostQuery, CostReport, Day, RETENTION_DAYS},
};
use raft::Consistency;
use reports::statement::{Month, csv, free_namespaces, has_bill, is_cluster, owner_tag};
use tokio::task::{JoinError, spawn_blocking};

use super::{MAX_CONCURRENT_SOURCES, share, visible_part};
use crate::{
    access::{Caller, RequestContext},
    error::{ApiError, Kind},
    headers::Stamp,
    query::Query,
    sources,
    state::ApiState,
};

/// The days after which a bill normally has a complete day of a new month.
const BILLING_DELAY_DAYS: i32 = 3;
const NO_BILL: &str = "no source reads billing data; set `cost` on a cloud source";
const NO_SHARE: &str = "no bill belongs to your selector; it must match the labels of a cloud source with `cost`, or \
                        select only by that source's `cost.owner_tag`";

struct Bill {
    source: Arc<ResourceSpec>,
    /// The source's name, as the caller may see it.
    name: String,
    report: CostReport,
}

/// Returns a month's bills by owner, with the cost of Kubernetes nodes split among namespaces by their requests.
#[utoipa::path(
    get, path = "/api/v1/cost/statement", tag = "resources", operation_id = "getCostStatement",
    params(
        ("month" = Option<String>, Query, description = "A month that began within the last 93 days, such as 2027-01. Default: this month", pattern = "^[0-9]{4}-(0[1-9]|1[0-2])$"),
        ("format" = Option<String>, Query, description = "Output format. Default: `json`", pattern = "^(json|csv)$"),
    ),
    responses(
        (status = 200, description = "The statement", content((Statement = "application/json"), (String = "text/csv"))),
        (status = 422, description = "The month is outside the retention period", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_cost_statement(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let today = Day::of(api.shards().now());
    let first = query.take("month", Day::parse_month).unwrap_or_else(|| today.first_of_month());
    let is_csv = query.take("format", |format| {
        ["json", "csv"].contains(&format).then_some(format == "csv").ok_or("expected json or csv")
    });
    query.finish()?;
    if !(0..=RETENTION_DAYS).contains(&today.since(first)) {
        let detail = format!("the month must begin within the last {RETENTION_DAYS} days");
        return Err(ApiError::new(Kind::Unprocessable, detail));
    }
    let (stamp, month, bills) = read_month(&api, first).await?;
    let statement =
        spawn_blocking(move || build(&api, first, &month, &bills)).await.map_err(aborted)?;
    if is_csv == Some(true) {
        return Ok(
            (stamp, [(CONTENT_TYPE, "text/csv; charset=utf-8")], csv(&statement)).into_response()
        );
    }
    Ok((stamp, Json(statement)).into_response())
}

/// Returns the daily cost of each cluster by currency, from the bills in which the caller can have a share.
pub(crate) async fn cluster_costs(
    api: &ApiState,
) -> Result<BTreeMap<String, BTreeMap<String, f64>>, ApiError> {
    let first = Day::of(api.shards().now()).plus(-BILLING_DELAY_DAYS).first_of_month();
    let (_, month, bills) = read_month(api, first).await?;
    let reports: Vec<_> = bills.iter().map(|bill| &bill.report).collect();
    Ok(month.daily_costs(&reports))
}

async fn read_month(api: &ApiState, first: Day) -> Result<(Stamp, Month, Vec<Bill>), ApiError> {
    let unscoped = api.with_caller(Caller::default());
    let (stamp, rows) = sources::declared(&unscoped, Consistency::Linearizable, false).await?;
    let specs: Vec<_> = rows.iter().map(|row| Arc::clone(&row.resource.spec)).collect();
    let clusters = specs.iter().filter(|one| is_cluster(one)).map(|one| one.name.clone()).collect();
    let shards = api.shards().clone();
    shards.meta_barrier().await?;
    let month =
        spawn_blocking(move || Month::read(&shards, first, clusters)).await.map_err(aborted)?;
    let bills = read_bills(api, specs, &month.query()).await?;
    Ok((stamp, month, bills))
}

fn aborted(_: JoinError) -> ApiError {
    ApiError::new(Kind::Internal, "cannot compute the statement")
}

/// Reads the bills in which the caller can have a share. Fails if one is missing, since the sum would be wrong.
async fn read_bills(
    api: &ApiState,
    sources: Vec<Arc<ResourceSpec>>,
    query: &CostQuery,
) -> Result<Vec<Bill>, ApiError> {
    let scope = api.caller().scope();
    let mut pending = Vec::new();
    for source in sources {
        let has_share =
            scope.includes(&source.labels) || !share::owners(scope.selector(), &source).is_empty();
        if has_bill(&source) && has_share {
            let response = (api.hooks().cost)(source.id.clone(), query.clone());
            pending.push(response.map(move |response| (source, response)).boxed());
        }
    }
    let responses: Vec<_> = stream::iter(pending).buffered(MAX_CONCURRENT_SOURCES).collect().await;
    let bills = responses.into_iter().map(|(source, response)| {
        match visible_part(api, &source, response) {
            (name, Ok(report)) => Ok(Bill { source, name, report }),
            (name, Err(reason)) => {
                let detail = format!("the statement needs the bill of the source {name}: {reason}");
                Err(ApiError::new(Kind::Unavailable, detail))
            }
        }
    });
    bills.collect()
}

fn build(api: &ApiState, first: Day, month: &Month, bills: &[Bill]) -> Statement {
    let scope = api.caller().scope();
    let mut rows = Vec::new();
    let mut notes = BTreeSet::new();
    for Bill { source, name, report } in bills {
        let mut split = month.split(name, &owner_tag(source), &report.charges);
        if !scope.includes(&source.labels) {
            let owners = share::owners(scope.selector(), source);
            split.retain(|row| owners.iter().any(|owner| owner.eq_ignore_ascii_case(&row.owner)));
        }
        rows.extend(split);
        let stale = report.trouble.as_ref().map(|reason| format!("may be out of date: {reason}"));
        let gaps = month.gap_of_bill(report).into_iter().chain(stale);
        notes.extend(gaps.map(|gap| format!("bill {name}: {gap}")));
    }
    notes.extend(free_namespaces(&rows));
    let reports: Vec<_> = bills.iter().map(|bill| &bill.report).collect();
    for (cluster, gap) in month.gaps_of_clusters(&reports) {
        let is_known = scope.contains_id(api.shards(), &ResourceId::of_source(cluster))
            || rows.iter().any(|row| row.cluster == cluster);
        notes.insert(if is_known {
            format!("cluster {cluster}: {gap}")
        } else {
            "another cluster has incomplete data; any pods of yours in it may be missing".to_owned()
        });
    }
    if bills.is_empty() {
        notes = [if scope.is_all() { NO_BILL } else { NO_SHARE }.to_owned()].into();
    } else if is_provisional(first, Day::of(api.shards().now())) {
        notes.insert("the month is provisional until it is invoiced".to_owned());
    }
    Statement {
        month: format!("{:.7}", first.to_string()),
        rows,
        notes: notes.into_iter().collect(),
    }
}
