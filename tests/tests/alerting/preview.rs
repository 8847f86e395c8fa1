//! The preview of who would be notified.

use anyhow::Result;
use bellwether_tests::{Client, Method, receiver::Receiver};
use serde_json::{Value, json};

use crate::support::*;

const PATH: &str = "/api/v1/routing/preview";
const FAR_FUTURE: &str = "2100-01-01T00:00:00Z";

/// Ann and Bob take weekly turns for the shop. Its warnings also go to `ops`, except on Sundays.
async fn start(mock: &Receiver) -> Result<TeamNode> {
    let of_shop = |name: &str| {
        let mut receiver = webhook(name, mock);
        receiver["scope"] = json!("team=shop");
        receiver
    };
    TeamNode::start(&json!({
        "external_labels": {"site": "berlin"},
        "receivers": [{"name": "nobody"}, webhook("ops", mock), of_shop("ann"), of_shop("bob")],
        "schedules": [{"name": "duty", "scope": "team=shop", "starts": "2024-01-01 09:00", "rotation": ["ann", "bob"]}],
        "escalations": [{"receiver": "duty", "steps": [{"after": "15m", "notify": "duty"}, {"after": "1h", "notify": "ops"}]}],
        "time_intervals": [{"name": "sundays", "time_intervals": [{"weekdays": ["sunday"]}]}],
        "inhibit_rules": [{"source_matchers": ["alertname=Blackout"], "target_matchers": ["alertname=Slow"]}],
        "route": {"receiver": "nobody", "group_wait": "0s", "routes": [
            {"receiver": "ops", "matchers": ["severity=warning"], "mute_time_intervals": ["sundays"], "continue": true},
            {"receiver": "duty", "matchers": ["team=shop"]},
        ]},
    }))
    .await
}

async fn preview(client: &Client, item: &Value) -> Result<Value> {
    let response = send_json(client, Method::POST, PATH, &json!({"items": [item]})).await?;
    Ok(response.success()?.json()["items"][0].take())
}

#[tokio::test]
async fn the_time_decides_who_is_on_call_and_which_routes_are_muted() -> Result<()> {
    let mock = ok_receiver()?;
    let node = start(&mock).await?;
    let before_handover = json!({"labels": {"team": "shop"}, "at": "2024-01-08T08:50:00Z"});
    let found = preview(&node.admin, &before_handover).await?;
    let route = json!({"receiver": "ann", "schedule": "duty", "kinds": ["webhook"], "muted_by": [], "escalation": [
        {"after_seconds": 900, "receiver": "bob", "schedule": "duty"},
        {"after_seconds": 3600, "receiver": "ops", "schedule": null},
    ]});
    assert_eq!(found["routes"], json!([route]));
    assert_eq!(found["labels"], json!({"team": "shop", "site": "berlin"}));

    let on_sunday = json!({"labels": {"severity": "warning"}, "at": "2024-01-07T12:00:00Z"});
    let found = preview(&node.admin, &on_sunday).await?;
    assert_eq!(found["notified"], json!([]));
    assert_eq!(found["not_notified"], "muted by the time interval sundays");

    let found = preview(&node.admin, &json!({"labels": {"team": "shopp"}})).await?;
    assert_eq!(found["not_notified"], "it is routed only to receivers without integrations");
    Ok(())
}

#[tokio::test]
async fn a_resource_pages_as_its_preview_said_until_it_is_in_maintenance() -> Result<()> {
    let mock = ok_receiver()?;
    let node = start(&mock).await?;
    let draft = json!({"resource": {"type": "SERVICE", "name": "cart"}});
    let found = preview(&node.shop, &draft).await?;

    let cart = json!({"type": "SERVICE", "name": "cart", "labels": {"team": "shop"}, "failures": 1, "check": {"push": {"ttl": "1d"}}});
    node.shop.put("service:cart", &cart, "cart").await?.success()?;
    node.shop.observe("service:cart", &json!({"outcome": "critical"})).await?.success()?;
    let path = format!("/{}", found["notified"][0].as_str().unwrap());
    assert_eq!(calls(&mock, &path, 1).await?[0].body["commonLabels"], found["labels"]);

    let window = json!({"resource_ids": ["service:cart"], "ends_at": FAR_FUTURE});
    node.shop.put_maintenance("work", &window).await?.success()?;
    assert_eq!(preview(&node.shop, &draft).await?["muted"], "the resource is in maintenance");
    Ok(())
}

#[tokio::test]
async fn an_alert_that_fires_now_inhibits_only_previews_without_a_time() -> Result<()> {
    let mock = ok_receiver()?;
    let node = start(&mock).await?;
    let mut slow = json!({"labels": {"alertname": "Slow"}});
    let path = format!("/{}", preview(&node.shop, &slow).await?["notified"][0].as_str().unwrap());
    post(&node.shop, &[json!({"alertname": "Blackout", "severity": "critical"})], true).await?;
    calls(&mock, &path, 1).await?;
    let found = preview(&node.shop, &slow).await?;
    assert!(found["not_notified"].to_string().contains("inhibited by Blackout"), "{found}");
    slow["at"] = json!("2024-01-02T12:00:00Z");
    assert_eq!(preview(&node.shop, &slow).await?["notified"], json!(["ann"]));
    Ok(())
}

#[tokio::test]
async fn a_team_gets_no_details_of_other_receivers_and_silences() -> Result<()> {
    let mock = ok_receiver()?;
    let node = start(&mock).await?;
    let warning = json!({"resource": {"type": "HOST", "name": "web"}, "health_status": "WARNING", "at": "2024-01-09T12:00:00Z"});
    let found = preview(&node.shop, &warning).await?;
    assert_eq!(found["notified"], json!(["bob"]));
    assert_eq!(found["hidden_receivers"], 1);
    assert!(!found.to_string().contains("ops"), "{found}");

    let matchers = json!([{"name": "alertname", "value": "Loud", "isRegex": false}]);
    let silence = json!({"matchers": matchers, "endsAt": FAR_FUTURE, "createdBy": "admin", "comment": "merger"});
    send_json(&node.admin, Method::POST, "/api/v2/silences", &silence).await?.success()?;
    let loud = json!({"labels": {"alertname": "Loud", "team": "shop"}});
    assert!(preview(&node.admin, &loud).await?["muted"].to_string().contains("merger"));
    let found = preview(&node.shop, &loud).await?.to_string();
    assert!(found.contains("a silence outside your scope") && !found.contains("merger"), "{found}");
    Ok(())
}

#[tokio::test]
async fn invalid_items_and_those_of_other_teams_are_rejected() -> Result<()> {
    let node = TeamNode::start(&json!({})).await?;
    for (items, pointer) in [
        (json!([]), "/items"),
        (json!(vec![json!({"labels": {}}); 201]), "/items"),
        (json!([{}]), "/items/0/labels"),
        (json!([{"labels": {}, "at": "soon"}]), "/items/0/at"),
        (json!([{"labels": {}}, {"labels": {"team": "bank"}}]), "/items/1/labels"),
        (json!([{"resource": {"type": "HOTS", "name": "a"}}]), "/items/0/resource/type"),
        (
            json!([{"resource": {"type": "HOST", "name": "a", "labels": {"team": "bank"}}}]),
            "/items/0/resource/labels",
        ),
    ] {
        let response = send_json(&node.shop, Method::POST, PATH, &json!({"items": items})).await?;
        assert_eq!(response.status, 400, "{pointer}");
        assert_eq!(response.json()["errors"][0]["pointer"], pointer);
    }
    Ok(())
}
