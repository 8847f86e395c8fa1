//! Tests of authentication, authorization and scopes, over REST and gRPC.

mod admission;
mod approvals;
mod audit;
mod auth_switch;
mod cost;
mod foreign_clients;
mod mcp;
mod permissions;
mod scope;
mod tokens;
mod users;

use axum::{
    body::Body,
    http::{Method, Request, Response},
};
use bellwether_api::{Access, Hooks, serve_local};
use http_body_util::BodyExt;
use hyper::{body::Incoming, client::conn::http1};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::{UnixListener, UnixStream};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::{
    grpc::GrpcApp,
    support::{TestResponse, request},
};

/// A node with authentication enabled.
pub(super) struct SecuredNode {
    pub(super) both: GrpcApp,
    directory: TempDir,
    _stop: DropGuard,
}

impl SecuredNode {
    pub(super) async fn start() -> Self {
        Self::with(Access::default()).await
    }

    pub(super) async fn with(access: Access) -> Self {
        Self::with_hooks(Hooks { access: Some(access), ..Hooks::default() }).await
    }

    async fn with_hooks(hooks: Hooks) -> Self {
        let node = GrpcApp::with(hooks).await;
        let (directory, stop) = (tempfile::tempdir().unwrap(), CancellationToken::new());
        let listener = UnixListener::bind(directory.path().join("s")).unwrap();
        tokio::spawn(serve_local(listener, node.rest.state(), stop.clone()));
        Self { both: node, directory, _stop: stop.drop_guard() }
    }

    /// Sends a request over the node's Unix socket.
    async fn send_local(&self, request: Request<Body>) -> Response<Incoming> {
        let stream = UnixStream::connect(self.directory.path().join("s")).await.unwrap();
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.unwrap();
        tokio::spawn(connection);
        sender.send_request(request).await.unwrap()
    }

    /// Creates a token. Returns the token and its public id.
    pub(super) async fn token(&self, wanted: Value) -> (String, String) {
        let mut body = json!({"name": "t"});
        body.as_object_mut().unwrap().extend(wanted.as_object().unwrap().clone());
        let mut req = request("POST", "/api/v1/tokens", &[("content-type", "application/json")]);
        *req.body_mut() = Body::from(body.to_string());
        let response = self.send_local(req).await;
        let made = response.into_body().collect().await.unwrap().to_bytes();
        let made: Value = serde_json::from_slice(&made).unwrap();
        let text = |key: &str| made[key].as_str().unwrap_or_else(|| panic!("{made}")).to_owned();
        (text("token"), text("id"))
    }

    /// Sends a request with a token, or without one if `token` is empty.
    pub(super) async fn send_as(
        &self,
        token: &str,
        method: &str,
        path: &str,
        body: Value,
    ) -> TestResponse {
        let bearer = format!("Bearer {token}");
        let mut headers = vec![("content-type", "application/json")];
        if !token.is_empty() {
            headers.push(("authorization", &bearer));
        }
        let mut req = request(method, path, &headers);
        if method != Method::GET {
            *req.body_mut() = Body::from(body.to_string());
        }
        self.both.rest.send(req).await
    }

    pub(super) async fn get(&self, token: &str, path: &str) -> TestResponse {
        self.send_as(token, "GET", path, Value::Null).await
    }
}
