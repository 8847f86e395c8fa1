//! The names, targets and rules that responses and notifications add to ids.

use anyhow::{Result, ensure};
use bellwether_tests::{Client, Config, Method, Node, eventually};
use serde_json::{Value, json};

use crate::support::*;

async fn get(client: &Client, path: &str) -> Result<Value> {
    Ok(client.get(&format!("/api/v1/{path}")).await?.success()?.json())
}

async fn declare(client: &Client, id: &str, name: &str, team: &str) -> Result<()> {
    let declaration = json!({"type": "SERVICE", "name": name, "labels": {"team": team}, "failures": 1, "check": {"push": {"ttl": "1d"}}});
    client.put(id, &declaration, id).await?.success().map(drop)
}

#[tokio::test]
async fn a_team_reads_the_names_of_its_own_resources_and_of_no_others() -> Result<()> {
    let mock = ok_receiver()?;
    let mut chat = webhook("chat", &mock);
    chat["scope"] = json!("team=shop");
    let node = TeamNode::start(&json!({"receivers": [chat]})).await?;
    declare(&node.admin, "service:a", "Büro Köln", "shop").await?;
    declare(&node.admin, "service:b", "=Till, \"old\"", "shop").await?;
    declare(&node.admin, "service:c", "Vault", "bank").await?;
    let failure = json!({"outcome": "critical", "message": "lost service:b and service:c; run `ping service:b`"});
    node.admin.observe("service:a", &failure).await?.success()?;

    let reason = "lost =Till, \"old\" and a resource outside your scope; run `ping service:b`";
    let page = calls(&mock, "/chat", 1).await?.remove(0).body;
    assert_eq!(page["commonAnnotations"]["summary"], format!("Büro Köln is CRITICAL: {reason}"));
    assert!(
        !page["commonLabels"].to_string().contains("Köln"),
        "a name must not change the fingerprint"
    );
    assert_eq!(get(&node.shop, "dashboard/situation").await?["causes"][0]["reason"], reason);

    let window =
        json!({"resource_ids": ["service:a", "service:c"], "ends_at": "2100-01-01T00:00:00Z"});
    node.admin.put_maintenance("work", &window).await?.success()?;
    for path in [
        "incidents/1",
        "incidents/statistics",
        "dashboard/situation",
        "uptime/summary",
        "infrastructure/maintenance/work",
        "analysis/causes?incident=1",
    ] {
        let found = get(&node.shop, path).await?;
        assert_eq!(found["names"]["service:a"], "Büro Köln", "{path}: {found}");
        assert!(!found.to_string().contains("Vault"), "{path}: {found}");
    }
    for (path, expected) in [
        ("incidents/1/report", "**Cause:** Büro Köln"),
        ("uptime/report", "<td>Büro Köln</td>"),
        ("uptime/report?format=csv&columns=name,resource_id", "\r\nBüro Köln,service:a\r\n"),
        ("uptime/report?format=csv&columns=nmae", "expected a comma-separated list"),
        ("uptime/report?format=csv", r#","'=Till, ""old""""#),
    ] {
        let report = node.shop.get(&format!("/api/v1/{path}")).await?.text;
        assert!(report.contains(expected), "{report}");
    }
    Ok(())
}

#[tokio::test]
async fn lists_have_targets_without_credentials_and_a_declaration_names_its_file() -> Result<()> {
    let mock = ok_receiver()?;
    let url = format!("{}/?token=k3y", mock.url);
    let config = Config::new()
        .shards(1)
        .resource(json!({"type": "ENDPOINT", "name": "a", "url": url}))
        .resource(json!({"type": "ENDPOINT", "name": "b", "check": {"http_steps": {"steps": [{"url": url}]}}}));
    let node = Node::start(&config).await?;
    let client = node.client();
    declare(&client, "service:c", "c", "shop").await?;

    let target = url.replace("k3y", "***");
    let expected = json!([
        {"resource_id": "endpoint:a", "check_kind": "http", "target": target},
        {"resource_id": "endpoint:b", "check_kind": "http_steps", "target": target},
        {"resource_id": "service:c", "check_kind": "push"},
    ]);
    assert_eq!(get(&client, "infrastructure/resources?fields=target,check_kind").await?, expected);
    let of_file = get(&client, "infrastructure/resources/endpoint:a/declaration").await?;
    assert!(of_file["file"].as_str().unwrap().ends_with(".yaml"), "{of_file}");
    let of_api = get(&client, "infrastructure/resources/service:c/declaration").await?;
    assert_eq!(of_api["file"], Value::Null);
    Ok(())
}

#[tokio::test]
async fn an_incident_has_the_rule_that_fired_among_several_of_its_name() -> Result<()> {
    let rule = |expr: &str, severity: &str| json!({"alert": "Big", "expr": expr, "labels": {"team": "shop", "severity": severity}});
    let group = json!({"interval": "1s", "rules": [rule("vector(5) > 9", "critical"), rule("vector(5) > 3", "warning")]});
    let node = TeamNode::start(&json!({})).await?;
    send_json(&node.admin, Method::PUT, "/api/v1/rule-groups/shared", &group).await?.success()?;
    let incident =
        eventually("the rule fires", WAIT_TIMEOUT, async || get(&node.admin, "incidents/1").await)
            .await?;
    let mut expected = json!({"group": "shared", "name": "Big", "expr": "vector(5) > 3", "for_seconds": 0,
        "labels": {"team": "shop", "severity": "warning"}, "scope": null});
    assert_eq!(incident["rule"], expected);
    expected["group"] = Value::Null;
    assert_eq!(get(&node.shop, "incidents/1").await?["rule"], expected);

    node.admin.send(Method::DELETE, "/api/v1/rule-groups/shared", &[], None).await?.success()?;
    ensure!(get(&node.admin, "incidents/1").await?["rule"].is_null());
    Ok(())
}
