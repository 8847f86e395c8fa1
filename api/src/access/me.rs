//! `GET /api/v1/me`: the caller's identity.

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::RequestContext;
use crate::{error::ApiError, headers::Stamp, query::NoQuery};

/// The caller's identity and permissions.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Caller)]
pub struct CallerView {
    /// The caller's id in the audit log, such as `token:3f9a1c0b2d4e`; null if authentication is disabled.
    #[schema(required)]
    pub id: Option<String>,
    /// Name of the user or token.
    pub name: String,
    /// `viewer`, `reporter`, `operator` or `admin`.
    pub role: String,
    /// Label selector for the resources that the caller can access; empty for all.
    pub selector: String,
}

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
    let stamp = Stamp::local(api.local_revision());
    Ok((stamp, Json(CallerView { id, name, role, selector })).into_response())
}
