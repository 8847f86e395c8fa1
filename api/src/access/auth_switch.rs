//! `/api/v1/auth`: turns authentication on or off for the nodes whose files have no `auth`.

use api_types::problem::ProblemView;
use axum::http::StatusCode;
use serde_json::json;
use store::auth_switch::{self, AUTH_SWITCH_RULES, AuthSwitch};

use super::{Object, Principal, RequestContext};
use crate::{
    error::{ApiError, Kind},
    query::NoQuery,
};

/// Turns authentication on. Existing checks keep their targets, and the nodes restart themselves, one at a time.
#[utoipa::path(
    put, path = "/api/v1/auth", tag = "access", operation_id = "enableAuth",
    responses(
        (status = 204, description = "The request is stored, or this node already requires authentication"),
        (status = 409, description = "A node runs version 0.4.0 or older", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn enable_auth(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<StatusCode, ApiError> {
    let shards = api.shards();
    shards.meta_barrier().await?;
    if api.hooks().access.is_some() || auth_switch::get(shards) != AuthSwitch::Off {
        return Ok(StatusCode::NO_CONTENT);
    }
    if shards.rules_version() < AUTH_SWITCH_RULES && !shards.peers().is_empty() {
        let detail = "a node of version 0.4.0 would stay open; finish the upgrade first, or add `auth: {}` to each \
                      node's file and restart the nodes one at a time";
        return Err(ApiError::new(Kind::Conflict, detail));
    }
    auth_switch::set(shards, AuthSwitch::Requested).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Undoes `PUT /api/v1/auth`. Only a caller on a node's Unix socket may, because it also lifts the address policy.
#[utoipa::path(
    delete, path = "/api/v1/auth", tag = "access", operation_id = "disableAuth",
    responses(
        (status = 204, description = "The request is stored, or authentication is already off"),
        (status = 409, description = "The node's file has `auth`, or other machines can reach the node", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn disable_auth(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<StatusCode, ApiError> {
    let shards = api.shards();
    shards.meta_barrier().await?;
    let is_required = api.hooks().access.is_some();
    let before = auth_switch::get(shards);
    if before == AuthSwitch::Off {
        let detail = "`auth enable` is not in effect; remove `auth` from each node's file, and restart the node";
        return if is_required {
            Err(ApiError::new(Kind::Conflict, detail))
        } else {
            Ok(StatusCode::NO_CONTENT)
        };
    }
    let is_local = matches!(api.caller().principal(), Some(Principal::Local(_)));
    // An open node admits the call if its replica was behind.
    if (is_required || before == AuthSwitch::On) && !is_local {
        let detail = "run this on a node: bellwether --server unix:DATA_DIR auth disable";
        return Err(ApiError::new(Kind::Forbidden, detail));
    }
    if api.hooks().access.as_ref().is_some_and(|access| access.is_exposed) {
        let detail = "other machines can reach this node, so it needs sign-in; first set `listen.http` and \
                      `listen.grpc` to 127.0.0.1, and restart it";
        return Err(ApiError::new(Kind::Conflict, detail));
    }
    let object = Object { name: "auth", before: json!(before), after: json!(AuthSwitch::Off) };
    api.write_audit_record(object).await?;
    auth_switch::set(shards, AuthSwitch::Off).await?;
    Ok(StatusCode::NO_CONTENT)
}
