//! Endpoints for incidents, acknowledgements and notification diagnostics.

use std::{collections::BTreeSet, slice, sync::Arc};

use alerts::{
    Acknowledgement, Delay, Explanation, HEALTH_ALERT_NAME, Incident, LeaderRequest, NAME,
};
use api_types::{
    alerting::{AcknowledgementView, IncidentView, WhyView},
    problem::ProblemView,
};
use axum::{
    Json,
    http::header::CONTENT_TYPE,
    response::{IntoResponse, Response},
};
use model::{
    HealthStatus, Millis, Resource, ResourceId,
    decode::{integer, text},
};
use pager::{IncidentError, IncidentSearch};

use super::pager;
use crate::{
    access::RequestContext,
    body::{JsonBody, decode_object},
    error::ApiError,
    incidents::{change, findings, view},
    links,
    path::NamePath,
    query::{Query, boolean, number},
    state::ApiState,
};

/// Parses the number of an incident in a path.
pub(crate) fn incident_number(id: &str, query: Query) -> Result<u64, ApiError> {
    query.finish()?;
    number(1, i64::MAX.cast_unsigned())(id).map_err(|reason| ApiError::invalid_at("{id}", reason))
}

pub(crate) async fn find_incident(
    api: &ApiState,
    id: &str,
    query: Query,
) -> Result<(Incident, Vec<Incident>), ApiError> {
    let id = incident_number(id, query)?;
    let found = pager(api)?.incident(&api.caller().scope().team(), id).await?;
    Ok(found.ok_or(IncidentError::Unknown(id))?)
}

/// Lists incidents, newest first.
#[utoipa::path(
    get, path = "/api/v1/incidents", tag = "alerts", operation_id = "listIncidents",
    params(
        ("open" = Option<bool>, Query, description = "`true`: return only unresolved incidents"),
        ("limit" = Option<u64>, Query, description = "Maximum number of incidents. Default: 100", minimum = 1, maximum = 1_000),
    ),
    responses((status = 200, description = "The incidents", body = Vec<IncidentView>))
)]
pub(crate) async fn list_incidents(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Json<Vec<IncidentView>>, ApiError> {
    let (is_open, limit) = (
        query.take("open", boolean).unwrap_or(false),
        query.take("limit", number(1, 1_000)).unwrap_or(100) as usize,
    );
    query.finish()?;
    let mut all = incidents(&api, is_open, limit).await?;
    explain_delays(&api, &mut all).await?;
    Ok(Json(all))
}

/// Sets `not_notified` on the open incidents of which no one has been notified.
pub(crate) async fn explain_delays(
    api: &ApiState,
    all: &mut [IncidentView],
) -> Result<(), ApiError> {
    let waiting = all.iter().filter(|one| one.ended_at.is_none() && one.notified.is_empty());
    let ids: BTreeSet<u64> = waiting.map(|one| one.id).collect();
    if ids.is_empty() {
        return Ok(());
    }
    let pager = pager(api)?;
    let settings = pager.settings();
    let only_forwards = settings.forwards() && settings.dispatch.receivers.is_empty();
    let mut delays = pager.delays(&api.caller().scope().team(), ids).await?;
    if only_forwards {
        let forwarded = Delay::prevented("left to the external Alertmanager");
        delays.values_mut().for_each(|one| one.clone_from(&forwarded));
    }
    for incident in all {
        let delay = delays.remove(&incident.id);
        incident.is_notification_pending = delay.as_ref().map(|delay| delay.is_pending);
        incident.not_notified = delay.map(|delay| delay.text);
    }
    Ok(())
}

/// Returns the newest incidents; only unresolved ones if `is_open` is set.
pub(crate) async fn incidents(
    api: &ApiState,
    is_open: bool,
    limit: usize,
) -> Result<Vec<IncidentView>, ApiError> {
    let scope = api.caller().scope().team();
    let found = if is_open {
        pager(api)?.open_incidents(&scope, limit).await?
    } else {
        pager(api)?.incidents(&scope, IncidentSearch::default(), limit, |_| true).await?
    };
    Ok(found.into_iter().map(|incident| view::summary(api, incident)).collect())
}

/// Returns an incident with its timeline.
#[utoipa::path(
    get, path = "/api/v1/incidents/{id}", tag = "alerts", operation_id = "getIncident",
    params(("id" = i64, Path, description = "Incident number", minimum = 1)),
    responses((status = 200, description = "The incident", body = IncidentView))
)]
pub(crate) async fn get_incident(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    query: Query,
) -> Result<Json<IncidentView>, ApiError> {
    let (incident, similar) = find_incident(&api, &id, query).await?;
    let links = links::of_incident(&api, &incident);
    let mut view = IncidentView { links, ..view::detailed(&api, incident, &similar) };
    explain_delays(&api, slice::from_mut(&mut view)).await?;
    Ok(Json(view))
}

/// Returns an incident report in Markdown.
#[utoipa::path(
    get, path = "/api/v1/incidents/{id}/report", tag = "alerts", operation_id = "getIncidentReport",
    params(("id" = i64, Path, description = "Incident number", minimum = 1)),
    responses((status = 200, description = "The report", body = String, content_type = "text/markdown"))
)]
pub(crate) async fn get_incident_report(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    query: Query,
) -> Result<Response, ApiError> {
    let (incident, similar) = find_incident(&api, &id, query).await?;
    let findings = findings(&api, &incident).await?;
    Ok((
        [(CONTENT_TYPE, "text/markdown; charset=utf-8")],
        incident.report(&similar, &findings, api.shards().now()),
    )
        .into_response())
}

/// Acknowledges an incident's current alerts, which stops repeat notifications and escalation.
#[utoipa::path(
    put, path = "/api/v1/incidents/{id}/acknowledgement", tag = "alerts", operation_id = "acknowledgeIncident",
    params(("id" = i64, Path, description = "Incident number", minimum = 1)),
    request_body = AcknowledgementView,
    responses(
        (status = 200, description = "The incident", body = IncidentView),
        (status = 409, description = "The incident is already resolved", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn acknowledge_incident(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    query: Query,
    JsonBody(body): JsonBody,
) -> Result<Json<IncidentView>, ApiError> {
    let acknowledgement = decode_object(&body, |fields, _| {
        let [by, comment] =
            [("by", 100), ("comment", 300)].map(|(key, max)| fields.optional(key, characters(max)));
        let duration =
            fields.optional("for_seconds", integer(1, 31_536_000)).map(Millis::from_secs);
        Acknowledgement {
            by: author_name(&api, by),
            comment: comment.unwrap_or_default(),
            lasts: duration,
        }
    })?;
    let request = LeaderRequest::TakeIncident(incident_number(&id, query)?, acknowledgement);
    change(&api, &id, request).await
}

/// Removes the acknowledgement of an incident. All receivers that were notified are notified again.
#[utoipa::path(
    delete, path = "/api/v1/incidents/{id}/acknowledgement", tag = "alerts", operation_id = "releaseIncident",
    params(("id" = i64, Path, description = "Incident number", minimum = 1)),
    responses(
        (status = 200, description = "The incident", body = IncidentView),
        (status = 409, description = "The incident is already resolved", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn release_incident(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    query: Query,
) -> Result<Json<IncidentView>, ApiError> {
    let request = LeaderRequest::Release(incident_number(&id, query)?, author_name(&api, None));
    change(&api, &id, request).await
}

/// Returns a decoder for a string with a length limit in characters, as JSON Schema counts it.
pub(crate) fn characters(max: usize) -> impl Fn(&serde_json::Value) -> Result<String, String> {
    move |value| {
        Some(text(4 * max)(value)?)
            .filter(|found| found.chars().count() <= max)
            .ok_or_else(|| format!("expected at most {max} characters"))
    }
}

/// Returns the caller's name, or the given one if authentication is disabled.
pub(crate) fn author_name(api: &ApiState, given: Option<String>) -> String {
    Some(api.caller().name())
        .filter(|known| !known.is_empty())
        .or(given)
        .unwrap_or_else(|| "somebody".to_owned())
}

/// Explains why a notification was or was not sent: how an alert was muted, inhibited, grouped or routed, now and in
/// earlier incidents.
#[utoipa::path(
    get, path = "/api/v1/why-not/{id}", tag = "alerts", operation_id = "whyNot",
    params(("id" = String, Path, description = "A resource id, an alert name or fingerprint, or an incident number", pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,200}$")),
    responses((status = 200, description = "The explanation", body = WhyView))
)]
pub(crate) async fn why_not(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    query: Query,
) -> Result<Json<WhyView>, ApiError> {
    query.finish()?;
    let pager = pager(&api)?;
    let scope = api.caller().scope().team();
    let (dispatcher, is_led) = pager.dispatcher().await?;
    let (alerts, outside_cause) = pager.explain(&scope, id.clone()).await?;
    let settings = pager.settings();
    let evaluations = pager.evaluations();
    let row = ResourceId::new(&id).ok().and_then(|id| api.shards().local_resource(&id));
    let row = row.filter(|row| api.caller().scope().contains(&row.spec));
    let mut notes = Vec::new();
    if let Some(row) = row {
        notes.push(describe_resource(&api, row, &alerts).await?);
    }
    notes.extend(outside_cause);
    let groups = settings.rules.iter().filter(|group| scope.contains(&group.scope));
    for rule in groups.flat_map(|group| &group.rules).filter(|rule| rule.name == id) {
        let failing =
            evaluations.errors.get(&rule.origin).map(|reason| format!("the rule fails: {reason}"));
        notes.extend(failing.or_else(|| {
            dispatcher
                .alerts_of(&rule.origin)
                .all(|alert| alert.active.is_none())
                .then(|| format!("the rule's query returns no results: {}", rule.expr))
        }));
    }
    notes.extend((!is_led).then(|| {
        "this node has no contact with a leader; no notifications are sent without one".to_owned()
    }));
    // An incident lists only its first alerts, so also search the current ones.
    let resource_alerts = dispatcher.alerts().filter(|(_, alert)| alert.label("resource_id") == id);
    let joined: Vec<u64> = resource_alerts.map(|(_, alert)| alert.incident).collect();
    let numbers = joined.iter().copied().chain(id.parse::<u64>().ok());
    let terms = numbers.map(|number| number.to_string()).chain([id.clone()]).collect();
    let search = IncidentSearch { terms: Some(terms), ..IncidentSearch::default() };
    let is_relevant = move |incident: &Incident| {
        let matches_id = |one: &alerts::IncidentAlert| {
            one.fingerprint.to_string() == id
                || one.labels.get(NAME) == Some(&id)
                || one.labels.get("resource_id") == Some(&id)
        };
        id.parse() == Ok(incident.id)
            || joined.contains(&incident.id)
            || incident.affected.contains(&id)
            || incident.alerts.iter().any(matches_id)
    };
    let mut incidents: Vec<_> = pager
        .incidents(&scope, search, 5, is_relevant)
        .await?
        .into_iter()
        .map(|one| view::detailed(&api, one, &[]))
        .collect();
    explain_delays(&api, &mut incidents).await?;
    Ok(Json(WhyView {
        remarks: notes,
        alerts: alerts.into_iter().map(Into::into).collect(),
        incidents,
    }))
}

/// Describes the status of a resource. Unless one of `alerts` shows it, adds whether its outage would be muted.
async fn describe_resource(
    api: &ApiState,
    row: Arc<Resource>,
    alerts: &[Explanation],
) -> Result<String, ApiError> {
    let mut text =
        format!("{} is {} since {}", row.id(), row.status(), row.state.health_since.readable());
    if row.status() == HealthStatus::Unknown && alerts.is_empty() {
        text += if row.spec.check.ttl().is_some() {
            "; an alert fires once its ttl has passed without a report"
        } else {
            "; an alert fires after a minute or two checks"
        };
    }
    let has_health_alert = alerts.iter().any(|alert| {
        alert.state != "resolved"
            && alert.labels.get(NAME).is_some_and(|name| name == HEALTH_ALERT_NAME)
    });
    let scope = api.caller().scope().team();
    if !has_health_alert && let Some(mute) = pager(api)?.explain_mute(&scope, row).await? {
        text = format!("{text}; {mute}");
    }
    Ok(text)
}
