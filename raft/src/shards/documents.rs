//! The documents that `meta` stores for all shards: the configuration and maintenance windows.

use futures_util::future::BoxFuture;
use model::{ResourceId, ResourceSpec, ShardId, maintenance::Maintenance};

use super::{Shards, kv::SWAP_RULES};
use crate::{
    base::error::{ProposeError, ReadError},
    command::{Command, KvFence, Rejection},
    groups::{
        config::{ConfigApplyParams, ConfigOutcome, NewConfig},
        maintenance::MaintenanceOutcome,
        query::{ConfigStatus, ConfigVersion, MaintenanceView, Read},
    },
};

impl Shards {
    /// Commits a configuration file to `meta` by compare-and-set, then has every shard adopt it atomically. Loading the
    /// current document again changes nothing, but completes an interrupted load.
    ///
    /// # Errors
    /// A group is unavailable. A retry is safe.
    pub fn load_config<'a>(
        &'a self,
        digest: &'a str,
        document: &'a str,
        file: &'a str,
        resources: &'a [ResourceSpec],
    ) -> BoxFuture<'a, Result<ConfigOutcome, ProposeError>> {
        Box::pin(async move {
            let new = NewConfig { digest, document, file, resources };
            let loaded = self.distribute_config(new, None).await?;
            Ok(loaded.expect("a file always replaces the current version"))
        })
    }

    /// Like [`Shards::load_config`], for `config apply` on any node.
    ///
    /// # Errors
    /// A group is unavailable; a retry is safe. `Ok(Err(version))` if that version was committed concurrently, and
    /// nothing changed.
    pub fn apply_config<'a>(
        &'a self,
        new: NewConfig<'a>,
        applied: ConfigApplyParams<'a>,
    ) -> BoxFuture<'a, Result<Result<ConfigOutcome, u64>, ProposeError>> {
        Box::pin(self.distribute_config(new, Some(applied)))
    }

    async fn distribute_config(
        &self,
        new: NewConfig<'_>,
        applied: Option<ConfigApplyParams<'_>>,
    ) -> Result<Result<ConfigOutcome, u64>, ProposeError> {
        self.manager.ensure_supported(new.resources).await?;
        self.groups().load_config(new, applied).await
    }

    /// Waits until this node has applied every acknowledged write of all shards.
    ///
    /// # Errors
    /// A shard is unavailable.
    pub fn caught_up(&self) -> BoxFuture<'_, Result<(), ReadError>> {
        let all: Vec<_> =
            self.groups().shard_groups().iter().map(|group| group.barrier()).collect();
        Box::pin(async move { futures_util::future::try_join_all(all).await.map(drop) })
    }

    /// Returns the resources that a configuration would skip because they have another owner.
    #[must_use]
    pub fn owned_by_others(&self, resources: &[ResourceSpec]) -> Vec<ResourceId> {
        self.groups().owned_by_others(resources)
    }

    /// Returns true if this node must complete an interrupted `config apply`: it leads `meta`, and a shard has not
    /// adopted the current version.
    #[must_use]
    pub fn has_unfinished_config(&self) -> bool {
        self.groups().has_unfinished_config()
    }

    /// Returns true if the resources come from `config apply` instead of a configuration file.
    #[must_use]
    pub fn uses_applied_config(&self) -> bool {
        self.groups().uses_applied_config()
    }

    /// Returns the version of the local replica's configuration, unless it is `known`. The document is included if it
    /// comes from `config apply`.
    #[must_use]
    pub fn applied_document(&self, known: u64) -> Option<(u64, Option<String>)> {
        let state = self.groups().meta().replica.state.read();
        let config = state.config.as_ref().filter(|config| config.version != known)?;
        Some((config.version, config.applied_by.as_ref().map(|_| config.document.document.clone())))
    }

    /// Returns the retained versions, newest first.
    ///
    /// # Errors
    /// `meta` is unavailable.
    pub fn config_history(&self) -> BoxFuture<'_, Result<Vec<ConfigVersion>, ReadError>> {
        Box::pin(self.groups().config_history())
    }

    /// Returns one version, or `None` if it is not retained.
    ///
    /// # Errors
    /// `meta` is unavailable.
    pub fn config_version(
        &self,
        version: u64,
    ) -> BoxFuture<'_, Result<Option<ConfigVersion>, ReadError>> {
        Box::pin(self.groups().stored_config(version))
    }

    /// Returns the current configuration.
    ///
    /// # Errors
    /// `meta` is unavailable.
    pub fn config(&self) -> BoxFuture<'_, Result<Read<ConfigStatus>, ReadError>> {
        Box::pin(self.groups().config())
    }

    /// Sets or, with `None`, deletes a window, in `meta` and then in every shard.
    ///
    /// # Errors
    /// `Ok(Err(_))` if `meta` rejects the change; [`ProposeError`] if `meta` is unavailable.
    pub fn set_maintenance<'a>(
        &'a self,
        name: &'a str,
        window: Option<Maintenance>,
        request: Option<String>,
    ) -> BoxFuture<'a, Result<Result<MaintenanceOutcome, Rejection>, ProposeError>> {
        Box::pin(self.groups().set_maintenance(name, window, None, request, None))
    }

    /// Like [`Self::set_maintenance`], if the fence holds. While some nodes run 0.2.0, the write is unconditional.
    ///
    /// # Errors
    /// As for [`Self::set_maintenance`]. A fence that does not hold is [`Rejection::SourceReplaced`].
    pub fn set_fenced_maintenance<'a>(
        &'a self,
        name: &'a str,
        window: Option<Maintenance>,
        fence: KvFence,
    ) -> BoxFuture<'a, Result<Result<MaintenanceOutcome, Rejection>, ProposeError>> {
        if self.rules_version() < SWAP_RULES {
            return self.set_maintenance(name, window, None);
        }
        let boxed = window.clone().map(Box::new);
        let command = Command::SetFencedMaintenance { name: name.to_owned(), window: boxed, fence };
        Box::pin(self.groups().commit_window(name, window, command.into()))
    }

    /// Moves each recurring window to its current or next occurrence. The leader of `meta` calls this periodically.
    ///
    /// # Errors
    /// This node does not lead `meta`, or `meta` is unavailable.
    pub fn advance_maintenance(&self) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(self.groups().advance_maintenance())
    }

    /// Returns all windows that were not deleted.
    ///
    /// # Errors
    /// `meta` is unavailable.
    pub fn maintenance(&self) -> BoxFuture<'_, Result<Read<Vec<MaintenanceView>>, ReadError>> {
        Box::pin(self.groups().maintenance())
    }

    /// Like [`Shards::maintenance`], from the local replica, which needs no quorum.
    #[must_use]
    pub fn local_maintenance(&self) -> Vec<MaintenanceView> {
        self.groups().local_maintenance()
    }

    /// Proposes the windows of `meta` that a shard is missing. Its leader calls this at the start of its term and
    /// whenever `meta` changes.
    ///
    /// # Errors
    /// The shard is unavailable; retry.
    pub fn catch_up_maintenance(&self, shard: ShardId) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(self.groups().catch_up_maintenance(shard))
    }
}
