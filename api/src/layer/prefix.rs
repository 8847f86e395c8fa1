//! Serves the API below the path of `alerts.external_url`, whether or not the proxy strips that path.
//!
//! Invariant: a path that matches a route is never rewritten.

use axum::{
    Router,
    extract::{Request, State},
    http::{HeaderValue, Uri, header::HOST},
    middleware::map_request_with_state,
};

use crate::{headers::FORWARDED_PREFIX, hosts::Hosts};

/// Routes a request that matches nothing a second time, without the prefix.
pub(crate) fn with_external_prefix(routes: Router, hosts: &Hosts) -> Router {
    let routes = routes.layer(map_request_with_state(hosts.clone(), mark_stripped));
    let second_try = Router::new()
        .fallback_service(routes.clone())
        .layer(map_request_with_state(hosts.clone(), strip));
    routes.fallback_service(second_try)
}

async fn strip(State(hosts): State<Hosts>, mut request: Request) -> Request {
    if let Some(external) = hosts.external().filter(|external| !external.prefix.is_empty())
        && let Some(uri) = without_prefix(request.uri(), &external.prefix)
    {
        *request.uri_mut() = uri;
        mark(&mut request, &external.prefix);
    }
    request
}

/// A request for the external host has come through the proxy, even if that sends no `X-Forwarded-Prefix`.
async fn mark_stripped(State(hosts): State<Hosts>, mut request: Request) -> Request {
    let Some(external) = hosts.external().filter(|external| !external.prefix.is_empty()) else {
        return request;
    };
    let authority = request.uri().authority().map(|authority| authority.as_str());
    let host = authority.or_else(|| request.headers().get(HOST)?.to_str().ok());
    if host
        .zip(external.origin.split_once("://"))
        .is_some_and(|(host, (_, own))| host.eq_ignore_ascii_case(own))
    {
        mark(&mut request, &external.prefix);
    }
    request
}

/// Makes redirects and links in the response include the prefix.
fn mark(request: &mut Request, prefix: &str) {
    if let Ok(prefix) = HeaderValue::from_str(prefix) {
        request.headers_mut().entry(FORWARDED_PREFIX).or_insert(prefix);
    }
}

fn without_prefix(uri: &Uri, prefix: &str) -> Option<Uri> {
    let rest = uri.path_and_query()?.as_str().strip_prefix(prefix)?;
    let rest = match rest.chars().next() {
        Some('/') => rest.to_owned(),
        None | Some('?') => format!("/{rest}"),
        Some(_) => return None,
    };
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(rest.parse().ok()?);
    Uri::from_parts(parts).ok()
}
