//! `/api/v1/dashboards`: user-defined dashboards.

mod stored;

use std::collections::BTreeMap;

use api_types::{
    config::Ownership,
    dashboards::{Dashboard, Listed},
    problem::ProblemView,
};
use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use configuration::{ADDED_KEYS, Object, Owner, dashboard, kind};
use model::access::AccessRight::{Read, Write};
use serde_json::{Value, json};
use utoipa_axum::routes;

use crate::{
    access::{Call, RequestContext},
    body::{JsonBody, decode_object},
    error::ApiError,
    objects::{ownership, precondition::Expected},
    path::WindowPath as Name,
    query::NoQuery,
    routes::{Class::Standard, Routes},
    state::ApiState,
    stored::etag,
};
use stored::{DASHBOARDS, StoredDashboard};

const GET_DASHBOARDS: Call = Call::unscoped("GetDashboards", Read);
const PUT_DASHBOARD: Call = Call::unscoped("PutDashboard", Write);
const DELETE_DASHBOARD: Call = Call::unscoped("DeleteDashboard", Write);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, GET_DASHBOARDS, routes!(list_dashboards));
    routes.add(Standard, GET_DASHBOARDS, routes!(get_dashboard));
    routes.add(Standard, PUT_DASHBOARD, routes!(put_dashboard));
    routes.add(Standard, DELETE_DASHBOARD, routes!(delete_dashboard));
}

/// Returns the dashboards that the configuration declares.
fn declared(api: &ApiState) -> Vec<Object> {
    let active = api.hooks().configuration.as_ref().map(configuration::Configuration::latest);
    active.map(|active| active.objects(kind::DASHBOARDS).cloned().collect()).unwrap_or_default()
}

fn require_undeclared(api: &ApiState, name: &str) -> Result<(), ApiError> {
    let found = declared(api).into_iter().find(|object| object.name == name);
    found.map_or(Ok(()), |object| Err(object.not_writable().into()))
}

fn read(body: &Value) -> Result<StoredDashboard, ApiError> {
    let decoded = decode_object(body, |fields, _| {
        for key in ADDED_KEYS.into_iter().chain(["name"]) {
            fields.raw(key);
        }
        dashboard::read(fields)
    });
    decoded.map(StoredDashboard::from)
}

fn respond(name: String, dashboard: &StoredDashboard, owner: &Owner) -> Response {
    let mut document = json!(dashboard);
    let Ownership { managed_by, declared_in, version } = ownership(owner);
    document["name"] = name.into();
    document["managed_by"] = managed_by.into();
    document["declared_in"] = declared_in.into();
    document["version"] = version.into();
    (owner.version().map(etag), Json(document)).into_response()
}

/// Lists the saved dashboards, sorted by name.
#[utoipa::path(
    get, path = "/api/v1/dashboards", tag = "dashboards", operation_id = "listDashboards",
    responses((status = 200, description = "The dashboards", body = Vec<Listed>))
)]
pub(crate) async fn list_dashboards(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Json<Vec<Listed>> {
    let mut all = BTreeMap::new();
    for record in DASHBOARDS.collection.records(api.shards(), "") {
        // An undecodable dashboard is listed without a title, so that it can be replaced or deleted.
        let title = record.decode().map(|dashboard| dashboard.title).unwrap_or_default();
        all.insert(record.name().to_owned(), (title, Owner::Api(record.version())));
    }
    for object in declared(&api) {
        let title =
            object.settings().get("title").and_then(Value::as_str).unwrap_or_default().to_owned();
        all.insert(object.name, (title, object.owner));
    }
    let listed = all.into_iter().map(|(name, (title, owner))| {
        let Ownership { managed_by, declared_in, version } = ownership(&owner);
        Listed { name, title, managed_by, declared_in, version }
    });
    Json(listed.collect())
}

/// Returns a dashboard. It is read from this node's replica, so that it is also available without a quorum.
#[utoipa::path(
    get, path = "/api/v1/dashboards/{name}", tag = "dashboards", operation_id = "getDashboard",
    params(("name" = String, Path, description = "Dashboard name", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$")),
    responses((status = 200, description = "The dashboard", body = Dashboard,
        headers(("ETag" = String, description = "For `If-Match`"))))
)]
pub(crate) async fn get_dashboard(
    RequestContext(api): RequestContext,
    Name(name): Name,
    _: NoQuery,
) -> Result<Response, ApiError> {
    if let Some(object) = declared(&api).into_iter().find(|object| object.name == name) {
        return Ok(respond(name, &read(&object.settings().into())?, &object.owner));
    }
    let (version, dashboard) = DASHBOARDS.get(&api, &name)?;
    Ok(respond(name, &dashboard, &Owner::Api(version)))
}

/// Saves a dashboard.
#[utoipa::path(
    put, path = "/api/v1/dashboards/{name}", tag = "dashboards", operation_id = "putDashboard",
    params(
        ("name" = String, Path, description = "Dashboard name", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        Expected,
    ),
    request_body = Dashboard,
    responses(
        (status = 200, description = "The dashboard", body = Dashboard),
        (status = 409, description = "The version does not match, or the configuration declares the dashboard", body = ProblemView, content_type = "application/problem+json"),
        (status = 412, description = "The dashboard was modified since it was read", body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "The dashboard is too large, or there are too many dashboards", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn put_dashboard(
    RequestContext(api): RequestContext,
    Name(name): Name,
    expected: Expected,
    JsonBody(body): JsonBody,
) -> Result<Response, ApiError> {
    let dashboard = read(&body)?;
    require_undeclared(&api, &name)?;
    let version = DASHBOARDS.put(&api, &name, (&expected, &body), &dashboard).await?;
    Ok(respond(name, &dashboard, &Owner::Api(version)))
}

/// Deletes a dashboard.
#[utoipa::path(
    delete, path = "/api/v1/dashboards/{name}", tag = "dashboards", operation_id = "deleteDashboard",
    params(("name" = String, Path, description = "Dashboard name", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"), Expected),
    responses(
        (status = 204, description = "The dashboard is deleted"),
        (status = 409, description = "The version does not match, or the configuration declares the dashboard", body = ProblemView, content_type = "application/problem+json"),
        (status = 412, description = "The dashboard was modified since it was read", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn delete_dashboard(
    RequestContext(api): RequestContext,
    Name(name): Name,
    expected: Expected,
) -> Result<StatusCode, ApiError> {
    require_undeclared(&api, &name)?;
    DASHBOARDS.delete(&api, &name, &expected).await?;
    Ok(StatusCode::NO_CONTENT)
}
