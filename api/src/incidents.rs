//! Handling incidents: opening and closing them by hand, notes and the assignee.

mod findings;
mod statistics;
pub(crate) mod view;

use alerts::{Labels, LeaderRequest, NAME, Note};
use api_types::{
    alerting::{AssignmentView, ClosingView, IncidentView, NewNoteView, OpeningView},
    problem::ProblemView,
};
use axum::{Json, http::StatusCode};
pub(crate) use findings::findings;
use model::{
    access::AccessRight::Write,
    decode::{Fields, boolean},
};
use pager::IncidentError;
use serde_json::{Value, json};
use utoipa_axum::routes;

use crate::{
    access::{Call, Object, RequestContext},
    alerting::{LIST_ALERTS, author_name, characters, explain_delays, incident_number, pager},
    body::{JsonBody, decode_object},
    error::{ApiError, Kind},
    path::NamePath,
    query::Query,
    routes::{
        Class::{LargeRead, Standard},
        Routes,
    },
    state::ApiState,
};

const OPEN_INCIDENT: Call = Call::scoped("OpenIncident", Write);
const CLOSE_INCIDENT: Call = Call::scoped("CloseIncident", Write);
const ADD_INCIDENT_NOTE: Call = Call::scoped("AddIncidentNote", Write);
const ASSIGN_INCIDENT: Call = Call::scoped("AssignIncident", Write);

const MAX_NOTE_CHARACTERS: usize = 4_000;
const MAX_LABELS: usize = 30;
const MAX_LABEL_BYTES: usize = 200;

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, OPEN_INCIDENT, routes!(open_incident));
    routes.add(Standard, CLOSE_INCIDENT, routes!(close_incident));
    routes.add(Standard, ADD_INCIDENT_NOTE, routes!(add_incident_note));
    routes.add(Standard, ASSIGN_INCIDENT, routes!(assign_incident));
    routes.add(LargeRead, LIST_ALERTS, routes!(statistics::get_incident_statistics));
}

/// Opens an incident by hand. It notifies through the routes like an alert, until it is closed.
#[utoipa::path(
    post, path = "/api/v1/incidents", tag = "alerts", operation_id = "openIncident",
    request_body = OpeningView,
    responses(
        (status = 201, description = "The incident", body = IncidentView),
        (status = 409, description = "Too many such incidents are open, or some nodes are not upgraded", body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "The labels are outside the caller's scope", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn open_incident(
    RequestContext(api): RequestContext,
    query: Query,
    JsonBody(body): JsonBody,
) -> Result<(StatusCode, Json<IncidentView>), ApiError> {
    query.finish()?;
    let id = unique_id()?;
    let (title, request) = decode_object(&body, |fields, _| {
        let title = fields.required("title", characters(300)).unwrap_or_default();
        let severity = fields.optional("severity", severity_word);
        let mut labels = fields.optional("labels", decode_labels).unwrap_or_default();
        let severity = severity.or_else(|| labels.remove("severity"));
        labels.insert("severity".to_owned(), severity.unwrap_or_else(|| "critical".to_owned()));
        let scope = api.caller().scope().team();
        (title.clone(), LeaderRequest::Open { id, title, labels, scope, by: author(&api, fields) })
    })?;
    let Json(mut opened) = change(&api, &title, request).await?;
    // Someone who calls for help must learn that it reaches no one.
    explain_delays(&api, std::slice::from_mut(&mut opened)).await?;
    Ok((StatusCode::CREATED, Json(opened)))
}

/// Closes an incident that was opened by hand. Its receivers get the resolved notification.
#[utoipa::path(
    post, path = "/api/v1/incidents/{id}/close", tag = "alerts", operation_id = "closeIncident",
    params(("id" = i64, Path, description = "Incident number", minimum = 1)),
    request_body = ClosingView,
    responses(
        (status = 200, description = "The incident", body = IncidentView),
        (status = 409, description = "The incident is already resolved, or its alerts fire by themselves", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn close_incident(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    query: Query,
    JsonBody(body): JsonBody,
) -> Result<Json<IncidentView>, ApiError> {
    let incident = incident_number(&id, query)?;
    let request = decode_object(&body, |fields, _| LeaderRequest::Close {
        incident,
        comment: fields.optional("comment", characters(300)).unwrap_or_default(),
        by: author(&api, fields),
    })?;
    change(&api, &id, request).await
}

/// Adds a note to an incident, also after it has ended.
#[utoipa::path(
    post, path = "/api/v1/incidents/{id}/notes", tag = "alerts", operation_id = "addIncidentNote",
    params(("id" = i64, Path, description = "Incident number", minimum = 1)),
    request_body = NewNoteView,
    responses(
        (status = 200, description = "The incident", body = IncidentView),
        (status = 409, description = "The incident has too many notes, or some nodes are not upgraded", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn add_incident_note(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    query: Query,
    JsonBody(body): JsonBody,
) -> Result<Json<IncidentView>, ApiError> {
    let incident = incident_number(&id, query)?;
    let note_id = unique_id()?;
    let note = decode_object(&body, |fields, _| Note {
        id: note_id,
        at: api.shards().now(),
        text: fields.required("text", decode_note).unwrap_or_default(),
        is_follow_up: fields.optional("follow_up", boolean).unwrap_or(false),
        by: author(&api, fields),
    })?;
    change(&api, &id, LeaderRequest::AddNote(incident, note)).await
}

/// Sets or clears the person who is responsible for an incident. This does not change who is notified.
#[utoipa::path(
    put, path = "/api/v1/incidents/{id}/assignee", tag = "alerts", operation_id = "assignIncident",
    params(("id" = i64, Path, description = "Incident number", minimum = 1)),
    request_body = AssignmentView,
    responses(
        (status = 200, description = "The incident", body = IncidentView),
        (status = 409, description = "Some nodes are not upgraded", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn assign_incident(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    query: Query,
    JsonBody(body): JsonBody,
) -> Result<Json<IncidentView>, ApiError> {
    let incident = incident_number(&id, query)?;
    let request = decode_object(&body, |fields, _| {
        let assignee = if fields.is_left_empty("assignee") {
            fields.optional("assignee", characters(100))
        } else {
            fields.required("assignee", characters(100))
        };
        LeaderRequest::Assign { incident, assignee, by: author(&api, fields) }
    })?;
    change(&api, &id, request).await
}

/// Checks, audits and makes a change. `name` identifies the incident in the audit log.
pub(crate) async fn change(
    api: &ApiState,
    name: &str,
    request: LeaderRequest,
) -> Result<Json<IncidentView>, ApiError> {
    let pager = pager(api)?;
    let checked = pager.check_incident_request(&api.caller().scope().team(), request).await?;
    let after = json!(checked.request());
    api.write_audit_record(Object { name, after, ..Object::default() }).await?;
    let (incident, similar) = pager.change_incident(checked).await?;
    Ok(Json(view::detailed(api, incident, &similar)))
}

impl From<IncidentError> for ApiError {
    fn from(error: IncidentError) -> Self {
        let kind = match error {
            IncidentError::Alerting(error) => return error.into(),
            IncidentError::Unknown(_) => Kind::NotFound,
            IncidentError::Conflict(_) => Kind::Conflict,
            IncidentError::Invalid(_) => Kind::Unprocessable,
        };
        Self::new(kind, error.to_string())
    }
}

fn author(api: &ApiState, fields: &mut Fields<'_>) -> String {
    author_name(api, fields.optional("by", characters(100)))
}

fn unique_id() -> Result<String, ApiError> {
    let mut bytes = [0_u8; 12];
    getrandom::fill(&mut bytes).map_err(|reason| {
        ApiError::new(Kind::Internal, format!("cannot generate a request id: {reason}"))
    })?;
    Ok(model::hexadecimal(&bytes))
}

fn decode_note(value: &Value) -> Result<String, String> {
    let text = value.as_str().ok_or("expected a string")?.trim();
    if !(1..=MAX_NOTE_CHARACTERS).contains(&text.chars().count()) {
        return Err(format!("expected 1 to {MAX_NOTE_CHARACTERS} characters"));
    }
    // Line breaks and tabs stay.
    Ok(text.replace(|c: char| c.is_control() && !"\n\t".contains(c), ""))
}

fn decode_labels(value: &Value) -> Result<Labels, String> {
    let labels = alerts::labels(alerts::decode_labels(value)?);
    let is_invalid =
        |text: &String| text.len() > MAX_LABEL_BYTES || text.contains(char::is_control);
    if labels.len() > MAX_LABELS || labels.keys().chain(labels.values()).any(is_invalid) {
        return Err(format!(
            "expected at most {MAX_LABELS} labels, with names and values of at most {MAX_LABEL_BYTES} bytes without \
             control characters"
        ));
    }
    if labels.contains_key(NAME) {
        return Err(format!(
            "remove `{NAME}`; it is set to ManualIncident and the incident's number"
        ));
    }
    Ok(labels)
}

/// Routes compare severities exactly, so a misspelled standard one would notify no one.
fn severity_word(value: &Value) -> Result<String, String> {
    let written = characters(50)(value)?;
    let lower = written.to_lowercase();
    match ["critical", "error", "warning", "info"]
        .into_iter()
        .find(|known| known.starts_with(&lower))
    {
        Some(known) if known != written => Err(format!("did you mean `{known}`?")),
        _ => Ok(written),
    }
}
