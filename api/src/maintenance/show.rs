//! `GET …/maintenance` and `GET …/maintenance/{name}`.

use super::{Window, covered::count_covered, not_found, scope, view::window_view};
use crate::{
    access::RequestContext, error::ApiError, headers::Stamp, path::WindowPath, query::NoQuery,
    state::ApiState,
};
use api_types::maintenance::WindowView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};

/// Lists the maintenance windows, ordered by name.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/maintenance", tag = "maintenance",
    operation_id = "listMaintenance",
    responses((status = 200, description = "The windows", body = [WindowView]))
)]
pub(crate) async fn list_maintenance(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let (stamp, windows) = all(&api).await?;
    let views: Vec<WindowView> =
        windows.into_iter().map(|window| window_view(&api, window)).collect();
    Ok((stamp, Json(views)).into_response())
}

/// Returns all windows visible to the caller, sorted by name.
pub(crate) async fn all(api: &ApiState) -> Result<(Stamp, Vec<Window>), ApiError> {
    let mut read = api.shards().maintenance().await?;
    let mut windows = std::mem::take(&mut read.value);
    windows.sort_by(|a, b| a.window.name.cmp(&b.window.name));
    let windows = count_covered(api, windows).await.into_iter();
    let seen = windows.filter_map(|window| scope::visible_part(api, window)).collect();
    Ok((Stamp::of(&read), seen))
}

/// Reads one maintenance window.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/maintenance/{name}", tag = "maintenance",
    operation_id = "getMaintenance",
    params(("name" = String, Path, description = "Window name", max_length = 200,
        pattern = "^[A-Za-z0-9._:@-]{1,200}$")),
    responses((status = 200, description = "The window", body = WindowView))
)]
pub(crate) async fn get_maintenance(
    RequestContext(api): RequestContext,
    WindowPath(name): WindowPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let (stamp, window) = one(&api, &name).await?;
    Ok((stamp, Json(window_view(&api, window))).into_response())
}

/// Returns the window named `name`.
pub(crate) async fn one(api: &ApiState, name: &str) -> Result<(Stamp, Window), ApiError> {
    let (stamp, windows) = all(api).await?;
    let found = windows.into_iter().find(|window| window.found.window.name == name);
    let found = found.ok_or_else(|| not_found(name).with_headers(stamp.headers()))?;
    Ok((stamp, found))
}
