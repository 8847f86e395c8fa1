//! From resource health to a single page, and then acknowledgement and escalation.

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Agent, Client, Config, Method, Node, agent, control, eventually,
    targets::{Protocol, Targets},
};
use futures_util::future::try_join_all;
use rand::seq::SliceRandom;
use serde_json::{Value, json};

use crate::support::*;

async fn declare(client: &Client, id: &str, parents: &[&str]) -> Result<()> {
    let declaration = json!({"resource_type": "HOST", "name": "host", "labels": {"team": "shop"}, "depends_on": parents, "check": {"push": {"ttl": "1h"}}, "failures": 1, "successes": 1});
    client.put_until_acknowledged(id, &declaration, id, WAIT_TIMEOUT).await?;
    report(client, id, "ok").await
}

async fn report(client: &Client, id: &str, outcome: &str) -> Result<()> {
    client.observe(id, &json!({"outcome": outcome})).await?.success().map(drop)
}

#[tokio::test]
async fn a_pause_mutes_neither_dependents_nor_the_next_resource_with_its_id() -> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"route": {}, "receivers": [webhook("team", &to)]}))?;
    let node = Node::start(&files.config(json!({}))).await?;
    let client = node.client();
    declare(&client, "host:router", &[]).await?;
    declare(&client, "host:web", &["host:router"]).await?;
    for id in ["host:router", "host:removed"] {
        let window = json!({"resource_ids": [id], "ends_at": "9999-01-01T00:00:00Z"});
        client.put_maintenance(&format!("paused:{id}"), &window).await?.success()?;
    }
    report(&client, "host:router", "critical").await?;
    report(&client, "host:web", "critical").await?;
    assert_eq!(calls(&to, "/team", 1).await?[0].body["commonLabels"]["resource_id"], "host:web");

    let path = |id: &str| format!("/api/v1/infrastructure/maintenance/paused:{id}");
    eventually("the pause of a removed resource ends", WAIT_TIMEOUT, async || {
        ensure!(client.get(&path("host:removed")).await?.status == 404);
        Ok(())
    })
    .await?;
    assert_eq!(client.get(&path("host:router")).await?.status, 200);
    client.delete("host:router", "delete").await?.success()?;
    assert_eq!(client.get(&path("host:router")).await?.status, 404);
    Ok(())
}

/// Without an extra check, each parent would delay the page by five minutes, which is longer than the test waits.
#[tokio::test]
async fn healthy_parents_on_a_node_and_an_agent_are_checked_instead_of_waited_for() -> Result<()> {
    let to = ok_receiver()?;
    let route = json!({"receiver": "team", "group_by": ["..."], "group_wait": "1s"});
    let alerts = json!({"route": route, "receivers": [webhook("team", &to)]});
    let liveness = json!({"id": "agent:web1", "type": "SERVICE", "name": "web1", "check": {"agent": {}},
        "interval": "1s", "timeout": "1s", "failures": 1000});
    let config = Config::new()
        .extra(&format!("auth: {{}}\ntargets: {{ allow: [127.0.0.1] }}\nalerts: {alerts}"))
        .resource(liveness);
    let node = Node::start(&config).await?;
    let client = node.client().with_token(&node.token(&["--role", "admin", "root"])?)?;
    let mut web1 = Agent::prepare("web1", &agent::url(&node), &agent::token(&node, &[])?)?;
    web1.start()?;
    web1.connected(&client).await?;
    let targets = Targets::start(Protocol::Http, 2).await?;
    let router =
        json!({"type": "ENDPOINT", "name": "router", "interval": "1h", "check": targets.check(0)});
    let proxy = json!({"type": "ENDPOINT", "name": "proxy", "interval": "1h", "check": targets.check(1),
        "probe_agent": "web1"});
    for (id, parent) in [("endpoint:router", router), ("endpoint:proxy", proxy)] {
        client.put_until_acknowledged(id, &parent, id, WAIT_TIMEOUT).await?;
        eventually("the parent is healthy", WAIT_TIMEOUT, async || {
            ensure!(client.resource(id).await?["health_status"] == "HEALTHY");
            Ok(())
        })
        .await?;
    }
    declare(&client, "host:shop", &["endpoint:router", "endpoint:proxy", "agent:web1"]).await?;

    report(&client, "host:shop", "critical").await?;
    let is_paged =
        |call: &bellwether_tests::receiver::Call| call.body.to_string().contains("host:shop");
    eventually("the shop pages", WAIT_TIMEOUT, async || {
        ensure!(to.calls("/team").iter().any(is_paged));
        Ok(())
    })
    .await
}

/// Three racks: one changes state before its hosts, one after them, and one at a random point among them.
#[tokio::test]
async fn a_rack_and_its_hosts_failing_in_any_order_cause_one_page_and_one_resolve() -> Result<()> {
    let to = ok_receiver()?;
    let files =
        Files::new(json!({"route": {"group_by": ["..."]}, "receivers": [webhook("team", &to)]}))?;
    let (mut node, (_, mut random)) =
        (Node::start(&files.config(json!({}))).await?, control::seeded("racks"));
    let (client, mut orders) = (node.client(), Vec::new());
    for number in 0..3 {
        let rack = format!("host:rack{number}");
        let mut order: Vec<_> = (0..100).map(|host| format!("{rack}-{host}")).collect();
        declare(&client, &rack, &[]).await?;
        let parents = [&*rack];
        try_join_all(order.iter().map(|host| declare(&client, host, &parents))).await?;
        order.insert(if number == 0 { 0 } else { 100 }, rack);
        if number == 2 {
            order.shuffle(&mut random);
        }
        orders.push(order);
    }
    for (outcome, count) in [("critical", 3), ("ok", 6)] {
        for some in orders.iter().flat_map(|order| order.chunks(20)) {
            try_join_all(some.iter().map(|id| report(&client, id, outcome))).await?;
        }
        calls(&to, "/team", count).await?;
        if outcome == "critical" {
            wait_for_output(
                &node,
                &["why-not", "host:rack1-7"],
                "not notified: it is caused by host:rack1",
            )
            .await?;
            for incident in ["1", "2", "3"] {
                wait_for_output(&node, &["incidents", "show", incident], "and 90 more").await?;
            }
            // This host has the same delay as the racks' hosts: once it is paged, any page for them would have been
            // sent too.
            declare(&client, "host:well", &[]).await?;
            declare(&client, "host:alone", &["host:well"]).await?;
            report(&client, "host:alone", "critical").await?;
            wait_for_output(&node, &["why-not", "host:alone"], "team via webhook was notified")
                .await?;
            node.kill()?;
            node.launch().await?;
        }
    }
    let reported = |call: &bellwether_tests::receiver::Call| {
        format!("{} {}", call.body["commonLabels"]["resource_id"], call.body["status"])
            .replace('"', "")
    };
    let mut all: Vec<_> = calls(&to, "/team", 7).await?.iter().map(reported).collect();
    all.sort();
    let racks = (0..3).flat_map(|number| {
        ["firing", "resolved"].map(|status| format!("host:rack{number} {status}"))
    });
    assert_eq!(all, ["host:alone firing".to_owned()].into_iter().chain(racks).collect::<Vec<_>>());
    let labels = &to.calls("/team")[0].body["commonLabels"];
    assert_eq!(
        ["alertname", "severity", "health_status", "resource_type", "team"]
            .map(|name| &labels[name]),
        ["BellwetherHealth", "critical", "CRITICAL", "HOST", "shop"]
    );
    assert_eq!(client.get("/api/v1/dashboard/overview").await?.json()["active_alerts"], 1);
    Ok(())
}

#[tokio::test]
async fn an_unacknowledged_incident_escalates_and_a_link_acknowledges_only_on_post() -> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [webhook("team", &to), webhook("ann", &to)]}))?;
    let escalation = json!({
        "schedules": [{"name": "duty", "starts": "2026-01-05 09:00", "rotation": ["ann"]}],
        "escalations": [{"receiver": "team", "steps": [{"after": "1s", "notify": "duty"}]}],
    });
    let node = Node::start(&files.config(escalation)).await?;
    let client = node.client();
    post(&client, &[json!({"alertname": "Test"})], true).await?;
    let link = calls(&to, "/ann", 1).await?[0].body["acknowledgeURL"]
        .as_str()
        .context("no acknowledge link")?
        .replace(&format!("http://{}", node.address()), "");
    let page = client.get(&link).await?.success()?.text;
    ensure!(
        page.contains("<button>") && page.contains("Tür &lt;!channel&gt; &amp; &lt;b&gt;"),
        "{page}"
    );
    ensure!(page.contains(r#"href="../ui/incidents/1""#), "{page}");
    let press = async |link: &str| {
        client.send(Method::POST, link, &[], Some("by=Ann&comment=on+it".to_owned())).await
    };
    assert_eq!(press(&format!("{link}0")).await?.status, 404);
    assert_eq!(client.get("/api/v1/incidents/1").await?.json()["state"], "open");
    press(&link).await?.success()?;
    wait_for_output(&node, &["alerts"], "acknowledged by Ann (by link)").await?;
    wait_for_output(&node, &["incidents", "release", "1"], "unacknowledged by").await?;
    calls(&to, "/team", 2).await?;
    wait_for_output(
        &node,
        &["incidents", "ack", "1", "--by", "Bob", "--for", "1h"],
        "acknowledged by Bob for 1h",
    )
    .await?;
    wait_for_output(&node, &["on-call"], "ann").await?;
    post(&client, &[json!({"alertname": "Test"})], false).await?;
    let report =
        wait_for_output(&node, &["incidents", "report", "1"], "sent to ann via webhook: resolved")
            .await?;
    ensure!(
        report.contains("escalated to ann after 1s") && report.contains(r"\<!channel>"),
        "{report}"
    );
    let routes = files.0.path().join("routes.yml");
    wait_for_output(
        &node,
        &["route", "test", "-f", &routes.to_string_lossy(), "--past", "1h"],
        "ann,team",
    )
    .await?;
    Ok(())
}

#[tokio::test]
async fn neither_maintenance_nor_silence_resolves_an_alert_and_a_missed_job_goes_to_its_owner()
-> Result<()> {
    let to = ok_receiver()?;
    let routes = json!({"group_by": ["..."], "routes": [{"matchers": ["team=monitoring"], "receiver": "monitoring"}]});
    let files = Files::new(
        json!({"route": routes, "receivers": [webhook("team", &to), webhook("monitoring", &to)]}),
    )?;
    let node = Node::start(&files.config(json!({}))).await?;
    let client = node.client();
    for id in ["host:worked-on", "host:lost"] {
        declare(&client, id, &[]).await?;
        report(&client, id, "critical").await?;
    }
    calls(&to, "/team", 2).await?;
    let brief = json!({"resource_type": "HOST", "name": "host", "labels": {"team": "shop"}, "check": {"push": {"ttl": "1s"}}, "failures": 1, "successes": 1});
    client.put_until_acknowledged("host:lost", &brief, "brief", WAIT_TIMEOUT).await?;
    stdout_of(node.cli(&["maintenance", "add", "work", "host:worked-on", "--for", "1h"])?)?;
    wait_for_output(&node, &["why-not", "host:worked-on"], "the resource is in maintenance")
        .await?;
    wait_for_output(&node, &["alerts"], "host is UNKNOWN: no report for 1s").await?;
    client.put_until_acknowledged("host:never", &brief, "never", WAIT_TIMEOUT).await?;
    let missed = &calls(&to, "/team", 3).await?[2].body["commonLabels"];
    assert_eq!(["resource_id", "severity"].map(|name| &missed[name]), ["host:never", "critical"]);
    report(&client, "host:worked-on", "ok").await?;
    assert_eq!(calls(&to, "/team", 4).await?[3].body["status"], "resolved");
    ensure!(to.calls("/monitoring").is_empty());
    Ok(())
}

#[tokio::test]
async fn alerts_are_forwarded_to_alertmanagers_and_the_heartbeat_stops_without_a_quorum()
-> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [{"name": "nobody"}]}))?;
    let peers = ["one", "two"].map(|name| format!("{}/{name}", to.url));
    let alerts = json!({"alertmanagers": peers, "external_labels": {"site": "a"}, "heartbeat": {"url": format!("{}/beat", to.url), "interval": "1s"}});
    let mut cluster = bellwether_tests::Cluster::start(3, &files.config(alerts)).await?;
    let client = cluster.nodes[0].client();
    declare(&client, "host:a", &[]).await?;
    report(&client, "host:a", "critical").await?;
    let ends = |alert: &Value| {
        alert["endsAt"].as_str().and_then(model::WallTime::parse_rfc3339).context("no endsAt")
    };
    for peer in ["/one/api/v2/alerts", "/two/api/v2/alerts"] {
        let alert = calls(&to, peer, 1).await?[0].body[0].clone();
        ensure!(
            alert["labels"]["site"] == "a" && ends(&alert)?.0 > bellwether_tests::history::now(),
            "{alert}"
        );
    }
    report(&client, "host:a", "ok").await?;
    eventually("the resolved alert is sent", WAIT_TIMEOUT, async || {
        ensure!(
            ends(&to.calls("/two").pop().context("none")?.body[0])?.0
                <= bellwether_tests::history::now()
        );
        Ok(())
    })
    .await?;
    calls(&to, "/beat", 3).await?;
    let leader = bellwether_tests::cluster::leader_of_meta(&client).await?;
    for other in (0..3).filter(|node| *node != leader) {
        cluster.nodes[other].kill()?;
    }
    eventually("five heartbeats are missed", WAIT_TIMEOUT, async || {
        ensure!(to.calls("/beat").pop().context("none")?.at.elapsed().as_secs() >= 5);
        Ok(())
    })
    .await?;
    cluster.nodes[(leader + 1) % 3].launch().await?;
    calls(&to, "/beat", to.calls("/beat").len() + 1).await?;
    wait_for_output(
        &cluster.nodes[leader],
        &["why-not", "BellwetherNodeDown"],
        "team=\"monitoring\"",
    )
    .await?;
    Ok(())
}
