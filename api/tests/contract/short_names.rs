//! Tests of short names in pushes.

use serde_json::{Value, json};

use crate::{
    access::SecuredNode,
    support::{App, RESOURCES, push_declaration},
};

#[tokio::test]
async fn push_accepts_a_unique_short_name() {
    let app = App::start().await;
    let push = async || app.report("backup", "ok", json!({})).await;
    push().await.problem(404);
    app.declare("service:backup", json!({})).await;
    assert_eq!(push().await.json()["resource_id"], "service:backup");
    let batch = json!([{"resource_id": "backup", "outcome": "critical"}]);
    let response = app.json("POST", "/api/v1/infrastructure/observations", &[], &batch).await;
    assert_eq!(response.json()["accepted"], 1);
    app.call("DELETE", &format!("{RESOURCES}/backup")).await;
    let row = app.get(&format!("{RESOURCES}/service:backup")).await.json();
    assert_eq!(row["health_status"], "CRITICAL", "DELETE needs the exact id");

    app.declare("host:backup", json!({})).await;
    assert!(push().await.problem(400).contains("host:backup, service:backup"));
    app.declare("backup", json!({})).await;
    assert_eq!(push().await.json()["resource_id"], "backup");
}

#[tokio::test(flavor = "multi_thread")]
async fn short_name_matches_only_resources_in_scope() {
    let node = SecuredNode::start().await;
    let (admin, _) = node.token(json!({"role": "admin"})).await;
    let (shop, _) = node.token(json!({"role": "reporter", "selector": "team=shop"})).await;
    for (id, team) in [("service:a", "shop"), ("host:a", "data"), ("a", "data"), ("host:b", "data")]
    {
        let declaration = push_declaration(id, json!({"labels": {"team": team}}));
        node.send_as(&admin, "PUT", &format!("{RESOURCES}/{id}"), declaration).await;
    }
    let push = async |name: &str| {
        let body: Value = json!({"outcome": "ok"});
        node.send_as(&shop, "POST", &format!("{RESOURCES}/{name}/observations"), body).await
    };
    assert_eq!(push("a").await.json()["resource_id"], "service:a");
    assert!(!push("b").await.problem(404).contains("host:b"));
}
