//! Graceful shutdown of a cluster node.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Client, Cluster, Config, eventually, oracle,
    targets::{Protocol, Targets},
};
use serde_json::json;

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn semantics_23_a_graceful_shutdown_misses_no_slot_and_duplicates_no_event() -> Result<()> {
    let _serial = crate::serial_lock().await;
    let mut cluster = Cluster::start(3, &Config::new().timing("1s", "500ms")).await?;
    let targets = Targets::start(Protocol::Http, 60).await?;
    let client = cluster.nodes[0].client();
    for n in 0..targets.len() {
        let id = format!("http:{n}");
        let body = json!({"type": "ENDPOINT", "name": id, "check": targets.check(n)});
        client.put_until_acknowledged(&id, &body, &id, WAIT_TIMEOUT).await?;
    }
    let healthy = async |client: &Client| -> Result<()> {
        let rows = client.list("health_status=HEALTHY&limit=500").await?;
        ensure!(rows.len() == targets.len(), "{} are healthy", rows.len());
        Ok(())
    };
    eventually("all are healthy", WAIT_TIMEOUT, async || healthy(&client).await).await?;
    // An overloaded machine may have caused earlier elections; their duplicates are not under test.
    let (_, before) = cluster.events()?;
    let busiest = cluster.busiest_leader().await?;
    let status = cluster.nodes[busiest].terminate(Duration::from_secs(20)).await?;
    ensure!(status.success(), "{status}");
    let rest = cluster.nodes[(busiest + 1) % 3].client();
    let ledger = eventually("the other nodes continue checking", WAIT_TIMEOUT, async || {
        let ledger = oracle::adds_up(&rest.coverage(None).await?)?;
        ensure!(ledger.expected > 20 * 60, "{ledger:?}");
        Ok(ledger)
    })
    .await?;
    ensure!(ledger.missed_total() == 0, "slots were missed: {:?}", ledger.missed);
    let (events, duplicates) = cluster.events()?;
    oracle::none("the event files", &events.violations())?;
    ensure!(
        duplicates == before,
        "the shutdown duplicated {} events across files",
        duplicates - before
    );
    Ok(())
}
