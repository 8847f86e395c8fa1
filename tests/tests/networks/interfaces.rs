//! The ports of SNMP devices: their state across restarts and failovers, and their rates under real traffic.

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Agent, Cluster, Config, Node, agent, cluster,
    control::{note, skip},
    eventually,
    history::Api,
    namespace::isolated,
    snmp::{COMMUNITY, Snmpd, Switch, snmpd},
};
use serde_json::{Value, json};
use tokio::{net::UdpSocket, time::sleep};

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);
const FRAMES_PER_SEC: f64 = 1_000.0;
const FRAME_BYTES: usize = 1_000;
/// The Ethernet, IPv4 and UDP headers.
const HEADER_BYTES: usize = 14 + 20 + 8;
/// A source's rate is read once a second, and polled every 3 s, so these readings cover at least four polls.
const MIN_READINGS: usize = 11;
const MAX_READINGS: usize = 180;

async fn start_node(sources: &Value) -> Result<Node> {
    let mut node = Node::prepare(&Config::new().shards(2).extra(&format!("sources: {sources}\n")))?;
    let secrets = [
        ("community", COMMUNITY),
        ("auth", snmpd::AUTH_PASSWORD),
        ("privacy", snmpd::PRIVACY_PASSWORD),
    ];
    for (file, secret) in secrets {
        fs::write(node.dir().join(file), secret)?;
    }
    node.launch().await?;
    Ok(node)
}

/// Waits until a resource meets a condition.
async fn expect(node: &Node, id: &str, what: &str, holds: impl Fn(&Value) -> bool) -> Result<()> {
    let client = node.client();
    eventually(&format!("{id} {what}"), WAIT_TIMEOUT, async || {
        let row = client.resource(id).await?;
        ensure!(holds(&row), "{row}");
        Ok(())
    })
    .await
}

/// A switch whose port `eth1` is in use, `eth2` is unused, and `eth3` is an uplink.
struct Lab(Switch);

impl Lab {
    async fn start() -> Result<Self> {
        let switch = Switch::start("127.0.0.1:0", "access", 3).await?;
        switch.set_up(2, false)?;
        Ok(Self(switch))
    }

    /// Returns the declaration of a source with this key for its community.
    fn source(&self, key: &str, value: impl Into<Value>) -> Value {
        let (targets, ports) = ([self.0.target()], json!({"uplinks": ["eth3"]}));
        let keys = json!({"name": "lab", "targets": targets, "ports": ports, key: value.into()});
        json!({"snmp": keys, "interval": "1s"})
    }

    async fn expect(&self, node: &Node, port: &str, pointer: &str, value: &str) -> Result<()> {
        let id = format!("port:lab:{}:{port}", self.0.target());
        let holds = |row: &Value| row.pointer(pointer).is_some_and(|found| found == value);
        expect(node, &id, &format!("has {value} at {pointer}"), holds).await
    }

    async fn expect_seen_up(&self, node: &Node) -> Result<()> {
        self.expect(node, "eth1", "/labels/seen_up", "true").await?;
        self.expect(node, "eth3", "/labels/seen_up", "true").await
    }

    /// Unplugs `eth1`, and removes `eth3` from the table. New aliases mark the rows that reflect this, and a new port
    /// makes the source read them.
    fn fail(&self) -> Result<()> {
        self.0.set_up(1, false)?;
        self.0.device.remove("1.3.6.1.2.1.2.2.1.8.3")?;
        self.0.device.set(
            "1.3.6.1.2.1.31.1.1.1.18.1|4|new\n1.3.6.1.2.1.31.1.1.1.18.2|4|new
             1.3.6.1.2.1.2.2.1.8.4|2|1",
        )
    }

    async fn expect_faults(&self, node: &Node) -> Result<()> {
        for (port, status) in [("eth1", "WARNING"), ("eth2", "HEALTHY")] {
            self.expect(node, port, "/labels/alias", "new").await?;
            self.expect(node, port, "/health_status", status).await?;
        }
        self.expect(node, "eth3", "/health_status", "CRITICAL").await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_port_that_fails_during_a_restart_of_the_node_is_a_fault_until_it_is_shut() -> Result<()>
{
    let lab = Lab::start().await?;
    let mut node = start_node(&json!([lab.source("community_file", "community")])).await?;
    lab.expect_seen_up(&node).await?;
    node.kill()?;
    lab.fail()?;
    node.launch().await?;
    lab.expect_faults(&node).await?;
    // ifAdminStatus
    lab.0.device.set("1.3.6.1.2.1.2.2.1.7.1|2|2")?;
    lab.expect(&node, "eth1", "/health_status", "HEALTHY").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_port_that_fails_during_a_restart_of_its_agent_is_a_fault() -> Result<()> {
    let (lab, secrets) = (Lab::start().await?, tempfile::tempdir()?);
    let file = secrets.path().join("community");
    fs::write(&file, COMMUNITY)?;
    let mut source = lab.source("community_file", json!(file));
    source["probe_agent"] = json!("branch");
    let node = start_node(&json!([source])).await?;
    let mut agent = Agent::prepare("branch", &agent::url(&node), &agent::token(&node, &[])?)?;
    let allow = json!({"files": [file]});
    agent.configure(&format!("allow: {allow}\ntargets: {{ allow: [127.0.0.1/32] }}\n"))?;
    agent.start()?;
    lab.expect_seen_up(&node).await?;
    agent.kill()?;
    lab.fail()?;
    agent.start()?;
    lab.expect_faults(&node).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_port_that_fails_during_a_failover_is_a_fault() -> Result<()> {
    let lab = Lab::start().await?;
    let secrets = json!({"snmp": {"file": "community", "origins": [lab.0.target()]}});
    let extra = format!("secrets: {secrets}\ntargets: {{ allow: [127.0.0.1/32] }}");
    let mut cluster = Cluster::prepare(3, &Config::new().shards(1).extra(&extra))?;
    for node in &mut cluster.nodes {
        fs::write(node.dir().join("community"), COMMUNITY)?;
        node.start_process()?;
    }
    cluster.bootstrap().await?;
    cluster.formed().await?;
    let mut keys = lab.source("community_secret", "snmp")["snmp"].take();
    keys.as_object_mut().context("no keys")?.remove("name");
    let (id, check) = ("source:lab", json!({"snmp": keys}));
    let source = json!({"type": "SERVICE", "name": "lab", "interval": "1s", "check": check});
    cluster.nodes[0].client().put_until_acknowledged(id, &source, id, WAIT_TIMEOUT).await?;
    lab.expect_seen_up(&cluster.nodes[0]).await?;
    let leader = eventually("the shard has a leader", WAIT_TIMEOUT, async || {
        let status = cluster::status(&cluster.nodes[0].client()).await?;
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        let leader = nodes.find(|node| node["node_id"] == status["shards"][0]["leader"]);
        (0..3)
            .find(|n| leader.is_some_and(|node| node["name"] == cluster::name(*n)))
            .context("none")
    })
    .await?;
    // The next leader must not see the ports up.
    lab.0.device.set_silent(true);
    cluster.nodes[leader].kill()?;
    lab.fail()?;
    lab.0.device.set_silent(false);
    lab.expect_faults(&cluster.nodes[(leader + 1) % 3]).await
}

/// Sends frames until it fails. It catches up after a delay, so its mean rate does not depend on the machine's load.
async fn send_traffic(address: &str) -> Result<()> {
    let (socket, start) = (UdpSocket::bind("192.0.2.1:0").await?, Instant::now());
    let (mut ticks, mut sent) = (tokio::time::interval(Duration::from_millis(5)), 0.0);
    loop {
        ticks.tick().await;
        while sent < start.elapsed().as_secs_f64() * FRAMES_PER_SEC {
            socket.send_to(&[0; FRAME_BYTES - HEADER_BYTES], address).await?;
            sent += 1.0;
        }
    }
}

/// Compares the median of all readings with the traffic. snmpd's cache and a stalled machine distort single intervals
/// in both directions, so more readings bring the median of a right calculation closer, and never that of a wrong one.
async fn expect_rate(node: &Node, source: &str) -> Result<()> {
    let (sent, id) = (FRAMES_PER_SEC * FRAME_BYTES as f64, format!("port:{source}:192.0.2.2:eth0"));
    let (client, mut rates) = (node.client(), Vec::new());
    loop {
        let rate = eventually(&format!("{id} has a rate"), WAIT_TIMEOUT, async || {
            let row = client.resource(&id).await?;
            row["metrics"]["extra"]["network_in_bytes_per_sec"].as_f64().context(row)
        })
        .await?;
        rates.push(rate);
        rates.sort_by(f64::total_cmp);
        let (count, median) = (rates.len(), rates[rates.len() / 2]);
        let error = (median / sent - 1.0) * 100.0;
        if count >= MIN_READINGS && error.abs() <= 5.0 {
            let range = format!("{count} readings from {} to {}", rates[0], rates[count - 1]);
            note(&format!("{source}: sent {sent} B/s, median {median} ({error:+.1} %) of {range}"));
            break;
        }
        ensure!(count < MAX_READINGS, "{source}: sent {sent} B/s, but measured {rates:?}");
        sleep(Duration::from_secs(1)).await;
    }
    let api = Api::at(&node.address());
    let query = format!(r#"ifHCInOctets{{source="{source}",ifName="eth0"}} > {sent}"#);
    eventually(&query, WAIT_TIMEOUT, async || api.value(&query).await.map(drop)).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs snmpd; run `make test-integration AREA=networks`"]
async fn integration_networks_the_rate_from_snmpd_is_within_5_percent_of_the_traffic() -> Result<()>
{
    if let Err(reason) = Snmpd::available().await {
        skip("snmpd", &reason.to_string());
        return Ok(());
    }
    isolated(async |here| {
        let server = here.another().await?;
        here.link(("eth0", "192.0.2.1/24"), &server, ("eth0", "192.0.2.2/24"))?;
        let _snmpd = Snmpd::start(&server, "192.0.2.2:161", "").await?;
        let v2c = json!({"name": "v2c", "targets": ["192.0.2.2"], "community_file": "community"});
        let v3 = json!({
            "name": "v3", "targets": ["192.0.2.2"], "user": snmpd::USER,
            "auth_password_file": "auth", "privacy_password_file": "privacy",
        });
        // snmpd refreshes its counters every 3 s.
        let sources =
            [v2c, v3].map(|keys| json!({"snmp": keys, "interval": "3s", "timeout": "2s"}));
        let rates = async {
            let node = start_node(&json!(sources)).await?;
            tokio::try_join!(expect_rate(&node, "v2c"), expect_rate(&node, "v3"))
        };
        tokio::select! {
            result = send_traffic("192.0.2.2:9") => result.context("cannot send traffic"),
            result = rates => result.map(drop),
        }
    })
    .await
}
