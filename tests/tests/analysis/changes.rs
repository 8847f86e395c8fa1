//! Recorded changes, by REST and by command.

use anyhow::{Result, ensure};
use bellwether_tests::{
    Client, Cluster, Config, HttpResponse, Method, Node, cluster::leader_of_meta, eventually,
};
use serde_json::{Value, json};

use crate::support::{WAIT_TIMEOUT, cli, declare};

const PATH: &str = "/api/v1/changes";

async fn post(client: &Client, body: &Value) -> Result<HttpResponse> {
    client.send(Method::POST, PATH, &[], Some(body.to_string())).await
}

async fn roll_out(client: &Client, version: &str) -> Result<()> {
    let shop = json!({"type": "SERVICE", "name": "shop", "labels": {"version": version},
        "check": {"push": {"ttl": "1h"}}});
    client.put_until_acknowledged("service:shop", &shop, version, WAIT_TIMEOUT).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_and_a_rollout_count_once_although_the_leader_is_killed() -> Result<()> {
    let mut cluster = Cluster::start(3, &Config::new().shards(1)).await?;
    let leader = leader_of_meta(&cluster.nodes[0].client()).await?;
    let survivor = (leader + 1) % 3;
    let client = cluster.nodes[survivor].client();
    let create = ["change", "create", "Deploy shop", "--resource", "shop", "-o", "name"];
    roll_out(&client, "1").await?;
    let id = cli(&cluster.nodes[leader], &create)?;
    roll_out(&client, "2").await?;
    cluster.nodes[leader].kill()?;
    roll_out(&client, "3").await?;
    assert_eq!(cli(&cluster.nodes[survivor], &create)?, id);

    let expected = ["version changed from 2 to 3", "version changed from 1 to 2", "Deploy shop"];
    eventually("each change is listed once", WAIT_TIMEOUT, async || {
        let list = client.get(PATH).await?.success()?.json();
        let items = list["items"].as_array().into_iter().flatten();
        ensure!(items.filter_map(|one| one["title"].as_str()).eq(expected), "{list}");
        Ok(())
    })
    .await?;
    let node = &cluster.nodes[survivor];
    let causes = cli(node, &["causes", "--since", "1h", "--resource", "shop"])?;
    assert!(expected.iter().all(|title| causes.matches(title).count() == 1), "{causes}");

    let page = client.get(&format!("{PATH}?limit=2")).await?.json();
    let rest = client.get(&format!("{PATH}?continue={}", page["next"].as_str().unwrap())).await?;
    assert_eq!(rest.json()["items"][0]["id"], id.trim());
    cli(node, &["change", "delete", id.trim()])?;
    assert_eq!(cli(node, &["change", "list", "--since", "90d", "-o", "name"])?.lines().count(), 2);
    Ok(())
}

#[tokio::test]
async fn invalid_changes_are_rejected() -> Result<()> {
    let node = Node::start(&Config::new().shards(1)).await?;
    for (key, value, status) in [
        ("title", " ", 400),
        ("title", "two\nlines", 400),
        ("kind", "inventory", 400),
        ("selector", "team in (", 400),
        ("selector", "", 400),
        ("title", "Deploy\n", 201),
        ("url", "javascript:alert(1)", 400),
        ("at", "1999-01-01T00:00:00Z", 422),
        ("at", "9999-01-01T00:00:00Z", 422),
        ("resource_id", "nothing", 404),
        ("selector", "team=new", 201),
    ] {
        let mut body = json!({"title": "Deploy"});
        body[key] = value.into();
        assert_eq!(post(&node.client(), &body).await?.status, status, "{body}");
    }
    Ok(())
}

#[tokio::test]
async fn charts_and_timelines_accept_an_infrastructure_id() -> Result<()> {
    const LABELLED: &str = "7b0c2f0e-5d1a-4c57-9a43-0e6f1b2c3d4e";
    const DERIVED_FROM_HOST_B: &str = "5bb49990-c099-55dc-bb5f-a2a9eb589fe6";
    const UNKNOWN: &str = "00000000-0000-4000-8000-000000000000";
    let node = Node::start(&Config::new().shards(1)).await?;
    declare(&node, "host:a", json!({"infrastructure_id": LABELLED}), json!({})).await?;
    declare(&node, "host:b", json!({}), json!({})).await?;
    for (uuid, expected) in
        [(LABELLED, Some("host:a")), (DERIVED_FROM_HOST_B, Some("host:b")), (UNKNOWN, None)]
    {
        for route in [format!("dashboard/metrics/{uuid}"), format!("uptime/{uuid}/timeline")] {
            let found = node.client().get(&format!("/api/v1/{route}")).await?.json();
            assert_eq!(found["resource_id"].as_str(), expected, "{route}: {found}");
        }
    }

    let labels = json!({"infrastructure_id": LABELLED, "infrastructure_type": "dind"});
    declare(&node, "host:c", labels, json!({})).await?;
    let group = node.client().get(&format!("/api/v1/dashboard/metrics/{LABELLED}")).await?.json();
    assert_eq!(group["infrastructure_type"], "dind", "{group}");
    assert_eq!(group["members"][0]["resource_id"], "host:a");
    assert_eq!(group["members"][1]["resource_id"], "host:c");
    let overview = node.client().get("/api/v1/dashboard/overview").await?.json();
    assert_eq!(overview["by_infrastructure_type"], json!({"dind": 1}));
    Ok(())
}
