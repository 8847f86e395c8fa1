//! `/ui/`: the web UI, served from compressed files embedded in the binary.

use std::io::Read;

use axum::{
    http::{
        HeaderMap, StatusCode, Uri,
        header::{
            ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY,
            CONTENT_TYPE, REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS,
        },
    },
    response::{IntoResponse, Redirect, Response},
    routing::get,
};
use flate2::read::GzDecoder;

use crate::{
    access::{Call, RequestContext},
    error::{ApiError, Kind},
    headers::{ForwardedPrefix, accept_quality},
    routes::{Class::Probe, Routes},
};

pub(crate) const GET_PAGES: Call = Call::public("GetPages");

pub(crate) fn routes(routes: &mut Routes) {
    let go_home = async |proxy_prefix: ForwardedPrefix| home(&proxy_prefix);
    routes.add_without_openapi(Probe, GET_PAGES, "/", get(root));
    routes.add_without_openapi(Probe, GET_PAGES, "/ui", get(go_home));
    routes.add_without_openapi(Probe, GET_PAGES, HOME, get(file));
    routes.add_without_openapi(Probe, GET_PAGES, "/ui/{*path}", get(file));
}

/// Gzip-compressed files, by path relative to `/ui/`.
pub type Pages = &'static [(&'static str, &'static [u8])];

/// Start page of the UI.
pub(crate) const HOME: &str = "/ui/";
/// Allows the UI to load resources only from this node.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; worker-src 'self'; manifest-src 'self'; base-uri 'none'; form-action 'none'; \
    frame-ancestors 'none'";

fn home(proxy_prefix: &ForwardedPrefix) -> Response {
    Redirect::to(&proxy_prefix.path(HOME)).into_response()
}

/// Redirects browsers to the UI. Other clients get 404.
async fn root(proxy_prefix: ForwardedPrefix, headers: HeaderMap) -> Response {
    if accept_quality(&headers, "text/html") > accept_quality(&headers, "application/json") {
        home(&proxy_prefix)
    } else {
        StatusCode::NOT_FOUND.into_response()
    }
}

async fn file(
    RequestContext(api): RequestContext,
    proxy_prefix: ForwardedPrefix,
    headers: HeaderMap,
    uri: Uri,
) -> Result<Response, ApiError> {
    let find = |wanted: &str| api.hooks().pages.iter().find(|(path, _)| *path == wanted);
    let path = uri.path().strip_prefix(HOME).unwrap_or_default();
    let security_headers = [
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "same-origin"),
    ];
    if path.starts_with("assets/") {
        let detail = "this version has no such file; reload the page";
        let (_, packed) = find(path).ok_or_else(|| ApiError::new(Kind::NotFound, detail))?;
        // The names of bundled files contain a content hash, so they can be cached forever.
        let is_bundled = matches!(path.rsplit('.').next(), Some("js" | "css" | "svg"));
        let cache_control = if is_bundled { "max-age=31536000, immutable" } else { "no-cache" };
        let content_headers =
            [(CONTENT_TYPE, kind(path)), (CACHE_CONTROL, cache_control), (VARY, "accept-encoding")];
        return Ok(if accepts_gzip(&headers) {
            (security_headers, content_headers, [(CONTENT_ENCODING, "gzip")], *packed)
                .into_response()
        } else {
            (security_headers, content_headers, decompress(packed)?).into_response()
        });
    }
    // All other paths are routed on the client.
    let detail = "this binary was built without the web UI; install Node.js 26 or newer, then rebuild with `make run` or \
     `make package`";
    let (_, index) = find("index.html").ok_or_else(|| ApiError::new(Kind::NotFound, detail))?;
    let index = String::from_utf8_lossy(&decompress(index)?)
        .replace("\"./", &format!("\"{}", proxy_prefix.path(HOME)));
    let content_headers = [(CONTENT_TYPE, "text/html; charset=utf-8"), (CACHE_CONTROL, "no-cache")];
    Ok((security_headers, content_headers, index).into_response())
}

fn kind(path: &str) -> &'static str {
    match path.rsplit('.').next() {
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        Some("webmanifest") => "application/manifest+json",
        _ => "text/plain; charset=utf-8",
    }
}

pub(crate) fn accepts_gzip(headers: &HeaderMap) -> bool {
    let lines = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).any(|coding| coding.trim() == "gzip")
}

fn decompress(packed: &[u8]) -> Result<Vec<u8>, ApiError> {
    let mut plain = Vec::new();
    let read = GzDecoder::new(packed).read_to_end(&mut plain);
    read.map(|_| plain).map_err(|reason| ApiError::new(Kind::Internal, reason.to_string()))
}
