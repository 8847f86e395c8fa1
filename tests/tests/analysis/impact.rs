//! The impact of an outage, by REST and by command.

use std::{net::TcpListener, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Agent, Client, Config, Node,
    agent::{token, url},
    eventually,
    history::now,
};
use model::WallTime;
use serde_json::{Value, json};

const PATH: &str = "/api/v1/analysis/impact";

fn resource(resource_type: &str, name: &str, more: &Value) -> Value {
    let mut all = json!({"type": resource_type, "name": name, "check": {"push": {"ttl": "1d"}}, "failures": 1});
    all.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    all
}

/// `shop` needs `db`, which runs on host `a`. `web` needs host `a` or `b`.
fn config() -> Config {
    let shop = json!({"team": "shop"});
    Config::new()
        .shards(2)
        .resource(resource("HOST", "a", &json!({"labels": {"zone": "z1", "team": "shop"}})))
        .resource(resource("HOST", "b", &json!({"labels": {"zone": "z2"}})))
        .resource(resource("DATABASE", "db", &json!({"depends_on": ["host:a"]})))
        .resource(resource(
            "SERVICE",
            "shop",
            &json!({"depends_on": ["database:db"], "labels": shop}),
        ))
        .resource(resource("SERVICE", "web", &json!({"depends_on_any": ["host:a", "host:b"]})))
}

/// Returns each affected resource as one line.
async fn affected(client: &Client, query: &str) -> Result<Vec<String>> {
    let impact = client.get(&format!("{PATH}?{query}")).await?.success()?.json();
    let line = |one: &Value| {
        ["resource_id", "effect", "reason"].map(|key| one[key].as_str().unwrap()).join(" ")
    };
    Ok(impact["affected"].as_array().unwrap().iter().map(line).collect())
}

#[tokio::test]
async fn an_outage_takes_dependents_down_and_redundancy_away() -> Result<()> {
    let node = Node::start(&config()).await?;
    let client = node.client();
    let expected = [
        "database:db down depends on host:a",
        "service:shop down depends on database:db",
        "service:web degraded loses host:a; 1 of 2 redundant parents left",
    ];
    for query in ["resource_id=host:a", "node=a", "zone=z1", "selector=zone%3Dz1"] {
        assert_eq!(affected(&client, query).await?, expected, "{query}");
    }
    let first = client.get(&format!("{PATH}?resource_id=host:a,host:b&limit=1")).await?.json();
    assert_eq!([&first["selected"], &first["down"], &first["degraded"]], [2, 3, 0]);
    assert_eq!(first["affected"].as_array().unwrap().len(), 1);

    client.observe("host:b", &json!({"outcome": "critical"})).await?.success()?;
    let last = "service:web down loses host:a; 0 of 2 redundant parents left (1 already down or in maintenance)".to_owned();
    assert!(affected(&client, "node=a").await?.contains(&last));
    for (query, status) in [
        ("", 422),
        ("node=db", 404),
        ("zone=z9", 404),
        ("resource_id=x", 404),
        ("resource_id=,", 400),
    ] {
        assert_eq!(client.get(&format!("{PATH}?{query}")).await?.status, status, "{query}");
    }
    Ok(())
}

#[tokio::test]
async fn losing_an_agents_host_stops_its_processes_and_blinds_its_other_checks() -> Result<()> {
    let target = TcpListener::bind("127.0.0.1:0")?;
    let by_agent = |check: Value| json!({"probe_agent": "edge", "check": check});
    let config = Config::new()
        .shards(2)
        .extra("auth: {}")
        .resource(resource("SERVICE", "local", &by_agent(json!({"process": {"name": "nginx"}}))))
        .resource(resource(
            "SERVICE",
            "remote",
            &by_agent(json!({"tcp": {"address": target.local_addr()?}})),
        ));
    let node = Node::start(&config).await?;
    let admin = node.client().with_token(&node.token(&["--role", "admin", "root"])?)?;
    let mut agent = Agent::prepare("edge", &url(&node), &token(&node, &[])?)?;
    agent.start()?;
    let expected = [
        "agent:edge down depends on host:edge",
        "service:local down depends on host:edge",
        "service:remote unmonitored is monitored through agent:edge",
    ];
    eventually("the agent has enrolled", Duration::from_secs(60), async || {
        let found = affected(&admin, "node=edge").await?;
        ensure!(found == expected, "{found:?}");
        Ok(())
    })
    .await?;
    let without_agent = affected(&admin, "resource_id=agent:edge").await?;
    assert!(
        without_agent.len() == 3 && without_agent.iter().all(|one| one.contains(" unmonitored ")),
        "{without_agent:?}"
    );
    Ok(())
}

#[tokio::test]
async fn a_token_with_a_selector_learns_no_ids_counts_or_health_of_other_resources() -> Result<()> {
    let node = Node::start(&config().extra("auth: {}")).await?;
    let team = node.token(&["--role", "viewer", "-l", "team=shop", "shop"])?;
    let team = node.client().with_token(&team)?;
    let own = json!({"resource_id": "service:shop", "resource_type": "SERVICE", "effect": "down",
        "reason": "depends on a resource outside your scope", "through": null});
    let expected = json!({"selected": 1, "selected_ids": ["host:a"], "down": 1, "degraded": 0, "unmonitored": 0, "affected": [own]});
    assert_eq!(team.get(&format!("{PATH}?selector=zone")).await?.json(), expected);
    for hidden in ["resource_id=database:db", "node=b", "zone=z2"] {
        assert_eq!(team.get(&format!("{PATH}?{hidden}")).await?.status, 404, "{hidden}");
    }
    assert_eq!(team.get("/api/v1/analysis/causes?incident=1").await?.status, 404);

    let admin = node.client().with_token(&node.token(&["--role", "admin", "root"])?)?;
    let more = json!({"depends_on_any": ["host:a", "host:b"], "labels": {"team": "shop"}});
    admin.put("service:cart", &resource("SERVICE", "cart", &more), "cart").await?.success()?;
    admin.observe("host:b", &json!({"outcome": "critical"})).await?.success()?;
    let cart = "service:cart degraded loses host:a; the state of its redundant parents outside your scope is not considered";
    assert_eq!(affected(&team, "node=a").await?[1..], [cart]);
    Ok(())
}

#[tokio::test]
async fn the_commands_show_the_impact_of_a_short_name() -> Result<()> {
    let node = Node::start(&config()).await?;
    let table = node.cli_via_socket(&["impact", "a"])?;
    assert!(
        table.starts_with("If host:a is down, 2 other resources are down, 1 degraded.\n"),
        "{table}"
    );
    let none = node.cli_via_socket(&["impact", "shop"])?;
    assert_eq!(none, "If service:shop is down, no other resource is known to be affected.\n");
    let added = node.cli(&["maintenance", "add", "work", "db", "--for", "1h", "-o", "name"])?;
    assert_eq!(
        (added.status.code(), String::from_utf8(added.stdout)?.as_str()),
        (Some(0), "work\n")
    );
    let note = "impact: if database:db is down, 1 other resource is down (service:shop)\n";
    assert_eq!(String::from_utf8(added.stderr)?, note);

    let plan = |name: &str, host: &str, hours: i64| {
        let start = WallTime(now() + hours * 3_600_000).to_string();
        let added =
            node.cli(&["maintenance", "add", name, host, "--start", &start, "--for", "2h"])?;
        anyhow::Ok(String::from_utf8(added.stderr)?)
    };
    plan("first", "a", 24)?;
    let (later, overlapping) = (plan("later", "b", 30)?, plan("overlapping", "b", 23)?);
    assert!(later.contains("1 other resource is degraded (service:web)"), "{later}");
    assert!(overlapping.contains("1 other resource is down (service:web)"), "{overlapping}");
    Ok(())
}
