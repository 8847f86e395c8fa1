//! `GET /api/v1/me`: the caller's identity.

use api_types::access::CallerView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};

use super::{Principal, RequestContext};
use crate::{error::ApiError, headers::Stamp, query::NoQuery};

/// Returns the caller's identity and permissions.
#[utoipa::path(
    get, path = "/api/v1/me", tag = "access", operation_id = "getCaller",
    responses((status = 200, description = "The caller", body = CallerView))
)]
pub(crate) async fn get_caller(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let (id, name, role) = match api.caller().identity() {
        Some((id, name, role)) => (Some(id), name.to_owned(), role),
        None => (None, String::new(), Some(model::access::Role::Admin)),
    };
    let role = role.map(|role| role.to_string()).unwrap_or_default();
    let selector = api.caller().scope().selector().to_string();
    let has_password = matches!(api.caller().principal(), Some(Principal::User { .. }));
    let stamp = Stamp::local(api.local_revision());
    Ok((stamp, Json(CallerView { id, name, role, selector, has_password })).into_response())
}
