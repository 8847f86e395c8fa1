//! Cluster membership and node roles.

use std::{collections::BTreeMap, fs, time::Duration};

use anyhow::{Context, Result, ensure};
use harness::{
    HttpResponse,
    cluster::{name, status},
    eventually,
};
use rand::{RngExt, seq::IteratorRandom};
use serde_json::Value;

use super::{Testbed, five_nodes};

/// Time limit for a node to accept a membership change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);

impl Testbed {
    /// Returns the cluster status from the first node that responds.
    ///
    /// # Errors
    ///
    /// Fails if none responds.
    pub(crate) async fn cluster_status(&self) -> Result<Value> {
        self.cluster_status_from(&self.running()).await
    }

    /// Returns the cluster status from the first of `nodes` that responds.
    ///
    /// # Errors
    ///
    /// As [`Testbed::cluster_status`].
    pub(crate) async fn cluster_status_from(&self, nodes: &[usize]) -> Result<Value> {
        let mut last = None;
        for client in nodes.iter().map(|n| self.nodes()[*n].client()) {
            match status(&client.with_timeout(Duration::from_secs(3))).await {
                Ok(cluster_status) => return Ok(cluster_status),
                Err(reason) => last = Some(reason),
            }
        }
        Err(last.context("no node is running")?)
    }

    /// Returns the running, unprotected nodes in descending order of shards led.
    ///
    /// # Errors
    ///
    /// Fails if the cluster status is unavailable.
    pub async fn nodes_by_leader_count(&self) -> Result<Vec<usize>> {
        let cluster_status = self.cluster_status().await?;
        let leads =
            |n: &usize| member(&cluster_status, &name(*n)).and_then(|node| node["leads"].as_u64());
        let mut indexes = self.running();
        indexes.retain(|n| Some(*n) != self.protected);
        indexes.sort_by_key(|n| (std::cmp::Reverse(leads(n)), *n));
        Ok(indexes)
    }

    /// Returns the number of shards that a node leads, according to the cluster status.
    ///
    /// # Errors
    ///
    /// Fails if the status is unavailable or the node is not a member.
    pub async fn leader_count(&self, n: usize) -> Result<u64> {
        if self.nodes().len() == 1 {
            return Ok(0);
        }
        let cluster_status = self.cluster_status().await?;
        let leads = member(&cluster_status, &name(n)).and_then(|node| node["leads"].as_u64());
        leads.with_context(|| format!("{} is not a member: {cluster_status}", name(n)))
    }

    /// Returns the indexes of the running nodes.
    #[must_use]
    pub fn running(&self) -> Vec<usize> {
        (0..self.nodes().len()).filter(|n| self.nodes()[*n].pid().is_some()).collect()
    }

    /// Picks a random running, unprotected node that is not in `others`.
    ///
    /// # Errors
    ///
    /// Fails if there is none.
    pub fn any_but(&mut self, others: &[usize]) -> Result<usize> {
        let mut running = self.running();
        running.retain(|n| !others.contains(n) && Some(*n) != self.protected);
        running.into_iter().choose(self.random()).context("no other node is running")
    }

    /// Picks the node to inject a fault into: with probability 0.5 the one that leads the most shards, otherwise
    /// another.
    ///
    /// # Errors
    ///
    /// Fails if the cluster status is unavailable.
    pub async fn victim(&mut self) -> Result<usize> {
        if self.nodes().len() == 1 {
            return Ok(0);
        }
        let busiest = self.nodes_by_leader_count().await?[0];
        if self.random().random_bool(0.5) { Ok(busiest) } else { self.any_but(&[busiest]) }
    }

    /// Waits until every group has three responsive voters and no rebalancing is pending. Returns at once for a single
    /// node.
    ///
    /// # Errors
    ///
    /// Fails on timeout, with the cluster status.
    pub async fn wait_until_formed(&mut self) -> Result<()> {
        if self.nodes().len() == 1 {
            return Ok(());
        }
        if self.history.bounds.nodes == five_nodes::NODES {
            return five_nodes::formed(&self.cluster).await;
        }
        self.cluster.formed_of(3).await
    }

    /// Returns the node id of node `n`.
    ///
    /// # Errors
    ///
    /// Fails if it is not a member.
    pub async fn id_of(&self, n: usize) -> Result<u64> {
        let cluster_status = self.cluster_status().await?;
        let id = member(&cluster_status, &name(n)).and_then(|node| node["node_id"].as_u64());
        id.with_context(|| format!("{} is not a member: {cluster_status}", name(n)))
    }

    /// Requests a membership change from each node in turn, until one accepts it.
    ///
    /// # Errors
    ///
    /// Fails if it is rejected.
    pub async fn change_member(&mut self, n: usize, how: Change) -> Result<()> {
        let path = format!("/api/v1/cluster/nodes/{}{}", name(n), how.path());
        self.record_fault(format!("{how:?} {}", name(n)));
        let clients = self.running_clients();
        eventually("the membership change is accepted", CHANGE_TIMEOUT, async || {
            let mut last = None;
            for client in &clients {
                match client
                    .send(how.method(), &path, &[], None)
                    .await
                    .and_then(HttpResponse::success)
                {
                    Ok(_) => return Ok(()),
                    Err(reason) => last = Some(reason),
                }
            }
            Err(last.context("no node is running")?)
        })
        .await
    }

    /// Wipes a node's disk, but saves its file of published events.
    ///
    /// # Errors
    ///
    /// Fails if the node is still running.
    pub fn lose_disk(&mut self, n: usize) -> Result<()> {
        let node = &self.cluster.nodes[n];
        ensure!(node.pid().is_none(), "{} is still running", name(n));
        let life = format!("{}-life-{}", name(n), self.saved_event_files.len() + 1);
        let saved = node.dir().join(format!("{life}.jsonl"));
        if node.events_file().exists() {
            fs::rename(node.events_file(), &saved)?;
            self.saved_event_files.push((life, saved));
        }
        let disk = self.cluster.nodes[n].disk();
        fs::remove_dir_all(&disk).and_then(|()| fs::create_dir(&disk))?;
        Ok(())
    }

    /// Adds a node without starting it.
    ///
    /// # Errors
    ///
    /// Fails if no directory or port is available.
    pub fn add_node(&mut self) -> Result<usize> {
        let launcher = self.node().launcher().clone();
        let node = self.cluster.add()?;
        node.keep_quiet();
        node.launcher().clone_from(&launcher);
        let client = node.client();
        if let Some(clients) = &self.clients {
            clients.add_node(client);
        }
        Ok(self.nodes().len() - 1)
    }
}

/// A membership change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// Moves the node's leaderships and replicas to other nodes.
    Drain,
    /// Cancels a drain.
    Resume,
    /// Removes the node permanently.
    Remove,
    /// Lets a removed node join again.
    Allow,
}

impl Change {
    fn path(self) -> &'static str {
        match self {
            Self::Drain => "/drain",
            Self::Resume => "/resume",
            Self::Remove => "",
            Self::Allow => "/allow",
        }
    }

    fn method(self) -> harness::Method {
        match self {
            Self::Drain | Self::Resume | Self::Allow => harness::Method::POST,
            Self::Remove => harness::Method::DELETE,
        }
    }
}

/// Returns the member with this name, ignoring removed members.
pub(crate) fn member<'a>(cluster_status: &'a Value, name: &str) -> Option<&'a Value> {
    let nodes = cluster_status["nodes"].as_array().into_iter().flatten();
    nodes.filter(|node| node["standing"] != "removed").find(|node| node["name"] == name)
}

/// All groups, by name.
pub(crate) fn groups(cluster_status: &Value) -> impl Iterator<Item = (String, &Value)> {
    let shards = cluster_status["shards"].as_array().into_iter().flatten();
    let named = shards.map(|group| (format!("shard {}", group["shard"]), group));
    named.chain([("meta".to_owned(), &cluster_status["meta"])])
}

/// Returns the term of each group whose term is known.
pub(crate) fn terms(cluster_status: &Value) -> BTreeMap<String, u64> {
    groups(cluster_status).filter_map(|(name, group)| Some((name, term(group)?))).collect()
}

/// Returns the term of a group, if one of its replicas responded.
pub(crate) fn term(group: &Value) -> Option<u64> {
    group["term"].as_u64().filter(|term| *term > 0)
}
