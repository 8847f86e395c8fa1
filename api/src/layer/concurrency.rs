//! Limits the number of requests that a node processes concurrently.

use axum::{
    extract::{Request, State},
    middleware::Next,
    response::{IntoResponse, Response},
};
use tokio::sync::SemaphorePermit;

use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// Rejects the request if the node is at its concurrency limit.
pub(crate) async fn limit_concurrency(
    State(api): State<ApiState>,
    request: Request,
    next: Next,
) -> Response {
    match acquire_request_permit(&api) {
        Ok(_permit) => next.run(request).await,
        Err(error) => error.into_response(),
    }
}

/// Acquires a permit for one request.
pub(crate) fn acquire_request_permit(api: &ApiState) -> Result<SemaphorePermit<'_>, ApiError> {
    api.in_flight().try_acquire().map_err(|_| {
        let max = api.limits().in_flight;
        ApiError::new(
            Kind::TooManyRequests,
            format!("{max} requests are in flight, which is the limit; retry in a moment"),
        )
    })
}
