//! Tests of a resource's faults in every API, and of their dismissal.

use api_types::v1;
use model::{Metrics, Millis, Outcome, observation::Fault};
use raft::ReportBody;
use serde_json::{Value, json};

use crate::{
    access::SecuredNode,
    details::{server, store},
    grpc::{GrpcApp, as_rest},
    support::{App, RESOURCES, WATCH, push_declaration},
    watch::Watch,
};

const MAIL: &str = "/api/v1/infrastructure/resources/mail";
const DISMISS: &str = "/api/v1/infrastructure/resources/mail/faults/dismiss";

fn thresholds() -> Value {
    json!({"labels": {"team": "shop"}, "flapping": false, "thresholds": {
        "bounces": {"warning": 10, "for": "0s"}, "queue": {"critical": 100, "for": "0s"}}})
}

/// Declares a resource with a warning on `bounces` and a critical `queue`.
async fn declare_with_two_faults(app: &App) {
    app.declare("mail", thresholds()).await;
    app.report("mail", "ok", json!({"bounces": 12, "queue": 250})).await;
}

/// Returns the given keys of each fault in a list.
fn columns(faults: &Value, keys: &[&str]) -> Value {
    let faults = faults.as_array().unwrap_or_else(|| panic!("no list: {faults}"));
    faults
        .iter()
        .map(|fault| keys.iter().map(|key| fault[key].clone()).collect::<Value>())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn faults_are_listed_worst_first_and_each_ending_is_published_once() {
    let app = App::start().await;
    declare_with_two_faults(&app).await;
    let row = app.get(MAIL).await.json();
    let keys = ["code", "subject", "severity", "value", "limit", "measured"];
    let expected = json!([
        ["queue", null, "critical", 250.0, 100.0, true],
        ["bounces", null, "warning", 12.0, 10.0, true]
    ]);
    assert_eq!(columns(&row["faults"], &keys), expected);
    assert_eq!(row["faults"][0]["since"], row["health_since"]);
    assert_eq!(row["reason_code"], "faults");

    app.report("mail", "ok", json!({"bounces": 1, "queue": 250})).await;
    app.report("mail", "ok", json!({"bounces": 1, "queue": 2})).await;
    let healthy = app.get(MAIL).await.json();
    assert_eq!((&healthy["faults"], &healthy["reason_code"]), (&json!([]), &json!("ok")));
    let ended = &healthy["ended_faults"];
    let latest_first = json!([["queue", "recovered"], ["bounces", "recovered"]]);
    assert_eq!(columns(ended, &["code", "ending"]), latest_first);

    let events = app.get(&format!("{MAIL}/events?after=1")).await.json();
    assert_eq!(events[0]["data"]["faults"], row["faults"]);
    assert_eq!(events[1]["data"]["ended_faults"], json!([ended[1]]));
    assert_eq!(events[2]["data"]["ended_faults"], json!([ended[0]]));
    let written_back = app.json("PUT", MAIL, &[], &healthy).await;
    assert_eq!(written_back.json()["change"], "unchanged", "{}", written_back.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_graphql_and_watches_have_the_faults_of_rest() {
    let node = GrpcApp::start().await;
    let app = &node.rest;
    declare_with_two_faults(app).await;
    let cursor = app.get(RESOURCES).await.header("bellwether-cursor").to_owned();
    let mut watch = Watch::open(app, &format!("{WATCH}?cursor={cursor}&fields=faults"), &[]).await;
    app.report("mail", "ok", json!({"bounces": 1, "queue": 250})).await;
    let row = app.get(MAIL).await.without_ping_url();
    assert_eq!(columns(&row["faults"], &["code"]), json!([["queue"]]));
    assert_eq!(watch.next_event().await.data["faults"], row["faults"]);

    let request = v1::GetResourceRequest { resource_id: "mail".to_owned(), consistency: 0 };
    let response = node.resources().get_resource(request).await.unwrap().into_inner();
    assert_eq!(as_rest(&response.resource.unwrap()), row);

    let fault = "code subject severity since value limit text measured";
    let lists = format!(
        "reasonCode faults {{ {fault} }} endedFaults {{ {fault} ending ended_at: endedAt }}"
    );
    let query =
        format!(r#"{{ resource(id: "mail") {{ {lists} events(after: 2) {{ {lists} }} }} }}"#);
    let response = app.json("POST", "/graphql", &[], &json!({"query": query})).await.json();
    let mut expected = json!({"reasonCode": "faults", "faults": row["faults"], "endedFaults": row["ended_faults"]});
    expected["events"] = json!([expected]);
    assert_eq!(response, json!({"data": {"resource": expected}}));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reason_code_tells_a_new_resource_and_a_pause_from_maintenance() {
    let app = App::start().await;
    let row = app.declare("mail", json!({})).await.json();
    assert_eq!(
        (&row["reason_code"], &row["never_observed"]),
        (&json!("not_checked"), &json!(true))
    );
    app.report("mail", "ok", json!({})).await;
    assert_eq!(app.get(MAIL).await.json().get("never_observed"), None);

    for (id, name, code) in [("a", "paused:a", "paused"), ("b", "upgrade", "maintenance")] {
        app.declare(id, json!({})).await;
        let window = json!({"resource_ids": [id], "ends_at": "9999-01-01T00:00:00Z"});
        let path = format!("/api/v1/infrastructure/maintenance/{name}");
        let created = app.json("PUT", &path, &[], &window).await;
        assert!(created.status.is_success(), "{}", created.text());
        assert_eq!(app.get(&format!("{RESOURCES}/{id}")).await.json()["reason_code"], code);
        let events = app.get(&format!("{RESOURCES}/{id}/events?after=1")).await.json();
        assert_eq!(events[0]["data"]["reason_code"], code);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_fault_that_is_not_measured_can_be_dismissed_and_a_retry_is_safe() {
    let app = App::start().await;
    declare_with_two_faults(&app).await;
    let queue = json!({"code": "queue", "subject": null});
    assert!(app.json("POST", DISMISS, &[], &queue).await.problem(409).contains("still measured"));
    let other = json!({"code": "queue", "subject": "outbound"});
    assert!(app.json("POST", DISMISS, &[], &other).await.problem(404).contains("has no fault"));
    app.json("POST", DISMISS, &[], &json!({"subject": "outbound"})).await.problem(400);

    app.report("mail", "ok", json!({"bounces": 12})).await;
    let faults = app.get(MAIL).await.json()["faults"].take();
    assert!(columns(&faults, &["code", "measured"]).to_string().contains(r#"["queue",false]"#));
    for _ in 0..2 {
        let response = app.json("POST", DISMISS, &[("idempotency-key", "once")], &queue).await;
        assert_eq!(response.status, 204, "{}", response.text());
    }
    app.json("POST", DISMISS, &[], &queue).await.problem(404);
    let row = app.get(MAIL).await.json();
    assert_eq!(row["health_status"], "WARNING");
    assert_eq!(columns(&row["faults"], &["code"]), json!([["bounces"]]));
    assert_eq!(columns(&row["ended_faults"], &["code", "ending"]), json!([["queue", "dismissed"]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dismissal_is_limited_to_the_team_and_audited() {
    let node = SecuredNode::start().await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    let stranger = node.token(json!({"role": "operator", "selector": "team=web"})).await.0;
    let owner = json!({"role": "operator", "selector": "team=shop", "name": "ann"});
    let owner = node.token(owner).await.0;
    node.send_as(&admin, "PUT", MAIL, push_declaration("mail", thresholds())).await;
    for metrics in [json!({"queue": 250}), json!({})] {
        let report = json!({"outcome": "ok", "metrics": metrics});
        node.send_as(&admin, "POST", &format!("{MAIL}/observations"), report).await;
    }
    let queue = json!({"code": "queue"});
    let denied = node.send_as(&stranger, "POST", DISMISS, queue.clone()).await.problem(404);
    assert!(denied.starts_with("there is no resource"), "{denied}");
    assert_eq!(node.send_as(&owner, "POST", DISMISS, queue).await.status, 204);

    let entries = node.get(&admin, "/api/v1/audit").await.json();
    let deeds = entries.as_array().unwrap().iter().map(|entry| &entry["deed"]);
    let dismissals = deeds.filter(|deed| deed["call"] == "DismissFault" && deed["name"] == "ann");
    let recorded: Value =
        dismissals.map(|deed| json!([deed["object"], deed["before"]["fault"]["code"]])).collect();
    assert_eq!(recorded, json!([["mail", "queue"]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn faults_hide_another_teams_resource_and_can_be_dismissed_under_the_visible_name() {
    let node = SecuredNode::start().await;
    let shards = &node.both.rest.shards;
    let admin = node.token(json!({"role": "admin"})).await.0;
    let owner = node.token(json!({"role": "operator", "selector": "team=shop"})).await.0;
    node.send_as(&admin, "PUT", &format!("{RESOURCES}/database:vault"), server("web")).await;
    node.send_as(&admin, "PUT", MAIL, server("shop")).await;
    let lag = Fault::new("lag", "database:vault lags").about("database:vault").warning(Millis(0));
    for fault in [lag.clone(), lag.unmeasured()] {
        let mut metrics = Metrics::default();
        metrics.facts_mut().faults.push(fault);
        let outcome = Outcome::warning("a replica lags");
        let result = ReportBody::Result { outcome, metrics, observed_at: shards.now() };
        store(shards, "mail", result).await;
    }
    let is_hidden = async || {
        let events = format!("{MAIL}/events?decided_from=true");
        let list = format!("{RESOURCES}?fields=faults,ended_faults");
        for path in [MAIL, &events, &list, "/api/v1/infrastructure/events"] {
            assert!(node.get(&admin, path).await.text().contains("database:vault lags"), "{path}");
            let seen = node.get(&owner, path).await.text();
            assert!(seen.contains("outside your scope lags") && !seen.contains("vault"), "{seen}");
        }
    };
    is_hidden().await;

    let guessed = json!({"code": "lag", "subject": "database:vault"});
    node.send_as(&owner, "POST", DISMISS, guessed).await.problem(404);
    let subject = node.get(&owner, MAIL).await.json()["faults"][0]["subject"].take();
    let visible = json!({"code": "lag", "subject": subject});
    assert_eq!(node.send_as(&owner, "POST", DISMISS, visible).await.status, 204);
    is_hidden().await;
}
