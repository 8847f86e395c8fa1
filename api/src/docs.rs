//! The OpenAPI document, generated from the handlers, and the page that renders it.

mod describe;

use std::sync::{Arc, LazyLock};

use axum::{
    Extension,
    body::Bytes,
    http::{
        HeaderName, HeaderValue,
        header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS},
    },
    response::IntoResponse,
};
pub(crate) use describe::{document, operations};
use utoipa_axum::routes;

use serde_json::json;

use crate::{
    access::Call,
    headers::ForwardedPrefix,
    query::NoQuery,
    routes::{Class::Standard, Routes},
};

const GET_OPEN_API: Call = Call::public("GetOpenApi");
const GET_DOCS: Call = Call::public("GetDocs");

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, GET_OPEN_API, routes!(openapi));
    routes.add(Standard, GET_DOCS, routes!(page));
}

const PAGE: &str = include_str!("docs/page.html");
/// Allows only the page's inline scripts and styles, and requests to this node.
const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; \
     connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
);

type Build = Box<dyn FnOnce() -> Bytes + Send>;

/// The serialized OpenAPI document. The first request builds it, because most nodes never serve it.
#[derive(Debug, Clone)]
pub(crate) struct Document(Arc<LazyLock<Bytes, Build>>);

impl Document {
    pub(crate) fn on_demand(build: impl FnOnce() -> Bytes + Send + 'static) -> Self {
        Self(Arc::new(LazyLock::new(Box::new(build))))
    }
}

/// Returns this OpenAPI document.
#[utoipa::path(
    get, path = "/openapi.json", tag = "operations", operation_id = "getOpenApi",
    responses((status = 200, description = "OpenAPI 3.1", body = Object))
)]
pub(crate) async fn openapi(
    Extension(Document(bytes)): Extension<Document>,
    outside: ForwardedPrefix,
    _: NoQuery,
) -> impl IntoResponse {
    (
        [(CONTENT_TYPE, HeaderValue::from_static("application/json"))],
        with_server_url(&outside, Bytes::clone(&bytes)),
    )
}

/// Adds `servers` if a proxy serves the API under a path prefix. Otherwise clients use the document's own location.
fn with_server_url(proxy_prefix: &ForwardedPrefix, document: Bytes) -> Bytes {
    let Some(rest) = document.strip_prefix(b"{").filter(|_| proxy_prefix.is_set()) else {
        return document;
    };
    let servers = json!([{ "url": proxy_prefix.path("") }]);
    [format!("{{\"servers\":{servers},").as_bytes(), rest].concat().into()
}

/// Returns the API reference as a self-contained HTML page.
#[utoipa::path(
    get, path = "/docs", tag = "operations", operation_id = "getDocs",
    responses((status = 200, description = "The page", body = String, content_type = "text/html"))
)]
pub(crate) async fn page(_: NoQuery) -> impl IntoResponse {
    let headers: [(HeaderName, HeaderValue); 4] = [
        (CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8")),
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (CACHE_CONTROL, HeaderValue::from_static("no-cache")),
    ];
    (headers, PAGE)
}
