//! Tests of the audit log and its hash chain.

use api_types::v1::DeleteResourceRequest;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::SecuredNode;
use crate::support::RESOURCES;

#[tokio::test(flavor = "multi_thread")]
async fn change_is_audited_with_caller_and_previous_state() {
    let node = SecuredNode::start().await;
    let (admin, id) = node.token(json!({"role": "admin", "name": "ann"})).await;
    let place = format!("{RESOURCES}/shop");
    let declare = async |url: &str| {
        let check = json!({"http": {"url": url, "headers": {"X-Api-Key": "planted-secret"}}});
        let body = json!({"type": "ENDPOINT", "name": "shop", "check": check});
        node.send_as(&admin, "PUT", &place, body).await
    };
    let first = declare("http://127.0.0.1:1/a").await;
    assert_eq!(first.status, 201, "{}", first.text());
    assert_eq!(declare("http://127.0.0.1:1/a").await.status, 200);
    assert_eq!(declare("http://127.0.0.1:1/b").await.status, 200);
    assert_eq!(node.send_as(&admin, "DELETE", &place, Value::Null).await.status, 204);
    let listed = node.get(&admin, "/api/v1/audit").await;
    assert!(!listed.text().contains("planted-secret"), "{}", listed.text());
    let entries = listed.json();
    let of_shop: Vec<&Value> = entries
        .as_array()
        .unwrap()
        .iter()
        .filter(|entry| entry["deed"]["object"] == "shop")
        .collect();
    let calls: Vec<&str> =
        of_shop.iter().map(|entry| entry["deed"]["call"].as_str().unwrap()).collect();
    assert_eq!(
        calls,
        ["DeleteResource", "PutResource", "PutResource"],
        "a write that changes nothing is not audited"
    );
    let changed = &of_shop[1]["deed"];
    let url = |of: &str| changed.pointer(of).unwrap().clone();
    assert_eq!(url("/before/declaration/check/http/url"), "http://127.0.0.1:1/a");
    assert_eq!(url("/after/check/http/url"), "http://127.0.0.1:1/b");
    assert_eq!((&changed["who"], &changed["name"]), (&json!(format!("token:{id}")), &json!("ann")));
    assert_eq!(changed["before"]["generation"], of_shop[1]["replaces"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn export_is_a_verifiable_hash_chain() {
    let node = SecuredNode::start().await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    for name in ["a", "b", "c"] {
        node.send_as(&admin, "POST", "/api/v1/tokens", json!({"name": name, "role": "viewer"}))
            .await;
    }
    let exported = node.get(&admin, "/api/v1/audit/export").await;
    assert_eq!(exported.header("bellwether-audit-last"), "4");
    let mut previous = "0".repeat(64);
    for line in exported.text().lines() {
        let (digest, entry) = line.split_once("\",\"entry\":").unwrap();
        let (digest, entry) = (&digest["{\"sha256\":\"".len()..], entry.strip_suffix('}').unwrap());
        let found: String =
            Sha256::digest(entry).iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(found, digest);
        let read: Value = serde_json::from_str(entry).unwrap();
        assert_eq!(read["previous"], previous);
        previous = digest.to_owned();
    }
    let rest = node.get(&admin, "/api/v1/audit/export?after=3").await;
    assert_eq!(rest.text().lines().count(), 1);
    node.get(&admin, "/api/v1/audit/export?shard=99").await.problem(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn attempts_have_their_own_log_and_quote_no_input() {
    let node = SecuredNode::start().await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    let viewer = node.token(json!({"role": "viewer", "name": "vic"})).await.0;
    let body = json!({"name": "planted-secret", "password": "planted-secret"});
    node.send_as(&viewer, "DELETE", &format!("/api/v1/tokens/{admin}"), body.clone()).await;
    node.send_as("", "POST", "/auth/password", body).await.problem(401);
    node.send_as(&admin, "DELETE", &format!("{RESOURCES}/none"), Value::Null).await.problem(404);
    let deletion = DeleteResourceRequest { resource_id: "shop".to_owned(), if_generation: None };
    let mut deletion = tonic::Request::new(deletion);
    deletion.metadata_mut().insert("authorization", format!("Bearer {viewer}").parse().unwrap());
    node.both.resources().delete_resource(deletion).await.unwrap_err();

    let exported = node.get(&admin, "/api/v1/audit/export?attempts=true").await.text();
    assert!(!exported.contains("planted-secret") && !exported.contains(&admin), "{exported}");
    let summarize = |line: &str| {
        let line: Value = serde_json::from_str(line).unwrap();
        let deed = &line["entry"]["deed"];
        json!([deed["name"], deed["call"], deed["outcome"]])
    };
    assert_eq!(
        exported.lines().map(summarize).collect::<Value>(),
        json!([
            ["vic", "RevokeToken", "rejected"],
            ["", "SignIn", "rejected"],
            ["vic", "DeleteResource", "rejected"],
        ])
    );
    let changes = node.get(&admin, "/api/v1/audit/export").await;
    assert_eq!(changes.header("bellwether-audit-last"), "2");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_the_voters_is_audited() {
    let node = SecuredNode::start().await;
    let (admin, _) = node.token(json!({"role": "admin"})).await;
    let set = node.send_as(&admin, "PUT", "/api/v1/cluster/voters", json!({"voters": 5})).await;
    assert_eq!(set.status, 200, "{}", set.text());
    let entries = node.get(&admin, "/api/v1/audit").await.json();
    let mut changes = entries.as_array().unwrap().iter().map(|entry| &entry["deed"]);
    let entry = changes.find(|entry| entry["object"] == "voters").unwrap();
    assert_eq!((&entry["before"], &entry["after"]), (&json!(3), &json!(5)));
}
