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
use configuration::{ADDED_KEYS, Editor, Object, Owner, dashboard, kind};
use model::access::AccessRight::{Read, Write};
use serde_json::{Value, json};
use series::Scope;
use store::Record;
use utoipa_axum::routes;

use crate::{
    access::{Call, RequestContext},
    body::{JsonBody, decode_object},
    error::{ApiError, Kind},
    objects::{ownership, precondition::Expected, scope_text},
    path::WindowPath as Name,
    query::NoQuery,
    routes::{Class::Standard, Routes},
    service_profiles,
    state::ApiState,
    stored::etag,
};
use stored::{DASHBOARDS, StoredDashboard};

const GET_DASHBOARDS: Call = Call::scoped("GetDashboards", Read);
const PUT_DASHBOARD: Call = Call::scoped("PutDashboard", Write);
const DELETE_DASHBOARD: Call = Call::scoped("DeleteDashboard", Write);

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

/// Returns the scope of each saved dashboard, by name. One that cannot be decoded belongs to no team.
fn saved_scopes(api: &ApiState) -> BTreeMap<String, Scope> {
    let scope =
        |record: &Record<StoredDashboard>| record.decode().map(|one| one.scope).unwrap_or_default();
    let all = DASHBOARDS.collection.records(api.shards(), "");
    all.iter().map(|record| (record.name().to_owned(), scope(record))).collect()
}

/// Every operator without a selector may change dashboards.
fn editor(api: &ApiState) -> Editor {
    let scope = api.caller().scope().team();
    Editor { is_admin: scope.is_all(), scope }
}

/// Fails unless the caller may write this name. Returns the scope of the dashboard, if it is saved.
async fn check_write(api: &ApiState, name: &str, is_save: bool) -> Result<Option<Scope>, ApiError> {
    let (editor, subject) = (editor(api), (kind::DASHBOARDS, name));
    if let Some(object) = declared(api).into_iter().find(|object| object.name == name) {
        editor.check_existing(subject, &object.scope(), is_save)?;
        return Err(object.not_writable().into());
    }
    if !editor.is_admin {
        api.shards().meta_barrier().await?;
    }
    let mut saved = saved_scopes(api);
    let previous = saved.remove(name);
    match &previous {
        Some(scope) => editor.check_existing(subject, scope, is_save)?,
        None if is_save => editor.check_count(kind::DASHBOARDS, saved.into_values())?,
        None => {}
    }
    Ok(previous)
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
        let (title, scope) = record.decode().map(|one| (one.title, one.scope)).unwrap_or_default();
        all.insert(record.name().to_owned(), (title, scope, Owner::Api(record.version())));
    }
    for object in declared(&api) {
        let title =
            object.settings().get("title").and_then(Value::as_str).unwrap_or_default().to_owned();
        all.insert(object.name.clone(), (title, object.scope(), object.owner));
    }
    let own = api.caller().scope().team();
    all.retain(|_, (_, scope, _)| own.contains(scope));
    for one in service_profiles::dashboards(&api) {
        let title = one.document["title"].as_str().unwrap_or_default().to_owned();
        all.entry(one.name).or_insert((title, Scope::ALL, one.owner));
    }
    let listed = all.into_iter().map(|(name, (title, scope, owner))| {
        let Ownership { managed_by, declared_in, version } = ownership(&owner);
        Listed { name, title, scope: scope_text(&scope), managed_by, declared_in, version }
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
    let (dashboard, owner) = match find(&api, &name) {
        Ok(found) => found,
        Err(error) => {
            let mut all = service_profiles::dashboards(&api).into_iter();
            let found = all.find(|one| one.name == name).ok_or(error)?;
            (read(&found.document)?, found.owner)
        }
    };
    Ok(respond(name, &dashboard, &owner))
}

/// Returns a declared or saved dashboard that the caller can see.
fn find(api: &ApiState, name: &str) -> Result<(StoredDashboard, Owner), ApiError> {
    let (dashboard, owner) = match declared(api).into_iter().find(|object| object.name == name) {
        Some(object) => (read(&object.settings().into())?, object.owner),
        None => DASHBOARDS.get(api, name).map(|(version, one)| (one, Owner::Api(version)))?,
    };
    if !api.caller().scope().team().contains(&dashboard.scope) {
        return Err(ApiError::new(Kind::NotFound, format!("there is no dashboard {name}")));
    }
    Ok((dashboard, owner))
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
    let mut dashboard = read(&body)?;
    let previous = check_write(&api, &name, true).await?;
    dashboard.scope = editor(&api).scope_for(&body, previous)?;
    // A node of version 0.3.0 would drop the scope when it saves the dashboard.
    if !dashboard.scope.is_all() && api.shards().rules_version() < raft::CONFIG_RULES {
        let detail =
            "a dashboard with a scope needs this version on every node; finish the upgrade first";
        return Err(ApiError::new(Kind::Conflict, detail));
    }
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
    check_write(&api, &name, false).await?;
    DASHBOARDS.delete(&api, &name, &expected).await?;
    Ok(StatusCode::NO_CONTENT)
}
