//! Tests of a resource's details and replication topology.

use std::{sync::Arc, time::Duration};

use api_types::resources::details::DetailsView;
use bellwether_api::{DetailsHook, Hooks};
use model::{
    Metrics, Outcome, WallTime,
    details::{Details, Table},
    diagnosis::{Diagnosis, Member},
};
use raft::{Command, Reply, Report, ReportBody, ReportReply, Shards};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use crate::{
    access::SecuredNode,
    support::{App, RESOURCES},
};

fn path(id: &str) -> String {
    format!("{RESOURCES}/{id}/details")
}

/// Declares a probed resource. No actors run in these tests, so nothing connects to the address.
pub(crate) fn server(team: &str) -> Value {
    json!({"type": "DATABASE", "name": "db", "labels": {"team": team}, "interval": "1s", "timeout": "500ms",
        "stale_after": "1h", "failures": 1, "successes": 1, "check": {"tcp": {"address": "db.example:5432"}}})
}

/// Stores the result of a resource's next check, as soon as that is due.
pub(crate) async fn store(shards: &Shards, id: &str, body: ReportBody) {
    let id = id.parse().unwrap();
    let is_accepted = async || {
        let (row, shard) = (shards.local_resource(&id).unwrap(), shards.shard_of(&id));
        let report = Report {
            resource: id.clone(),
            incarnation: row.identity.incarnation,
            generation: row.identity.generation.0,
            term: u64::MAX,
            epoch: row.state.ledger.epoch().number,
            slot: row.state.ledger.next(),
            body: body.clone(),
        };
        let committed = shards.propose(shard, Command::Observe(vec![report])).await.unwrap();
        committed.reply == Reply::Observed(vec![ReportReply::Accepted])
    };
    let stored = async {
        while !is_accepted().await {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(Duration::from_secs(60), stored).await.unwrap();
}

/// Stores a passed check of a primary, or of a replica that lags by two seconds.
async fn store_member(shards: &Shards, id: &str, upstream: Option<&str>) {
    let upstream = upstream.map(|id| id.parse().unwrap());
    let lag = upstream.as_ref().map(|_| Metrics::default().with("replication_lag_seconds", 2.0));
    let member = Some(Member { is_replica: upstream.is_some(), upstream, ..Member::default() });
    let body = ReportBody::Diagnosed {
        outcome: Outcome::passed(),
        metrics: lag.unwrap_or_default(),
        observed_at: shards.now(),
        diagnosis: Arc::new(Diagnosis { is_reachable: true, member, ..Diagnosis::default() }),
    };
    store(shards, id, body).await;
}

async fn app_with(response: Result<Option<Arc<Details>>, String>) -> App {
    let details: DetailsHook = Arc::new(move |_| Box::pin(std::future::ready(response.clone())));
    App::with(Hooks { details, ..Hooks::default() }).await
}

#[tokio::test]
async fn a_resource_without_details_has_empty_lists() {
    let app = App::start().await;
    app.declare("svc:a", json!({})).await;
    assert_eq!(
        app.get(&path("svc:a")).await.json(),
        json!({"collected_at": null, "is_outdated": false, "facts": [], "replication": null, "tables": [], "notes": []})
    );
    app.get(&path("svc:b")).await.problem(404);
    app.get(&(path("svc:a") + "?x=1")).await.problem(400);
}

#[tokio::test]
async fn old_details_are_returned_with_their_time_and_marked_as_outdated() {
    let mut table = Table::new("statements", "Top", &[("total", "ms"), ("text", ""), ("rows", "")]);
    table.push([json!(1.5), json!("SELECT $1"), Value::Null]);
    let (facts, notes) = (vec![("Version".into(), "17.2".into())], vec!["a query failed".into()]);
    let details = Details { collected_at: WallTime(1_000), facts, tables: vec![table], notes };
    let app = app_with(Ok(Some(Arc::new(details)))).await;
    app.declare("db", json!({})).await;
    let sent = app.get(&path("db")).await.json();
    let columns = json!([{"name": "total", "unit": "ms"}, {"name": "text", "unit": ""}, {"name": "rows", "unit": ""}]);
    let expected = json!({"collected_at": "1970-01-01T00:00:01.000Z", "is_outdated": true, "replication": null,
        "facts": [{"title": "Version", "value": "17.2"}], "notes": ["a query failed"],
        "tables": [{"name": "statements", "title": "Top", "columns": columns, "rows": [[1.5, "SELECT $1", null]]}]});
    assert_eq!(sent, expected);
    assert_eq!(json!(api_types::response::decode::<DetailsView>(&sent).unwrap()), sent);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_server_has_its_last_known_topology_even_if_the_checking_node_is_gone() {
    let app = app_with(Err("n2 is unreachable".to_owned())).await;
    for (id, upstream) in [("a", None), ("b", Some("a"))] {
        app.json("PUT", &format!("{RESOURCES}/{id}"), &[], &server("shop")).await;
        store_member(&app.shards, id, upstream).await;
    }
    assert_eq!(app.get(&path("a")).await.json()["is_outdated"], false);
    let (outcome, observed_at) = (Outcome::critical("connection refused"), app.shards.now());
    let dead = ReportBody::Result { outcome, metrics: Metrics::default(), observed_at };
    store(&app.shards, "a", dead).await;

    let primary = app.get(&path("a")).await.json();
    let replicas = json!([{"resource_id": "b", "health_status": "HEALTHY", "lag_seconds": 2.0}]);
    assert_eq!(
        primary["replication"],
        json!({"role": "primary", "upstream": null, "replicas": replicas})
    );
    assert_eq!(primary["is_outdated"], true);
    assert!(primary["notes"][0].as_str().unwrap().ends_with(": n2 is unreachable"), "{primary}");
    let upstream = json!({"resource_id": "a", "health_status": "CRITICAL", "lag_seconds": null});
    assert_eq!(
        app.get(&path("b")).await.json()["replication"],
        json!({"role": "replica", "upstream": upstream, "replicas": []})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_outside_the_scope_are_missing_from_the_topology() {
    let node = SecuredNode::start().await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    let viewer = node.token(json!({"role": "viewer", "selector": "team=shop"})).await.0;
    for (id, team, upstream) in [
        ("a", "web", None),
        ("b", "shop", Some("a")),
        ("c", "web", Some("b")),
        ("d", "shop", Some("b")),
    ] {
        node.send_as(&admin, "PUT", &format!("{RESOURCES}/{id}"), server(team)).await;
        store_member(&node.both.rest.shards, id, upstream).await;
    }
    let neighbours = async |token: &str| {
        let replication = node.get(token, &path("b")).await.json()["replication"].take();
        let replicas = replication["replicas"].as_array().unwrap().iter();
        json!([
            replication["upstream"]["resource_id"],
            replicas.map(|one| &one["resource_id"]).collect::<Vec<_>>()
        ])
    };
    assert_eq!(neighbours(&admin).await, json!(["a", ["c", "d"]]));
    assert_eq!(neighbours(&viewer).await, json!([null, ["d"]]));
}
