//! Behaviour that an orchestrator such as Kubernetes relies on when it restarts and replaces cluster nodes.

use std::{process::Output, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Cluster, Config,
    cluster::{self, status},
    eventually,
    targets::{Protocol, Targets},
};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

fn config() -> Config {
    Config::new().timing("1s", "500ms").shards(4)
}

fn stderr_of(run: &Output) -> String {
    String::from_utf8_lossy(&run.stderr).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_16_a_node_is_ready_once_it_has_what_was_committed_when_it_started() -> Result<()>
{
    const COUNT: usize = 1_000;
    let mut cluster = Cluster::start(3, &config()).await?;
    cluster.nodes[2].kill()?;
    let push = |n| json!({"type": "SERVICE", "name": n, "check": {"push": {"ttl": "1h"}}});
    let all: Vec<Value> = (0..COUNT).map(|n| push(n.to_string())).collect();
    let path = "/api/v1/infrastructure/resources";
    let client = cluster.nodes[0].client().with_timeout(WAIT_TIMEOUT);
    let body = Value::from(all).to_string();
    client.send(Method::PUT, path, &[], Some(body)).await?.success()?;
    cluster.nodes[2].launch().await?;
    let there = cluster.nodes[2].client().list("limit=5000&consistency=stale").await?;
    ensure!(there.len() == COUNT, "the node is ready with only {} resources", there.len());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_are_restarted_one_after_another() -> Result<()> {
    let mut cluster = Cluster::start(3, &config()).await?;
    let client = cluster.nodes[0].client();
    let given = cluster.nodes[1].cli(&["cluster", "turn"])?;
    ensure!(given.status.success() && stderr_of(&given).contains("n2 may be stopped"), "{given:?}");
    // Each node reads its local replica, which may lag slightly.
    let is_held = async |held: bool| {
        eventually("the status shows the restart lock's state", WAIT_TIMEOUT, async || {
            let turns = &status(&client).await?["turns"];
            ensure!(turns["node_id"].is_u64() == held, "{turns}");
            Ok(())
        })
        .await
    };
    is_held(true).await?;

    let next = |wait| ["cluster", "wait-to-restart", "n3", "--wait", wait];
    let waits = cluster.nodes[0].cli(&next("1s"))?;
    ensure!(waits.status.code() == Some(1), "{waits:?}");
    ensure!(stderr_of(&waits).contains("n2 has held the restart lock since"), "{waits:?}");
    cluster.nodes[1].terminate(WAIT_TIMEOUT).await?;
    let waits = cluster.nodes[0].cli(&next("1s"))?;
    ensure!(stderr_of(&waits).contains("and is down"), "{waits:?}");

    cluster.nodes[1].launch().await?;
    let given = cluster.nodes[0].cli(&next("1m"))?;
    ensure!(given.status.success(), "{given:?}");
    let released = cluster.nodes[0].cli(&["cluster", "turn", "n3", "--release"])?;
    ensure!(released.status.success(), "{released:?}");
    is_held(false).await?;

    // Without a quorum the lock is not awaited, because only restarts may restore the quorum.
    cluster.nodes[1].kill()?;
    cluster.nodes[2].kill()?;
    let last = cluster.nodes[0].cli(&["cluster", "turn", "--wait", "1m"])?;
    ensure!(last.status.success() && stderr_of(&last).contains("has no majority"), "{last:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_lost_its_disk_is_replaced() -> Result<()> {
    let mut cluster = Cluster::start(3, &config().replace_lost()).await?;
    let rejected = cluster.nodes[0].cli(&["cluster", "replace", "n3"])?;
    ensure!(rejected.status.code() == Some(1), "{rejected:?}");
    ensure!(stderr_of(&rejected).contains("still responds"), "{rejected:?}");

    for (node, id) in [(2, 4), (1, 5)] {
        let name = cluster::name(node);
        cluster.nodes[node].kill()?;
        std::fs::remove_dir_all(cluster.nodes[node].data_dir())?;
        if id == 5 {
            let replaced = cluster.nodes[0].cli(&["cluster", "replace", &name])?;
            ensure!(replaced.status.success(), "{replaced:?}");
        }
        cluster.nodes[node].launch().await?;
        cluster.formed().await?;
        let cluster_status = status(&cluster.nodes[0].client()).await?;
        let nodes = cluster_status["nodes"].as_array().context("no nodes")?;
        ensure!(nodes.iter().any(|n| n["name"] == *name && n["node_id"] == id), "{cluster_status}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_21_a_resource_is_checked_from_the_region_that_it_names() -> Result<()> {
    let mut cluster = Cluster::prepare(3, &config())?;
    let remote = config().region("us-1").member(cluster.membership(2, "n3"));
    cluster.nodes[2].configure(&remote)?;
    for node in &mut cluster.nodes {
        node.start_process()?;
    }
    cluster.bootstrap().await?;
    cluster.formed().await?;
    let target = Targets::start(Protocol::Http, 1).await?;
    let client = cluster.nodes[0].client();
    let from = |region| {
        json!({"type": "ENDPOINT", "name": "shop", "check": target.check(0), "probe_region": region,
            "stale_after": "3s"})
    };
    let rejected = client.put("shop", &from("moon"), "moon").await?;
    ensure!(rejected.status == StatusCode::UNPROCESSABLE_ENTITY, "{}", rejected.text);
    ensure!(rejected.text.contains("regions with nodes: eu-1, us-1"), "{}", rejected.text);

    let pinned = json!({"type": "HOST", "name": "n3", "check": {"host": {"node": "n3"}}});
    for unsaved in [from("us-1"), pinned] {
        eventually("another node tests an unsaved check", WAIT_TIMEOUT, async || {
            let body = Some(unsaved.to_string());
            let result = client.send(Method::POST, "/api/v1/checks/test", &[], body).await?;
            ensure!(result.json()["health_status"] == "HEALTHY", "{}", result.text);
            Ok(())
        })
        .await?;
    }

    let ids: Vec<String> = (0..8).map(|n| format!("shop:{n}")).collect();
    for id in &ids {
        client.put_until_acknowledged(id, &from("us-1"), id, WAIT_TIMEOUT).await?;
    }
    let declared = client.resource(&ids[0]).await?;
    ensure!(declared["region"].is_null(), "it has the region of the receiving node: {declared}");
    let all_are = async |status: &str, reason: &str| {
        eventually(
            "all resources have the health observed from their region",
            WAIT_TIMEOUT,
            async || {
                for id in &ids {
                    let row = client.resource(id).await?;
                    let is_match = row["health_status"] == status && row["probe_region"] == "us-1";
                    ensure!(is_match && row["reason"].to_string().contains(reason), "{row}");
                }
                Ok(())
            },
        )
        .await
    };
    all_are("HEALTHY", "").await?;
    cluster.nodes[2].kill()?;
    all_are("UNKNOWN", "no node of region us-1 is reachable").await
}
