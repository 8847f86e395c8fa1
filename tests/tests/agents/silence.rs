//! A silent agent is one notification, and a fault of a node is none.

use std::net::Ipv4Addr;

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Client, Cluster, Config, Node, Proxy,
    agent::{Agent, token, url},
    cluster, eventually,
    receiver::{Receiver, Reply},
    targets::{Protocol, Targets},
};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::simulated::{Identity, WAIT_TIMEOUT, declare, shows, watch_closely};

/// Waits until `count` more checks of the agent have been missed.
async fn more_misses(client: &Client, count: u64) -> Result<()> {
    let counted = async || {
        let coverage = client.coverage(Some("agent:web1")).await?;
        let reasons = coverage["missed"].as_object().with_context(|| coverage.to_string())?;
        Ok((reasons.values().filter_map(Value::as_u64).sum::<u64>(), coverage))
    };
    let (before, _) =
        eventually::<_, anyhow::Error, _, _>("coverage", WAIT_TIMEOUT, counted).await?;
    eventually(&format!("{count} more checks are missed"), WAIT_TIMEOUT, async || {
        let (now, coverage) = counted().await?;
        ensure!(now >= before + count, "{coverage}");
        Ok(())
    })
    .await
}

async fn assert_never_critical(client: &Client) -> Result<()> {
    let events = json!(client.events("agent:web1", 0).await?).to_string();
    ensure!(events.contains("HEALTHY") && !events.contains("CRITICAL"), "{events}");
    Ok(())
}

#[tokio::test]
async fn semantics_30_a_restart_of_the_node_pages_nobody_and_a_killed_agent_pages_once()
-> Result<()> {
    let to = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(200, ""))?;
    let routes = json!({
        "route": {"receiver": "team", "group_by": ["..."], "group_wait": "100ms", "group_interval": "1s"},
        "receivers": [{"name": "team", "webhook_configs": [{"url": format!("{}/team", to.url)}]}],
    });
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, routes.to_string())?;
    let alerts = format!("alerts: {}", json!({"alertmanager_config_file": file.path()}));
    let mut node = Node::start(&Config::new().shards(2).extra(&alerts)).await?;
    let (client, targets) = (node.client(), Targets::start(Protocol::Tcp, 1).await?);
    // This replaces the `host` check, whose result would depend on the machine.
    let remote = json!({"probe_agent": "web1", "check": targets.check(0), "failures": 100});
    declare(&client, "host:web1", remote).await?;
    let mut agent = Agent::prepare("web1", &url(&node), &token(&node, &[])?)?;
    agent.start()?;
    agent.logged("connected to").await?;
    watch_closely(&client, "web1").await?;
    agent.connected(&client).await?;
    shows(&client, "host:web1", "HEALTHY", "").await?;

    agent.process()?.signal(Signal::STOP)?;
    node.kill()?;
    node.launch().await?;
    shows(&client, "host:web1", "UNKNOWN", "agent web1 is not connected").await?;
    more_misses(&client, 2).await?;
    agent.process()?.signal(Signal::CONT)?;
    shows(&client, "host:web1", "HEALTHY", "").await?;
    assert_never_critical(&client).await?;

    agent.kill()?;
    shows(&client, "agent:web1", "CRITICAL", "silent since").await?;
    let host = shows(&client, "host:web1", "UNKNOWN", "\"suppressed_by\":{").await?;
    assert!(host["suppressed_by"].to_string().contains("agent:web1"), "{host}");
    let notified = async |last: &str| {
        eventually(&format!("the alert is {last}"), WAIT_TIMEOUT, async || {
            let calls = to.calls("/team").into_iter().map(|call| call.body);
            let line = |body: Value| json!([body["commonLabels"]["resource_id"], body["status"]]);
            let lines: Vec<_> = calls.map(line).collect();
            ensure!(lines.contains(&json!(["agent:web1", last])), "{lines:?}");
            Ok(json!(lines))
        })
        .await
    };
    notified("firing").await?;
    agent.start()?;
    let all = notified("resolved").await?;
    assert_eq!(all, json!([["agent:web1", "firing"], ["agent:web1", "resolved"]]));
    Ok(())
}

#[tokio::test]
async fn semantics_30_every_leader_reaches_an_agent_and_the_loss_of_its_node_is_not_its_fault()
-> Result<()> {
    let mut cluster = Cluster::start(3, &Config::new().shards(3)).await?;
    let (client, targets) = (cluster.nodes[0].client(), Targets::start(Protocol::Tcp, 1).await?);
    let identity = Identity::new(&cluster.nodes[0], "web1")?;
    let first = identity.connect(&cluster.nodes[2]).await?.respond();
    watch_closely(&client, "web1").await?;
    shows(&client, "agent:web1", "HEALTHY", "connected to n3").await?;
    let run_checks = async |description: &str| {
        let declaration =
            json!({"probe_agent": "web1", "check": targets.check(0), "description": description});
        let ids = (0..9).map(|n| format!("service:site{n}"));
        for id in ids.clone() {
            declare(&client, &id, declaration.clone()).await?;
        }
        for id in ids {
            shows(&client, &id, "HEALTHY", &format!("\"reason\":\"{description}\"")).await?;
        }
        anyhow::Ok(())
    };
    run_checks("first").await?;
    identity.with_instance(2).is_rejected(&cluster.nodes[1], "another machine").await?;
    shows(&client, "agent:web1", "WARNING", "clone").await?;

    cluster.nodes[2].kill()?;
    drop(first);
    more_misses(&client, 6).await?;
    let second = identity.connect(&cluster.nodes[1]).await?.respond();
    run_checks("second").await?;
    shows(&client, "agent:web1", "HEALTHY", "connected to n2").await?;
    assert_never_critical(&client).await?;

    drop(second);
    shows(&client, "agent:web1", "CRITICAL", "silent since").await.map(drop)
}

/// Starts three nodes behind proxies. Also returns their indexes, sorted by node id.
pub(crate) async fn cluster_with_proxies() -> Result<(Cluster, Vec<Proxy>, [usize; 3])> {
    let config = Config::new().shards(3);
    let (mut cluster, mut proxies) = (Cluster::prepare(3, &config)?, Vec::new());
    for peer in cluster.membership(0, "n1").peers {
        proxies.push(Proxy::start(peer).await?);
    }
    for (n, proxy) in proxies.iter().enumerate() {
        let mut member = cluster.membership(n, &cluster::name(n));
        member.peers = proxies.iter().map(Proxy::address).collect();
        let advertise = format!("advertise: \"{}\"", proxy.address());
        cluster.nodes[n].configure(&config.clone().member(member).listen(&advertise))?;
        cluster.nodes[n].start_process()?;
    }
    cluster.bootstrap().await?;
    cluster.formed().await?;
    let status = cluster::status(&cluster.nodes[0].client()).await?;
    let members = status["nodes"].as_array().context("no nodes")?;
    let mut order = [0, 1, 2];
    order.sort_by_key(|n| {
        members.iter().find(|node| node["name"] == cluster::name(*n))?["node_id"].as_u64()
    });
    Ok((cluster, proxies, order))
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_30_a_leader_without_a_link_to_the_node_of_an_agent_reaches_it_through_a_third()
-> Result<()> {
    let (cluster, proxies, [_, second, third]) = cluster_with_proxies().await?;
    let (client, targets) =
        (cluster.nodes[third].client(), Targets::start(Protocol::Tcp, 1).await?);
    // Every shard gets some of these, so the first node leads at least one.
    let ids: Vec<_> = (0..9).map(|n| format!("service:site{n}")).collect();
    let node = &cluster.nodes[second];
    let mut agent = Agent::prepare("web1", &url(node), &token(node, &[])?)?;
    agent.start()?;
    agent.logged("connected to").await?;
    watch_closely(&client, "web1").await?;
    for id in &ids {
        let declaration =
            json!({"probe_agent": "web1", "check": targets.check(0), "stale_after": "1h"});
        declare(&client, id, declaration).await?;
        shows(&client, id, "HEALTHY", "").await?;
    }

    // The node with the lower id opens a link, so this proxy carries only the link from the first node.
    proxies[second].stall();
    proxies[second].cut();
    // The backlog does not change `last_updated`. One result may have been in flight.
    for _ in 0..3 {
        let mut before = Vec::new();
        for id in ids.iter().map(String::as_str).chain(["agent:web1"]) {
            before.push((id, shows(&client, id, "HEALTHY", "").await?["last_updated"].clone()));
        }
        for (id, updated) in before {
            eventually(&format!("{id} is checked again"), WAIT_TIMEOUT, async || {
                let found = client.resource(id).await?;
                ensure!(found["last_updated"] != updated, "{found}");
                Ok(())
            })
            .await?;
        }
    }

    agent.kill()?;
    shows(&client, "agent:web1", "CRITICAL", "silent since").await.map(drop)
}
