//! Tests of invalid, revoked and expired tokens.

use api_types::v1::{self, push_observations_request::Outcome};
use futures_util::{StreamExt, stream};
use serde_json::json;
use tower::ServiceExt;

use super::SecuredNode;
use crate::support::{RESOURCES, WATCH, push_declaration, request};

#[tokio::test(flavor = "multi_thread")]
async fn invalid_token_is_rejected_with_a_reason() {
    let node = SecuredNode::start().await;
    let (token, id) = node.token(json!({"role": "viewer"})).await;
    assert_eq!(node.get(&token, RESOURCES).await.status, 200);
    let forged = token.replace(&id, "000000000000");
    let cut = &token[..token.len() - 4];
    for (bad, reason) in [
        (forged.as_str(), "copy it again"),
        (cut, "copy it again"),
        ("ghp_0123", "start with bw_"),
        ("e30.e30.e30", "start with bw_"),
    ] {
        let rejected = node.get(bad, RESOURCES).await;
        assert!(rejected.problem(401).contains(reason), "{bad}: {}", rejected.text());
        assert!(rejected.header("www-authenticate").starts_with("Bearer"));
        assert!(!rejected.text().contains(bad), "credentials are not echoed");
    }
    let headers = [("authorization", "Basic YTpi")];
    assert!(node.both.rest.get_with(RESOURCES, &headers).await.problem(401).contains("Bearer"));
    let me = node.get(&token, "/api/v1/me").await.json();
    assert_eq!((&me["id"], &me["role"]), (&json!(format!("token:{id}")), &json!("viewer")));
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_a_token_ends_its_streams() {
    let node = SecuredNode::start().await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    let (token, id) = node.token(json!({"role": "viewer"})).await;
    let bearer = format!("Bearer {token}");
    let req = request("GET", WATCH, &[("authorization", &bearer)]);
    let response = node.both.rest.router.clone().oneshot(req).await.unwrap();
    let mut stream = response.into_body().into_data_stream();
    stream.next().await.unwrap().unwrap();
    let revoked =
        node.send_as(&admin, "DELETE", &format!("/api/v1/tokens/{id}"), json!(null)).await;
    assert_eq!(revoked.status, 204);
    let mut last = Vec::new();
    while let Some(chunk) = stream.next().await {
        last = chunk.unwrap().to_vec();
    }
    assert!(String::from_utf8(last).unwrap().contains("revoked"));
    assert!(node.get(&token, RESOURCES).await.problem(401).contains("revoked"));
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_a_token_stops_its_observation_stream() {
    let node = SecuredNode::start().await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    let (token, id) = node.token(json!({"role": "reporter"})).await;
    let path = format!("{RESOURCES}/job");
    assert_eq!(
        node.send_as(&admin, "PUT", &path, push_declaration("job", json!({}))).await.status,
        201
    );
    let (say, message) = tokio::sync::mpsc::channel(1);
    let message =
        stream::unfold(message, async |mut message| Some((message.recv().await?, message)));
    let mut req = tonic::Request::new(message);
    req.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    let mut resources = node.both.resources();
    let pushing = tokio::spawn(async move { resources.push_observations(req).await });
    let observed = |outcome: Outcome| v1::PushObservationsRequest {
        resource_id: "job".to_owned(),
        outcome: outcome.into(),
        ..Default::default()
    };
    say.send(observed(Outcome::Ok)).await.unwrap();
    let health = async || node.get(&admin, &path).await.json()["health_status"].clone();
    while health().await != "HEALTHY" {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    let revoked =
        node.send_as(&admin, "DELETE", &format!("/api/v1/tokens/{id}"), json!(null)).await;
    assert_eq!(revoked.status, 204);
    // Sending fails if the stream has already ended.
    _ = say.send(observed(Outcome::Critical)).await;
    let rejected = pushing.await.unwrap().unwrap_err();
    assert_eq!(rejected.code(), tonic::Code::Unauthenticated);
    assert_eq!(health().await, "HEALTHY");
}

#[tokio::test(flavor = "multi_thread")]
async fn token_expires_and_its_request_is_validated() {
    let node = SecuredNode::start().await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    let short = node.token(json!({"role": "viewer", "expires_in": "1s"})).await.0;
    let mut response = node.get(&short, RESOURCES).await;
    assert_eq!(response.status, 200);
    while response.status == 200 {
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        response = node.get(&short, RESOURCES).await;
    }
    assert!(response.problem(401).contains("expired"));
    for bad in [
        json!({"name": "a"}),
        json!({"name": "a", "role": "root"}),
        json!({"name": "a", "role": "admin", "selector": "a=b"}),
        json!({"name": "a", "role": "viewer", "expires_in": "11y"}),
        json!({"name": "a", "role": "viewer", "secret": "x"}),
    ] {
        node.send_as(&admin, "POST", "/api/v1/tokens", bad).await.problem(400);
    }
    let listed = node.get(&admin, "/api/v1/tokens").await;
    assert!(listed.json().as_array().unwrap().iter().all(|token| token.get("token").is_none()));
}

#[tokio::test(flavor = "multi_thread")]
async fn anonymous_callers_get_readiness_without_details() {
    let node = SecuredNode::start().await;
    let token = node.token(json!({"role": "viewer"})).await.0;
    for credentials in ["", "bw_wrong"] {
        assert_eq!(node.get(credentials, "/readyz?verbose").await.text(), "ok\n");
    }
    assert!(node.get(&token, "/readyz?verbose").await.text().contains("[+] quorum"));
    node.both.rest.hooks.shutdown.cancel();
    assert!(!node.get("", "/readyz").await.problem(503).contains("stopping"));
    assert!(node.get(&token, "/readyz").await.problem(503).contains("stopping"));
}
