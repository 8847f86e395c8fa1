//! The error bodies of the APIs that other projects define. Their clients cannot read problem details.

use axum::{
    Json,
    http::{StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use prost::Message;
use serde_json::json;
use tonic::Code;

/// Error codes of JSON-RPC 2.0, section 5.1.
pub(crate) const JSON_RPC_INVALID_REQUEST: i32 = -32_600;
const JSON_RPC_INTERNAL_ERROR: i32 = -32_603;

/// The format of a route's errors, including those of the middleware. As a response extension, it replaces problem
/// details.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ErrorFormat {
    /// An object with `errorType` and `error`.
    Prometheus,
    /// A JSON string.
    Alertmanager,
    /// A `google.rpc.Status` in Protobuf.
    Otlp,
    /// The same in JSON, for a request in JSON.
    OtlpJson,
    /// A JSON-RPC error without a request id.
    JsonRpc,
}

impl ErrorFormat {
    /// Returns the format for a request with this `Content-Type`.
    pub(crate) fn for_content_type(self, content_type: &str) -> Self {
        let is_json = content_type.to_ascii_lowercase().starts_with("application/json");
        if self == Self::Otlp && is_json { Self::OtlpJson } else { self }
    }

    /// Returns a response with only the body and its content type.
    pub(super) fn body(self, status: StatusCode, message: &str) -> Response {
        match self {
            Self::Prometheus => {
                let kind = prometheus_error_type(status);
                Json(json!({"status": "error", "errorType": kind, "error": message}))
                    .into_response()
            }
            Self::Alertmanager => Json(message).into_response(),
            Self::Otlp => {
                let body = tonic_types::Status {
                    code: rpc_code(status),
                    message: message.to_owned(),
                    details: Vec::new(),
                };
                ([(CONTENT_TYPE, "application/x-protobuf")], body.encode_to_vec()).into_response()
            }
            Self::OtlpJson => {
                Json(json!({"code": rpc_code(status), "message": message})).into_response()
            }
            Self::JsonRpc => {
                let code = if status.is_server_error() {
                    JSON_RPC_INTERNAL_ERROR
                } else {
                    JSON_RPC_INVALID_REQUEST
                };
                let error = json!({"code": code, "message": message});
                Json(json!({"jsonrpc": "2.0", "id": null, "error": error})).into_response()
            }
        }
    }
}

/// Returns Prometheus's `errorType` for an error that is not about a query.
pub(crate) fn prometheus_error_type(status: StatusCode) -> &'static str {
    if status.is_server_error() { "unavailable" } else { "bad_data" }
}

fn rpc_code(status: StatusCode) -> i32 {
    let code = match status {
        StatusCode::UNAUTHORIZED => Code::Unauthenticated,
        StatusCode::FORBIDDEN => Code::PermissionDenied,
        StatusCode::TOO_MANY_REQUESTS => Code::ResourceExhausted,
        _ if status.is_server_error() => Code::Unavailable,
        _ => Code::InvalidArgument,
    };
    code as i32
}
