//! Tokens and audit logs.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::ShardId;

use super::Shards;
use crate::{base::error::ReadError, command::Token, groups::query::AuditPage};

impl Shards {
    /// Returns a token by its id, from the local replica of `meta`.
    #[must_use]
    pub fn token(&self, id: &str) -> Option<Arc<Token>> {
        self.groups().meta().replica.state.read().tokens.get(id).cloned()
    }

    /// Returns the number of tokens in the local replica of `meta`.
    #[must_use]
    pub fn local_token_count(&self) -> usize {
        self.groups().meta().replica.state.read().tokens.len()
    }

    /// Returns all tokens, ordered by id.
    ///
    /// # Errors
    /// `meta` is unavailable.
    pub fn tokens(&self) -> BoxFuture<'_, Result<Vec<Arc<Token>>, ReadError>> {
        Box::pin(async move {
            let meta = self.groups().meta();
            meta.barrier().await?;
            Ok(meta.replica.state.read().tokens.values().cloned().collect())
        })
    }

    /// Returns the audit entries after a number, from a shard or (for `None`) from `meta`.
    ///
    /// # Errors
    /// The group is unavailable, or an entry is damaged.
    pub fn audit_log(
        &self,
        shard: Option<ShardId>,
        after: u64,
        limit: usize,
    ) -> BoxFuture<'_, Result<AuditPage, ReadError>> {
        Box::pin(self.groups().audit_log(shard, after, limit))
    }
}
