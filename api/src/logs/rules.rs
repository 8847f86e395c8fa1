//! Rules on log stores: trying a query, and finding the lines behind an incident.

use std::collections::{BTreeMap, BTreeSet};

use alerts::{Incident, NAME};
use api_types::logs::{LogCountView, LogStoreView, LogVolumeView};
use axum::Json;
use history::{LogQuery, LogStore};
use logquery::{Count, Error, INGESTION_DELAY};
use model::{Millis, WallTime, redact::REDACTED};
use series::Scope;

use super::MAX_RANGE;
use crate::{
    access::RequestContext,
    alerting::{find_incident, pager},
    error::{ApiError, Kind},
    incidents::view::find_rule,
    links::{self, DEFAULT_RANGE},
    path::NamePath,
    prometheus::history,
    query::{NoQuery, Query},
    state::ApiState,
};

/// The steps of a chart. Each divides a day, because Loki splits its queries at such times.
const STEP_SECONDS: [u64; 5] = [15, 60, 300, 3_600, 21_600];
/// A few pixels for each step.
const MAX_STEPS: u64 = 360;

/// Lists the log stores that the caller may query.
#[utoipa::path(
    get, path = "/api/v1/log-stores", tag = "alerts", operation_id = "listLogStores",
    responses((status = 200, description = "The stores", body = Vec<LogStoreView>))
)]
pub(crate) async fn list_log_stores(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Json<Vec<LogStoreView>>, ApiError> {
    let stores = history(&api)?.log_stores(&api.caller().scope().team());
    let views = stores.iter().map(|store| LogStoreView {
        name: store.name.clone(),
        dialect: store.dialect.name().to_owned(),
    });
    Ok(Json(views.collect()))
}

/// Runs the query of a rule once, for the time 30 seconds ago. It raises no alert.
#[utoipa::path(
    get, path = "/api/v1/log-stores/{name}/counts", tag = "alerts", operation_id = "countLogLines",
    params(
        ("name" = String, Path, description = "Name of the store", pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,200}$"),
        ("query" = String, Query, description = "The rule's `expr`"),
        ("interval" = Option<String>, Query, description = "The group's `interval`. Default: `alerts.evaluation_interval`"),
        ("selector" = Option<String>, Query, description = "The group's `scope`"),
    ),
    responses((status = 200, description = "The results", body = Vec<LogCountView>))
)]
pub(crate) async fn count_log_lines(
    RequestContext(api): RequestContext,
    NamePath(name): NamePath,
    mut query: Query,
) -> Result<Json<Vec<LogCountView>>, ApiError> {
    let expr = query.take("query", str::parse::<String>);
    let interval = query.take("interval", |text| {
        Millis::parse_prometheus(text).ok_or("expected a duration, such as 5m")
    });
    let scope = query.take("selector", str::parse::<Scope>).unwrap_or_default();
    query.finish()?;
    let history = history(&api)?;
    let user = api.caller().scope().team();
    let store = history.log_stores(&user).into_iter().find(|store| store.name == name);
    let store = store.ok_or_else(|| ApiError::new(Kind::NotFound, "there is no such log store"))?;
    let expr = expr.ok_or_else(|| ApiError::invalid_at("?query", "is required"))?;
    store.dialect.check_rule(&expr, !(scope.is_all() && user.is_all())).map_err(failure)?;
    let to = history.now().minus(INGESTION_DELAY);
    let from = to.minus(interval.unwrap_or(pager(&api)?.settings().evaluation_interval));
    let query = LogQuery { store, selection: expr.into(), scope, user: Some(user), from, to };
    let counts = history.log_counts(query).await.map_err(failure)?;
    let view = |count: &Count| LogCountView {
        labels: alerts::labels(count.labels.iter()),
        value: promql::format_value(count.value),
    };
    Ok(Json(counts.iter().map(view).collect()))
}

/// Returns the number of lines that an incident's log rule selects, from an hour before the incident.
#[utoipa::path(
    get, path = "/api/v1/incidents/{id}/log-volume", tag = "alerts", operation_id = "getIncidentLogVolume",
    params(("id" = i64, Path, description = "Incident number", minimum = 1)),
    responses((status = 200, description = "The lines in each step", body = LogVolumeView))
)]
pub(crate) async fn get_incident_log_volume(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    query: Query,
) -> Result<Json<LogVolumeView>, ApiError> {
    let (incident, _) = find_incident(&api, &id, query).await?;
    let end = links::incident_end(&api, &incident).min(api.shards().now());
    let start = incident.started.minus(DEFAULT_RANGE).max(end.minus(MAX_RANGE));
    let mut steps = STEP_SECONDS.into_iter().map(Millis::from_secs);
    let step = steps.find(|step| step.times(MAX_STEPS) >= end.since(start));
    let step = step.expect("the last step covers MAX_RANGE");
    let align =
        |at: WallTime| WallTime(at.0.cast_unsigned().next_multiple_of(step.0).cast_signed());
    let from = align(start);
    let query = counted_lines(&api, &incident, from, align(end)).ok_or_else(|| {
        ApiError::new(
            Kind::NotFound,
            "no rule on a log store that you can read raised this incident",
        )
    })?;
    let counts = history(&api)?.log_volume(query, step).await.map_err(failure)?;
    let step_seconds = step.as_duration().as_secs();
    Ok(Json(LogVolumeView { from: from.to_string(), step_seconds, counts }))
}

/// Returns the query for the lines that an incident's rule has counted, if that is a rule on a log store.
pub(super) fn counted_lines(
    api: &ApiState,
    incident: &Incident,
    from: WallTime,
    to: WallTime,
) -> Option<LogQuery> {
    let user = api.caller().scope().team();
    let settings = pager(api).ok()?.settings();
    let (group, rule) = find_rule(&settings.rules, incident, &user)?;
    let stores = history(api).ok()?.log_stores(&user);
    let store = LogStore::select(&stores, group.logs.as_ref()?, &group.scope).ok()?;
    let mut labels = label_values(incident, &rule.name);
    labels.retain(|name, values| {
        let is_added = name == NAME
            || rule.labels.contains_key(name)
            || settings.external_labels.get(name).is_some_and(|value| values.contains(value))
            || group.scope.fixed_labels().any(|(fixed, _)| fixed == name);
        !is_added && values.iter().all(|value| !value.contains(REDACTED))
    });
    let selection = store.dialect.counted_lines(&rule.expr, labels)?;
    Some(LogQuery { store, selection, scope: group.scope.clone(), user: Some(user), from, to })
}

/// Returns the values of each label among the alerts with a name. It is empty for an alert without the label.
fn label_values(incident: &Incident, alert_name: &String) -> BTreeMap<String, BTreeSet<String>> {
    let all = incident.alerts.iter().map(|alert| &alert.labels);
    let named: Vec<_> = all.filter(|labels| labels.get(NAME) == Some(alert_name)).collect();
    let values = |name: &String| {
        named.iter().map(|labels| labels.get(name).cloned().unwrap_or_default()).collect()
    };
    // An incident lists only its first alerts, so the others may have any value.
    let is_known = |name: &&String| {
        incident.firing <= incident.alerts.len() || incident.shared.contains_key(*name)
    };
    let names = named.iter().flat_map(|labels| labels.keys()).filter(is_known);
    names.map(|name| (name.clone(), values(name))).collect()
}

fn failure(error: Error) -> ApiError {
    match error {
        Error::Query(reason) => ApiError::new(Kind::Invalid, reason),
        Error::Store(reason) => {
            ApiError::new(Kind::Unavailable, format!("cannot read the log store: {reason}"))
        }
    }
}
