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
use raft::{CertIdentity, Shards};
use tokio::time::Instant;
use tracing::warn;

/// The time that a member must be unreachable before it is replaced.
const REPLACE_AFTER: Duration = Duration::from_secs(10);
/// A replacement retries every few seconds. After a pause longer than this, the waiting period restarts.
const MAX_RETRY_GAP: Duration = Duration::from_secs(20);

/// Tracks the members that another node has requested to replace.
#[derive(Debug, Default)]
pub(super) struct LostMembers {
    /// True if lost members are replaced without an operator's action.
    pub(super) auto_replace: bool,
    /// The first and the latest time at which each member was found unreachable.
    unreachable: Mutex<BTreeMap<NodeId, (Instant, Instant)>>,
}

impl LostMembers {
    pub(super) fn new(auto_replace: bool) -> Self {
        Self { auto_replace, ..Self::default() }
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
        certificate: &CertIdentity,
    ) -> Result<(), String> {
        let nodes = shards.nodes();
        let record = nodes.iter().find(|(id, _)| *id == node).map(|(_, record)| record);
        if !record.is_some_and(|record| record.keys.contains(&certificate.key)) {
            return Err("the certificate has a different key than that node's".to_owned());
        }
        if shards.is_reachable(node).await {
            self.lock_unreachable().remove(&node);
            return Err("that node is still reachable".to_owned());
        }
        if self.since(node).elapsed() < REPLACE_AFTER {
            return Err(format!(
                "it will be replaced once it has been unreachable for {REPLACE_AFTER:?}"
            ));
        }
        let replaced = shards.replace_lost(node).await.map_err(|error| error.to_string())?;
        replaced.map_err(|rejection| rejection.to_string())?;
        warn!(%node, "replaced an unreachable node with one that has its certificate and an empty data_dir");
        Ok(())
    }

    fn since(&self, node: NodeId) -> Instant {
        let (now, mut silent) = (Instant::now(), self.lock_unreachable());
        let (since, seen) = silent.entry(node).or_insert((now, now));
        if seen.elapsed() > MAX_RETRY_GAP {
            *since = now;
        }
        *seen = now;
        *since
    }

    fn lock_unreachable(&self) -> std::sync::MutexGuard<'_, BTreeMap<NodeId, (Instant, Instant)>> {
        self.unreachable.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use raft::{KeyDigest, NodeDescription, Options};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn waiting_period_restarts_after_a_long_pause() {
        let lost_members = LostMembers::default();
        let silent = async |seconds: u64| {
            tokio::time::advance(Duration::from_secs(seconds)).await;
            lost_members.since(NodeId(3)).elapsed().as_secs()
        };
        assert_eq!(silent(0).await, 0);
        assert_eq!(silent(6).await, 6);
        assert_eq!(silent(6).await, 12);
        assert_eq!(silent(21).await, 0);
    }

    #[tokio::test]
    async fn member_is_not_replaced_with_another_key_or_while_reachable() {
        let shards = Shards::open(Options::in_memory("home", 1)).await.unwrap();
        let facts = NodeDescription { name: "n1".to_owned(), ..NodeDescription::default() };
        shards.describe_self(facts).await.unwrap().unwrap();
        shards.register_key(KeyDigest([1; 32])).await.unwrap().unwrap();
        let lost_members = LostMembers::default();
        let shown = |key| CertIdentity { names: vec!["n1".to_owned()], key: KeyDigest([key; 32]) };
        let rejected = lost_members.replace(&shards, NodeId(1), &shown(2)).await.unwrap_err();
        assert!(rejected.contains("different key"), "{rejected}");
        let rejected = lost_members.replace(&shards, NodeId(1), &shown(1)).await.unwrap_err();
        assert!(rejected.contains("still reachable"), "{rejected}");
        shards.close().await;
    }
}
