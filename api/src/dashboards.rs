//! `/api/v1/dashboards`: user-defined dashboards.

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
use config::grafana;
use configuration::{Error, Object, Owner, dashboard, kind};
use model::access::AccessRight::{Read, Write};
use serde_json::Value;
use series::Scope;
use store::Prefix;
use utoipa_axum::routes;

use crate::{
    access::{Call, RequestContext},
    body::{JsonBody, LargeJsonBody},
    config::service,
    error::{ApiError, Kind},
    objects::{
        self, ownership,
        precondition::{Expected, etag},
        scope_text,
    },
    path::WindowPath as Name,
    query::NoQuery,
    routes::{Class::Standard, Routes},
    service_profiles,
    state::ApiState,
};

const GET_DASHBOARDS: Call = Call::scoped("GetDashboards", Read);
const CONVERT_DASHBOARD: Call = Call::scoped("ConvertDashboard", Write);
const PUT_DASHBOARD: Call = Call::scoped("PutDashboard", Write);
const DELETE_DASHBOARD: Call = Call::scoped("DeleteDashboard", Write);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, GET_DASHBOARDS, routes!(list_dashboards));
    routes.add(Standard, GET_DASHBOARDS, routes!(get_dashboard));
    routes.add(Standard, CONVERT_DASHBOARD, routes!(convert_dashboard));
    routes.add(Standard, PUT_DASHBOARD, routes!(put_dashboard));
    routes.add(Standard, DELETE_DASHBOARD, routes!(delete_dashboard));
}

/// Returns the declared and saved dashboards that the caller can see.
async fn visible(api: &ApiState) -> Result<Vec<Object>, ApiError> {
    Ok(service(api)?.list(&api.caller().scope().team(), kind::DASHBOARDS).await?)
}

/// Returns the document of a dashboard, with its defaults, and its owner.
async fn find(api: &ApiState, name: &str) -> Result<(Value, Owner), ApiError> {
    let (written, owner) = match visible(api).await?.into_iter().find(|one| one.name == name) {
        Some(object) if object.title().is_none() => {
            let key = format!("{}{name}", Prefix::Dashboard.as_str());
            return Err(store::report_undecodable(&key).into());
        }
        // It stays as it was saved, by an older or a newer version.
        Some(object) if object.owner.version().is_some() => {
            return Ok((object.settings().into(), object.owner));
        }
        Some(object) => (Value::Object(object.settings()), object.owner),
        None => {
            let missing = || ApiError::new(Kind::NotFound, format!("there is no dashboard {name}"));
            let mut all = service_profiles::dashboards(api).into_iter();
            let found = all.find(|one| one.name == name).ok_or_else(missing)?;
            (found.document, found.owner)
        }
    };
    Ok((dashboard::normalize(&written).map_err(Error::Invalid)?, owner))
}

async fn respond(api: &ApiState, name: String) -> Result<Response, ApiError> {
    let (mut document, owner) = find(api, &name).await?;
    let Ownership { managed_by, declared_in, version } = ownership(&owner);
    document["name"] = name.into();
    document["managed_by"] = managed_by.into();
    document["declared_in"] = declared_in.into();
    document["version"] = version.into();
    Ok((owner.version().map(etag), Json(document)).into_response())
}

/// Lists the saved dashboards, sorted by name.
#[utoipa::path(
    get, path = "/api/v1/dashboards", tag = "dashboards", operation_id = "listDashboards",
    responses((status = 200, description = "The dashboards", body = Vec<Listed>))
)]
pub(crate) async fn list_dashboards(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Json<Vec<Listed>>, ApiError> {
    let mut all = BTreeMap::new();
    for object in visible(&api).await? {
        // An undecodable dashboard is listed without a title, so that it can be replaced or deleted.
        let title = object.title().unwrap_or_default().to_owned();
        all.insert(object.name.clone(), (title, object.scope(), object.owner));
    }
    for one in service_profiles::dashboards(&api) {
        let title = one.document["title"].as_str().unwrap_or_default().to_owned();
        all.entry(one.name).or_insert((title, Scope::ALL, one.owner));
    }
    let listed = all.into_iter().map(|(name, (title, scope, owner))| {
        let Ownership { managed_by, declared_in, version } = ownership(&owner);
        Listed { name, title, scope: scope_text(&scope), managed_by, declared_in, version }
    });
    Ok(Json(listed.collect()))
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
    respond(&api, name).await
}

/// Converts a dashboard from Grafana, without saving it. The `notes` of each panel list what could not be converted. A
/// dashboard in Bellwether's format is only validated.
#[utoipa::path(
    post, path = "/api/v1/dashboard/convert", tag = "dashboards", operation_id = "convertDashboard",
    request_body = Object,
    responses((status = 200, description = "The body for `PUT /api/v1/dashboards/NAME`", body = Dashboard))
)]
pub(crate) async fn convert_dashboard(
    _: NoQuery,
    body: LargeJsonBody,
) -> Result<Json<Value>, ApiError> {
    let mut document = body.document;
    if grafana::is_export(&document) {
        document = grafana::convert(document).map_err(|detail| ApiError::invalid_at("", detail))?;
    } else if let Some(keys) = document.as_object_mut() {
        // The copy belongs to whoever saves it.
        for key in ["managed_by", "declared_in", "version", "scope"] {
            keys.remove(key);
        }
    }
    Ok(Json(dashboard::normalize(&document).map_err(Error::Invalid)?))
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
    objects::write(&api, kind::DASHBOARDS, &name, expected, Some(body)).await?;
    respond(&api, name).await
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
    objects::write(&api, kind::DASHBOARDS, &name, expected, None).await?;
    Ok(StatusCode::NO_CONTENT)
}
