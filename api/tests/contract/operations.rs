//! Health, reload, cluster, sinks, configuration.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use bellwether_api::{Hooks, ReadinessCheck};
use raft::{SinkHealth, SinkState};
use serde_json::{Value, json};

use crate::support::App;

fn switch(on: &Arc<AtomicBool>) -> Hooks {
    let on = Arc::clone(on);
    let readiness = move || {
        vec![ReadinessCheck {
            name: "probes".to_owned(),
            ok: on.load(Ordering::Relaxed),
            required: true,
            detail: "are started".to_owned(),
        }]
    };
    Hooks { readiness: Arc::new(readiness), ..Hooks::default() }
}

#[tokio::test]
async fn draining_node_has_one_failed_running_check() {
    let name = "running".to_owned();
    let draining = ReadinessCheck { name, ok: false, required: true, detail: String::new() };
    let readiness = Arc::new(move || vec![draining.clone()]);
    let app = App::with(Hooks { readiness, ..Hooks::default() }).await;
    let listed = app.get("/readyz?verbose").await.problem(503);
    assert!(listed.contains("[-] running") && !listed.contains("[+] running"), "{listed}");
}

#[tokio::test]
async fn semantics_16_node_is_ready_once_all_checks_pass() {
    let on = Arc::new(AtomicBool::new(false));
    let app = App::with(switch(&on)).await;
    for path in ["/livez", "/-/healthy", "/startupz"] {
        assert_eq!(app.get(path).await.text(), "ok\n", "liveness does not depend on readiness");
    }
    for path in ["/readyz", "/-/ready"] {
        assert!(app.get(path).await.problem(503).contains("[-] probes: are started"));
    }
    on.store(true, Ordering::Relaxed);
    for path in ["/readyz", "/-/ready"] {
        assert_eq!(app.get(path).await.status, 200);
    }
    let listed = app.get("/readyz?verbose").await.text();
    assert!(listed.contains("[+] quorum") && listed.contains("[+] probes"), "{listed}");
    on.store(false, Ordering::Relaxed);
    assert_eq!(app.get("/readyz").await.status, 503);
}

#[tokio::test]
async fn a_node_that_stops_is_alive_and_not_ready() {
    let app = App::start().await;
    assert_eq!(app.get("/readyz").await.status, 200);
    app.hooks.shutdown.cancel();
    assert!(app.get("/readyz").await.problem(503).contains("the node is stopping"));
    assert_eq!(app.get("/livez").await.status, 200);
}

#[tokio::test]
async fn the_cluster_is_shown_as_the_node_sees_it() {
    let app = App::start().await;
    app.declare("svc:a", json!({})).await;
    let cluster = app.get("/api/v1/cluster").await.json();
    assert_eq!(cluster["name"], "home");
    let [node] = &cluster["nodes"].as_array().unwrap()[..] else { panic!("{cluster}") };
    assert_eq!(node["node_id"], cluster["node_id"]);
    assert_eq!((&node["replicas"], &node["leads"]), (&json!(4), &json!(4)));
    assert_eq!((&node["standing"], &node["error"]), (&json!("active"), &json!(null)));
    let shards = cluster["shards"].as_array().unwrap();
    assert_eq!(shards.len(), 4);
    assert!(shards.iter().all(|shard| shard["leader"] == cluster["node_id"]));
    let resources: u64 = shards.iter().filter_map(|shard| shard["resources"].as_u64()).sum();
    assert_eq!(resources, 1);
}

#[tokio::test]
async fn the_number_of_voters_is_stored_and_waits_for_enough_nodes() {
    const VOTERS: &str = "/api/v1/cluster/voters";
    let app = App::start().await;
    for invalid in [json!({}), json!({"voters": 4}), json!({"voters": "5"})] {
        assert_eq!(app.json("PUT", VOTERS, &[], &invalid).await.status, 400, "{invalid}");
    }
    assert_eq!(app.get(VOTERS).await.json(), json!({"voters": 3, "warning": null}));
    let set = app.json("PUT", VOTERS, &[], &json!({"voters": 5})).await.json();
    assert_eq!(set["voters"], 5);
    assert_eq!(app.get(VOTERS).await.json(), set);
    let tolerance = &app.get("/api/v1/cluster").await.json()["fault_tolerance"];
    assert_eq!(tolerance["nodes"], 0);
    let warning = set["warning"].as_str().unwrap();
    assert!(tolerance["summary"].as_str().unwrap().ends_with(warning), "{tolerance}");
}

fn sink(name: &str, can_be_reset: bool) -> SinkHealth {
    SinkHealth {
        name: name.to_owned(),
        kind: name.to_owned(),
        place: format!("to/{name}"),
        can_be_reset,
        state: SinkState::Ok,
        last_error: None,
        last_minute: 0,
    }
}

#[tokio::test]
async fn sinks_and_configuration_are_shown() {
    let app = App::start().await;
    let last_error = Some("disk full".to_owned());
    let state = SinkState::Retrying;
    let sink = SinkHealth { last_error, state, last_minute: 90, ..sink("file", false) };
    app.shards.register_sink_health(Box::new(move || vec![sink.clone()]));
    let sinks = app.get("/api/v1/sinks").await.json();
    assert_eq!(
        sinks,
        json!([{"name": "file", "kind": "file", "place": "to/file", "state": "retrying", "lag_events": 0,
            "events_per_second": 1.5, "last_error": "disk full", "shards": [],
            "nodes": [{"node": "node 1", "state": "retrying", "events_per_second": 1.5,
                "last_error": "disk full"}]}])
    );
    let config = app.get("/api/v1/config").await.json();
    assert_eq!((&config["version"], &config["document"]), (&json!(0), &Value::Null));
    assert_eq!(config["shards"].as_array().unwrap().len(), 4);
}

#[tokio::test]
async fn sink_is_reset_if_its_kind_supports_it() {
    let app = App::start().await;
    app.shards.register_sink_health(Box::new(|| vec![sink("file", false), sink("pulsar", true)]));
    for id in ["svc:a", "svc:b", "svc:c", "svc:d", "svc:e"] {
        app.declare(id, json!({})).await;
    }
    let reset = async |sink: &str, to: &str| {
        app.call("POST", &format!("/api/v1/sinks/{sink}/reset{to}")).await
    };
    let latest = reset("pulsar", "?to=latest").await;
    assert_eq!(latest.status, 200, "{}", latest.text());
    let shards = latest.json();
    let acknowledged = shards.as_array().unwrap().iter().map(|shard| &shard["cursor_offset"]);
    assert_eq!(acknowledged.filter_map(Value::as_u64).sum::<u64>(), 5);
    let displayed = app.get("/api/v1/sinks").await.json();
    assert_eq!((&displayed[1]["name"], &displayed[1]["lag_events"]), (&json!("pulsar"), &json!(0)));
    let oldest = reset("pulsar", "?to=oldest").await.json();
    assert!(oldest.as_array().unwrap().iter().all(|shard| shard["cursor_offset"] == 0));
    assert_eq!(app.get("/api/v1/sinks").await.json()[1]["lag_events"], 5);
    let one = reset("pulsar", "?to=2:1").await.json();
    assert_eq!(one, json!([{"shard": 2, "cursor_offset": 0}]));

    assert!(reset("pulsar", "?to=2:9000").await.problem(409).contains("or `latest`"));
    assert!(reset("file", "?to=oldest").await.problem(409).contains("cannot be reset"));
    assert!(reset("pulser", "?to=oldest").await.problem(404).contains("did you mean `pulsar`"));
    assert!(reset("pulsar", "?to=9:1").await.problem(404).contains("the shards are 0 to 3"));
    for (bad, reason) in [
        ("", "SHARD:OFFSET"),
        ("?to=never", "SHARD:OFFSET"),
        ("?to=2:0", "SHARD:OFFSET"),
        ("?to=oldest&to=latest", "given twice"),
        ("?from=oldest", "unknown parameter `from`"),
    ] {
        let detail = reset("pulsar", bad).await.problem(400);
        assert!(detail.contains(reason), "{bad}: {detail}");
    }
}
