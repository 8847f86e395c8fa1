//! The states of a Galera node.

use anyhow::Result;
use bellwether_tests::{
    component,
    databases::{Engine, Monitor, Server},
    ports::free_port,
};
use serde_json::json;

use super::{check, create_monitor};

#[tokio::test]
#[ignore = "needs a database server; run `make test-integration AREA=databases`"]
async fn integration_databases_mariadb_galera_donor_warns_and_lost_quorum_is_critical() -> Result<()>
{
    // Without the component, the server reports that the test is skipped.
    let mariadb = component::find(Engine::MariaDb.component()).await.unwrap_or_default();
    let provider = format!("wsrep-provider={}/usr/lib/libgalera_smm.so", mariadb.display());
    let listen = format!("gmcast.listen_addr=tcp://127.0.0.1:{}", free_port()?);
    let options = format!("wsrep-provider-options=gcache.size=4M;{listen}");
    let settings = [
        "wsrep-on=ON",
        "binlog-format=ROW",
        "wsrep-cluster-address=gcomm://",
        "wsrep-node-address=127.0.0.1",
        &provider,
        &options,
    ];
    let Some(server) = Server::start(Engine::MariaDb, &settings).await? else { return Ok(()) };
    server.until("SHOW STATUS LIKE 'wsrep_local_state_comment'", "Synced").await?;
    create_monitor(&server, "mon").await?;
    let monitor = Monitor::start(&[("node", check(&server, "mon", json!({}))?)]).await?;
    monitor.health("node", "HEALTHY", "").await?;
    server.run("SET GLOBAL wsrep_desync = ON").await?;
    monitor.health("node", "WARNING", "galera_sync: the Galera node is Donor/Desynced").await?;
    server.run("SET GLOBAL wsrep_cluster_address = ''").await?;
    monitor.health("node", "CRITICAL", "galera_quorum").await.map(drop)
}
