//! `log` checks on agents and nodes. `real.rs` has those with logrotate, journalctl and rsyslog.

mod real;

use std::{fs::File, io::Write, net::UdpSocket, path::Path};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Agent, Client, Cluster, Config, Method, Node,
    agent::{token, url},
    cluster, eventually,
    ports::free_port,
};
use serde_json::{Value, json};

use crate::simulated::{WAIT_TIMEOUT, declare, shows};

/// The address of syslog listeners. `free_port` holds the UDP port on 127.0.0.1 as its reservation.
const LISTENER: &str = "127.0.0.3";

fn append(path: &Path, text: &str) -> Result<()> {
    Ok(File::options().create(true).append(true).open(path)?.write_all(text.as_bytes())?)
}

/// Starts the agent `web1` of the team `shop`.
fn start_agent(node: &Node, allow: &Value) -> Result<Agent> {
    let mut agent = Agent::prepare("web1", &url(node), &token(node, &["-l", "team=shop"])?)?;
    agent.configure(&json!({ "allow": allow }).to_string())?;
    agent.start()?;
    Ok(agent)
}

fn on_agent(keys: &Value) -> Value {
    json!({"probe_agent": "web1", "labels": {"team": "shop"}, "check": {"log": keys}})
}

/// Waits until a check has counted at least this many matches, and returns their number.
async fn counted(client: &Client, id: &str, at_least: u64) -> Result<u64> {
    eventually(&format!("{id} has {at_least} matches"), WAIT_TIMEOUT, async || {
        let found = client.resource(id).await?;
        let count = found["metrics"]["extra"]["matches"].as_f64().context(found.to_string())?;
        ensure!(count as u64 >= at_least, "{found}");
        Ok(count as u64)
    })
    .await
}

#[tokio::test]
async fn a_team_reads_the_logs_of_its_agent_but_not_those_of_a_node_or_another_team() -> Result<()>
{
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("shop.log");
    append(&file, "")?;
    let config =
        Config::new().shards(1).extra(&format!("auth: {{}}\nallow: {{ files: [{file:?}] }}"));
    let node = Node::start(&config).await?;
    let team = node.client().with_token(&node.token(&[
        "--role",
        "operator",
        "-l",
        "team=shop",
        "t",
    ])?)?;
    let listen = format!("{LISTENER}:{}", free_port()?);
    let senders = json!(["127.0.0.0/24", {"from": "127.0.0.2", "selector": "team=bank"}]);
    let allow = json!({"files": [file], "syslog": {"listen": listen, "senders": senders}});
    let agent = start_agent(&node, &allow)?;
    agent.connected(&team).await?;

    let keys = json!({"files": [file], "match": "ERROR", "quote": true});
    let on_node =
        json!({"type": "SERVICE", "name": "a", "labels": {"team": "shop"}, "check": {"log": keys}});
    let tested =
        team.send(Method::POST, "/api/v1/checks/test", &[], Some(on_node.to_string())).await?;
    for response in [tested, team.put("service:a", &on_node, "a").await?] {
        ensure!(response.text.contains("may not read the logs of a node"), "{}", response.text);
    }

    let devices = json!({"syslog": ["127.0.0.0/24"], "match": "down", "quote": true});
    for (id, keys) in [("service:file", keys), ("service:devices", devices)] {
        declare(&team, id, on_agent(&keys)).await?;
        counted(&team, id, 0).await?;
    }
    append(&file, "ERROR password=hunter2\n")?;
    UdpSocket::bind("127.0.0.2:0")?.send_to(b"<11>vault down", &listen)?;
    UdpSocket::bind("127.0.0.1:0")?.send_to(b"<11>till down", &listen)?;
    shows(&team, "service:file", "CRITICAL", "ERROR password=***").await?;
    shows(&team, "service:devices", "CRITICAL", "127.0.0.1: till down").await?;
    assert_eq!(counted(&team, "service:devices", 1).await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs time for three failovers; run `make test-integration AREA=logs`"]
async fn integration_logs_of_a_node_count_once_whichever_node_leads_or_is_killed() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("shop.log");
    append(&file, "ERROR old\n")?;
    let keys = json!({"files": [file], "match": "ERROR", "node": cluster::name(1)});
    let resource =
        json!({"type": "SERVICE", "name": "a", "interval": "1s", "check": {"log": keys}});
    let mut cluster = Cluster::start(3, &Config::new().shards(1).resource(resource)).await?;
    counted(&cluster.nodes[0].client(), "service:a", 0).await?;
    for (node, expected) in cluster.nodes.iter_mut().zip([2, 4, 6]) {
        append(&file, "ERROR before\n")?;
        node.kill()?;
        append(&file, "ERROR during\n")?;
        node.launch().await?;
        assert_eq!(counted(&node.client(), "service:a", expected).await?, expected);
    }
    Ok(())
}
