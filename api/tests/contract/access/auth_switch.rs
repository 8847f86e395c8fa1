//! A node that is yet to restart for `auth enable`, and one that cannot follow `auth disable`.

use bellwether_api::{Access, Hooks};
use store::auth_switch::{self, AuthSwitch};

use super::SecuredNode;
use crate::support::{RESOURCES, request};

#[tokio::test]
async fn an_open_node_serves_only_public_calls_and_its_socket_once_sign_in_is_on() {
    let node = SecuredNode::with_hooks(Hooks::default()).await;
    let app = &node.both.rest;
    auth_switch::set(&app.shards, AuthSwitch::Requested).await.unwrap();
    assert_eq!(app.get(RESOURCES).await.status, 200);

    auth_switch::set(&app.shards, AuthSwitch::On).await.unwrap();
    assert_eq!(app.get(RESOURCES).await.status, 503);
    assert_eq!(app.call("DELETE", "/api/v1/auth").await.status, 503);
    assert_eq!(app.get("/livez").await.status, 200);

    assert_eq!(node.send_local(request("DELETE", "/api/v1/auth", &[])).await.status(), 204);
    assert_eq!(app.get(RESOURCES).await.status, 200);
}

#[tokio::test]
async fn an_exposed_node_rejects_turning_sign_in_off() {
    let node = SecuredNode::with(Access { is_exposed: true, ..Access::default() }).await;
    let shards = &node.both.rest.shards;
    auth_switch::set(shards, AuthSwitch::On).await.unwrap();
    assert_eq!(node.send_local(request("DELETE", "/api/v1/auth", &[])).await.status(), 409);
    assert_eq!(auth_switch::get(shards), AuthSwitch::On);
}
