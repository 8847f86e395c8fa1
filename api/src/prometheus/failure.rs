//! Errors in the format of Prometheus's API.

use axum::{
    Json,
    http::{StatusCode, header::RETRY_AFTER},
    response::{IntoResponse, Response},
};
use history::Unavailable;
use serde_json::json;

use crate::error::{ApiError, KeepErrorBody, prometheus_error_type};

#[derive(Debug)]
pub(super) struct PrometheusError {
    status: StatusCode,
    kind: &'static str,
    error: String,
}

/// Marks a response so that its body is not replaced by problem details.
pub(super) fn keep_body(answer: impl IntoResponse) -> Response {
    let mut response = answer.into_response();
    response.extensions_mut().insert(KeepErrorBody);
    response
}

impl PrometheusError {
    pub(super) fn bad(error: impl Into<String>) -> Self {
        Self { status: StatusCode::BAD_REQUEST, kind: "bad_data", error: error.into() }
    }

    pub(super) fn parameter(name: &str, reason: impl std::fmt::Display) -> Self {
        Self::bad(format!("invalid parameter \"{name}\": {reason}"))
    }

    pub(super) fn execution(error: impl Into<String>) -> Self {
        Self { status: StatusCode::UNPROCESSABLE_ENTITY, kind: "execution", error: error.into() }
    }

    pub(super) fn conflict(error: &str) -> Self {
        Self { status: StatusCode::CONFLICT, ..Self::execution(error) }
    }

    pub(super) fn unavailable(error: String) -> Self {
        Self { status: StatusCode::SERVICE_UNAVAILABLE, kind: "unavailable", error }
    }
}

impl From<promql::Error> for PrometheusError {
    fn from(error: promql::Error) -> Self {
        match error {
            promql::Error::Invalid(reason) => Self::parameter("query", reason),
            promql::Error::Execution(reason) => Self::execution(reason),
            promql::Error::TooLarge => Self::execution(error.to_string()),
            promql::Error::Unavailable(reason) => Self::unavailable(reason),
            promql::Error::Timeout => {
                Self { kind: "timeout", ..Self::unavailable(error.to_string()) }
            }
        }
    }
}

impl From<Unavailable> for PrometheusError {
    fn from(Unavailable(reason): Unavailable) -> Self {
        Self::unavailable(reason)
    }
}

impl From<ApiError> for PrometheusError {
    fn from(error: ApiError) -> Self {
        let status = error.kind().status();
        Self { status, kind: prometheus_error_type(status), error: error.detail().to_owned() }
    }
}

impl IntoResponse for PrometheusError {
    fn into_response(self) -> Response {
        let retry_after = self.status.is_server_error().then_some([(RETRY_AFTER, "1")]);
        keep_body((
            self.status,
            retry_after,
            Json(json!({"status": "error", "errorType": self.kind, "error": self.error})),
        ))
    }
}
