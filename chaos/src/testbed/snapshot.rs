//! Snapshots of the rows that the nodes report, and their comparison.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail};
use harness::{Client, cluster::name};
use serde_json::Value;

use super::Testbed;
use crate::{
    history::{Moment, Replica, Row},
    workload::version,
};

/// All rows at one point in time.
#[derive(Debug)]
pub(super) struct StateSnapshot {
    /// When the request was sent.
    pub(super) requested_at: Moment,
    /// When the response arrived.
    pub(super) responded_at: Moment,
    /// The result of a linearizable read.
    pub(super) rows: Vec<Row>,
    /// Each node's local state, if there are several nodes.
    pub(super) replicas: Vec<Replica>,
}

impl Testbed {
    pub(super) async fn snapshot(&self) -> Result<StateSnapshot> {
        let requested_at = self.now();
        let rows = rows_of_any(&self.running_clients()).await?;
        let responded_at = self.now();
        let replicas = if self.nodes().len() > 1 { self.replicas().await? } else { Vec::new() };
        Ok(StateSnapshot { requested_at, responded_at, rows, replicas })
    }

    /// Returns the differences between node `n` and the others, or the node's error.
    ///
    /// # Errors
    ///
    /// Fails if the other nodes do not respond.
    pub(super) async fn differences_of(&self, n: usize) -> Result<Result<Vec<String>, String>> {
        let others = self.running().into_iter().filter(|other| *other != n);
        let others: Vec<Client> = others.map(|other| self.nodes()[other].client()).collect();
        let all = rows_of_any(&others).await?;
        let shards = shards_of(&self.cluster_status().await?, &name(n));
        let own = match rows(&self.nodes()[n].client(), "&consistency=stale").await {
            Ok(own) => own,
            Err(rejection) => return Ok(Err(format!("{rejection:#}"))),
        };
        let held = |row: &&Row| shards.contains(&row.shard);
        let (all, own): (Vec<&Row>, Vec<&Row>) =
            (all.iter().filter(held).collect(), own.iter().filter(held).collect());
        let missing = all.iter().filter(|row| !own.contains(row));
        let unexpected = own.iter().filter(|row| !all.contains(row));
        let messages = missing.map(|row| format!("missing row {row:?}"));
        Ok(Ok(messages.chain(unexpected.map(|row| format!("unexpected row {row:?}"))).collect()))
    }

    async fn replicas(&self) -> Result<Vec<Replica>> {
        let reported = self.cluster_status().await?;
        let mut replicas = Vec::new();
        for (n, node) in self.nodes().iter().enumerate().filter(|(_, node)| node.pid().is_some()) {
            let rows = rows(&node.client(), "&consistency=stale").await?;
            replicas.push(Replica { node: name(n), shards: shards_of(&reported, &name(n)), rows });
        }
        Ok(replicas)
    }
}

/// The shards in which a node of this name votes.
fn shards_of(reported: &Value, name: &str) -> BTreeSet<u64> {
    let list = |key: &str| reported[key].as_array().into_iter().flatten();
    let here = |node: &&Value| node["name"] == name && node["standing"] != "removed";
    let Some(id) = list("nodes").find(here).map(|node| &node["node_id"]) else {
        return BTreeSet::new();
    };
    let votes = |shard: &&Value| shard["voters"].as_array().is_some_and(|all| all.contains(id));
    list("shards").filter(votes).filter_map(|shard| shard["shard"].as_u64()).collect()
}

impl StateSnapshot {
    /// Returns true if the rows match the targets' state and all replicas agree.
    pub(super) fn agrees(&self, truth: &BTreeMap<String, bool>) -> bool {
        let reported: BTreeMap<&str, &Row> =
            self.rows.iter().map(|row| (row.id.as_str(), row)).collect();
        let word = |up: &bool| if *up { "HEALTHY" } else { "CRITICAL" };
        let right = |(id, up): (&String, &bool)| {
            reported.get(id.as_str()).is_some_and(|row| row.health == word(up))
        };
        let same = |replica: &Replica| {
            let held = |row: &&Row| replica.shards.contains(&row.shard);
            let all = self.rows.iter().filter(held);
            all.eq(replica.rows.iter().filter(held))
        };
        truth.iter().all(right) && self.replicas.iter().all(same)
    }
}

/// Returns all rows from the first node that responds.
async fn rows_of_any(clients: &[Client]) -> Result<Vec<Row>> {
    let mut last = None;
    for client in clients {
        match rows(client, "").await {
            Ok(rows) => return Ok(rows),
            Err(reason) => last = Some(reason),
        }
    }
    match last {
        Some(reason) => Err(reason),
        None => bail!("no node is running"),
    }
}

/// Returns all rows from one node. `how` is appended to the query string.
pub(super) async fn rows(client: &Client, how: &str) -> Result<Vec<Row>> {
    client.list(&format!("limit=5000{how}")).await?.iter().map(row).collect()
}

fn row(value: &Value) -> Result<Row> {
    let text = |name: &str| {
        value[name].as_str().map(str::to_owned).with_context(|| format!("no {name}: {value}"))
    };
    Ok(Row {
        id: text("resource_id")?,
        incarnation: text("incarnation")?,
        sequence: value["sequence"].as_u64().context("no sequence")?,
        health: text("health_status")?,
        reason: text("reason")?,
        version: version(value),
        shard: value["shard"].as_u64().context("no shard")?,
        since: text("health_since")?,
    })
}
