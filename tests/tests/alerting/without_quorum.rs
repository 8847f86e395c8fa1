//! Pages that the leader cannot send itself, or for which there is no leader.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU16, Ordering::Relaxed},
    },
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Cluster, Config, cluster::leader_of_meta, eventually, receiver::Reply};
use serde_json::{Value, json};

use crate::support::*;

#[tokio::test]
async fn a_follower_sends_for_the_leader_and_pages_alone_until_the_quorum_returns() -> Result<()> {
    let status = Arc::new(AtomicU16::new(200));
    let served = Arc::clone(&status);
    let site = receiver(move |_| Reply::of(served.load(Relaxed), ""))?;
    let to = ok_receiver()?;
    let routes = json!([
        {"matchers": ["alertname=Test"], "receiver": "relayed"},
        {"matchers": ["alertname=BellwetherAlertingDown"], "receiver": "monitoring"},
        {"matchers": ["unconfirmed_by=~.+"], "receiver": "team"},
    ]);
    let relayed = json!({"name": "relayed", "webhook_configs": [{"url_file": "relayed.url"}]});
    let alerts = json!({
        "route": {"receiver": "nobody", "group_wait": "0s", "group_interval": "1s", "routes": routes},
        "receivers": [{"name": "nobody"}, relayed, webhook("monitoring", &to), webhook("team", &to)],
    });
    let config = Config::new().shards(1).extra(&format!("alerts: {alerts}"));
    let mut cluster = Cluster::start(3, &config).await?;
    let leader = leader_of_meta(&cluster.nodes[0].client()).await?;
    let survivor = (leader + 1) % 3;
    let client = cluster.nodes[survivor].client();
    let check = json!({"http": {"url": site.url}});
    let shop = json!({"type": "ENDPOINT", "name": "shop", "check": check, "interval": "2s", "timeout": "1s"});
    client.put_until_acknowledged("endpoint:shop", &shop, "shop", WAIT_TIMEOUT).await?;

    // Only this node has the receiver's address.
    std::fs::write(
        cluster.nodes[survivor].dir().join("relayed.url"),
        format!("{}/relayed", to.url),
    )?;
    post(&client, &[json!({"alertname": "Test"})], true).await?;
    calls(&to, "/relayed", 1).await?;

    // The linearizable read brings the resource into the survivor's replica.
    client.resource("endpoint:shop").await?;
    cluster.nodes[leader].kill()?;
    cluster.nodes[(leader + 2) % 3].kill()?;
    status.store(500, Relaxed);
    for (path, words) in [("/monitoring", "cannot reach a quorum"), ("/team", "shop is CRITICAL")] {
        let summary =
            calls(&to, path, 1).await?[0].body["commonAnnotations"]["summary"].to_string();
        ensure!(summary.contains(words), "{summary}");
    }

    cluster.nodes[survivor].kill()?;
    cluster.nodes[survivor].start_process()?;
    cluster.nodes[leader].launch().await?;
    for path in ["/monitoring", "/team"] {
        eventually("the restarted survivor resolves its alert", WAIT_TIMEOUT, async || {
            let all = to.calls(path);
            let mut same_key =
                all.iter().filter(|one| one.body["groupKey"] == all[0].body["groupKey"]);
            ensure!(same_key.any(|one| one.body["status"] == "resolved"));
            Ok(())
        })
        .await?;
    }
    Ok(())
}

#[tokio::test]
async fn the_last_node_pages_for_a_rule_and_a_failed_job_but_not_for_what_is_absent() -> Result<()>
{
    let length = Arc::new(AtomicU16::new(0));
    let served = Arc::clone(&length);
    let exporter = receiver(move |_| Reply::of(200, &format!("queue {}\n", served.load(Relaxed))))?;
    let to = ok_receiver()?;
    let files = tempfile::tempdir()?;
    let rules = json!({"groups": [{"name": "shop", "interval": "1s", "rules": [
        {"alert": "LongQueue", "expr": "queue > 5"},
        {"alert": "NoQueue", "expr": "absent(queue < 5) and on() max(queue) > 5"},
    ]}]});
    let rule_file = files.path().join("shop.yml");
    std::fs::write(&rule_file, rules.to_string())?;
    let route = json!({"matchers": ["unconfirmed_by=~.+"], "receiver": "team"});
    let alerts = json!({
        "route": {"receiver": "nobody", "routes": [route]},
        "receivers": [{"name": "nobody"}, webhook("team", &to)],
        "rule_files": [rule_file],
    });
    let targets = json!([{"targets": [exporter.url.trim_start_matches("http://")]}]);
    let job = json!({"job_name": "shop", "scrape_interval": "1s", "static_configs": targets});
    let history = json!({"scrape_configs": [job]});
    let config = Config::new().shards(1).extra(&format!("alerts: {alerts}\nhistory: {history}"));
    let mut cluster = Cluster::start(3, &config).await?;
    let client = cluster.nodes[0].client();
    let job = json!({"type": "SERVICE", "name": "backup", "failures": 1, "check": {"push": {"ttl": "1h"}}});
    client.put_until_acknowledged("service:backup", &job, "backup", WAIT_TIMEOUT).await?;
    let ping = client.get("/api/v1/infrastructure/resources/service:backup/ping").await?.json();
    let (_, key) =
        ping["ping_url"].as_str().and_then(|url| url.rsplit_once('/')).context("no URL")?;

    cluster.nodes[1].kill()?;
    cluster.nodes[2].kill()?;
    length.store(9, Relaxed);
    client.get(&format!("/ping/{key}/1")).await?.success()?;

    let paged = || {
        let calls = to.calls("/team");
        let alerts = calls.iter().flat_map(|call| call.body["alerts"].as_array().cloned());
        let name = |alert: Value| {
            let labels = &alert["labels"];
            labels["resource_id"].as_str().or(labels["alertname"].as_str()).map(str::to_owned)
        };
        alerts.flatten().filter_map(name).collect::<BTreeSet<_>>()
    };
    eventually("the rule and the job page, and nothing else", WAIT_TIMEOUT, async || {
        let paged = paged();
        ensure!(paged.iter().eq(["LongQueue", "service:backup"]), "{paged:?}");
        Ok(())
    })
    .await
}
