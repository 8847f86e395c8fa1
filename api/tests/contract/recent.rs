//! Tests of queries across all resources: events and missed checks.

use serde_json::{Value, json};

use crate::support::App;

const EVENTS: &str = "/api/v1/infrastructure/events";

fn subjects(events: &Value) -> Vec<(String, String)> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let kind = |event: &Value| text(&event["type"]).split('.').nth_back(1).unwrap().to_owned();
    events.as_array().unwrap().iter().map(|event| (text(&event["subject"]), kind(event))).collect()
}

async fn eventful() -> App {
    let app = App::start().await;
    for (id, team) in [("svc:a", "shop"), ("svc:b", "pay"), ("svc:c", "shop")] {
        app.declare(id, json!({"labels": {"team": team}})).await;
    }
    app.report("svc:b", "critical", json!({})).await;
    app.report("svc:a", "ok", json!({})).await;
    assert_eq!(app.call("DELETE", "/api/v1/infrastructure/resources/svc:c").await.status, 204);
    app
}

#[tokio::test]
async fn events_of_all_resources_are_listed_newest_first() {
    let app = eventful().await;
    let all = app.get(EVENTS).await;
    assert_eq!(all.status, 200, "{}", all.text());
    let all = all.json();
    let times: Vec<&str> =
        all.as_array().unwrap().iter().map(|event| event["time"].as_str().unwrap()).collect();
    assert_eq!(times.len(), 6, "{all}");
    assert!(times.is_sorted_by(|a, b| a >= b), "{times:?}");
    assert!(subjects(&all).contains(&("svc:c".to_owned(), "removed".to_owned())), "{all}");
    assert_eq!(app.get(&format!("{EVENTS}?since=1h")).await.json(), all);
}

#[tokio::test]
async fn event_of_a_deleted_resource_has_its_owner_and_matches_its_labels() {
    let app = eventful().await;
    let removed =
        app.get(&format!("{EVENTS}?type=removed&labels=team%3Dshop&managed_by=api")).await;
    let removed = removed.json();
    assert_eq!(subjects(&removed), [("svc:c".to_owned(), "removed".to_owned())]);
    assert_eq!(removed[0]["data"]["managed_by"], "api");
    assert_eq!(
        app.get(&format!("{EVENTS}?type=removed&labels=team%3Dpay")).await.json(),
        json!([])
    );
    let critical =
        app.get(&format!("{EVENTS}?health_status=CRITICAL&type=transition")).await.json();
    assert_eq!(subjects(&critical), [("svc:b".to_owned(), "updated".to_owned())]);
}

#[tokio::test]
async fn older_events_follow_page_by_page() {
    let app = eventful().await;
    let all = subjects(&app.get(EVENTS).await.json());
    let (mut found, mut next) = (Vec::new(), format!("{EVENTS}?limit=2&since=1h"));
    for _ in 0..10 {
        let page = app.get(&next).await;
        found.extend(subjects(&page.json()));
        let Some(link) = page.headers.get("link") else { break };
        let link = link.to_str().unwrap();
        next = link.trim_start_matches('<').split_once('>').unwrap().0.to_owned();
        assert!(next.contains("since=1h"), "{next}");
    }
    assert_eq!(found, all);
}

#[tokio::test]
async fn query_parameters_are_validated() {
    let app = App::start().await;
    for bad in ["type=gone", "limit=0", "since=x", "continue=x", "resource_id=a", "labels=a+b"] {
        app.get(&format!("{EVENTS}?{bad}")).await.problem(400);
    }
    let missed = "/api/v1/coverage/missed";
    app.get(&format!("{missed}?since=31d")).await.problem(400);
    app.get(&format!("{missed}?resource_id=a")).await.problem(400);
    app.declare("svc:a", json!({})).await;
    assert_eq!(app.get(missed).await.json(), json!([]), "nothing was due yet");
}
