//! Exports groups for a backup.

use futures_util::future::BoxFuture;
use model::ShardId;

use super::Shards;
use crate::{
    base::error::ReadError,
    groups::query::{Consistency, GroupBackup},
};

impl Shards {
    /// Exports a consistent view of a shard, or of `meta` for `None`. A linearizable export includes every write
    /// acknowledged before the call. Needs as much memory as the group's rows and events.
    ///
    /// # Errors
    /// The group is unavailable, or a record is damaged.
    pub fn export_group(
        &self,
        shard: Option<ShardId>,
        consistency: Consistency,
    ) -> BoxFuture<'_, Result<GroupBackup, ReadError>> {
        Box::pin(self.groups().export_group(shard, consistency))
    }
}
