//! Converts a handler's panic into a response, so that it fails only that request.

use std::panic::AssertUnwindSafe;

use axum::{
    extract::Request,
    http::StatusCode,
    middleware::Next,
    response::{IntoResponse, Response},
};
use futures_util::FutureExt;

/// Returns 500 if the handler panics. The panic hook has already logged it.
pub(crate) async fn catch_panics(request: Request, next: Next) -> Response {
    // Unwind-safe: only the shared state outlives a panicking handler, and its locks do not poison.
    let response = AssertUnwindSafe(next.run(request)).catch_unwind().await;
    response.unwrap_or_else(|panic| {
        let text = panic
            .downcast_ref::<&str>()
            .copied()
            .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
            .unwrap_or("no message");
        tracing::error!(panic = text, "a handler panicked");
        StatusCode::INTERNAL_SERVER_ERROR.into_response()
    })
}
