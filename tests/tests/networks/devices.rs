//! The life cycle of SNMP devices: silence, restarts of the monitor, discovery, and the places where a source runs.

use std::{fs, net::SocketAddr, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Agent, Cluster, Config, Node, agent, eventually,
    history::Api,
    namespace::isolated,
    snmp::{COMMUNITY, Switch},
};
use serde_json::{Value, json};
use tokio::{net::UdpSocket, time::sleep};

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// Declares the source `lab`, with its own `keys` and the resource keys in `source`.
fn config(mut keys: Value, mut source: Value) -> Config {
    keys["name"] = json!("lab");
    if keys["community_file"].is_null() {
        keys["community_file"] = json!("community");
    }
    if source["interval"].is_null() {
        source["interval"] = json!("1s");
    }
    source["snmp"] = keys;
    Config::new().shards(2).extra(&format!("sources: [{source}]\n"))
}

fn prepare(config: &Config) -> Result<Node> {
    let node = Node::prepare(config)?;
    // Editors leave such endings.
    fs::write(node.dir().join("community"), format!("{COMMUNITY} \r\n\r\n"))?;
    Ok(node)
}

/// Waits until a resource has this status and contains the text, and returns it.
async fn expect(node: &Node, id: &str, status: &str, text: &str) -> Result<Value> {
    let client = node.client();
    eventually(&format!("{id} is {status} with {text:?}"), WAIT_TIMEOUT, async || {
        let row = client.resource(id).await?;
        ensure!(row["health_status"] == status && row.to_string().contains(text), "{row}");
        Ok(row)
    })
    .await
}

async fn expect_removed(node: &Node, id: &str) -> Result<()> {
    let (client, path) = (node.client(), format!("/api/v1/infrastructure/resources/{id}"));
    eventually(&format!("{id} is removed"), WAIT_TIMEOUT, async || {
        ensure!(client.get(&path).await?.status == 404);
        Ok(())
    })
    .await
}

fn ids(target: &str) -> [String; 2] {
    [format!("device:lab:{target}"), format!("port:lab:{target}:eth1")]
}

/// Passes requests to a device, and delays each by half a second.
async fn relay_slowly(front: UdpSocket, device: SocketAddr) -> Result<()> {
    let (back, mut buffer) = (UdpSocket::bind("127.0.0.1:0").await?, vec![0; 8_192]);
    back.connect(device).await?;
    loop {
        let (length, sender) = front.recv_from(&mut buffer).await?;
        sleep(Duration::from_millis(500)).await;
        back.send(&buffer[..length]).await?;
        let length = back.recv(&mut buffer).await?;
        front.send_to(&buffer[..length], sender).await?;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_device_and_a_slow_one_delay_no_other() -> Result<()> {
    let switch = Switch::start("127.0.0.1:0", "access", 2).await?;
    // A walk through the relay takes longer than a poll may.
    let slow = Switch::start("127.0.0.1:0", "slow", 1_000).await?;
    let (silent, front) =
        (UdpSocket::bind("127.0.0.1:0").await?, UdpSocket::bind("127.0.0.1:0").await?);
    let targets =
        [silent.local_addr()?.to_string(), switch.target(), front.local_addr()?.to_string()];
    tokio::spawn(relay_slowly(front, slow.device.address()));
    let mut node = prepare(&config(json!({"targets": targets}), json!({})))?;
    node.launch().await?;
    let [device, port] = ids(&switch.target());
    let row = expect(&node, &device, "HEALTHY", r#""ports_up":2"#).await?;
    ensure!(row["name"] == "access" && row["resource_type"] == "NETWORK_DEVICE", "{row}");
    expect(&node, &port, "HEALTHY", "utilization_in_percent").await?;
    expect(&node, &ids(&targets[0])[0], "UNKNOWN", "check the community").await?;
    switch.set_up(1, false)?;
    expect(&node, &port, "WARNING", "the link is down").await?;
    // The slow device is being polled, but has no complete walk yet.
    let ports = node.client().list("resource_type=NETWORK_INTERFACE").await?;
    ensure!(ports.len() <= 2 && slow.device.requests() > 0, "{} ports", ports.len());
    let api = Api::at(&node.address());
    for query in [
        format!(r#"ifHCInOctets{{job="snmp",instance="{}",ifName="eth1"}}"#, targets[1]),
        format!(r#"snmp_scrape_duration_seconds{{instance="{}"}}"#, targets[1]),
        format!(r#"up{{job="snmp",instance="{}"}} == 0"#, targets[0]),
    ] {
        eventually(&query, WAIT_TIMEOUT, async || api.value(&query).await.map(drop)).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs network namespaces; run `make test-integration AREA=networks`"]
async fn integration_networks_a_device_is_critical_only_if_ping_fails_too() -> Result<()> {
    isolated(async |network| {
        let switch = Switch::start("127.0.0.1:161", "access", 2).await?;
        let ignore_pings =
            |flag| network.run(&format!("echo {flag} >/proc/sys/net/ipv4/icmp_echo_ignore_all"));
        let mut node = prepare(&config(json!({"targets": ["127.0.0.1"]}), json!({})))?;
        ignore_pings(1)?;
        node.launch().await?;
        let [device, port] = ids("127.0.0.1");
        expect(&node, &device, "HEALTHY", "2 of 2 ports").await?;
        expect(&node, &port, "HEALTHY", "eth1").await?;
        switch.device.set_silent(true);
        expect(&node, &device, "CRITICAL", "neither to SNMP nor to ping").await?;
        let row = expect(&node, &port, "UNKNOWN", "its device cannot be read").await?;
        ensure!(row["suppressed_by"]["resource_id"] == *device, "{row}");
        ignore_pings(0)?;
        expect(&node, &device, "UNKNOWN", "responds to ping but not to SNMP").await?;
        switch.device.set_silent(false);
        expect(&node, &port, "HEALTHY", "eth1").await.map(drop)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_with_5000_ports_is_monitored_through_an_agent() -> Result<()> {
    const PORTS: u16 = 5_000;
    let (switch, secrets) =
        (Switch::start("127.0.0.1:0", "chassis", PORTS).await?, tempfile::tempdir()?);
    let file = secrets.path().join("community");
    fs::write(&file, COMMUNITY)?;
    let keys = json!({"targets": [switch.target()], "community_file": file});
    let source = json!({"probe_agent": "web1", "interval": "1h", "timeout": "30s"});
    let node = Node::start(&config(keys, source)).await?;
    let mut agent = Agent::prepare("web1", &agent::url(&node), &agent::token(&node, &[])?)?;
    agent.configure(&format!("allow: {}\n", json!({"files": [file]})))?;
    agent.start()?;
    let (client, api) = (node.client(), Api::at(&node.address()));
    eventually("the device and all ports are resources with series", 5 * WAIT_TIMEOUT, async || {
        let sources = client.get("/api/v1/infrastructure/sources").await?.json();
        ensure!(sources[0]["resources"]["HEALTHY"] == PORTS + 1, "{sources}");
        let series = api.value("count(last_over_time(ifHCInOctets[1h]))").await?;
        ensure!(series as u16 == PORTS, "{series} series");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_discovered_device_outlasts_silence_and_a_restart_until_it_is_excluded() -> Result<()> {
    let switch = Switch::start("127.0.0.1:0", "access", 2).await?;
    let mut keys = json!({"discover": ["127.0.0.1/32"], "port": switch.device.address().port()});
    keys["discover_interval"] = json!("1s");
    let mut node = prepare(&config(keys.clone(), json!({})))?;
    node.launch().await?;
    let [device, port] = ids("127.0.0.1");
    expect(&node, &device, "HEALTHY", "access").await?;
    expect(&node, &port, "HEALTHY", "eth1").await?;
    node.kill()?;
    switch.device.set_silent(true);
    node.launch().await?;
    let row = expect(&node, &device, "UNKNOWN", "not to SNMP").await?;
    ensure!(row["name"] == "access", "{row}");
    let row = expect(&node, &port, "UNKNOWN", "its device cannot be read").await?;
    ensure!(row["suppressed_by"].to_string().contains(&device), "{row}");
    node.kill()?;
    keys["exclude"] = json!(["127.0.0.1"]);
    node.configure(&config(keys, json!({})))?;
    node.launch().await?;
    expect_removed(&node, &device).await?;
    expect_removed(&node, &port).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_obeys_its_allow_list_and_retains_ports_across_its_restart() -> Result<()> {
    let (switch, secrets) =
        (Switch::start("127.0.0.1:0", "branch", 2).await?, tempfile::tempdir()?);
    let file = secrets.path().join("community");
    fs::write(&file, COMMUNITY)?;
    let keys = json!({"targets": [switch.target()], "community_file": file});
    let node = Node::start(&config(keys, json!({"probe_agent": "web1"}))).await?;
    let mut agent = Agent::prepare("web1", &agent::url(&node), &agent::token(&node, &[])?)?;
    agent.start()?;
    expect(&node, "source:lab", "UNKNOWN", "allow: { files: [").await?;
    agent.stop().await?;
    ensure!(switch.device.requests() == 0);
    agent.configure(&format!("allow: {}\n", json!({"files": [file]})))?;
    agent.start()?;
    let [_, port] = ids(&switch.target());
    let before = expect(&node, &port, "HEALTHY", "NETWORK_INTERFACE").await?;
    agent.stop().await?;
    switch.device.set_silent(true);
    agent.start()?;
    let after = expect(&node, &port, "UNKNOWN", "its device cannot be read").await?;
    ensure!(before["incarnation"].is_string() && before["incarnation"] == after["incarnation"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_counts_the_resources_and_fails_if_no_device_responds() -> Result<()> {
    let switch = Switch::start("127.0.0.1:0", "access", 2).await?;
    let keys = json!({"name": "lab", "targets": [switch.target()], "community_file": "community"});
    let dry_run = |timeout: &str| {
        let source = json!({"snmp": keys, "timeout": timeout});
        let node = prepare(&Config::new().extra(&format!("sources: [{source}]\n")))?;
        let file = node.config_file().display().to_string();
        tokio::task::block_in_place(|| {
            node.cli(&["sources", "--dry-run", "--config", &file, "-o", "json"])
        })
    };
    let output = dry_run("30s")?;
    let sources: Value = serde_json::from_slice(&output.stdout)?;
    ensure!(output.status.success() && sources[0]["resources"]["HEALTHY"] == 3, "{output:?}");
    switch.device.set_silent(true);
    let output = dry_run("1s")?;
    let names_cause = String::from_utf8_lossy(&output.stdout).contains("check the community");
    ensure!(output.status.code() == Some(1) && names_cause, "{output:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_with_a_probe_region_polls_from_there_and_fails_over() -> Result<()> {
    let switch = Switch::start("127.0.0.1:0", "remote", 1).await?;
    let secrets = json!({"snmp": {"file": "community", "origins": [switch.target()]}});
    let extra = format!("secrets: {secrets}\ntargets: {{ allow: [127.0.0.1/32] }}");
    let config = Config::new().shards(4).extra(&extra);
    let mut cluster = Cluster::prepare(3, &config)?;
    for (n, name) in [(1, "n2"), (2, "n3")] {
        let member = config.clone().region("us-1").member(cluster.membership(n, name));
        cluster.nodes[n].configure(&member)?;
    }
    // Only the nodes in the region have the right community.
    for (node, community) in cluster.nodes.iter_mut().zip(["wrong", COMMUNITY, COMMUNITY]) {
        fs::write(node.dir().join("community"), community)?;
        node.start_process()?;
    }
    cluster.bootstrap().await?;
    cluster.formed().await?;
    // Enough sources that some have a leader outside the region.
    let (node, names) = (&cluster.nodes[0], ["a", "b", "c", "d", "e"]);
    for name in names {
        let check = json!({"snmp": {"targets": [switch.target()], "community_secret": "snmp"}});
        let source = json!({"type": "SERVICE", "name": name, "interval": "1s", "probe_region": "us-1", "check": check});
        let id = format!("source:{name}");
        node.client().put_until_acknowledged(&id, &source, &id, WAIT_TIMEOUT).await?;
    }
    let port = |name| format!("port:{name}:{}:eth1", switch.target());
    for name in names {
        expect(node, &port(name), "HEALTHY", r#""seen_up":"true""#).await?;
    }
    // The node that takes over has never seen the port up.
    cluster.nodes[2].kill()?;
    switch.set_up(1, false)?;
    for name in names {
        expect(&cluster.nodes[0], &port(name), "WARNING", "the link is down").await?;
    }
    Ok(())
}
