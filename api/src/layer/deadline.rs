//! Request timeouts.

use axum::{
    extract::{Request, State},
    middleware::Next,
    response::{IntoResponse, Response},
};
use tokio::time::timeout;

use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// Fails the request if it exceeds the request timeout.
pub(crate) async fn deadline(
    State(api): State<ApiState>,
    request: Request,
    next: Next,
) -> Response {
    let (limit, writes) = (api.limits().request_timeout, !request.method().is_safe());
    let response = timeout(limit, next.run(request)).await;
    response.unwrap_or_else(|_| {
        let error = if writes {
            let detail =
                "outcome unknown; it is safe to retry the request with the same Idempotency-Key";
            ApiError::new(Kind::OutcomeUnknown, detail)
        } else {
            ApiError::new(
                Kind::Unavailable,
                format!("timed out after {limit:?}; retry the request"),
            )
        };
        error.into_response()
    })
}
