//! Pages that the leader cannot send itself, or for which there is no leader.

use std::sync::{
    Arc,
    atomic::{AtomicU16, Ordering::Relaxed},
};

use anyhow::{Result, ensure};
use bellwether_tests::{Cluster, Config, cluster::leader_of_meta, eventually, receiver::Reply};
use serde_json::json;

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
