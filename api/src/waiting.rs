//! What a node answers that is not a member of a cluster yet: that it waits, for what, and a way
//! to found one.

use std::{io, sync::Arc};

use axum::{
    Extension, Json, Router,
    extract::{Request, State},
    http::{HeaderValue, header::CACHE_CONTROL},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::{
    net::{TcpListener, UnixListener},
    sync::Semaphore,
};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::{
    access::Peer,
    error::{self, ApiError, Kind},
    headers::REQUEST_ID,
    hosts::Hosts,
    layer::{refuse_foreign_pages, refuse_unknown_hosts},
    limits::Limits,
    query::Query,
    serve::{Certificates, Rules, local, serve_router},
};

/// Founds a cluster with this node as its first. With `true` also where peers do not answer.
/// The error says why not.
pub type Found = Arc<dyn Fn(bool) -> BoxFuture<'static, Result<Founded, String>> + Send + Sync>;

/// What the waiting node lends to the API.
#[derive(Clone)]
pub struct WaitingHooks {
    /// What it waits for, for people.
    pub reason: Arc<dyn Fn() -> String + Send + Sync>,
    /// How a cluster is founded.
    pub found: Found,
    /// By which names clients may ask.
    pub hosts: Hosts,
    /// What clients are shown; without it they are spoken to in the clear.
    pub tls: Option<Certificates>,
    /// Whether access is limited: then a cluster is founded by the node's own socket alone, as no token is known yet.
    pub guarded: bool,
}

/// A cluster that was founded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founded {
    /// Its name.
    pub name: String,
    /// The name of its first node.
    pub node: String,
    /// How many shards it has.
    pub shards: u32,
    /// Peers that did not answer, where that was allowed.
    pub silent_peers: Vec<String>,
}

/// Serves until `shutdown` is cancelled.
///
/// # Errors
/// Where the listener is of no use any more.
pub async fn serve_waiting(
    listener: TcpListener,
    hooks: WaitingHooks,
    shutdown: CancellationToken,
) -> io::Result<()> {
    let limits = Limits::default();
    let room = Arc::new(Semaphore::new(limits.connections));
    let rules =
        Rules { limits: &limits, room, pace: None, http2_only: false, tls: hooks.tls.clone() };
    serve_router(listener, router(hooks), rules, shutdown).await
}

/// The same on the node's own socket.
pub async fn serve_waiting_locally(
    listener: UnixListener,
    hooks: WaitingHooks,
    shutdown: CancellationToken,
) {
    let limits = Limits::default();
    let room = Arc::new(Semaphore::new(limits.connections));
    let rules = Rules { limits: &limits, room, pace: None, http2_only: false, tls: None };
    local::serve(listener, router(hooks), rules, shutdown).await;
}

fn router(hooks: WaitingHooks) -> Router {
    Router::new()
        .route("/livez", get(live))
        .route("/-/healthy", get(live))
        .route("/startupz", get(live))
        .route("/api/v1/cluster/init", post(init))
        .fallback(waits)
        .layer(middleware::from_fn_with_state(hooks.hosts.clone(), refuse_foreign_pages))
        .layer(middleware::from_fn_with_state(hooks.hosts.clone(), refuse_unknown_hosts))
        .layer(middleware::from_fn(accompany))
        .with_state(hooks)
}

async fn live() -> Response {
    ([(CACHE_CONTROL, "no-store")], "ok\n").into_response()
}

async fn waits(State(hooks): State<WaitingHooks>) -> ApiError {
    ApiError::new(Kind::Unavailable, (hooks.reason)())
}

async fn init(
    State(hooks): State<WaitingHooks>,
    from: Option<Extension<Peer>>,
    query: Query,
) -> Result<Response, ApiError> {
    let is_local = matches!(from, Some(Extension(Peer::Local(_))));
    if hooks.guarded && !is_local {
        let detail = "no token is known before the cluster is founded; do it on this node's machine: \
                      bellwether --server unix:DATA_DIR/api.sock cluster init";
        return Err(ApiError::new(Kind::Unknown, detail));
    }
    let alone = super::cluster::alone(query)?;
    match (hooks.found)(alone).await {
        Ok(founded) => Ok(Json(founded).into_response()),
        Err(why) => Err(ApiError::new(Kind::Conflict, why)),
    }
}

async fn accompany(request: Request, next: Next) -> Response {
    let id = Uuid::new_v4().to_string();
    let mut response = error::render(next.run(request).await, &id);
    let id = HeaderValue::from_str(&id).expect("a UUID is visible ASCII");
    response.headers_mut().insert(REQUEST_ID, id);
    response
}

#[cfg(test)]
mod tests {
    use axum::{
        body::Body,
        http::{Request, StatusCode},
    };
    use tower::ServiceExt;

    use super::*;

    async fn asked_to_found(host: &str, site: &str) -> StatusCode {
        let hooks = WaitingHooks {
            reason: Arc::new(|| "it waits".to_owned()),
            found: Arc::new(|_| Box::pin(async { Err("it was asked to".to_owned()) })),
            hosts: Hosts::default(),
            tls: None,
            guarded: false,
        };
        let request = Request::post("/api/v1/cluster/init").header("host", host);
        let request = request.header("sec-fetch-site", site).body(Body::empty()).unwrap();
        router(hooks).oneshot(request).await.unwrap().status()
    }

    #[tokio::test]
    async fn a_page_of_another_site_founds_no_cluster() {
        assert_eq!(asked_to_found("n1:7420", "cross-site").await, StatusCode::FORBIDDEN);
        let rebound = asked_to_found("evil.example:7420", "none").await;
        assert_eq!(rebound, StatusCode::MISDIRECTED_REQUEST);
        assert_eq!(asked_to_found("n1:7420", "none").await, StatusCode::CONFLICT);
    }
}
