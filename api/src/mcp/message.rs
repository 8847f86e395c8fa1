//! JSON-RPC messages, and the negotiation of MCP's version.

use axum::{
    Extension, Json,
    http::{HeaderMap, StatusCode},
    response::{IntoResponse, Response},
};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::{JSON_RPC_INVALID_REQUEST, KeepErrorBody};

/// The revisions that start with `initialize`, newest first. Earlier ones require batches.
pub(super) const HANDSHAKE_VERSIONS: [&str; 2] = ["2025-11-25", "2025-06-18"];
/// The revision in which each request carries its version.
pub(super) const STATELESS_VERSION: &str = "2026-07-28";
const VERSION_HEADER: &str = "mcp-protocol-version";
const VERSION_KEY: &str = "io.modelcontextprotocol/protocolVersion";

/// Error codes of JSON-RPC 2.0, section 5.1, followed by those of MCP.
const PARSE_ERROR: i32 = -32_700;
const METHOD_NOT_FOUND: i32 = -32_601;
const INVALID_PARAMS: i32 = -32_602;
const HEADER_MISMATCH: i32 = -32_020;
const UNSUPPORTED_VERSION: i32 = -32_022;

/// A request, or without `id` a notification.
#[derive(Debug, Deserialize)]
pub(super) struct Message {
    jsonrpc: String,
    pub(super) id: Option<Value>,
    pub(super) method: String,
    #[serde(default)]
    pub(super) params: Value,
}

/// The revisions that a request follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Era {
    Handshake,
    Stateless,
}

/// A protocol error, and the HTTP status that MCP prescribes for it.
#[derive(Debug)]
pub(super) struct RpcError {
    status: StatusCode,
    error: Value,
}

impl Message {
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, RpcError> {
        let document: Value = serde_json::from_slice(bytes).map_err(|reason| {
            RpcError::bad_request(PARSE_ERROR, &format!("the body is not JSON: {reason}"))
        })?;
        let has_valid_id = document.get("id").is_none_or(|id| id.is_string() || id.is_number());
        let is_valid = document.is_object() && has_valid_id;
        let message = serde_json::from_value::<Self>(document).ok();
        message.filter(|message| is_valid && message.jsonrpc == "2.0").ok_or_else(|| {
            let reason = "expected one JSON-RPC 2.0 request or notification";
            RpcError::bad_request(JSON_RPC_INVALID_REQUEST, reason)
        })
    }

    /// Checks the version, and the headers that repeat parts of the body for proxies.
    pub(super) fn era(&self, headers: &HeaderMap) -> Result<Era, RpcError> {
        let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let in_body = self.params["_meta"][VERSION_KEY].as_str();
        let Some(version) = in_body.or(header(VERSION_HEADER)) else { return Ok(Era::Handshake) };
        // `initialize` negotiates its version in the body.
        if HANDSHAKE_VERSIONS.contains(&version) || self.method == "initialize" {
            return Ok(Era::Handshake);
        }
        if version != STATELESS_VERSION {
            return Err(RpcError::unsupported_version(version));
        }
        let mut repeated = vec![(VERSION_HEADER, in_body), ("mcp-method", Some(&*self.method))];
        if self.method == "tools/call" {
            repeated.push(("mcp-name", self.params["name"].as_str()));
        }
        for (name, expected) in repeated {
            if header(name) != expected {
                let reason = format!("the header {name} does not match the body");
                return Err(RpcError::bad_request(HEADER_MISMATCH, &reason));
            }
        }
        Ok(Era::Stateless)
    }
}

impl RpcError {
    fn new(status: StatusCode, code: i32, message: &str) -> Self {
        Self { status, error: json!({"code": code, "message": message}) }
    }

    fn bad_request(code: i32, message: &str) -> Self {
        Self::new(StatusCode::BAD_REQUEST, code, message)
    }

    fn unsupported_version(requested: &str) -> Self {
        let supported = Vec::from_iter([STATELESS_VERSION].into_iter().chain(HANDSHAKE_VERSIONS));
        let mut failure = Self::bad_request(UNSUPPORTED_VERSION, "unsupported protocol version");
        failure.error["data"] = json!({"supported": supported, "requested": requested});
        failure
    }

    pub(super) fn unknown_method(method: &str, era: Era) -> Self {
        let status = match era {
            // To these clients, 404 means that their session has ended.
            Era::Handshake => StatusCode::OK,
            Era::Stateless => StatusCode::NOT_FOUND,
        };
        Self::new(status, METHOD_NOT_FOUND, &format!("unknown method \"{method:.80}\""))
    }

    pub(super) fn unknown_tool(name: &str) -> Self {
        let message = format!("unknown tool \"{name:.80}\"; see tools/list");
        Self::new(StatusCode::OK, INVALID_PARAMS, &message)
    }

    pub(super) fn response(&self, id: &Value) -> Response {
        let body = json!({"jsonrpc": "2.0", "id": id, "error": self.error});
        (self.status, Extension(KeepErrorBody), Json(body)).into_response()
    }
}
