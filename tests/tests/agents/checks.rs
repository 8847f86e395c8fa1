//! The agent's process: its checks, its own file, its clock, and its ways to the cluster.

use std::{
    fs,
    io::Write,
    net::{Ipv4Addr, SocketAddr},
    os::unix::net::UnixListener,
    sync::Arc,
};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Agent, Cluster, Config, Node,
    agent::{token, url},
    eventually, faketime,
    history::Api,
    targets::{Protocol, Targets},
};
use parking_lot::Mutex;
use rustix::process::Signal;
use serde_json::json;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

use crate::simulated::{WAIT_TIMEOUT, declare, shows, watch_closely};

fn config() -> Config {
    Config::new().shards(2)
}

fn prepare(node: &Node) -> Result<Agent> {
    Agent::prepare("web1", &url(node), &token(node, &[])?)
}

fn reload(agent: &mut Agent, yaml: &str) -> Result<()> {
    agent.configure(yaml)?;
    agent.process()?.signal(Signal::HUP)
}

/// Declares `service:till`, which the agent checks, and waits until it is healthy.
async fn assign(node: &Node) -> Result<Targets> {
    let (client, targets) = (node.client(), Targets::start(Protocol::Http, 2).await?);
    let till = json!({"probe_agent": "web1", "check": targets.check(0), "failures": 1});
    declare(&client, "service:till", till).await?;
    shows(&client, "service:till", "HEALTHY", "").await?;
    Ok(targets)
}

async fn more_probes(targets: &Targets, target: usize, count: usize) -> Result<()> {
    let probes = || targets.target(target).log().len();
    let wanted = probes() + count;
    eventually("the target is probed", WAIT_TIMEOUT, async || {
        ensure!(probes() >= wanted, "{} of {wanted} probes", probes());
        Ok(())
    })
    .await
}

#[tokio::test]
async fn an_agent_follows_its_assignments_also_after_a_restart_without_the_cluster() -> Result<()> {
    let mut node = Node::start(&config()).await?;
    let (client, mut agent) = (node.client(), prepare(&node)?);
    agent.start()?;
    let targets = assign(&node).await?;
    targets.target(0).set_up(false);
    shows(&client, "service:till", "CRITICAL", "503").await?;
    let moved = json!({"probe_agent": "web1", "check": targets.check(1)});
    declare(&client, "service:till", moved).await?;
    shows(&client, "service:till", "HEALTHY", "").await?;
    eventually("the assignment is on disk", WAIT_TIMEOUT, async || {
        let stored = fs::read_to_string(agent.data_dir().join("cache.json"))?;
        ensure!(stored.contains(&targets.url(1)), "{stored}");
        Ok(())
    })
    .await?;
    let old_probes = targets.target(0).log().len();

    node.kill()?;
    more_probes(&targets, 1, 2).await?;
    assert!(agent.stop().await?.success());
    agent.token = None;
    agent.start()?;
    more_probes(&targets, 1, 2).await?;
    assert_eq!(targets.target(0).log().len(), old_probes);

    targets.target(1).set_up(false);
    node.launch().await?;
    shows(&client, "service:till", "CRITICAL", "503").await.map(drop)
}

#[tokio::test]
async fn only_the_agents_current_file_allows_a_program_a_file_or_a_socket() -> Result<()> {
    let (targets, dir) = (Targets::start(Protocol::Http, 1).await?, tempfile::tempdir()?);
    let (file, socket) = (dir.path().join("shop.token"), dir.path().join("engine.sock"));
    let engine = UnixListener::bind(&socket)?;
    engine.set_nonblocking(true)?;
    let source = json!({"docker": {"name": "local", "socket": socket}, "probe_agent": "web1", "interval": "1s"});
    let node = Node::start(&config().extra(&format!("sources: [{source}]"))).await?;
    let (client, mut agent) = (node.client(), prepare(&node)?);
    fs::write(&file, "abc")?;
    let program = json!({"exec": {"command": "greet", "args": ["hello from the agent"]}});
    let http = json!({"http": {"url": targets.url(0), "bearer_token_file": file}});
    for (id, check) in [("service:program", program), ("service:file", http)] {
        declare(&client, id, json!({"probe_agent": "web1", "check": check})).await?;
    }
    let all_are_rejected = async || {
        shows(&client, "service:program", "UNKNOWN", "add `commands: {").await?;
        shows(&client, "service:file", "UNKNOWN", "add `allow: { files: [").await?;
        shows(&client, "source:local", "UNKNOWN", "add `allow: { sockets: [").await
    };
    agent.configure("{}")?;
    agent.start()?;
    all_are_rejected().await?;
    assert!(targets.target(0).log().is_empty() && engine.accept().is_err());

    let allow = json!({"files": [file], "sockets": [socket]});
    let own = json!({"commands": {"greet": {"path": "/bin/echo"}}, "allow": allow});
    reload(&mut agent, &own.to_string())?;
    shows(&client, "service:program", "HEALTHY", "hello from the agent").await?;
    shows(&client, "service:file", "HEALTHY", "").await?;
    eventually("the socket is used", WAIT_TIMEOUT, async || engine.accept()).await?;

    reload(&mut agent, "alow: {}")?;
    agent.logged("the previous settings remain").await?;
    agent.logged("alow").await?;
    more_probes(&targets, 0, 2).await?;
    reload(&mut agent, &format!("# A comment.\n{own}"))?;
    agent.logged("the configuration is unchanged").await?;

    reload(&mut agent, "{}")?;
    all_are_rejected().await.map(drop)
}

/// Serves as an HTTP proxy that leads only to `node` and requires the password of `edge:right`.
async fn serve_proxy(
    listener: TcpListener,
    node: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
) -> Result<()> {
    loop {
        let (mut stream, mut head) = (BufReader::new(listener.accept().await?.0), String::new());
        while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head).await.is_ok_and(|n| n > 0)
        {
        }
        requests.lock().extend(head.lines().next().map(str::to_owned));
        tokio::spawn(async move {
            if !head.contains("Basic ZWRnZTpyaWdodA==") {
                return stream
                    .write_all(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")
                    .await;
            }
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
            copy_bidirectional(&mut stream, &mut TcpStream::connect(node).await?).await.map(drop)
        });
    }
}

#[tokio::test]
async fn an_agent_connects_through_a_proxy_and_never_logs_its_password() -> Result<()> {
    let node = Node::start(&config()).await?;
    let (listener, requests) = (TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?, Arc::default());
    let proxy = listener.local_addr()?;
    tokio::spawn(serve_proxy(listener, node.address().parse()?, Arc::clone(&requests)));
    let mut agent = prepare(&node)?;
    agent.arguments = vec![format!("--proxy=http://edge:hunter2@{proxy}")];
    agent.start()?;
    agent.logged("407").await?;
    agent.kill()?;
    assert!(!agent.log().contains("hunter2") && !agent.log().contains("enrolled as"));

    agent.arguments = vec![format!("--proxy=http://edge:right@{proxy}")];
    agent.start()?;
    assign(&node).await?;
    let (requests, expected) = (requests.lock(), format!("CONNECT {} HTTP/1.1", node.address()));
    assert!(requests.len() >= 2 && requests.iter().all(|line| *line == expected), "{requests:?}");
    Ok(())
}

#[tokio::test]
async fn an_agent_fails_over_to_a_node_that_it_was_not_given() -> Result<()> {
    let mut cluster = Cluster::start(3, &config()).await?;
    let (client, mut agent) = (cluster.nodes[0].client(), prepare(&cluster.nodes[2])?);
    agent.start()?;
    let targets = assign(&cluster.nodes[0]).await?;
    cluster.nodes[2].kill()?;
    targets.target(0).set_up(false);
    shows(&client, "service:till", "CRITICAL", "503").await.map(drop)
}

#[tokio::test]
async fn a_wrong_clock_warns_and_does_not_shift_the_agents_series() -> Result<()> {
    let Some(library) = faketime::library() else {
        writeln!(std::io::stderr(), "skipped: agents::checks: libfaketime is not installed")?;
        return Ok(());
    };
    let node = Node::start(&config()).await?;
    let (client, mut agent) = (node.client(), prepare(&node)?);
    declare(&client, "host:web1", json!({"probe_agent": "web1", "check": {"host": {}}})).await?;
    watch_closely(&client, "web1").await?;
    agent.launcher.set("LD_PRELOAD", &library.display().to_string());
    agent.launcher.set("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    agent.launcher.set("FAKETIME", "+30d");
    agent.start()?;
    shows(&client, "agent:web1", "WARNING", " s ahead of the cluster's").await?;
    let api = Api::at(&node.address());
    let current = async || api.value(r#"node_memory_MemTotal_bytes{agent="web1"}"#).await;
    eventually("a current sample is stored", WAIT_TIMEOUT, current).await.map(drop)
}
