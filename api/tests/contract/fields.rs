//! Tests of multi-value filters and of the `fields` parameter.

use serde_json::{Value, json};

use crate::{
    support::{App, RESOURCES, WATCH},
    watch::Watch,
};

async fn app_with_resources() -> App {
    let app = App::start().await;
    for (id, region, outcome) in [
        ("a", "eu", "warning"),
        ("b", "us,east", "critical"),
        ("c", "eu", "ok"),
        ("d", "asia", "warning"),
    ] {
        assert!(app.declare(id, json!({"region": region})).await.status.is_success());
        assert!(app.report(id, outcome, json!({})).await.status.is_success());
    }
    app
}

#[tokio::test(flavor = "multi_thread")]
async fn filter_matches_any_of_its_values() {
    let app = app_with_resources().await;
    for (filter, wanted) in [
        ("health_status=WARNING,CRITICAL", "abd"),
        ("health_status=HEALTHY&health_status=CRITICAL", "bc"),
        ("region=eu&region=asia&health_status=WARNING", "ad"),
        ("region=us,east", "b"),
    ] {
        let rows = app.get(&format!("{RESOURCES}?{filter}")).await.json();
        let ids = rows.as_array().unwrap().iter().filter_map(|row| row["resource_id"].as_str());
        assert_eq!(ids.collect::<String>(), wanted, "{filter}");
    }
    app.get(&format!("{RESOURCES}?health_status=WARNING,fine")).await.problem(400);
    app.get(&format!("{RESOURCES}?{}", "region=eu&".repeat(51))).await.problem(400);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_selected_field_matches_the_full_resource() {
    let app = app_with_resources().await;
    let whole = app.get(&format!("{RESOURCES}?limit=1")).await.json();
    for (name, value) in whole[0].as_object().unwrap() {
        let part = app.get(&format!("{RESOURCES}?limit=1&fields={name}")).await;
        let mut wanted = json!({"resource_id": "a"});
        wanted[name] = value.clone();
        assert_eq!(part.json(), json!([wanted]));
        assert!(part.header("link").contains(&format!("fields={name}")));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_sends_only_changes_of_selected_fields() {
    let app = app_with_resources().await;
    let cursor = app.get(RESOURCES).await.header("bellwether-cursor").to_owned();
    let path = format!("{WATCH}?cursor={cursor}&fields=health_status,reason");
    let mut watch = Watch::open(&app, &path, &[]).await;
    let say = async |outcome: &str, message: &str, load: u8| {
        let said =
            json!({"outcome": outcome, "message": message, "metrics": {"cpu_usage_percent": load}});
        let response = app.json("POST", &format!("{RESOURCES}/c/observations"), &[], &said).await;
        assert!(response.status.is_success());
    };
    let mut next_change = async || -> Value {
        let event = watch.next_event().await;
        json!([event.name, event.data])
    };
    say("ok", "fine", 1).await;
    say("warning", "slow", 2).await;
    let row = json!({"resource_id": "c", "health_status": "WARNING", "reason": "slow", "previous_status": "HEALTHY"});
    assert_eq!(next_change().await, json!(["transition", row]));
    say("warning", "slow", 3).await;
    say("warning", "slower", 4).await;
    let row = json!({"resource_id": "c", "health_status": "WARNING", "reason": "slower"});
    assert_eq!(next_change().await, json!(["updated", row]));
}
