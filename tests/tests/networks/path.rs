//! `path` checks across Linux routers in namespaces. The test is the destination, three hops from the node.

use std::{net::SocketAddr, path::Path, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Config, Node, binary, component,
    control::skip,
    eventually,
    history::Api,
    namespace::{Namespace, isolated},
    ports::free_port,
};
use serde_json::{Value, json};
use tokio::net::{TcpListener, UdpSocket};

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);
const FAMILIES: [u8; 2] = [4, 6];
const PROTOCOLS: [&str; 3] = ["icmp", "udp", "tcp"];
/// The destination's open UDP and TCP port.
const PORT: u16 = 5_000;

/// Returns the address of end 1 or 2 of a link. Link N leads to hop N.
fn address(family: u8, link: u8, end: u8) -> String {
    if family == 4 { format!("10.0.{link}.{end}") } else { format!("fd00:{link}::{end}") }
}

/// Joins two namespaces with both address families.
fn connect(link: u8, near: &Namespace, far: &Namespace) -> Result<()> {
    let (name, ends) = (format!("link{link}"), [(near, 1), (far, 2)]);
    let [first, second] = [1, 2].map(|end| format!("{}/24", address(4, link, end)));
    near.link((&name, &first), far, (&name, &second))?;
    ends.into_iter().try_for_each(|(namespace, end)| {
        namespace.run(&format!("ip address add {}/64 dev {name}", address(6, link, end))).map(drop)
    })
}

/// Sets the default route.
fn route(namespace: &Namespace, link: u8, end: u8) -> Result<()> {
    FAMILIES.into_iter().try_for_each(|family| {
        let gateway = address(family, link, end);
        namespace.run(&format!("ip -{family} route replace default via {gateway}")).map(drop)
    })
}

/// Sets the minimum time between a namespace's ICMP errors.
fn limit_errors(namespace: &Namespace, millis: u32) -> Result<String> {
    namespace.run(&format!(
        "cd /proc/sys/net; echo {millis} | tee ipv4/icmp_ratelimit ipv6/icmp/ratelimit"
    ))
}

struct Network {
    monitor: Namespace,
    first: Namespace,
    second: Namespace,
    /// Another second hop, behind link 4.
    _detour: Namespace,
}

impl Network {
    async fn new(destination: &Namespace) -> Result<Self> {
        let another = || destination.another();
        let (monitor, first, second, detour) =
            tokio::try_join!(another(), another(), another(), another())?;
        for namespace in [&monitor, &first, &second, &detour, destination] {
            limit_errors(namespace, 0)?;
            namespace.forward()?;
            namespace.run(
                "cd /proc/sys/net; echo 1 >ipv6/conf/all/forwarding
                 echo 0 | tee ipv6/conf/default/accept_dad ipv4/conf/*/rp_filter",
            )?;
        }
        // Link 9 carries the requests to the API.
        connect(9, &monitor, destination)?;
        connect(1, &monitor, &first)?;
        for (router, near, far) in [(&detour, 4, 5), (&second, 2, 3)] {
            connect(near, &first, router)?;
            connect(far, router, destination)?;
            route(router, near, 1)?;
        }
        detour
            .run("ip route add 10.0.3.0/24 via 10.0.5.2; ip route add fd00:3::/64 via fd00:5::2")?;
        route(&monitor, 1, 2)?;
        route(&first, 2, 2)?;
        route(destination, 3, 1)?;
        Ok(Self { monitor, first, second, _detour: detour })
    }

    fn node(&self, wrapper: &[&str], resources: Vec<Value>) -> Result<Node> {
        let config = Config::new().shards(1).timing("300ms", "300ms");
        let config = resources.into_iter().fold(config, Config::resource);
        let http = SocketAddr::from(([10, 0, 9, 1], free_port()?));
        let mut node = Node::prepare_at(http, &config, binary::path()?)?;
        node.launcher().wrap(wrapper);
        self.monitor.confine(node.launcher());
        Ok(node)
    }

    /// Adds nftables rules for the packets that enter the second hop.
    fn filter(&self, nftables: &Path, rules: &str) -> Result<String> {
        let (to, hook) = (nftables.display(), "type filter hook prerouting priority 0");
        let table = format!("table inet test {{ chain faults {{ {hook}; {rules} }}; }}");
        self.second.run(&format!("LD_LIBRARY_PATH='{to}/libraries' '{to}/bin/nft' '{table}'"))
    }
}

fn resource(name: &str, keys: &Value) -> Value {
    // A loaded machine misses checks, which must not reset the status.
    json!({"type": "ENDPOINT", "name": name, "stale_after": "10m", "check": {"path": keys}})
}

/// Returns the name, the protocol and the address family of each check.
fn checks(protocols: &[&'static str]) -> Vec<(String, &'static str, u8)> {
    let each = |&protocol| FAMILIES.map(|family| (format!("{protocol}{family}"), protocol, family));
    protocols.iter().flat_map(each).collect()
}

/// Waits until a resource, with its `details`, meets a condition.
async fn expect(node: &Node, name: &str, what: &str, holds: impl Fn(&Value) -> bool) -> Result<()> {
    let (client, id) = (node.client(), format!("endpoint:{name}"));
    eventually(&format!("{id} {what}"), WAIT_TIMEOUT, async || {
        let mut row = client.resource(&id).await?;
        let details = format!("/api/v1/infrastructure/resources/{id}/details");
        row["details"] = client.get(&details).await?.json();
        ensure!(holds(&row), "{row}");
        Ok(())
    })
    .await
}

async fn expect_reason(node: &Node, name: &str, statuses: &[&str], text: &str) -> Result<()> {
    expect(node, name, text, |row| {
        statuses.iter().any(|status| row["health_status"] == *status)
            && row["reason"].as_str().is_some_and(|reason| reason.contains(text))
    })
    .await
}

/// Replies to UDP probes, and drains the queue of TCP connections.
async fn serve() -> Result<()> {
    let any = SocketAddr::from(([0; 16], PORT));
    let (udp, tcp) = (UdpSocket::bind(any).await?, TcpListener::bind(any).await?);
    loop {
        tokio::select! {
            received = udp.recv_from(&mut []) => drop(udp.send_to(b"error", received?.1).await),
            _ = tcp.accept() => {}
        }
    }
}

async fn lose_packets_at_the_second_hop(network: &Network, nftables: &Path) -> Result<()> {
    let checks = checks(&PROTOCOLS);
    let declare = |(name, protocol, family): &(String, &str, u8)| {
        let (host, port) = (address(*family, 3, 2), (*protocol != "icmp").then_some(PORT));
        resource(name, &json!({"host": host, "protocol": protocol, "port": port, "count": 3}))
    };
    let no_privileges = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"];
    let mut node = network.node(&no_privileges, checks.iter().map(declare).collect())?;
    node.launch().await?;
    expect_reason(&node, "icmp4", &["UNKNOWN"], "set net.ipv4.ping_group_range").await?;
    network.monitor.run("echo 0 0 >/proc/sys/net/ipv4/ping_group_range")?;
    for (name, ..) in &checks {
        expect(&node, name, "has 3 hops", |row| row["metrics"]["extra"]["hops"] == 3.0).await?;
    }

    // Each check and TTL has its own counter, because a shared one could always hit the same probe of a round.
    let mut rules = String::new();
    for (ttl, echo) in [("ip ttl", "icmp"), ("ip6 hoplimit", "icmpv6")] {
        for probe in [&format!("{echo} type echo-request"), "meta l4proto udp", "tcp flags == syn"]
        {
            for left in [1, 2, 63] {
                rules += &format!("iif link2 {ttl} {left} {probe} numgen inc mod 3 0 drop; ");
            }
        }
    }
    network.filter(nftables, &rules)?;
    for (name, _, family) in &checks {
        let [first, second] = [1, 2].map(|hop| address(*family, hop, 2));
        let text = format!("it begins at hop 2 ({second}), after hop 1 ({first})");
        expect_reason(&node, name, &["WARNING", "CRITICAL"], &text).await?;
    }

    network
        .filter(nftables, "iif link2 fib daddr type unicast reject with icmpx admin-prohibited;")?;
    for (name, _, family) in &checks {
        let text =
            format!("hop 2 ({}) reports administratively prohibited", address(*family, 2, 2));
        expect_reason(&node, name, &["CRITICAL"], &text).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs network namespaces; run `make test-integration AREA=networks`"]
async fn integration_networks_path_loss_at_the_second_of_three_hops_is_blamed_on_it_without_privileges()
-> Result<()> {
    let nftables = match component::find("nftables").await {
        Ok(nftables) => nftables,
        Err(reason) => {
            skip("nftables", &reason.to_string());
            return Ok(());
        }
    };
    isolated(async |here| {
        let network = Network::new(&here).await?;
        tokio::select! {
            result = serve() => result.context("cannot serve the probes"),
            result = lose_packets_at_the_second_hop(&network, &nftables) => result,
        }
    })
    .await
}

/// Returns true if the first hop drops most of its replies, while the destination loses nothing.
fn ignores_the_rate_limit(row: &Value) -> bool {
    let (hops, metrics) = (&row["details"]["tables"][0]["rows"], &row["metrics"]["extra"]);
    let (loss, sent) = (hops[0][2].as_f64(), hops[1][3].as_f64());
    loss > Some(50.0)
        && sent >= Some(12.0)
        && row["health_status"] == "HEALTHY"
        && metrics["loss_percent"] == 0.0
}

async fn expect_history(node: &Node) -> Result<()> {
    let (api, labels) = (Api::at(&node.address()), r#"resource_id="endpoint:icmp4",hop="2""#);
    let query = format!("count(last_over_time(path_hop_info{{{labels}}}[1h])) == 2");
    eventually(&query, WAIT_TIMEOUT, async || api.value(&query).await.map(drop)).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs network namespaces; run `make test-integration AREA=networks`"]
async fn integration_networks_path_a_rate_limit_is_no_loss_and_a_route_change_is_recorded()
-> Result<()> {
    isolated(async |here| {
        let (network, checks) = (Network::new(&here).await?, checks(&["icmp", "tcp"]));
        limit_errors(&network.first, 60_000)?;
        limit_errors(&here, 1_000)?;
        let declare = |(name, protocol, family): &(String, &str, u8)| {
            // ICMP is the default.
            let (host, protocol) =
                (address(*family, 3, 2), Some(protocol).filter(|p| **p != "icmp"));
            resource(
                name,
                &json!({"host": host, "protocol": protocol, "count": 5, "warn_on_route_change": "1h"}),
            )
        };
        let mut closed_port = resource("udp", &json!({"host": "10.0.3.2", "protocol": "udp"}));
        (closed_port["interval"], closed_port["timeout"]) = (json!("3s"), json!("3s"));
        let mut node =
            network.node(&[], checks.iter().map(declare).chain([closed_port]).collect())?;
        node.launch().await?;
        for (name, ..) in &checks {
            expect(&node, name, "ignores the rate limit", ignores_the_rate_limit).await?;
        }
        expect(&node, "udp", "has 3 hops", |row| row["metrics"]["extra"]["hops"] == 3.0).await?;

        route(&network.first, 4, 2)?;
        for (name, _, family) in &checks {
            let [old, new, host] = [2, 4, 3].map(|link| address(*family, link, 2));
            let text = format!("changed at hop 2, from {old} to {new}");
            expect_reason(&node, name, &["WARNING"], &text).await?;
            let shown = node.cli_via_socket(&["describe", &format!("endpoint:{name}")])?;
            ensure!(
                [old, new].iter().all(|hop| shown.contains(&format!("> {hop} > {host}"))),
                "{shown}"
            );
        }

        expect_history(&node).await?;
        node.kill()?;
        node.launch().await?;
        expect_history(&node).await?;
        let events = json!(node.client().events("endpoint:icmp4", 0).await?).to_string();
        ensure!(events.contains("changed at hop 2, from 10.0.2.2 to 10.0.4.2"), "{events}");
        Ok(())
    })
    .await
}
