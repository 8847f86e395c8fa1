//! `/api/v1/status-pages`: lets operators publish, update and delete incidents.

use api_types::{
    problem::ProblemView,
    status::{IMPACTS, STATES, StatusIncidentView, StatusPageView, StatusUpdateRequest},
};
use axum::{Json, http::StatusCode};
use configuration::{
    dashboard::{one_of, text},
    kind::STATUS_PAGES,
};
use serde::Deserialize;
use serde_json::{Value, json};
use status::{Edit, IncidentError, MAX_COMPONENTS, StatusPages};

use crate::{
    access::{Object, RequestContext},
    body::{JsonBody, decode_object},
    error::{ApiError, Kind},
    path::{NamePath, TwoNames},
    query::NoQuery,
    state::ApiState,
};

const MAX_MESSAGE_CHARS: usize = 4_000;
const MAX_TITLE_CHARS: usize = 200;

fn read_update(body: &Value) -> Result<StatusUpdateRequest, ApiError> {
    let names = |value: &Value| {
        let names = Vec::<String>::deserialize(value).ok();
        names
            .filter(|names| names.len() <= MAX_COMPONENTS)
            .ok_or_else(|| format!("expected a list of at most {MAX_COMPONENTS} names"))
    };
    decode_object(body, |fields, _| StatusUpdateRequest {
        message: fields.required("message", text(MAX_MESSAGE_CHARS)).unwrap_or_default(),
        title: fields.optional("title", text(MAX_TITLE_CHARS)),
        state: fields.optional("state", one_of(&STATES)),
        impact: fields.optional("impact", one_of(&IMPACTS)),
        components: fields.optional("components", names),
    })
}

/// Lists the status pages, with their public incidents.
#[utoipa::path(
    get, path = "/api/v1/status-pages", tag = "uptime", operation_id = "listStatusPages",
    responses((status = 200, description = "The pages", body = Vec<StatusPageView>))
)]
pub(crate) async fn list_status_pages(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Json<Vec<StatusPageView>>, ApiError> {
    let mut owners = crate::objects::owners(&api, STATUS_PAGES).await?;
    let mut pages = api.hooks().status_pages.list(api.shards(), &api.caller().scope().team()).await;
    for page in &mut pages {
        if let Some((owner, scope)) = owners.remove(&page.name) {
            page.scope = scope;
            page.managed_by = owner.managed_by;
            page.declared_in = owner.declared_in;
            page.version = owner.version;
        }
    }
    Ok(Json(pages))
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
    let edit = pages(&api, &page)?.create_incident(api.shards(), &page, read_update(&body)?)?;
    Ok((StatusCode::CREATED, Json(publish(&api, &page, edit).await?)))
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
    let edit = pages(&api, &page)?.update_incident(api.shards(), &page, &id, request)?;
    publish(&api, &page, edit).await.map(Json)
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
    let edit = pages(&api, &page)?.delete_incident(api.shards(), &page, &id)?;
    api.write_audit_record(Object { name: &page, before: json!(edit.changed), after: Value::Null })
        .await?;
    edit.commit(api.shards()).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Returns the pages, if the caller may post on this one.
fn pages<'a>(api: &'a ApiState, page: &str) -> Result<&'a StatusPages, IncidentError> {
    let pages = &api.hooks().status_pages;
    let is_visible = api.caller().scope().team().contains(&pages.scope_of(page));
    is_visible.then_some(pages).ok_or_else(|| IncidentError::UnknownPage(page.to_owned()))
}

/// Audits and stores an update.
async fn publish(api: &ApiState, page: &str, edit: Edit) -> Result<StatusIncidentView, ApiError> {
    api.write_audit_record(Object { name: page, before: Value::Null, after: json!(edit.changed) })
        .await?;
    Ok(edit.commit(api.shards()).await?)
}

impl From<IncidentError> for ApiError {
    fn from(error: IncidentError) -> Self {
        let kind = match error {
            IncidentError::UnknownPage(_) | IncidentError::UnknownIncident { .. } => Kind::NotFound,
            IncidentError::UnknownComponent { .. }
            | IncidentError::Blank(_)
            | IncidentError::TooManyUpdates
            | IncidentError::StoreFull => Kind::Unprocessable,
        };
        Self::new(kind, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use utoipa::PartialSchema;

    use super::*;

    /// utoipa accepts only literals as limits, so the schema cannot refer to the constants.
    #[test]
    fn the_documented_limits_are_the_enforced_ones() {
        let properties = &json!(StatusUpdateRequest::schema())["properties"];
        assert_eq!(properties["message"]["maxLength"], MAX_MESSAGE_CHARS);
        assert_eq!(properties["title"]["maxLength"], MAX_TITLE_CHARS);
        assert_eq!(properties["components"]["maxItems"], MAX_COMPONENTS);
    }
}
