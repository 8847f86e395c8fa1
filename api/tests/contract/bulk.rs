//! Tests of bulk declarations and batches of observations.

use serde_json::{Value, json};

use crate::support::{App, RESOURCES, push_declaration};

const OBSERVATIONS: &str = "/api/v1/infrastructure/observations";

fn some(names: &[&str]) -> Value {
    let one = |name: &&str| push_declaration(name, json!({"id": format!("svc:{name}")}));
    names.iter().map(one).collect()
}

async fn put(app: &App, query: &str, body: &Value) -> Value {
    let response = app.json("PUT", &format!("{RESOURCES}{query}"), &[], body).await;
    assert_eq!(response.status, 200, "{}", response.text());
    response.json()
}

/// Returns the `created`, `changed`, `unchanged` and `removed` counts.
fn counts(response: &Value) -> [u64; 4] {
    ["created", "changed", "unchanged", "removed"].map(|key| response[key].as_u64().unwrap())
}

async fn ids(app: &App) -> Vec<String> {
    let rows = app.get(RESOURCES).await.json();
    let ids =
        rows.as_array().unwrap().iter().map(|row| row["resource_id"].as_str().unwrap().to_owned());
    ids.collect()
}

#[tokio::test]
async fn set_is_synchronized_without_touching_other_resources() {
    let app = App::start().await;
    app.declare("svc:alone", json!({})).await;
    app.configure("host:n1").await;
    put(&app, "?set=other", &some(&["z"])).await;
    let first = put(&app, "?set=Shop%20%26%20Web", &some(&["a", "b", "c"])).await;
    assert_eq!((counts(&first), &first["set"]), ([3, 0, 0, 0], &json!("Shop & Web")));
    assert_eq!(first["resources"][0], json!({"resource_id": "svc:a", "change": "created"}));

    let mut next = some(&["a", "b", "d"]);
    next[1]["failures"] = json!(7);
    let query = "?set=Shop%20%26%20Web&prune=true";
    let planned = put(&app, &format!("{query}&dry_run=true"), &next).await;
    assert_eq!((counts(&planned), &planned["dry_run"]), ([1, 1, 1, 1], &json!(true)));
    assert_eq!(ids(&app).await, ["host:n1", "svc:a", "svc:alone", "svc:b", "svc:c", "svc:z"]);
    let done = put(&app, query, &next).await;
    assert_eq!((counts(&done), &done["resources"]), ([1, 1, 1, 1], &planned["resources"]));
    assert_eq!(ids(&app).await, ["host:n1", "svc:a", "svc:alone", "svc:b", "svc:d", "svc:z"]);
    assert_eq!(counts(&put(&app, query, &next).await), [0, 0, 3, 0]);

    // The output of a list is a valid bulk declaration.
    let rows = app.get(&format!("{RESOURCES}?managed_by=api")).await.json();
    assert_eq!(counts(&put(&app, "", &rows).await), [0, 0, 5, 0]);
    assert_eq!(counts(&put(&app, query, &json!([])).await), [0, 0, 0, 3]);
    assert_eq!(ids(&app).await, ["host:n1", "svc:alone", "svc:z"]);
}

#[tokio::test]
async fn one_invalid_declaration_changes_nothing() {
    let app = App::start().await;
    app.configure("host:n1").await;
    put(&app, "?set=other", &some(&["z"])).await;
    let mut invalid = some(&["a", "b", "a"]);
    invalid[1]["failures"] = json!(0);
    let response = app.json("PUT", RESOURCES, &[], &invalid).await;
    response.problem(400);
    let errors = response.json()["errors"].clone();
    assert_eq!(
        (&errors[0]["pointer"], &errors[1]["pointer"]),
        (&json!("/1/failures"), &json!("/2"))
    );
    let mut owned = some(&["a", "z"]);
    owned.as_array_mut().unwrap().push(push_declaration("n1", json!({"id": "host:n1"})));
    let response = app.json("PUT", &format!("{RESOURCES}?set=mine"), &[], &owned).await;
    response.problem(409);
    let errors = response.json()["errors"].to_string();
    assert!(
        errors.contains("belongs to the set") && errors.contains("managed by config"),
        "{errors}"
    );
    assert_eq!(ids(&app).await, ["host:n1", "svc:z"]);
    for (query, body) in
        [("?prune=true", json!([])), ("?set=", json!([])), ("?sat=a", json!([])), ("", json!({}))]
    {
        app.json("PUT", &format!("{RESOURCES}{query}"), &[], &body).await.problem(400);
    }
}

#[tokio::test]
async fn thousands_of_resources_are_declared_in_one_request() {
    let app = App::start().await;
    let all: Value = (0..3_000)
        .map(|n| push_declaration(&format!("n{n}"), json!({"labels": {"n": n.to_string()}})))
        .collect();
    assert_eq!(counts(&put(&app, "?set=fleet", &all).await), [3_000, 0, 0, 0]);
    assert_eq!(counts(&put(&app, "?set=fleet&prune=true", &all).await), [0, 0, 3_000, 0]);
}

#[tokio::test]
async fn batch_of_observations_is_ingested() {
    let app = App::start().await;
    for id in ["svc:a", "svc:b"] {
        app.declare(id, json!({})).await;
    }
    let metrics = json!({"cpu_usage_percent": 150.0, "memory_usage_percent": 40.5, "disk_usage_percent": 1.0,
        "network_io_bytes_per_sec": 7.0, "pod_count": 3, "ready_replicas": 2, "extra": {"queue": 9.0}});
    let body = json!([
        {"resource_id": "svc:a", "outcome": "ok"},
        {"resource_id": "svc:b", "outcome": "warning", "message": "slow", "metrics": metrics},
        {"resource_id": "svc:none", "outcome": "ok"},
        {"resource_id": "svc:a", "outcome": "critical", "message": "down"},
    ]);
    let response = app.json("POST", OBSERVATIONS, &[], &body).await;
    assert_eq!(
        (response.status.as_u16(), &response.json()["accepted"]),
        (202, &json!(3)),
        "{}",
        response.text()
    );
    let rejected = &response.json()["refused"][0];
    assert_eq!((&rejected["index"], &rejected["status"]), (&json!(2), &json!(404)));
    assert_eq!(rejected["type"], "urn:bellwether:problem:not-found");
    let row = |id: &str| {
        let path = format!("{RESOURCES}/{id}");
        let app = &app;
        async move { app.get(&path).await.json() }
    };
    assert_eq!(row("svc:a").await["health_status"], "CRITICAL", "the last observation wins");
    assert_eq!(row("svc:b").await["metrics"], metrics);
}

#[tokio::test]
async fn fully_rejected_batch_is_an_error() {
    let app = App::start().await;
    app.declare("svc:a", json!({})).await;
    let timed =
        json!([{"resource_id": "svc:a", "outcome": "ok", "observed_at": "2026-01-01T00:00:00Z"}]);
    assert_eq!(app.json("POST", OBSERVATIONS, &[], &timed).await.status, 202);
    let repeated = app.json("POST", OBSERVATIONS, &[], &timed).await;
    assert!(repeated.problem(409).contains("none of 1"), "{}", repeated.text());
    let invalid = json!([{"resource_id": "svc:a", "outcome": "ok"}, {"outcome": "ok"}, {"resource_id": "svc:a"}]);
    let response = app.json("POST", OBSERVATIONS, &[], &invalid).await;
    response.problem(400);
    let pointers: Vec<Value> = response.json()["errors"]
        .as_array()
        .unwrap()
        .iter()
        .map(|error| error["pointer"].clone())
        .collect();
    assert_eq!(pointers, ["/1/resource_id", "/2"]);
}
