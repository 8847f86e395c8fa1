//! Five voters per shard.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{Cluster, Config, cluster::status, eventually};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn five_nodes_survive_the_loss_of_two_and_go_back_to_three_voters() -> Result<()> {
    let mut cluster = Cluster::prepare(5, &Config::new().shards(2).voters(5))?;
    for node in &mut cluster.nodes {
        node.start_process()?;
    }
    cluster.bootstrap().await?;
    cluster.formed_of(5).await?;
    let client = cluster.nodes[4].client();
    let tolerates = async |nodes: u64| {
        eventually("the status shows the fault tolerance", WAIT_TIMEOUT, async || {
            let tolerance = &status(&client).await?["fault_tolerance"];
            ensure!(tolerance["nodes"] == nodes, "{tolerance}");
            Ok(())
        })
        .await
    };
    tolerates(2).await?;

    cluster.nodes[0].kill()?;
    cluster.nodes[1].kill()?;
    tolerates(0).await?;
    eventually("every shard serves reads", WAIT_TIMEOUT, async || {
        client.list("limit=500").await.map(drop)
    })
    .await?;

    cluster.nodes[0].start_process()?;
    cluster.nodes[1].start_process()?;
    cluster.formed_of(5).await?;
    let set = cluster.nodes[4].cli(&["cluster", "voters", "3"])?;
    ensure!(set.status.success(), "{}", String::from_utf8_lossy(&set.stderr));
    cluster.formed_of(3).await?;
    tolerates(1).await?;
    ensure!(cluster.nodes[0].cli(&["cluster", "voters"])?.stdout == b"3\n");
    Ok(())
}
