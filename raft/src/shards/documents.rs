//! What `meta` keeps for all shards: the configuration, and maintenance.

use futures_util::future::BoxFuture;
use model::{ResourceId, ResourceSpec, ShardId, maintenance::Maintenance};

use super::Shards;
use crate::{
    base::error::{ProposeError, ReadError},
    command::Refusal,
    node::{
        config::{Application, ConfigOutcome, NewConfig},
        maintain::MaintenanceOutcome,
        query::{ConfigStatus, ConfigVersion, MaintenanceView, Read},
    },
};

impl Shards {
    /// Makes the document of a file the configuration: committed in `meta` by compare-and-set, then adopted
    /// by every shard as a whole. Loading the document in force again changes nothing, and
    /// finishes what a crash has interrupted.
    ///
    /// # Errors
    /// A group does not answer; the call is safe to repeat.
    pub fn load_config<'a>(
        &'a self,
        digest: &'a str,
        document: &'a str,
        file: &'a str,
        resources: &'a [ResourceSpec],
    ) -> BoxFuture<'a, Result<ConfigOutcome, ProposeError>> {
        Box::pin(async move {
            let new = NewConfig { digest, document, file, resources };
            let loaded = self.bring(new, None).await?;
            Ok(loaded.expect("a file replaces whatever is there"))
        })
    }

    /// The same for one that somebody applies to the cluster, over whichever node.
    ///
    /// # Errors
    /// A group does not answer: the call is safe to repeat. `Ok(Err(version))` if that one has come in between, and
    /// nothing was changed.
    pub fn apply_config<'a>(
        &'a self,
        new: NewConfig<'a>,
        applied: Application<'a>,
    ) -> BoxFuture<'a, Result<Result<ConfigOutcome, u64>, ProposeError>> {
        Box::pin(self.bring(new, Some(applied)))
    }

    async fn bring(
        &self,
        new: NewConfig<'_>,
        applied: Option<Application<'_>>,
    ) -> Result<Result<ConfigOutcome, u64>, ProposeError> {
        self.fleet.can_be_read(new.resources).await?;
        self.groups().load_config(new, applied).await
    }

    /// Returns once this node has all that the shards have acknowledged.
    ///
    /// # Errors
    /// A shard does not answer.
    pub fn caught_up(&self) -> BoxFuture<'_, Result<(), ReadError>> {
        let all: Vec<_> =
            self.groups().shard_groups().iter().map(|group| group.barrier()).collect();
        Box::pin(async move { futures_util::future::try_join_all(all).await.map(drop) })
    }

    /// Which of these a configuration would leave as they are, because somebody else has declared them.
    #[must_use]
    pub fn owned_by_others(&self, resources: &[ResourceSpec]) -> Vec<ResourceId> {
        self.groups().foreign(resources)
    }

    /// Whether this node is to finish what was applied: it leads `meta`, and some shard lacks the version in force.
    #[must_use]
    pub fn has_unfinished_config(&self) -> bool {
        self.groups().has_unfinished_config()
    }

    /// Whether what the cluster watches is what somebody has applied to it, and not what a file declares.
    #[must_use]
    pub fn is_configured_by_people(&self) -> bool {
        self.groups().is_configured_by_people()
    }

    /// The versions that are kept, the newest first.
    ///
    /// # Errors
    /// `meta` does not answer.
    pub fn config_history(&self) -> BoxFuture<'_, Result<Vec<ConfigVersion>, ReadError>> {
        Box::pin(self.groups().config_history())
    }

    /// One of them; none if it is not kept.
    ///
    /// # Errors
    /// `meta` does not answer.
    pub fn config_version(
        &self,
        version: u64,
    ) -> BoxFuture<'_, Result<Option<ConfigVersion>, ReadError>> {
        Box::pin(self.groups().stored_config(version))
    }

    /// The configuration in force.
    ///
    /// # Errors
    /// `meta` does not answer.
    pub fn config(&self) -> BoxFuture<'_, Result<Read<ConfigStatus>, ReadError>> {
        Box::pin(self.groups().config())
    }

    /// Sets or, with `None`, deletes a window, in `meta` and then in every shard.
    ///
    /// # Errors
    /// `Ok(Err(refusal))` where `meta` refuses it; [`ProposeError`] where `meta` does not answer.
    pub fn set_maintenance<'a>(
        &'a self,
        name: &'a str,
        window: Option<Maintenance>,
        request: Option<String>,
    ) -> BoxFuture<'a, Result<Result<MaintenanceOutcome, Refusal>, ProposeError>> {
        Box::pin(self.groups().set_maintenance(name, window, request, None))
    }

    /// All windows that were not deleted.
    ///
    /// # Errors
    /// `meta` does not answer.
    pub fn maintenance(&self) -> BoxFuture<'_, Result<Read<Vec<MaintenanceView>>, ReadError>> {
        Box::pin(self.groups().maintenance())
    }

    /// Proposes to a shard what it lacks of `meta`'s windows: its leader calls this when its
    /// term begins and whenever `meta` has moved.
    ///
    /// # Errors
    /// The shard does not answer; call again.
    pub fn catch_up_maintenance(&self, shard: ShardId) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(self.groups().catch_up_maintenance(shard))
    }
}
