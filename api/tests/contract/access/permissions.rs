//! Makes every call with every role, over REST and gRPC, and compares the result with the permissions in the OpenAPI
//! document.

use std::{collections::BTreeMap, time::Duration};

use api_types::v1;
use axum::http::Request;
use http_body_util::Full;
use hyper::{body::Bytes, client::conn::http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use prost_types::FileDescriptorSet;
use serde_json::json;
use tokio::{net::TcpStream, time::timeout};

use super::SecuredNode;

const ROLES: [&str; 4] = ["viewer", "reporter", "operator", "admin"];
/// gRPC status codes for unauthenticated and unauthorized calls.
const UNAUTHENTICATED: &str = "16";
const PERMISSION_DENIED: &str = "7";

/// Method, path and permissions by operation id, from the OpenAPI document. The permissions are `None` for public
/// calls.
type Table = BTreeMap<String, (String, String, Option<(Vec<String>, bool)>)>;

async fn table(node: &SecuredNode, admin: &str) -> Table {
    let description = node.get(admin, "/openapi.json").await.json();
    let mut table = Table::new();
    for (path, item) in description["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let access = operation.get("x-access").map(|access| {
                let roles = access["roles"].as_array().unwrap().iter();
                let roles = roles.map(|role| role.as_str().unwrap().to_owned()).collect();
                (roles, access["selector"] == true)
            });
            let name = operation["operationId"].as_str().unwrap().to_owned();
            table.insert(name, (method.to_uppercase(), path.clone(), access));
        }
    }
    table
}

/// Creates a token for each role, and one with a selector for each role that allows it.
async fn tokens(node: &SecuredNode) -> Vec<(&'static str, bool, String)> {
    let mut tokens = Vec::new();
    for role in ROLES {
        tokens.push((role, false, node.token(json!({"role": role})).await.0));
        if role != "admin" {
            let wanted = json!({"role": role, "selector": "team=shop"});
            tokens.push((role, true, node.token(wanted).await.0));
        }
    }
    tokens
}

fn may(access: Option<&(Vec<String>, bool)>, role: &str, is_limited: bool) -> bool {
    access.is_none_or(|(roles, selector)| {
        roles.iter().any(|known| known == role) && (*selector || !is_limited)
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn rest_enforces_the_documented_permissions() {
    let node = SecuredNode::start().await;
    let tokens = tokens(&node).await;
    let admin = &tokens.last().unwrap().2;
    let table = table(&node, admin).await;
    assert!(table.len() > 50);
    for (name, (method, path, access)) in &table {
        let path = path.replace(['{', '}'], "");
        // Only authorization is tested here. A timeout counts as success, because a watch never ends.
        let ask = async |token: &str| {
            let req = node.send_as(token, method, &path, json!({}));
            timeout(Duration::from_millis(500), req).await.map_or(200, |a| a.status.as_u16())
        };
        let stranger = ask("").await;
        assert_eq!(
            stranger == 401,
            access.is_some(),
            "{name}: an anonymous caller gets {stranger}"
        );
        for (role, is_limited, token) in &tokens {
            let status = ask(token).await;
            let is_refused = status == 401 || status == 403;
            let may = may(access.as_ref(), role, *is_limited);
            assert_eq!(is_refused, !may, "{name} by {role}: {status}");
        }
    }
}

/// These routes are not in the OpenAPI document.
#[tokio::test(flavor = "multi_thread")]
async fn only_an_admin_deletes_series_or_exports_samples() {
    let node = SecuredNode::start().await;
    let tokens = tokens(&node).await;
    for (method, path) in [
        ("POST", "/api/v1/admin/tsdb/delete_series"),
        ("PUT", "/api/v1/admin/tsdb/delete_series"),
        ("POST", "/api/v1/admin/tsdb/clean_tombstones"),
        ("GET", "/api/v1/admin/tsdb/blocks"),
        ("GET", "/api/v1/admin/tsdb/blocks/1"),
    ] {
        let status = node.send_as("", method, path, json!({})).await.status.as_u16();
        assert_eq!(status, 401, "{method} {path} without a token");
        for (role, _, token) in &tokens {
            let status = node.send_as(token, method, path, json!({})).await.status.as_u16();
            assert_eq!(status == 403, *role != "admin", "{method} {path} by {role}: {status}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_enforces_the_same_permissions() {
    let node = SecuredNode::start().await;
    let tokens = tokens(&node).await;
    let table = table(&node, &tokens.last().unwrap().2).await;
    let described = FileDescriptorSet::decode(v1::DESCRIPTION).unwrap();
    let mut count = 0;
    for service in described.file.iter().flat_map(|file| &file.service) {
        for method in &service.method {
            let path = format!("/bellwether.v1.{}/{}", service.name(), method.name());
            let name = method.name();
            let operation = format!("{}{}", name[..1].to_lowercase(), &name[1..]);
            let (_, _, access) = &table[&operation];
            assert_eq!(call(&node, &path, "").await, UNAUTHENTICATED, "{path}");
            for (role, is_limited, token) in &tokens {
                let status = call(&node, &path, token).await;
                let is_refused = status == UNAUTHENTICATED || status == PERMISSION_DENIED;
                assert_eq!(
                    is_refused,
                    !may(access.as_ref(), role, *is_limited),
                    "{path} by {role}: {status}"
                );
            }
            count += 1;
        }
    }
    assert!(count > 15);
}

/// Calls a method with an empty message. Returns the status of an immediate error, or `0`.
async fn call(node: &SecuredNode, path: &str, token: &str) -> String {
    let stream = TcpStream::connect(node.both.address).await.unwrap();
    let handshake = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.unwrap();
    let serving = tokio::spawn(connection);
    let message = Full::new(Bytes::from_static(&[0; 5]));
    let mut req = Request::post(format!("http://127.0.0.1{path}"));
    req = req.header("content-type", "application/grpc").header("te", "trailers");
    if !token.is_empty() {
        req = req.header("authorization", format!("Bearer {token}"));
    }
    let response = sender.send_request(req.body(message).unwrap());
    let response = timeout(Duration::from_secs(5), response).await;
    serving.abort();
    let Ok(Ok(response)) = response else { return "0".to_owned() };
    let status = response.headers().get("grpc-status");
    status.map_or("0", |status| status.to_str().unwrap()).to_owned()
}

#[test]
fn scoped_caller_cannot_make_unscoped_calls() {
    let access = (vec!["viewer".to_owned()], false);
    assert!(may(Some(&access), "viewer", false) && !may(Some(&access), "viewer", true));
    assert!(may(None, "reporter", true) && !may(Some(&access), "reporter", false));
}
