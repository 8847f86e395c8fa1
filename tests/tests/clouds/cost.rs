//! Bills, budgets and waste, queried on any node of a cluster.

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Client, Cluster, Config,
    clouds::{Cloud, World},
    eventually,
};
use model::cost::Day;
use serde_json::{Value, json};

use crate::fixture::{WAIT_TIMEOUT, clouds, source};

/// Waits until the cost of the last ten days matches `expected`: the key, currency and amount of each row.
async fn until_spent(client: &Client, query: &str, expected: &Value) -> Result<()> {
    eventually(query, WAIT_TIMEOUT, async || {
        let today: Day = serde_json::from_value(
            client.get("/api/v1/cost").await?.success()?.json()["to"].take(),
        )?;
        let response = client
            .get(&format!("/api/v1/cost?from={}&{query}", today.plus(-20)))
            .await?
            .success()?
            .json();
        let rows: Vec<Value> = response["rows"]
            .as_array()
            .context("no rows")?
            .iter()
            .map(|row| json!([row["key"], row["currency"], row["effective_cost"]]))
            .collect();
        ensure!(json!(rows) == *expected && response["provisional"] == true, "{response}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}

async fn until_row(client: &Client, id: &str, matches_row: impl Fn(&Value) -> bool) -> Result<()> {
    eventually(id, WAIT_TIMEOUT, async || {
        let row = client.resource(id).await?;
        ensure!(matches_row(&row), "{row}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}

/// Returns the index of the node that runs the AWS source.
async fn source_leader(client: &Client) -> Result<usize> {
    let shard = client.resource("source:aws").await?["shard"].as_u64().context("no shard")?;
    let status = bellwether_tests::cluster::status(client).await?;
    let mut nodes = status["nodes"].as_array().into_iter().flatten();
    let leader = nodes.find(|node| node["node_id"] == status["shards"][shard as usize]["leader"]);
    (0..3)
        .find(|n| leader.is_some_and(|node| node["name"] == bellwether_tests::cluster::name(*n)))
        .context("the shard has no leader")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_every_node_reports_costs_also_after_a_restated_bill_and_a_failover()
-> Result<()> {
    let Some((clouds, world)) = clouds().await? else { return Ok(()) };
    let mut cluster = Cluster::prepare(3, &Config::new().shards(2))?;
    for node in &mut cluster.nodes {
        clouds.environment().iter().for_each(|(name, value)| node.launcher().set(name, value));
        node.start_process()?;
    }
    cluster.bootstrap().await?;
    cluster.formed().await?;
    let (clients, budgets) = (
        cluster.clients(),
        json!([{"name": "shop", "amount": 200, "owner": "shop"}, {"name": "data", "amount": 5, "owner": "data"}]),
    );
    for (cloud, cost) in [
        (Cloud::Aws, json!({"export": World::AWS_BILL, "reread": "2s", "budgets": budgets})),
        (Cloud::Azure, json!({"export": World::AZURE_BILL})),
    ] {
        let (id, check) = (
            format!("source:{}", cloud.kind()),
            source(cloud, &json!({"cost": cost, "refresh": "5s"})),
        );
        clients[0]
            .put_until_acknowledged(
                &id,
                &json!({"type": "SERVICE", "name": cloud.kind(), "check": check}),
                &id,
                WAIT_TIMEOUT,
            )
            .await?;
    }
    let by_owner = json!([
        ["shop", "EUR", 30.0],
        [null, "EUR", 5.0],
        ["data", "USD", 90.0],
        ["shop", "USD", 40.0],
        [null, "USD", 15.0]
    ]);
    for client in &clients {
        until_spent(client, "by=owner", &by_owner).await?;
    }
    let spare = format!("volume:111111111111:{}", world.aws["spare"]);
    until_spent(
        &clients[1],
        "by=resource&owner=",
        &json!([["volume:5ab5c0de:shop:archive", "EUR", 5.0], [spare, "USD", 15.0]]),
    )
    .await?;
    until_row(&clients[0], &world.instance("web-1"), |row| {
        row["metrics"]["extra"]["cost_per_day:USD"] == 2.0
    })
    .await?;
    until_row(&clients[0], "budget:aws:shop", |row| row["health_status"] == "HEALTHY").await?;
    until_row(&clients[0], "budget:aws:data", |row| row["health_status"] == "CRITICAL").await?;
    eventually("the waste is listed", WAIT_TIMEOUT, async || {
        let response = clients[2].get("/api/v1/cost/waste").await?.success()?.json();
        let findings: Vec<_> = response["resources"]
            .as_array()
            .context("no resources")?
            .iter()
            .map(|one| (&one["name"], &one["finding"]))
            .collect();
        ensure!(
            json!(findings)
                == json!([
                    ["archive", "unattached"],
                    ["batch-1", "idle"],
                    [world.aws["spare"], "unattached"]
                ]),
            "{response}"
        );
        ensure!(response["cost_per_day"] == json!({"EUR": 0.5, "USD": 10.5}), "{response}");
        let path = "/api/v1/analysis/recommendations?kind=waste";
        let advice = clients[2].get(path).await?.success()?.json();
        let all = advice["recommendations"].as_array().into_iter().flatten();
        let saving: f64 = all.filter_map(|one| one["saving_per_month"]["USD"].as_f64()).sum();
        ensure!(advice["total"] == 3 && (saving - 315.0).abs() < 0.1, "{advice}");
        Ok::<_, anyhow::Error>(())
    })
    .await?;

    clouds.deliver_bill(&world, "restated", 2.0).await?;
    let (of_batch, doubled) = (
        format!("by=owner&resource={}", world.instance("batch-1")),
        json!([["data", "USD", 180.0]]),
    );
    until_spent(&clients[0], &of_batch, &doubled).await?;
    let leader =
        eventually("the source has a leader", WAIT_TIMEOUT, || source_leader(&clients[0])).await?;
    cluster.nodes[leader].kill()?;
    until_spent(&clients[(leader + 1) % 3], &of_batch, &doubled).await
}
