//! The dependencies that follow from LLDP: which resource pages when a link, a switch or both uplinks fail.

use std::{fs, net::Ipv4Addr, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node, eventually,
    namespace::{Namespace, isolated},
    receiver::{Receiver, Reply},
    snmp::{COMMUNITY, Switch},
};
use serde_json::{Value, json};

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);
const CORE: &str = "device:lan:192.0.2.1";
const FLOOR: &str = "device:lan:192.0.2.2";
const LAB: &str = "device:lan:192.0.2.3";
/// A row of `hrStorageTable`.
const FULL_DISK: &str = "1.3.6.1.2.1.25.2.3.1.2.1|6|1.3.6.1.2.1.25.2.1.4\n1.3.6.1.2.1.25.2.3.1.3.1|4|/
    1.3.6.1.2.1.25.2.3.1.4.1|2|4096\n1.3.6.1.2.1.25.2.3.1.5.1|2|1000000\n1.3.6.1.2.1.25.2.3.1.6.1|2|990000";

/// Makes the addresses 192.0.2.N respond, or drops their packets.
fn set_reachable(network: &Namespace, numbers: &[u8], is_reachable: bool) -> Result<()> {
    let verb = if is_reachable { "add" } else { "delete" };
    let route = |n| format!("ip route {verb} local 192.0.2.{n} dev lo src 192.0.2.100");
    numbers.iter().try_for_each(|n| network.run(&route(n)).map(drop))
}

/// Waits until exactly these resources are CRITICAL, each with the resource that suppresses it.
async fn expect_critical(node: &Node, expected: Value) -> Result<()> {
    let client = node.client();
    eventually(&format!("CRITICAL are {expected}"), WAIT_TIMEOUT, async || {
        let rows = client.list("health_status=CRITICAL").await?;
        let cause = |row: &Value| row["suppressed_by"]["resource_id"].clone();
        let found = rows.iter().map(|row| (row["resource_id"].as_str().unwrap_or(""), cause(row)));
        let found: Value = found.collect();
        ensure!(found == expected, "{found}");
        Ok(())
    })
    .await
}

async fn start_node(receiver: &Receiver) -> Result<Node> {
    let snmp = json!({"name": "lan", "targets": ["192.0.2.1", "192.0.2.2", "192.0.2.3"],
        "roots": ["core"], "community_file": "community"});
    let sources = json!([{"snmp": snmp, "interval": "1s", "timeout": "900ms"}]);
    let routes = json!({
        "route": {"receiver": "team", "group_by": ["..."], "group_wait": "100ms"},
        "receivers": [{"name": "team", "webhook_configs": [{"url": receiver.url}]}],
    });
    // `single` and `dual` are attached to `lab`, and `dual` also to `core`.
    let host = |name: &str, ports: &[&str]| json!({"type": "HOST", "name": name, "depends_on_any": ports, "check": {"push": {"ttl": "1h"}}});
    let config = Config::new()
        .shards(2)
        .resource(host("single", &["port:lan:192.0.2.3:eth3"]))
        .resource(host("dual", &["port:lan:192.0.2.3:eth2", "port:lan:192.0.2.1:eth3"]))
        .resource(host("web", &[CORE]))
        .extra(&format!("sources: {sources}\nalerts: {{ alertmanager_config_file: routes.yml }}"));
    let mut node = Node::prepare(&config)?;
    fs::write(node.dir().join("community"), COMMUNITY)?;
    fs::write(node.dir().join("routes.yml"), routes.to_string())?;
    node.launch().await?;
    Ok(node)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs network namespaces; run `make test-integration AREA=networks`"]
async fn integration_networks_a_link_a_switch_and_both_uplinks_are_one_page_each() -> Result<()> {
    isolated(async |network| {
        let nowhere = network.another().await?;
        network.link(("eth0", "192.0.2.100/24"), &nowhere, ("eth0", "192.0.2.101/24"))?;
        set_reachable(&network, &[1, 2, 3], true)?;
        let core = Switch::start("192.0.2.1:161", "core", 3).await?;
        let floor = Switch::start("192.0.2.2:161", "floor", 3).await?;
        let lab = Switch::start("192.0.2.3:161", "lab", 3).await?;
        core.connect(1, &floor, 1)?;
        core.connect(2, &floor, 2)?;
        floor.connect(3, &lab, 1)?;
        let receiver = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(200, ""))?;
        let mut node = start_node(&receiver).await?;
        let client = node.client();
        eventually("all links are discovered", WAIT_TIMEOUT, async || {
            let ports = client.list("resource_type=NETWORK_INTERFACE").await?;
            let linked = ports.iter().filter(|row| row["labels"]["neighbor_device"].is_string());
            let parents = client.resource(LAB).await?["depends_on_any"].clone();
            ensure!(linked.count() == 6 && parents == json!([FLOOR]), "{parents} {ports:?}");
            Ok(())
        })
        .await?;
        let page = String::from_utf8(node.cli(&["describe", LAB])?.stdout)?;
        ensure!(page.contains(&format!("source:lan, any of ({FLOOR})")), "{page}");

        let [first, second] = [1, 2].map(|n| format!("port:lan:192.0.2.1:eth{n}"));
        let (far_end, to_lab) = ("port:lan:192.0.2.2:eth1", "port:lan:192.0.2.2:eth3");
        core.set_up(1, false)?;
        floor.set_up(1, false)?;
        expect_critical(&node, json!({&first: null, far_end: first})).await?;

        set_reachable(&network, &[3], false)?;
        floor.set_up(3, false)?;
        expect_critical(&node, json!({&first: null, far_end: first, LAB: null, to_lab: LAB}))
            .await?;

        // The links are now known only from the labels of the ports.
        node.kill()?;
        set_reachable(&network, &[2], false)?;
        core.set_up(2, false)?;
        core.device.set(FULL_DISK)?;
        node.launch().await?;
        let mut outage =
            json!({CORE: null, FLOOR: null, LAB: FLOOR, &first: FLOOR, &second: FLOOR});
        expect_critical(&node, outage.clone()).await?;

        for host in ["host:single", "host:dual", "host:web"] {
            client.observe(host, &json!({"outcome": "critical"})).await?.success()?;
        }
        outage["host:single"] = json!("port:lan:192.0.2.3:eth3");
        outage["host:dual"] = Value::Null;
        // A switch with a full disk still forwards.
        outage["host:web"] = Value::Null;
        expect_critical(&node, outage).await?;
        eventually("the switch pages", WAIT_TIMEOUT, async || {
            let calls = receiver.calls("/").into_iter();
            let paged: Vec<_> =
                calls.map(|call| call.body["commonLabels"]["resource_id"].clone()).collect();
            ensure!(paged.contains(&json!(FLOOR)), "{paged:?}");
            Ok(())
        })
        .await
    })
    .await
}
