//! `/api/v1/status-pages`: lets operators publish, update and delete incidents.

use api_types::{
    problem::ProblemView,
    status::{
        IMPACTS, STATES, StatusIncidentView, StatusPageView, StatusUpdateRequest, StatusUpdateView,
    },
};
use axum::{Json, http::StatusCode};
use model::decode::{Fields, Problems};
use raft::KvChange;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::task::yield_now;

use super::{settings::MAX_COMPONENTS, store};
use crate::{
    access::{Object, RequestContext},
    body::JsonBody,
    dashboards::document::{one_of, text},
    error::{ApiError, Kind},
    path::{NamePath, TwoNames},
    query::NoQuery,
    state::ApiState,
};

const MAX_UPDATES: usize = 100;

fn read_update(body: &Value) -> Result<StatusUpdateRequest, ApiError> {
    let problems = Problems::default();
    let names = |value: &Value| {
        let names = Vec::<String>::deserialize(value).ok();
        names
            .filter(|names| names.len() <= MAX_COMPONENTS)
            .ok_or_else(|| format!("expected a list of at most {MAX_COMPONENTS} names"))
    };
    let read = |fields: &mut Fields<'_>| StatusUpdateRequest {
        message: fields.required("message", text(4_000)).unwrap_or_default(),
        title: fields.optional("title", text(200)),
        state: fields.optional("state", one_of(&STATES)),
        impact: fields.optional("impact", one_of(&IMPACTS)),
        components: fields.optional("components", names),
    };
    let found = Fields::new(body, "", &problems).map(|fields| fields.decode_all(read));
    found.filter(|_| problems.is_empty()).ok_or_else(|| ApiError::from_problems(problems))
}

/// Lists the status pages of this node, with their public incidents.
#[utoipa::path(
    get, path = "/api/v1/status-pages", tag = "uptime", operation_id = "listStatusPages",
    responses((status = 200, description = "The pages", body = Vec<StatusPageView>))
)]
pub(crate) async fn list_status_pages(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Json<Vec<StatusPageView>> {
    let mut views = Vec::new();
    for page in api.hooks().status_pages.all() {
        let (components, warnings) = page.settings.resolve(api.shards());
        views.push(StatusPageView {
            name: page.settings.name.clone(),
            title: page.settings.title.clone(),
            components: components.into_iter().map(|one| one.name).collect(),
            incidents: store::incidents(api.shards(), &page.settings.name),
            warnings,
        });
        yield_now().await;
    }
    Json(views)
}

/// Publishes an incident on a status page.
#[utoipa::path(
    post, path = "/api/v1/status-pages/{name}/incidents", tag = "uptime", operation_id = "createStatusIncident",
    params(("name" = String, Path, description = "Page name", max_length = 63, pattern = "^[A-Za-z0-9_-]{1,63}$")),
    request_body = StatusUpdateRequest,
    responses(
        (status = 201, description = "The incident", body = StatusIncidentView),
        (status = 422, description = "A text is blank, a component is unknown, or a limit is reached", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn create_status_incident(
    RequestContext(api): RequestContext,
    NamePath(page): NamePath,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<(StatusCode, Json<StatusIncidentView>), ApiError> {
    let blank = StatusIncidentView {
        id: store::random_id(),
        title: String::new(),
        state: "investigating".to_owned(),
        impact: "degraded".to_owned(),
        components: Vec::new(),
        updates: Vec::new(),
    };
    let incident = publish(&api, &page, blank, read_update(&body)?).await?;
    Ok((StatusCode::CREATED, Json(incident)))
}

/// Adds an update to a public incident. The state `resolved` ends it.
#[utoipa::path(
    post, path = "/api/v1/status-pages/{name}/incidents/{id}/updates", tag = "uptime", operation_id = "updateStatusIncident",
    params(
        ("name" = String, Path, description = "Page name", max_length = 63, pattern = "^[A-Za-z0-9_-]{1,63}$"),
        ("id" = String, Path, description = "Incident id", max_length = 8, pattern = "^[0-9a-f]{8}$"),
    ),
    request_body = StatusUpdateRequest,
    responses(
        (status = 200, description = "The incident", body = StatusIncidentView),
        (status = 422, description = "A text is blank, a component is unknown, or a limit is reached", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn update_status_incident(
    RequestContext(api): RequestContext,
    TwoNames(page, id): TwoNames,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Json<StatusIncidentView>, ApiError> {
    let request = read_update(&body)?;
    api.shards().meta_barrier().await?;
    let before = store::find(api.shards(), &page, &id)?.incident;
    publish(&api, &page, before, request).await.map(Json)
}

/// Deletes a public incident with all its updates.
#[utoipa::path(
    delete, path = "/api/v1/status-pages/{name}/incidents/{id}", tag = "uptime", operation_id = "deleteStatusIncident",
    params(
        ("name" = String, Path, description = "Page name", max_length = 63, pattern = "^[A-Za-z0-9_-]{1,63}$"),
        ("id" = String, Path, description = "Incident id", max_length = 8, pattern = "^[0-9a-f]{8}$"),
    ),
    responses((status = 204, description = "The incident is deleted"))
)]
pub(crate) async fn delete_status_incident(
    RequestContext(api): RequestContext,
    TwoNames(page, id): TwoNames,
    _: NoQuery,
) -> Result<StatusCode, ApiError> {
    api.shards().meta_barrier().await?;
    let stored = store::find(api.shards(), &page, &id)?;
    let object = Object { name: &page, before: json!(stored.incident), after: Value::Null };
    write(&api, object, stored.deletion()).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn publish(
    api: &ApiState,
    name: &str,
    before: StatusIncidentView,
    request: StatusUpdateRequest,
) -> Result<StatusIncidentView, ApiError> {
    let (shards, pages) = (api.shards(), &api.hooks().status_pages);
    let page = pages.find(name).ok_or_else(|| {
        ApiError::new(
            Kind::NotFound,
            format!(
                "there is no status page {name}; add it to `status_pages` in the configuration"
            ),
        )
    })?;
    let reject = |detail: String| Err(ApiError::new(Kind::Unprocessable, detail));
    let known: Vec<_> = page.settings.resolve(shards).0.into_iter().map(|one| one.name).collect();
    let is_unknown = |one: &&String| !known.contains(one) && !before.components.contains(one);
    if let Some(unknown) = request.components.iter().flatten().find(is_unknown) {
        return reject(format!(
            "the page has no component \"{unknown:.100}\"; it has {}",
            known.join(", ")
        ));
    }
    let was_open = before.is_open();
    let (title, state) =
        (request.title.unwrap_or(before.title), request.state.unwrap_or(before.state));
    for (field, value) in [("title", &title), ("message", &request.message)] {
        if value.trim().is_empty() {
            return reject(format!("`{field}` is missing or blank"));
        }
    }
    let mut incident = StatusIncidentView {
        id: before.id,
        title,
        state: state.clone(),
        impact: request.impact.unwrap_or(before.impact),
        components: request.components.unwrap_or(before.components),
        updates: vec![StatusUpdateView { at: shards.now(), state, message: request.message }],
    };
    let resolves = was_open && !incident.is_open();
    if before.updates.len() >= MAX_UPDATES && !resolves {
        return reject(format!(
            "the incident has {MAX_UPDATES} updates; resolve it and publish a new one"
        ));
    }
    let changes = store::append(shards, name, (before.updates.len(), &incident), |page| {
        pages.find(page).is_some()
    })?;
    write(api, Object { name, before: Value::Null, after: json!(incident) }, changes).await?;
    incident.updates.extend(before.updates);
    Ok(incident)
}

/// Audits and stores a change to the page that `object` names.
async fn write(
    api: &ApiState,
    object: Object<'_>,
    active: Vec<store::Change>,
) -> Result<(), ApiError> {
    let page = api.hooks().status_pages.find(object.name);
    api.write_audit_record(object).await?;
    api.shards().write_kv(KvChange { active, ..KvChange::default() }).await?;
    // The author expects to see the change on this node at once.
    let _ = api.shards().meta_barrier().await;
    if let Some(page) = page {
        page.invalidate();
    }
    Ok(())
}
