//! The ordered change stream for watches.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::{
    Resource, ResourceId, Revision, ShardId,
    cursor::{Cursor, Position},
};
use tokio::sync::watch;

use super::Shards;
use crate::{base::error::ReadError, groups::query::ChangePage};

impl Shards {
    /// Subscribes to the last applied revision of a shard.
    #[must_use]
    pub fn applied(&self, shard: ShardId) -> watch::Receiver<Revision> {
        self.groups().group(shard).replica.applied()
    }

    /// Subscribes to the last applied revision of `meta`.
    #[must_use]
    pub fn meta_applied(&self) -> watch::Receiver<Revision> {
        self.groups().meta().replica.applied()
    }

    /// Returns the current position of every shard. A watch from it gets all later changes.
    #[must_use]
    pub fn cursor(&self) -> Cursor {
        self.groups().cursor()
    }

    /// Checks that a watch can resume from a cursor. If this node is behind the cursor, it catches up first.
    ///
    /// # Errors
    /// The cursor belongs to another cluster or has expired, or this node cannot catch up.
    pub fn check_cursor<'a>(&'a self, cursor: &'a Cursor) -> BoxFuture<'a, Result<(), ReadError>> {
        Box::pin(self.groups().check_cursor(cursor))
    }

    /// Returns up to `limit` of a shard's changes after a position.
    ///
    /// # Errors
    /// The position has expired, or a record is damaged.
    pub fn changes(
        &self,
        shard: ShardId,
        after: Position,
        limit: usize,
    ) -> Result<ChangePage, ReadError> {
        self.groups().changes(shard, after, limit)
    }

    /// Returns up to `limit` of a shard's changes after a position that are never coalesced: declarations, transitions
    /// and removals.
    ///
    /// # Errors
    /// The position has expired, or a record is damaged.
    pub fn declarations(
        &self,
        shard: ShardId,
        after: Position,
        limit: usize,
    ) -> Result<ChangePage, ReadError> {
        self.groups().declarations(shard, after, limit)
    }

    /// Returns a resource as a log entry declared, changed or removed it, or `None` if that record has expired.
    ///
    /// # Errors
    /// A record is damaged.
    pub fn resource_at(
        &self,
        id: &ResourceId,
        shard: ShardId,
        entry: Revision,
    ) -> Result<Option<Arc<Resource>>, ReadError> {
        self.groups().resource_at(id, shard, entry)
    }
}
