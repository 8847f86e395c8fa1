//! The key-value store in `meta`, which features use through the crate `store`; unhealthy resources; health timelines.

use std::{
    io,
    ops::{ControlFlow, Range},
    sync::Arc,
};

use futures_util::future::BoxFuture;
use model::{
    Resource, ResourceId, Revision, ShardId, ShardTime, WallTime,
    uptime::{RemovedResource, Span},
};
use tokio::sync::watch;

use super::Shards;
use crate::{
    base::error::{ProposeError, ReadError},
    command::{Command, KvChange, KvSwap, Reply},
    group::Role,
    state::{ALERTING_RULES, KvValue},
    store::{
        disk::{Space, View},
        keys::Kind,
        record::decode,
    },
};

/// First rules version that supports [`Command::SwapKv`] and [`Command::SetFencedMaintenance`].
pub(super) const SWAP_RULES: u32 = 7;

impl Shards {
    /// Subscribes to this node's role in `meta`.
    #[must_use]
    pub fn meta_role(&self) -> watch::Receiver<Role> {
        self.groups().meta().role()
    }

    /// Changes the key-value store and returns the shard time of `meta`, which is immune to clock jumps.
    ///
    /// # Errors
    /// See [`ProposeError`]. A retry is safe.
    pub fn write_kv(&self, change: KvChange) -> BoxFuture<'_, Result<ShardTime, ProposeError>> {
        Box::pin(async move {
            let meta = self.groups().meta();
            meta.require_rules(ALERTING_RULES)?;
            let (is_own, command) = (change.term.is_some(), Command::Kv(Box::new(change)).into());
            let response = if is_own {
                meta.propose(command).await
            } else {
                meta.propose_or_forward(command).await
            };
            match response?.reply {
                Reply::Version(time) => Ok(ShardTime(time)),
                _ => Err(ProposeError::NotLeader { shard: meta.shard, leader: None }),
            }
        })
    }

    /// Writes a record, or returns false if it has changed. While some nodes run 0.2.0, the write is unconditional.
    ///
    /// # Errors
    /// See [`ProposeError`]. A retry is safe.
    pub fn swap_kv(&self, swap: KvSwap) -> BoxFuture<'_, Result<bool, ProposeError>> {
        self.swap_all_kv(vec![swap])
    }

    /// Like [`Self::swap_kv`], for several records: writes all of them, or none. While a node is too old for that, they
    /// are still written together, but the last writer wins.
    ///
    /// # Errors
    /// See [`ProposeError`]. A retry is safe.
    pub fn swap_all_kv(&self, swaps: Vec<KvSwap>) -> BoxFuture<'_, Result<bool, ProposeError>> {
        Box::pin(async move {
            let command = match &swaps[..] {
                [only] if self.rules_version() >= SWAP_RULES => {
                    Command::SwapKv(Box::new(only.clone()))
                }
                _ if self.rules_version() >= model::fault::FAULT_RULES => Command::SwapAllKv(swaps),
                all => return self.write_kv(all.into()).await.map(|_| true),
            };
            let committed = self.groups().meta().propose_or_forward(command.into()).await?;
            Ok(matches!(committed.reply, Reply::Version(_)))
        })
    }

    /// Returns an active record from the local replica.
    #[must_use]
    pub fn active_record(&self, key: &str) -> Option<Arc<[u8]>> {
        self.groups().meta().replica.state.read().kv.records.get(key).cloned()
    }

    /// Returns the rules version that all nodes support; see [`model::health::RULES`].
    #[must_use]
    pub fn rules_version(&self) -> u32 {
        self.groups().meta().replica.state.read().head.rules_version
    }

    /// Returns the last period in which `meta` stored nothing: a full disk, or 30 s or more without a leader.
    #[must_use]
    pub fn meta_outage(&self) -> Option<Range<ShardTime>> {
        self.groups().meta().replica.state.read().head.last_outage.map(|(from, end)| from..end)
    }

    /// Returns the end of [`Self::meta_outage`].
    #[must_use]
    pub fn meta_recovered_at(&self) -> Option<ShardTime> {
        self.meta_outage().map(|outage| outage.end)
    }

    /// Returns the active records with a key prefix, from the local replica.
    #[must_use]
    pub fn active_records(&self, prefix: &str) -> Vec<(String, Arc<[u8]>)> {
        let state = self.groups().meta().replica.state.read();
        let records = state
            .kv
            .records
            .range(prefix.to_owned()..)
            .take_while(|(key, _)| key.starts_with(prefix));
        records.map(|(key, value)| (key.clone(), Arc::clone(value))).collect()
    }

    /// Counts the active records with a key prefix.
    #[must_use]
    pub fn active_record_count(&self, prefix: &str) -> usize {
        let state = self.groups().meta().replica.state.read();
        state
            .kv
            .records
            .range(prefix.to_owned()..)
            .take_while(|(key, _)| key.starts_with(prefix))
            .count()
    }

    /// Returns a revision that grows whenever the active records with a key prefix may have changed. Prefixes that
    /// are equal up to their first `/` share it.
    #[must_use]
    pub fn kv_version(&self, prefix: &str) -> Revision {
        self.groups().meta().replica.state.read().kv.version(prefix)
    }

    /// Calls `visit` with the key and value of each archived record in a range, in order, until it breaks. Blocks the thread.
    ///
    /// # Errors
    /// An I/O error, or a damaged record.
    pub fn scan_archived_records(
        &self,
        keys: Range<&str>,
        visit: &mut dyn FnMut(&str, &[u8]) -> ControlFlow<()>,
    ) -> io::Result<()> {
        let replica = &self.groups().meta().replica;
        let [from, to] =
            [keys.start, keys.end].map(|key| replica.keys.text(Kind::ArchivedRecord, key));
        let prefix_bytes = replica.keys.single(Kind::ArchivedRecord).len();
        let mut outcome = Ok(());
        replica.store.scan(
            Space::State,
            &from,
            &to,
            &mut |key, bytes| match decode(key, bytes) {
                Ok(KvValue(value)) => visit(&String::from_utf8_lossy(&key[prefix_bytes..]), &value),
                Err(damaged) => {
                    outcome = Err(damaged);
                    ControlFlow::Break(())
                }
            },
        )?;
        Ok(outcome?)
    }

    /// Waits until this node has applied every write to a shard that was acknowledged before the call.
    ///
    /// # Errors
    /// The shard has no reachable leader.
    pub fn barrier(&self, shard: ShardId) -> BoxFuture<'_, Result<(), ReadError>> {
        Box::pin(self.groups().group(shard).barrier())
    }

    /// Returns a shard's resources that are not HEALTHY, from the local replica.
    #[must_use]
    pub fn local_unhealthy(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        self.groups().group(shard).replica.state.read().unhealthy()
    }

    /// Calls `visit` with the health timeline of each `wanted` resource of a shard. Blocks the thread.
    ///
    /// # Errors
    /// An I/O error, or a damaged record.
    pub fn timelines(
        &self,
        shard: ShardId,
        period: &Range<WallTime>,
        wanted: &dyn Fn(&Resource) -> bool,
        visit: &mut dyn FnMut(&Resource, Vec<Span>),
    ) -> io::Result<()> {
        self.groups().timelines(shard, period, wanted, visit)
    }

    /// Returns the uptime history of each removed resource that had this id. Blocks the thread.
    ///
    /// # Errors
    /// An I/O error, or a damaged record.
    pub fn removed_with_id(&self, id: &ResourceId) -> io::Result<Vec<RemovedResource>> {
        self.groups().removed_with_id(id)
    }

    /// Calls `visit` with the uptime history of each resource that was removed from a shard since a time. Blocks the
    /// thread.
    ///
    /// # Errors
    /// An I/O error, or a damaged record.
    pub fn removed_resources(
        &self,
        shard: ShardId,
        since: WallTime,
        visit: &mut dyn FnMut(RemovedResource),
    ) -> io::Result<()> {
        self.groups().removed_resources(shard, since, visit)
    }
}
