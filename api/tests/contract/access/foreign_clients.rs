//! Tests of Basic authentication, and of the error formats of other projects' APIs.

use base64::{Engine, engine::general_purpose::STANDARD};
use bellwether_api::Access;
use prost::Message;
use serde_json::json;

use super::{SecuredNode, scope::two_teams};
use crate::support::{RESOURCES, push_declaration};

fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_as_the_basic_password_has_the_tokens_rights() {
    let (node, [_, viewer, _]) = two_teams().await;
    let expected = node.get(&viewer, RESOURCES).await.json();
    for header in [basic("grafana", &viewer), basic("", &format!("{viewer}\n"))] {
        let response = node.both.rest.get_with(RESOURCES, &[("authorization", &header)]).await;
        assert_eq!(response.json(), expected);
    }
    for header in [basic(&viewer, ""), basic("ann", "bw_wrong"), "Basic %%%".to_owned()] {
        let rejected = node.both.rest.get_with(RESOURCES, &[("authorization", &header)]).await;
        assert!(!rejected.problem(401).contains(&viewer));
        let challenges = Vec::from_iter(rejected.headers.get_all("www-authenticate"));
        assert_eq!(challenges, ["Bearer realm=\"bellwether\""], "browsers must not prompt");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn basic_credentials_allow_no_cross_site_write_and_become_no_cookie() {
    let (node, [admin, ..]) = two_teams().await;
    let header = basic("ann", &admin);
    let own = ("authorization", header.as_str());
    let path = format!("{RESOURCES}/new");
    let body = push_declaration("new", json!({}));
    let foreign = [own, ("origin", "https://elsewhere.example")];
    node.both.rest.json("PUT", &path, &foreign, &body).await.problem(403);
    assert_eq!(node.both.rest.json("PUT", &path, &[own], &body).await.status, 201);
    node.both.rest.text("POST", "/auth/token", &[own], "").await.problem(401);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_middleware_rejects_in_each_apis_own_format() {
    let node = SecuredNode::with(Access::default()).await;
    let message = node.get("", RESOURCES).await.problem(401);
    let otlp = "/api/v1/otlp/v1/metrics";
    let rpc_error = json!({"code": -32_600, "message": message});
    for (path, expected) in [
        ("/api/v1/query", json!({"status": "error", "errorType": "bad_data", "error": message})),
        ("/api/v2/alerts", json!(message)),
        (otlp, json!({"code": 16, "message": message})),
        ("/mcp", json!({"jsonrpc": "2.0", "id": null, "error": rpc_error})),
    ] {
        let response = node.send_as("", "POST", path, json!({})).await;
        assert_eq!((response.status.as_u16(), response.json()), (401, expected), "{path}");
        assert_eq!(response.header("content-type"), "application/json");
        assert!(response.header("www-authenticate").starts_with("Bearer"));
    }
    let protobuf = [("content-type", "application/x-protobuf")];
    let response = node.both.rest.text("POST", otlp, &protobuf, "").await;
    assert_eq!(tonic_types::Status::decode(response.body).unwrap().message, message);

    let cross_site = [("origin", "https://elsewhere.example")];
    let response = node.both.rest.text("POST", "/api/v2/silences", &cross_site, "{}").await;
    assert_eq!((response.status.as_u16(), response.json().is_string()), (403, true));
    node.send_as("", "POST", "/api/v1/write", json!({})).await.problem(401);
}
