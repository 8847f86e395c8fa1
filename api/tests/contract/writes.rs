//! Tests of preconditions, idempotent retries and rejected writes.

use serde_json::json;

use crate::support::{App, RESOURCES, push_declaration};

const A: &str = "/api/v1/infrastructure/resources/svc:a";

#[tokio::test]
async fn identical_declaration_changes_nothing() {
    let app = App::start().await;
    let first = app.declare("svc:a", json!({})).await;
    let second = app.declare("svc:a", json!({})).await;
    assert_eq!((first.status.as_u16(), second.status.as_u16()), (201, 200));
    assert_eq!(first.header("etag"), second.header("etag"));
    assert!(!second.headers.contains_key("location"));
    let third = app.declare("svc:a", json!({"name": "another"})).await;
    assert_eq!(third.status, 200);
    let changes = [first.json(), second.json(), third.json()].map(|row| row["change"].clone());
    assert_eq!(changes, ["created", "unchanged", "changed"]);
    assert_ne!(first.header("etag"), third.header("etag"));
    assert_eq!(third.json()["incarnation"], first.json()["incarnation"]);
}

#[tokio::test]
async fn semantics_17_retry_with_the_same_key_returns_the_original_response() {
    let app = App::start().await;
    let key = [("idempotency-key", "k-1")];
    let first = app.json("PUT", A, &key, &push_declaration("svc:a", json!({}))).await;
    assert_eq!((first.status.as_u16(), first.header("idempotency-key")), (201, "k-1"));
    let again = app.json("PUT", A, &key, &push_declaration("svc:a", json!({}))).await;
    assert_eq!((again.status.as_u16(), again.json()), (201, first.json()));
    let key = [("idempotency-key", "k-2")];
    for _ in 0..2 {
        let removed = app.send(crate::support::request("DELETE", A, &key)).await;
        assert_eq!(removed.status, 204, "{}", removed.text());
    }
    // The same key on another resource is independent.
    let other = app
        .json("PUT", &format!("{RESOURCES}/svc:b"), &key, &push_declaration("b", json!({})))
        .await;
    assert_eq!(other.json()["resource_id"], "svc:b");
    let chosen = app.declare("svc:a", json!({})).await;
    assert_eq!(chosen.header("idempotency-key").len(), 36);
}

#[tokio::test]
async fn semantics_17_different_request_with_a_used_key_is_rejected() {
    let app = App::start().await;
    let key = [("idempotency-key", "k-1")];
    let window = |reason: &str| json!({"selector": "a=b", "ends_at": "2096-01-01T00:00:00Z", "reason": reason});
    let seen = |outcome: &str| json!({"outcome": outcome, "observed_at": "2026-01-01T00:00:00Z"});
    let windows = "/api/v1/infrastructure/maintenance/w";
    let observations = format!("{A}/observations");
    for (method, path, first, other) in [
        ("PUT", A, push_declaration("a", json!({})), push_declaration("b", json!({}))),
        ("POST", &observations, seen("ok"), seen("critical")),
        ("PUT", windows, window("disk"), window("network")),
    ] {
        let done = app.json(method, path, &key, &first).await;
        assert!(done.status.is_success(), "{}", done.text());
        let rejected = app.json(method, path, &key, &other).await;
        assert!(rejected.problem(422).contains("Idempotency-Key was used"), "{}", rejected.text());
        assert_eq!(rejected.json()["type"], "urn:bellwether:problem:idempotency-key-reused");
        // The original response is still stored.
        let again = app.json(method, path, &key, &first).await;
        assert_eq!((again.status, again.json()), (done.status, done.json()));
    }
    let row = app.get(A).await.json();
    assert_eq!((&row["name"], &row["health_status"]), (&json!("a"), &json!("HEALTHY")));
    // The precondition is part of the request's identity.
    let etag = app.get(A).await.header("etag").to_owned();
    let remove = |tag: &str| {
        let headers = [("idempotency-key", "k-1"), ("if-match", tag)];
        app.send(crate::support::request("DELETE", A, &headers))
    };
    remove("\"g1.r1\"").await.problem(412);
    remove(&etag).await.problem(422);
}

#[tokio::test]
async fn semantics_14_a_write_may_name_several_tags() {
    let app = App::start().await;
    let body = |name: &str| push_declaration(name, json!({}));
    let first = app.json("PUT", A, &[("if-none-match", "\"g1.r1\"")], &body("a")).await;
    assert_eq!(first.status, 201, "{}", first.text());
    let tags = format!("\"other, of another\", \"g1.r1\", {}", first.header("etag"));
    app.json("PUT", A, &[("if-none-match", &tags)], &body("b")).await.problem(412);
    let second = app.json("PUT", A, &[("if-match", &tags)], &body("b")).await;
    assert_eq!(second.status, 200, "{}", second.text());
    app.json("PUT", A, &[("if-match", &tags)], &body("c")).await.problem(412);
}

#[tokio::test]
async fn semantics_14_write_requires_its_precondition() {
    let app = App::start().await;
    let body = push_declaration("svc:a", json!({}));
    app.json("PUT", A, &[("if-match", "*")], &body).await.problem(412);
    let created = app.json("PUT", A, &[("if-none-match", "*")], &body).await;
    assert_eq!(created.status, 201);
    app.json("PUT", A, &[("if-none-match", "*")], &body).await.problem(412);
    app.json("PUT", A, &[("if-match", "\"g1.r1\"")], &body).await.problem(412);
    app.json("PUT", A, &[("if-match", "\"foreign\"")], &body).await.problem(412);
    app.json("PUT", A, &[("if-match", "g1")], &body).await.problem(400);
    let delete = |tag: &str| crate::support::request("DELETE", A, &[("if-match", tag)]);
    app.send(delete("\"g1.r1\"")).await.problem(412);
    let removed = app.send(delete(created.header("etag"))).await;
    assert_eq!(removed.status, 204);
}

#[tokio::test]
async fn api_cannot_change_resources_owned_by_the_configuration() {
    let app = App::start().await;
    app.configure("host:n1").await;
    let path = format!("{RESOURCES}/host:n1");
    let row = app.get(&path).await.json();
    assert_eq!(row["managed_by"], "config");
    let put = app.json("PUT", &path, &[], &push_declaration("n1", json!({}))).await;
    assert!(put.problem(409).contains("managed by config"));
    app.call("DELETE", &path).await.problem(409);
}

#[tokio::test]
async fn semantics_20_push_timestamp_must_increase_and_not_be_far_ahead() {
    let app = App::start().await;
    app.configure("host:n1").await;
    app.declare("svc:a", json!({})).await;
    let push = |id: &'static str, at: String| {
        let body = json!({"outcome": "ok", "observed_at": at});
        let app = &app;
        async move { app.json("POST", &format!("{RESOURCES}/{id}/observations"), &[], &body).await }
    };
    let now = app.shards.now();
    let minutes = |n: u64| model::Millis::from_secs(n * 60);
    let taken = push("svc:a", now.to_string()).await;
    assert_eq!(taken.status, 202, "{}", taken.text());
    assert_eq!(taken.json()["resource_id"], "svc:a");
    push("svc:a", now.minus(minutes(1)).to_string()).await.problem(409);
    push("svc:a", now.plus(minutes(6)).to_string()).await.problem(422);
    let ahead = push("svc:a", now.plus(minutes(4)).to_string()).await;
    assert_eq!(ahead.status, 202);
    // An observation without a timestamp is accepted even if the previous one was in the future.
    let untimed = app.report("svc:a", "critical", json!({})).await;
    assert_eq!(untimed.status, 202, "{}", untimed.text());
    let just_after = now.plus(minutes(4)).plus(model::Millis(1));
    assert_eq!(untimed.json()["observed_at"], just_after.to_string());
    let row = app.get(&format!("{RESOURCES}/svc:a")).await.json();
    assert_eq!(row["health_status"], "CRITICAL", "{row}");
    push("host:n1", now.to_string()).await.problem(409);
    push("svc:none", now.to_string()).await.problem(404);
}

#[tokio::test]
async fn semantics_28_client_cannot_refer_to_files_on_the_node() {
    let app = App::start().await;
    let body = json!({"type": "ENDPOINT", "name": "a", "check": {"http": {
        "url": "https://127.0.0.1/", "ca_file": "/etc/passwd", "bearer_token_file": "/etc/shadow"}}});
    let response = app.json("PUT", A, &[], &body).await;
    response.problem(400);
    let pointers: Vec<String> = response.json()["errors"]
        .as_array()
        .unwrap()
        .iter()
        .map(|error| error["pointer"].as_str().unwrap().to_owned())
        .collect();
    assert!(pointers.contains(&"/check/http/ca_file".to_owned()), "{pointers:?}");
    assert!(pointers.contains(&"/check/http/bearer_token_file".to_owned()), "{pointers:?}");
    app.get(A).await.problem(404);
}
