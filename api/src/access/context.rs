//! Extractor that gives a handler the API state, bound to the caller.

use axum::{extract::FromRequestParts, http::request::Parts};

use super::Caller;
use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// The API state, acting on behalf of the authorized caller.
pub(crate) struct RequestContext(pub(crate) ApiState);

impl FromRequestParts<ApiState> for RequestContext {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &ApiState) -> Result<Self, ApiError> {
        match parts.extensions.get::<Caller>() {
            Some(caller) => Ok(Self(state.with_caller(caller.clone()))),
            // Unreachable unless a route was added without the authorization middleware.
            None => Err(ApiError::new(Kind::Internal, "the route has no authorization middleware")),
        }
    }
}
