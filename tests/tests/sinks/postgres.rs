//! The PostgreSQL sink. `psql` reads the tables, and they are compared with the API.

mod connections;
mod recovery;

use std::{collections::BTreeSet, fs, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Client,
    databases::{Engine, Server},
    eventually,
};
use serde_json::{Value, json};

use crate::kills;

const TIMEOUT: Duration = Duration::from_secs(120);
const PASSWORD: &str = "s3cret";

impl kills::Server for Server {
    async fn kill(&mut self) -> Result<()> {
        Server::kill(self)
    }

    async fn restart(&mut self) -> Result<()> {
        Server::restart(self).await
    }
}

/// Starts a server with TLS and the user `sink`, who may create tables.
async fn start() -> Result<Option<Server>> {
    let Some(server) = Server::start_tls(Engine::Postgres, &["timezone=Asia/Tokyo"]).await? else {
        return Ok(None);
    };
    let user = format!("CREATE ROLE sink LOGIN PASSWORD '{PASSWORD}'");
    server.run(&format!("{user}; GRANT CREATE ON SCHEMA public TO sink")).await?;
    fs::write(server.path("sink.pass"), PASSWORD)?;
    Ok(Some(server))
}

/// Returns the keys of a sink that connects to a server.
fn keys(server: &Server) -> Value {
    let (address, password) = (server.address(), server.path("sink.pass"));
    json!({"address": address, "user": "sink", "password_file": password, "database": "postgres"})
}

/// Fails unless `infrastructure_resources` equals the API's list.
async fn compare_resources(server: &Server, client: &Client) -> Result<()> {
    let columns =
        ["resource_id", "resource_type", "name", "namespace", "cluster_id", "health_status"];
    let project = |row: &Value| json!(columns.map(|column| &row[column])).to_string();
    let listed: BTreeSet<_> = client.list("").await?.iter().map(project).collect();
    let rows =
        server.run("SELECT coalesce(json_agg(r), '[]') FROM infrastructure_resources r").await?;
    let rows: BTreeSet<_> =
        serde_json::from_str::<Vec<Value>>(&rows)?.iter().map(project).collect();
    let different: Vec<_> = rows.symmetric_difference(&listed).collect();
    ensure!(
        !rows.is_empty() && different.is_empty(),
        "{} rows; different: {different:?}",
        rows.len()
    );
    Ok(())
}

/// Returns the shard and offset of every stored event, in order.
async fn positions(server: &Server) -> Result<Vec<(u64, u64)>> {
    let all = "json_agg(json_build_array(shard, event_offset) ORDER BY shard, event_offset)";
    let rows =
        server.run(&format!("SELECT coalesce({all}, '[]') FROM infrastructure_events")).await?;
    Ok(serde_json::from_str(&rows)?)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL; run `make test-integration AREA=sinks`"]
async fn integration_sinks_the_tables_equal_the_api_after_kills_of_leaders_and_the_server()
-> Result<()> {
    let Some(mut server) = start().await? else { return Ok(()) };
    let mut keys = keys(&server);
    keys["ca_file"] = json!(server.ca_file());
    let outcome = kills::run(&format!("postgres: {keys}"), &mut server).await?;

    let client = outcome.cluster.nodes[0].client();
    eventually("the table equals the API", TIMEOUT, || compare_resources(&server, &client)).await?;
    assert_eq!(positions(&server).await?, Vec::from_iter(outcome.positions));
    let repeated = "SELECT count(*) - count(DISTINCT id) FROM infrastructure_events";
    assert_eq!(server.run(repeated).await?, "0");
    Ok(())
}
