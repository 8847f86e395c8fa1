//! The lines of resources and incidents, fetched from the log stores for each request.
//!
//! Invariant: every query has the caller's scope, and only someone who may save a rule chooses its text.

mod rules;

use api_types::logs::{LogLineView, LogResultView, LogsView};
use axum::Json;
use config::links::Values;
use futures_util::future::join_all;
use history::{History, LogQuery};
use logquery::Line;
use model::{
    Millis, WallTime,
    access::AccessRight::{Read, Write},
    event::Description,
};
use series::Scope;
use utoipa::IntoParams;
use utoipa_axum::routes;

use crate::{
    access::{Call, RequestContext},
    alerting::find_incident,
    error::ApiError,
    links::{self, DEFAULT_RANGE},
    path::{NamePath, ResourcePath},
    prometheus::history,
    query::{Query, number},
    resources::{find, parse_time},
    routes::{
        Class::{SelfLimited, Standard},
        Routes,
    },
    state::ApiState,
};

const READ_LOGS: Call = Call::scoped("ReadLogs", Read);
const TEST_LOG_RULE: Call = Call::scoped("TestLogRule", Write);
/// The default of Loki's API.
const DEFAULT_LINES: u64 = 100;
/// Grafana's default for one query.
const MAX_LINES: u64 = 1_000;
/// Within the default of Loki's `max_query_length`.
const MAX_RANGE: Millis = Millis::from_secs(30 * 86_400);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, READ_LOGS, routes!(rules::list_log_stores));
    // A slow store must not occupy the slots of other requests.
    routes.add(SelfLimited, READ_LOGS, routes!(get_resource_logs));
    routes.add(SelfLimited, READ_LOGS, routes!(get_incident_logs));
    routes.add(SelfLimited, READ_LOGS, routes!(rules::get_incident_log_volume));
    routes.add(SelfLimited, TEST_LOG_RULE, routes!(rules::count_log_lines));
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
struct Wanted {
    /// Start of the time range, in RFC 3339 or Unix seconds
    #[param(value_type = Option<String>, pattern = r"^([0-9]{1,11}(\.[0-9]*)?|[0-9]{4}-.+)$")]
    from: Option<WallTime>,
    /// End of the time range
    #[param(value_type = Option<String>, pattern = r"^([0-9]{1,11}(\.[0-9]*)?|[0-9]{4}-.+)$")]
    to: Option<WallTime>,
    /// Maximum number of lines from each store. Default: 100
    #[param(minimum = 1, maximum = 1_000)]
    limit: Option<u64>,
}

impl Wanted {
    fn take(query: &mut Query) -> Self {
        Self {
            from: query.take("from", parse_time).map(WallTime),
            to: query.take("to", parse_time).map(WallTime),
            limit: query.take("limit", number(1, MAX_LINES)),
        }
    }
}

/// Returns the newest log lines of a resource, by default from the last hour.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/resources/{id}/logs", tag = "resources", operation_id = "getResourceLogs",
    params(
        ("id" = String, Path, description = "Resource id", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("consistency" = Option<String>, Query, description = "`linearizable` (the default) or `stale`", pattern = "^(linearizable|stale)$"),
        Wanted,
    ),
    responses((status = 200, description = "The lines or the error of each store", body = LogsView))
)]
pub(crate) async fn get_resource_logs(
    RequestContext(api): RequestContext,
    ResourcePath(id): ResourcePath,
    mut query: Query,
) -> Result<Json<LogsView>, ApiError> {
    let wanted = Wanted::take(&mut query);
    let consistency = query.consistency();
    query.finish()?;
    let (_, row) = find(&api, &id, consistency).await?;
    let to = wanted.to.unwrap_or_else(|| api.shards().now());
    let from = wanted.from.unwrap_or_else(|| to.minus(DEFAULT_RANGE));
    let description = Description::from(&*row.resource.spec);
    let values = Values { id: id.as_str(), description: &description, from, to };
    fetch_all(&api, configured_queries(&api, &values)?, &values, wanted.limit).await
}

/// Returns the newest log lines of an incident, by default from 15 minutes before it until 5 minutes after it.
#[utoipa::path(
    get, path = "/api/v1/incidents/{id}/logs", tag = "alerts", operation_id = "getIncidentLogs",
    params(("id" = i64, Path, description = "Incident number", minimum = 1), Wanted),
    responses((status = 200, description = "The lines or the error of each store", body = LogsView))
)]
pub(crate) async fn get_incident_logs(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    mut query: Query,
) -> Result<Json<LogsView>, ApiError> {
    let wanted = Wanted::take(&mut query);
    let (incident, _) = find_incident(&api, &id, query).await?;
    let description = links::describe_incident(&api, &incident);
    let mut values = links::incident_values(&api, &incident, &description);
    values.to = wanted.to.unwrap_or(values.to);
    values.from = wanted.from.unwrap_or(values.from.max(values.to.minus(MAX_RANGE)));
    let queries = match rules::counted_lines(&api, &incident, values.from, values.to) {
        Some(query) => vec![query],
        None => configured_queries(&api, &values)?,
    };
    fetch_all(&api, queries, &values, wanted.limit).await
}

fn configured_queries(api: &ApiState, values: &Values<'_>) -> Result<Vec<LogQuery>, ApiError> {
    let user = api.caller().scope().team();
    let queries = history(api)?.log_stores(&user).into_iter().filter_map(|store| {
        Some(LogQuery {
            selection: store.lines_of(values)?,
            store,
            scope: Scope::ALL,
            user: Some(user.clone()),
            from: values.from,
            to: values.to,
        })
    });
    Ok(queries.collect())
}

async fn fetch_all(
    api: &ApiState,
    queries: Vec<LogQuery>,
    values: &Values<'_>,
    limit: Option<u64>,
) -> Result<Json<LogsView>, ApiError> {
    let Values { from, to, .. } = *values;
    if from > to || to.since(from) > MAX_RANGE {
        let detail = format!("must be before `to`, which is {to}, by at most {MAX_RANGE}");
        return Err(ApiError::invalid_at("?from", detail));
    }
    let history = history(api)?;
    let limit = limit.unwrap_or(DEFAULT_LINES) as usize;
    let results = join_all(queries.into_iter().map(|query| fetch(history, query, limit))).await;
    Ok(Json(LogsView { from: from.to_string(), to: to.to_string(), results }))
}

async fn fetch(history: &History, query: LogQuery, limit: usize) -> LogResultView {
    let narrowing = query.user.as_ref().filter(|user| !query.store.is_within(user));
    let mut result = LogResultView {
        store: query.store.name.clone(),
        query: query.selection.query.clone(),
        scope: narrowing.map(Scope::to_string),
        lines: Vec::new(),
        has_more: false,
        error: None,
    };
    match history.log_lines(query, limit + 1).await {
        Ok(lines) => {
            let view = |Line { at, text, fields }| LogLineView { at: at.to_string(), text, fields };
            result.has_more = lines.len() > limit;
            result.lines = lines.into_iter().take(limit).map(view).collect();
        }
        Err(error) => result.error = Some(error.to_string()),
    }
    result
}
