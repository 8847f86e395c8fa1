//! The content of chat and PagerDuty notifications for resource outages.

use anyhow::{Result, ensure};
use bellwether_tests::{Client, Method, Node, receiver::Reply};
use serde_json::{Value, json};

use crate::support::*;

async fn declare(client: &Client, id: &str, check: Value) -> Result<()> {
    let declaration = json!({"resource_type": "SERVICE", "name": "Büro Köln", "labels": {"team": "shop"}, "check": check, "failures": 1, "successes": 1});
    let key = format!("{id}-{}", declaration.to_string().len());
    client.put_until_acknowledged(id, &declaration, &key, WAIT_TIMEOUT).await.map(drop)
}

#[tokio::test]
async fn chat_messages_name_the_resource_and_the_downtime_and_distinguish_removal_from_recovery()
-> Result<()> {
    let to = receiver(|call| Reply::of(if call.path == "/down" { 503 } else { 200 }, "ok"))?;
    let slack = json!([{"api_url": format!("{}/chat", to.url), "send_resolved": true}]);
    let files = Files::new(json!({"receivers": [{"name": "chat", "slack_configs": slack}]}))?;
    let node = Node::start(&files.config(json!({})).timing("1s", "1s")).await?;
    let (client, base) = (node.client(), format!("http://{}", node.address()));
    let message = async |number: usize| {
        let body = &calls(&to, "/chat", number).await?[number - 1].body["attachments"][0];
        anyhow::Ok(
            ["title", "text", "color", "title_link"]
                .map(|key| body[key].as_str().unwrap_or_default().to_owned()),
        )
    };
    let check = |path: &str| json!({"http": {"url": format!("{}/{path}", to.url)}});

    declare(&client, "service:shop", check("down")).await?;
    let [title, text, color, link] = message(1).await?;
    ensure!(
        title.starts_with("[FIRING:1] Büro Köln is CRITICAL: ") && color == "danger",
        "{title}"
    );
    assert_eq!(link, format!("{base}/ui/incidents/1"));
    let alerts = client.get("/api/v2/alerts").await?.json();
    for url in [&*link, alerts[0]["generatorURL"].as_str().unwrap_or_default()] {
        let page = client.get(url.trim_start_matches(&base)).await?.text;
        // The second case is the placeholder page of a binary built without Node.js.
        ensure!(page.contains("<html") || page.contains("without the web UI"), "{url}: {page}");
    }
    ensure!(title.contains("503") && !text.contains("CRITICAL"), "{title}\n{text}");
    for fact in [
        format!("Target: {}/down", to.url).as_str(),
        "Since: 2",
        "team=shop",
        &format!("Incident 1: {link}"),
    ] {
        ensure!(text.contains(fact), "{fact} is missing from {text}");
    }

    declare(&client, "service:shop", check("up")).await?;
    let [title, text, color, _] = message(2).await?;
    ensure!(
        title.starts_with("[RESOLVED] Büro Köln is back up after ") && color == "good",
        "{title}"
    );
    ensure!(!text.contains("CRITICAL"), "{text}");

    declare(&client, "service:old", check("down")).await?;
    message(3).await?;
    client
        .send(Method::DELETE, "/api/v1/infrastructure/resources/service:old", &[], None)
        .await?
        .success()?;
    let [title, _, color, _] = message(4).await?;
    ensure!(title.starts_with("[REMOVED] Büro Köln was removed") && color != "good", "{title}");
    Ok(())
}

#[tokio::test]
async fn pagerduty_gets_one_dedup_key_per_outage_and_resolves_after_the_receiver_is_removed()
-> Result<()> {
    let to = receiver(|_| Reply::of(202, r#"{"status": "success"}"#))?;
    let pagerduty = json!([{"url": format!("{}/events", to.url), "routing_key": "k".repeat(32)}]);
    let files =
        Files::new(json!({"receivers": [{"name": "pager", "pagerduty_configs": pagerduty}]}))?;
    let node = Node::start(&files.config(json!({}))).await?;
    let client = node.client();
    let resources = ["service:a", "service:b"];
    let report = async |outcome: &str| {
        for id in resources {
            client.observe(id, &json!({"outcome": outcome})).await?.success()?;
        }
        anyhow::Ok(())
    };
    for id in resources {
        declare(&client, id, json!({"push": {"ttl": "1h"}})).await?;
    }
    report("critical").await?;
    calls(&to, "/events", 2).await?;
    files.write(
        "routes.yml",
        "route: {receiver: nobody, group_interval: 1s}\nreceivers: [{name: nobody}]\n",
    )?;
    client.send(Method::POST, "/-/reload", &[], None).await?.success()?;
    report("ok").await?;
    let events = calls(&to, "/events", 4).await?;
    let keys = |action: &str| {
        let of_action = events.iter().filter(|call| call.body["event_action"] == action);
        of_action
            .map(|call| call.body["dedup_key"].to_string())
            .collect::<std::collections::BTreeSet<_>>()
    };
    assert_eq!((keys("trigger").len(), keys("resolve")), (2, keys("trigger")));
    Ok(())
}
