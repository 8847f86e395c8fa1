//! `auth.access_log`: logs each decision on a call. Reads are too many to replicate, so the audit chain omits them.

use axum::extract::Request;
use tracing::info;

use super::rejections::redact;
use crate::{
    access::{Call, Caller, Peer, Requirement},
    error::ApiError,
    state::ApiState,
    usage::CallerSlot,
};

/// Logs an authorized or rejected call. Public calls are left out, because their paths can be credentials.
pub(crate) fn log_access(api: &ApiState, call: Call, request: &Request, error: Option<&ApiError>) {
    let is_enabled = api.hooks().access.as_ref().is_some_and(|access| access.access_log);
    if !is_enabled || call.needs() == Requirement::Public {
        return;
    }
    let caller = request.extensions().get::<CallerSlot>().and_then(CallerSlot::get);
    info!(
        caller = caller.map(Caller::name),
        from = request.extensions().get::<Peer>().map(ToString::to_string),
        call = call.name(),
        path = redact(request.uri().path()),
        rejected = error.map(|error| error.kind().status().as_u16()),
        "access"
    );
}
