//! Automatically replaces a member that has lost its disk, if `cluster.replace_lost` is set.
//!
//! Invariant: the replacement has presented the old member's key, and the old member was unreachable for the whole
//! waiting period.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use model::NodeId;
use raft::{Shards, Shown};
use tokio::time::Instant;
use tracing::warn;

/// The time that a member must be unreachable before it is replaced.
const SILENT: Duration = Duration::from_secs(10);
/// A replacement retries every few seconds. After a pause longer than this, the waiting period restarts.
const PAUSED: Duration = Duration::from_secs(20);

/// Tracks the members that another node has requested to replace.
#[derive(Debug, Default)]
pub(super) struct Lost {
    /// True if lost members are replaced without an operator's action.
    pub(super) replaced: bool,
    /// The first and the latest time at which each member was found unreachable.
    silent: Mutex<BTreeMap<NodeId, (Instant, Instant)>>,
}

impl Lost {
    pub(super) fn new(replaced: bool) -> Self {
        Self { replaced, ..Self::default() }
    }

    /// Replaces a member with the node that presents this certificate.
    ///
    /// # Errors
    ///
    /// The replacement is not allowed, or not yet.
    pub(super) async fn replace(
        &self,
        shards: &Shards,
        node: NodeId,
        shown: &Shown,
    ) -> Result<(), String> {
        let nodes = shards.nodes();
        let record = nodes.iter().find(|(id, _)| *id == node).map(|(_, record)| record);
        if !record.is_some_and(|record| record.keys.contains(&shown.key)) {
            return Err("the certificate has a different key than that node's".to_owned());
        }
        if shards.is_heard(node).await {
            self.silences().remove(&node);
            return Err("that node is still reachable".to_owned());
        }
        if self.since(node).elapsed() < SILENT {
            return Err(format!("it will be replaced once it has been unreachable for {SILENT:?}"));
        }
        let replaced = shards.replace_lost(node).await.map_err(|error| error.to_string())?;
        replaced.map_err(|refusal| refusal.to_string())?;
        warn!(%node, "replaced an unreachable node with one that has its certificate and an empty data_dir");
        Ok(())
    }

    fn since(&self, node: NodeId) -> Instant {
        let (now, mut silent) = (Instant::now(), self.silences());
        let (since, seen) = silent.entry(node).or_insert((now, now));
        if seen.elapsed() > PAUSED {
            *since = now;
        }
        *seen = now;
        *since
    }

    fn silences(&self) -> std::sync::MutexGuard<'_, BTreeMap<NodeId, (Instant, Instant)>> {
        self.silent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use raft::{KeyDigest, NodeFacts, Options};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn silence_counts_from_its_first_look_unless_nobody_has_looked_for_a_while() {
        let lost = Lost::default();
        let silent = async |seconds: u64| {
            tokio::time::advance(Duration::from_secs(seconds)).await;
            lost.since(NodeId(3)).elapsed().as_secs()
        };
        assert_eq!(silent(0).await, 0);
        assert_eq!(silent(6).await, 6);
        assert_eq!(silent(6).await, 12);
        assert_eq!(silent(21).await, 0);
    }

    #[tokio::test]
    async fn nobody_takes_a_place_with_another_key_or_while_its_holder_answers() {
        let shards = Shards::open(Options::in_memory("home", 1)).await.unwrap();
        let facts = NodeFacts { name: "n1".to_owned(), ..NodeFacts::default() };
        shards.describe_self(facts).await.unwrap().unwrap();
        shards.show_key(KeyDigest([1; 32])).await.unwrap().unwrap();
        let lost = Lost::default();
        let shown = |key| Shown { names: vec!["n1".to_owned()], key: KeyDigest([key; 32]) };
        let refused = lost.replace(&shards, NodeId(1), &shown(2)).await.unwrap_err();
        assert!(refused.contains("different key"), "{refused}");
        let refused = lost.replace(&shards, NodeId(1), &shown(1)).await.unwrap_err();
        assert!(refused.contains("still reachable"), "{refused}");
        shards.close().await;
    }
}
