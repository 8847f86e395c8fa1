//! Tests of callers with a selector, to whom other resources appear not to exist.

use futures_util::StreamExt;
use serde_json::{Value, json};
use tower::ServiceExt;

use super::SecuredNode;
use crate::support::{RESOURCES, WATCH, push_declaration, request};

const HIDDEN: &str = "outside:your-scope";

/// Declares a resource of team `shop` that depends on one of team `web`. Returns admin, viewer and operator tokens.
pub(super) async fn two_teams() -> (SecuredNode, [String; 3]) {
    let node = SecuredNode::start().await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    let wanted = |role| json!({"role": role, "selector": "team=shop"});
    let viewer = node.token(wanted("viewer")).await.0;
    let operator = node.token(wanted("operator")).await.0;
    for (id, team, parents) in [("web", "web", json!([])), ("shop", "shop", json!(["web"]))] {
        let more = json!({"labels": {"team": team}, "depends_on": parents, "cluster_id": "c"});
        let path = format!("{RESOURCES}/{id}");
        assert_eq!(
            node.send_as(&admin, "PUT", &path, push_declaration(id, more)).await.status,
            201
        );
    }
    (node, [admin, viewer, operator])
}

fn ids(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|row| row["resource_id"].as_str().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_do_not_reveal_out_of_scope_resources() {
    let (node, [admin, viewer, _]) = two_teams().await;
    assert_eq!(ids(&node.get(&admin, RESOURCES).await.json()), ["shop", "web"]);
    let seen = node.get(&viewer, RESOURCES).await.json();
    assert_eq!((ids(&seen), &seen[0]["depends_on"]), (vec!["shop"], &json!([HIDDEN])));
    assert_eq!(
        node.get(&admin, &format!("{RESOURCES}/shop")).await.json()["depends_on"],
        json!(["web"])
    );
    let unknown = node.get(&viewer, &format!("{RESOURCES}/nothing")).await.problem(404);
    let hidden = node.get(&viewer, &format!("{RESOURCES}/web")).await.problem(404);
    assert_eq!(
        hidden,
        unknown.replace("nothing", "web"),
        "hidden and missing resources get the same error"
    );
    for path in ["events", "policy", "details"] {
        node.get(&viewer, &format!("{RESOURCES}/web/{path}")).await.problem(404);
    }
    let events = node.get(&viewer, "/api/v1/infrastructure/events").await.json();
    assert!(events.as_array().unwrap().iter().all(|event| event["subject"] == "shop"), "{events}");
    let exported = node.get(&viewer, "/metrics/resources").await.text();
    assert!(exported.contains("\"shop\"") && !exported.contains("\"web\""), "{exported}");
    let health = "/api/v1/infrastructure/clusters/c/health";
    assert_eq!(node.get(&viewer, health).await.status, 200);
    let missing = node.get(&viewer, "/api/v1/coverage?resource_id=web").await;
    missing.problem(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_does_not_reveal_out_of_scope_resources() {
    let (node, [admin, viewer, _]) = two_teams().await;
    let bearer = format!("Bearer {viewer}");
    let req = request("GET", WATCH, &[("authorization", &bearer)]);
    let response = node.both.rest.router.clone().oneshot(req).await.unwrap();
    let mut stream = response.into_body().into_data_stream();
    let mut received = String::new();
    let declare = async |id: &str, team: &str| {
        let more = json!({"labels": {"team": team}, "depends_on": ["web"]});
        node.send_as(&admin, "PUT", &format!("{RESOURCES}/{id}"), push_declaration(id, more)).await;
    };
    declare("web2", "web").await;
    declare("shop2", "shop").await;
    while !received.contains("event: declared") {
        received.push_str(std::str::from_utf8(&stream.next().await.unwrap().unwrap()).unwrap());
    }
    assert!(received.contains("\"shop\"") && received.contains("\"shop2\""), "{received}");
    assert!(!received.contains("web"), "{received}");
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_changes_resources_and_windows_only_in_scope() {
    let (node, [admin, _, operator]) = two_teams().await;
    let put = async |id: &str, team: &str| {
        let body = push_declaration(id, json!({"labels": {"team": team}}));
        node.send_as(&operator, "PUT", &format!("{RESOURCES}/{id}"), body).await
    };
    assert_eq!(put("more", "shop").await.status, 201);
    assert!(
        put("more", "web").await.problem(403).contains("team=shop"),
        "the resource would leave the scope"
    );
    put("web", "shop").await.problem(403);
    node.send_as(&operator, "DELETE", &format!("{RESOURCES}/web"), Value::Null).await.problem(404);
    let window = |wanted: Value| {
        let mut body = json!({"ends_at": "2999-01-01T00:00:00Z"});
        body.as_object_mut().unwrap().extend(wanted.as_object().unwrap().clone());
        body
    };
    let place = "/api/v1/infrastructure/maintenance";
    let set = async |token: &str, name: &str, wanted| {
        node.send_as(token, "PUT", &format!("{place}/{name}"), window(wanted)).await
    };
    set(&operator, "a", json!({"resource_ids": ["web"]})).await.problem(400);
    let own = set(&operator, "own", json!({"selector": "!x"})).await;
    assert_eq!(
        (&own.json()["covers"], &own.json()["selector"]),
        (&json!(2), &json!("!x,team=shop"))
    );
    let status = async |id: &str| {
        node.get(&admin, &format!("{RESOURCES}/{id}")).await.json()["health_status"].clone()
    };
    assert_eq!(
        (status("shop").await, status("web").await),
        ("MAINTENANCE".into(), "UNKNOWN".into())
    );
    assert_eq!(set(&admin, "all", json!({"selector": "!x"})).await.status, 200);
    set(&operator, "all", json!({"selector": "!x"})).await.problem(403);
    node.send_as(&operator, "DELETE", &format!("{place}/all"), Value::Null).await.problem(403);
    assert_eq!(
        node.send_as(&operator, "DELETE", &format!("{place}/own"), Value::Null).await.status,
        204
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_retains_hidden_dependencies_by_writing_them_back_and_can_remove_them() {
    let (node, [admin, _, operator]) = two_teams().await;
    let path = format!("{RESOURCES}/shop");
    let mut read = node.get(&operator, &path).await.json();
    read["description"] = json!("the shop");
    let written = node.send_as(&operator, "PUT", &path, read.clone()).await;
    assert_eq!((written.status.as_u16(), &written.json()["depends_on"]), (200, &json!([HIDDEN])));
    assert_eq!(node.get(&admin, &path).await.json()["depends_on"], json!(["web"]));

    let mut without = read.clone();
    without["depends_on"] = json!([]);
    assert_eq!(node.send_as(&operator, "PUT", &path, without).await.status, 200);
    assert_eq!(node.get(&admin, &path).await.json()["depends_on"], json!([]));
    assert!(node.send_as(&operator, "PUT", &path, read).await.status.is_client_error());
}

#[tokio::test(flavor = "multi_thread")]
async fn redundant_dependencies_outside_the_scope_are_hidden_and_preserved() {
    let (node, [admin, _, operator]) = two_teams().await;
    let path = format!("{RESOURCES}/shop");
    let mut read = node.get(&admin, &path).await.json();
    (read["depends_on"], read["depends_on_any"]) = (json!([]), json!(["web"]));
    assert_eq!(node.send_as(&admin, "PUT", &path, read).await.status, 200);
    let read = node.get(&operator, &path).await.json();
    assert_eq!(read["depends_on_any"], json!([HIDDEN]));
    assert_eq!(node.send_as(&operator, "PUT", &path, read).await.status, 200);
    assert_eq!(node.get(&admin, &path).await.json()["depends_on_any"], json!(["web"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn resource_that_leaves_a_scope_leaves_its_windows_and_watches() {
    let (node, [admin, viewer, operator]) = two_teams().await;
    let place = "/api/v1/infrastructure/maintenance";
    let set = async |token: &str, name: &str, id: &str| {
        let window = json!({"resource_ids": [id], "ends_at": "2999-01-01T00:00:00Z"});
        let set = node.send_as(token, "PUT", &format!("{place}/{name}"), window).await;
        assert_eq!(set.status, 200, "{}", set.text());
    };
    set(&admin, "secret", "web").await;
    set(&operator, "own", "shop").await;
    let names = node.get(&viewer, place).await.json();
    assert_eq!((names.as_array().unwrap().len(), &names[0]["name"]), (1, &json!("own")));

    let bearer = format!("Bearer {viewer}");
    let req = request("GET", WATCH, &[("authorization", &bearer)]);
    let response = node.both.rest.router.clone().oneshot(req).await.unwrap();
    let mut stream = response.into_body().into_data_stream();
    let more = json!({"labels": {"team": "web"}, "description": "a secret"});
    let path = format!("{RESOURCES}/shop");
    let mut received = String::new();
    while !received.contains("event: synced") {
        received.push_str(std::str::from_utf8(&stream.next().await.unwrap().unwrap()).unwrap());
    }
    let moved = node.send_as(&admin, "PUT", &path, push_declaration("shop", more)).await.json();
    assert_ne!(
        moved["health_status"], "MAINTENANCE",
        "the previous team's window no longer applies"
    );
    while !received.contains("event: removed") {
        received.push_str(std::str::from_utf8(&stream.next().await.unwrap().unwrap()).unwrap());
    }
    assert!(!received.contains("a secret") && !received.contains("\"web\""), "{received}");
}

#[tokio::test(flavor = "multi_thread")]
async fn reporter_can_only_report_in_scope() {
    let (node, _) = two_teams().await;
    let reporter = node.token(json!({"role": "reporter", "selector": "team=shop"})).await.0;
    let report = async |id: &str| {
        let path = format!("{RESOURCES}/{id}/observations");
        node.send_as(&reporter, "POST", &path, json!({"outcome": "ok"})).await
    };
    assert_eq!(report("shop").await.status, 202);
    report("web").await.problem(404);
    node.get(&reporter, &format!("{RESOURCES}/shop")).await.problem(403);
    let many =
        json!([{"resource_id": "shop", "outcome": "ok"}, {"resource_id": "web", "outcome": "ok"}]);
    let taken = node.send_as(&reporter, "POST", "/api/v1/infrastructure/observations", many).await;
    let taken: Value = serde_json::from_slice(&taken.body).unwrap();
    assert_eq!((&taken["accepted"], &taken["refused"][0]["status"]), (&json!(1), &json!(404)));
}

#[tokio::test(flavor = "multi_thread")]
async fn reasons_do_not_name_out_of_scope_resources() {
    let (node, [admin, viewer, _]) = two_teams().await;
    for (id, team) in [("database:vault", "web"), ("database:cart", "shop")] {
        let body = push_declaration(id, json!({"labels": {"team": team}}));
        node.send_as(&admin, "PUT", &format!("{RESOURCES}/{id}"), body).await;
    }
    let shop = format!("{RESOURCES}/shop");
    let report = json!({"outcome": "critical", "message": "database:cart → database:vault."});
    node.send_as(&admin, "POST", &format!("{shop}/observations"), report).await;
    for path in [
        &shop,
        &format!("{shop}/events"),
        RESOURCES,
        "/api/v1/infrastructure/events",
        "/api/v1/dashboard/situation",
    ] {
        let seen = node.get(&viewer, path).await.text();
        assert!(seen.contains("database:cart → a resource outside your scope."), "{path}: {seen}");
        assert!(!seen.contains("vault"), "{path}: {seen}");
    }
    assert!(node.get(&admin, &shop).await.text().contains("database:vault"));
}
