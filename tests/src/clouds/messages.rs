//! Buffered requests and responses of the proxy, and error responses in each cloud's format.

use axum::{
    body::{Body, Bytes},
    http::{HeaderMap, HeaderValue, Method, StatusCode, Uri},
    response::Response,
};
use serde_json::{Value, json};

use super::Cloud;

/// A fully buffered request.
#[derive(Debug, Clone)]
pub(super) struct CloudRequest {
    pub(super) cloud: Cloud,
    pub(super) method: Method,
    pub(super) uri: Uri,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

/// A fully buffered response.
#[derive(Debug, Clone)]
pub(super) struct CloudResponse {
    pub(super) status: u16,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl CloudRequest {
    pub(super) fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The access key or bearer token.
    pub(super) fn credential(&self) -> &str {
        let header = self.header("authorization");
        header
            .strip_prefix("Bearer ")
            .or_else(|| between(header, "Credential=", "/"))
            .unwrap_or_default()
    }

    /// The API action, such as `DescribeInstances`, regardless of protocol.
    pub(super) fn action(&self) -> String {
        let body = self.text();
        let named = body.split('&').find_map(|pair| pair.strip_prefix("Action="));
        let targeted =
            self.header("x-amz-target").rsplit('.').next().filter(|action| !action.is_empty());
        named
            .or(targeted)
            .or_else(|| self.uri.path().rsplit('/').next())
            .unwrap_or_default()
            .to_owned()
    }

    /// Returns true if this is a request for credentials.
    pub(super) fn is_auth_request(&self) -> bool {
        ["AssumeRole", "token"].contains(&self.action().as_str())
    }

    /// Builds an error response. `each` has the status and code for AWS, Google and Azure.
    pub(super) fn error(&self, each: [(u16, &str); 3], message: &str) -> CloudResponse {
        let (status, code) = each[self.cloud as usize];
        let error = format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>");
        match self.cloud {
            Cloud::Aws if self.header("smithy-protocol") == "rpc-v2-cbor" => {
                // A CBOR map of two strings (RFC 8949), each with a one-byte length.
                let text = |text: &str| {
                    [
                        &[
                            0x78,
                            u8::try_from(text.len()).expect("the text is shorter than 256 bytes"),
                        ],
                        text.as_bytes(),
                    ]
                    .concat()
                };
                let map = [vec![0xa2], text("__type"), text(code), text("message"), text(message)]
                    .concat();
                CloudResponse::new(status, map)
                    .with("smithy-protocol", "rpc-v2-cbor")
                    .with("content-type", "application/cbor")
            }
            Cloud::Aws if self.header("authorization").contains("/ec2/") => {
                CloudResponse::new(status, format!("<Response><Errors>{error}</Errors></Response>"))
            }
            Cloud::Aws => {
                CloudResponse::new(status, format!("<ErrorResponse>{error}</ErrorResponse>"))
            }
            _ if self.is_auth_request() => CloudResponse::json(
                status,
                &json!({"error": "invalid_client", "error_description": message}),
            ),
            Cloud::Google => CloudResponse::json(
                status,
                &json!({"error": {"code": status.max(400), "message": message, "errors": [{"reason": code}]}}),
            ),
            Cloud::Azure => {
                CloudResponse::json(status, &json!({"error": {"code": code, "message": message}}))
            }
        }
    }
}

impl CloudResponse {
    pub(super) fn new(status: u16, body: impl Into<Bytes>) -> Self {
        Self { status, headers: HeaderMap::new(), body: body.into() }
    }

    pub(super) fn json(status: u16, body: &Value) -> Self {
        Self::new(status, body.to_string()).with("content-type", "application/json")
    }

    pub(super) fn with(mut self, name: &'static str, value: &str) -> Self {
        self.headers.extend(
            HeaderValue::from_str(value)
                .ok()
                .map(|value| (axum::http::HeaderName::from_static(name), value)),
        );
        self
    }

    /// Rewrites the body if it is UTF-8.
    pub(super) fn edited(mut self, edit: impl FnOnce(&str) -> String) -> Self {
        if let Ok(text) = str::from_utf8(&self.body) {
            self.body = edit(text).into();
        }
        self
    }

    pub(super) fn into_response(mut self) -> Response {
        // These headers are invalid once a body is edited or a response is replayed.
        for name in ["content-length", "transfer-encoding", "connection"] {
            self.headers.remove(name);
        }
        let mut response = Response::new(Body::from(self.body));
        *response.status_mut() =
            StatusCode::from_u16(self.status).unwrap_or(StatusCode::BAD_GATEWAY);
        *response.headers_mut() = self.headers;
        response
    }
}

/// Returns the first substring between `before` and `after`.
pub(super) fn between<'a>(text: &'a str, before: &str, after: &str) -> Option<&'a str> {
    Some(text.split_once(before)?.1.split_once(after)?.0)
}

/// Returns the text of every XML element called `name`.
pub(super) fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let (open, close) = (format!("<{name}>"), format!("</{name}>"));
    xml.split(&open).skip(1).filter_map(|rest| Some(rest.split_once(&close)?.0)).collect()
}
