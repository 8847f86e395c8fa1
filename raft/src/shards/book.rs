//! What alerting needs: its book in `meta`, the resources in trouble, and their past.

use std::{
    io,
    ops::{ControlFlow, Range},
    sync::Arc,
};

use futures_util::future::BoxFuture;
use model::{HealthStatus, Resource, Revision, ShardId, ShardTime, WallTime, uptime::Span};
use tokio::sync::watch;

use super::Shards;
use crate::{
    base::error::{ProposeError, ReadError},
    command::{BookChange, Command, Reply},
    group::Role,
    state::{BookPage, SIXTH},
    store::{disk::Space, keys::Kind, record::decode},
};

impl Shards {
    /// Which part this node plays in `meta`, and each change of it.
    #[must_use]
    pub fn meta_role(&self) -> watch::Receiver<Role> {
        self.groups().meta().role()
    }

    /// Changes the book, and returns the time of `meta`, which no clock that jumps moves.
    ///
    /// # Errors
    /// See [`ProposeError`]. Proposing it again does no harm.
    pub fn write_book(&self, change: BookChange) -> BoxFuture<'_, Result<ShardTime, ProposeError>> {
        Box::pin(async move {
            let meta = self.groups().meta();
            if meta.replica.state.read().head.rules_version < SIXTH {
                return Err(ProposeError::OlderNodes(meta.shard));
            }
            let (is_own, command) = (change.term.is_some(), Command::Book(Box::new(change)).into());
            let answer = if is_own {
                meta.propose(command).await
            } else {
                meta.propose_anywhere(command).await
            };
            match answer?.reply {
                Reply::Version(time) => Ok(ShardTime(time)),
                _ => Err(ProposeError::NotLeader { shard: meta.shard, leader: None }),
            }
        })
    }

    /// The version of the rules that all nodes of the cluster know; see [`model::health::RULES`].
    #[must_use]
    pub fn rules_version(&self) -> u32 {
        self.groups().meta().replica.state.read().head.rules_version
    }

    /// The open pages whose keys begin so, as this node has them.
    #[must_use]
    pub fn open_pages(&self, prefix: &str) -> Vec<(String, Arc<[u8]>)> {
        let state = self.groups().meta().replica.state.read();
        let pages = state
            .book
            .pages
            .range(prefix.to_owned()..)
            .take_while(|(key, _)| key.starts_with(prefix));
        pages.map(|(key, value)| (key.clone(), Arc::clone(value))).collect()
    }

    /// How many of them there are.
    #[must_use]
    pub fn open_page_count(&self, prefix: &str) -> usize {
        let state = self.groups().meta().replica.state.read();
        state
            .book
            .pages
            .range(prefix.to_owned()..)
            .take_while(|(key, _)| key.starts_with(prefix))
            .count()
    }

    /// Is another if the open pages may have changed.
    #[must_use]
    pub fn book_version(&self) -> Revision {
        let replica = &self.groups().meta().replica;
        // After a snapshot it is not known when they last did.
        let changed = replica.state.read().book.changed;
        if changed == Revision(0) { replica.revision() } else { changed }
    }

    /// Shows `visit` the filed pages within a range of keys, in order, until it breaks. It blocks.
    ///
    /// # Errors
    /// What the device says, or a page is damaged.
    pub fn filed_pages(
        &self,
        keys: Range<&str>,
        visit: &mut dyn FnMut(&[u8]) -> ControlFlow<()>,
    ) -> io::Result<()> {
        let replica = &self.groups().meta().replica;
        let [from, to] = [keys.start, keys.end].map(|key| replica.keys.text(Kind::FiledPage, key));
        let mut outcome = Ok(());
        replica.disk.scan(
            Space::State,
            &from,
            &to,
            &mut |key, bytes| match decode(key, bytes) {
                Ok(BookPage(value)) => visit(&value),
                Err(damaged) => {
                    outcome = Err(damaged);
                    ControlFlow::Break(())
                }
            },
        )?;
        Ok(outcome?)
    }

    /// Returns once this node has applied all of a shard that was acknowledged before.
    ///
    /// # Errors
    /// It has no leader that answers.
    pub fn barrier(&self, shard: ShardId) -> BoxFuture<'_, Result<(), ReadError>> {
        Box::pin(self.groups().group(shard).barrier())
    }

    /// The resources of a shard that are not HEALTHY, as this node has them.
    #[must_use]
    pub fn unwell_here(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        let state = self.groups().group(shard).replica.state.read();
        let unwell =
            HealthStatus::ALL.into_iter().filter(|status| *status != HealthStatus::Healthy);
        let ids = unwell.flat_map(|status| state.index.with_status(status));
        ids.filter_map(|id| state.resources.get(id).cloned()).collect()
    }

    /// Tells `visit` what each resource of a shard that is `wanted` went through within a period. It blocks.
    ///
    /// # Errors
    /// What the device says, or a record is damaged.
    pub fn timelines(
        &self,
        shard: ShardId,
        period: &Range<WallTime>,
        wanted: &dyn Fn(&Resource) -> bool,
        visit: &mut dyn FnMut(&Resource, Vec<Span>),
    ) -> io::Result<()> {
        self.groups().timelines(shard, period, wanted, visit)
    }
}
