//! Brings a configuration document into `meta` and every shard (SEMANTICS 19).

use std::collections::BTreeMap;

use model::{Millis, Owner, ResourceId, ResourceSpec, ShardId};

use super::{
    Groups,
    propose::knows_all,
    query::{ConfigStatus, Consistency, Read, Served},
};
use crate::{
    base::error::{ProposeError, ReadError},
    command::{Applied, Command, ConfigDocument, Refusal, Reply},
    group::Group,
    state::StoredConfig,
};

/// Resources of one staged part: a few hundred kilobytes.
const PART: usize = 256;

/// What loading a document changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigOutcome {
    /// The version in force.
    pub version: u64,
    /// Whether this is a new version; the same document as before is none.
    pub changed: bool,
    /// Ids that somebody else owns: they were skipped.
    pub skipped: Vec<ResourceId>,
}

/// Who applies a configuration to the cluster, and to what.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Application<'a> {
    /// Who, for people.
    pub by: &'a str,
    /// The version that it replaces: if another one is in force by then, nothing is done.
    pub replaces: u64,
}

/// A document that is to be the configuration.
#[derive(Debug, Clone, Copy)]
pub struct NewConfig<'a> {
    /// SHA-256 of the document, in hexadecimal.
    pub digest: &'a str,
    /// The document, as JSON text.
    pub document: &'a str,
    /// Where it was read from, for people.
    pub file: &'a str,
    /// What it declares.
    pub resources: &'a [ResourceSpec],
}

impl Groups {
    /// Makes a document the configuration: committed in `meta` by compare-and-set, then adopted
    /// by every shard as a whole. Loading the document in force again changes nothing, and
    /// finishes what a crash has interrupted. One that somebody applies gives way to another version that has come in
    /// between, which is the inner error; a file replaces whatever is there.
    pub(crate) async fn load_config(
        &self,
        new: NewConfig<'_>,
        applied: Option<Application<'_>>,
    ) -> Result<Result<ConfigOutcome, u64>, ProposeError> {
        if applied.is_some() {
            self.all.iter().try_for_each(knows_all)?;
        }
        let (version, changed) = match self.commit_config(new, applied).await? {
            Ok(committed) => committed,
            Err(present) => return Ok(Err(present)),
        };
        // Only what some shard still lacks is copied: at most starts that is nothing.
        let lacking: Vec<&Group> =
            self.shard_groups().iter().filter(|group| !has_adopted(group, version)).collect();
        let mut by_shard: BTreeMap<ShardId, Vec<ResourceSpec>> =
            lacking.iter().map(|group| (group.shard, Vec::new())).collect();
        for spec in new.resources.iter().filter(|_| !lacking.is_empty()) {
            if let Some(specs) = by_shard.get_mut(&self.shard_of(&spec.id)) {
                specs.push(spec.clone());
            }
        }
        let all = lacking.into_iter().map(|group| {
            let specs = by_shard.remove(&group.shard).unwrap_or_default();
            adopt(group, version, specs, applied.is_some())
        });
        for adopted in futures_util::future::join_all(all.collect::<Vec<_>>()).await {
            adopted?;
        }
        let skipped = self.foreign(new.resources);
        Ok(Ok(ConfigOutcome { version, changed, skipped }))
    }

    /// The configuration in force.
    pub(crate) async fn config(&self) -> Result<Read<ConfigStatus>, ReadError> {
        self.meta().barrier().await?;
        let stored = self.meta().replica.state.read().config.clone();
        let adopted = |group: &Group| (group.shard, group.replica.state.read().config_version());
        let shards = self.shard_groups().iter().map(adopted).collect();
        let value = match stored {
            Some(stored) => ConfigStatus {
                version: stored.version,
                digest: stored.document.digest,
                document: stored.document.document,
                origin: stored.document.origin,
                loaded_at: stored.loaded_at,
                applied_by: stored.applied_by,
                shards,
            },
            None => ConfigStatus {
                version: 0,
                digest: String::new(),
                document: "{}".to_owned(),
                origin: String::new(),
                loaded_at: model::WallTime(0),
                applied_by: None,
                shards,
            },
        };
        let served =
            Served { consistency: Consistency::Linearizable, age: Millis(0), stale_since: None };
        let revision = self.meta().replica.revision();
        Ok(Read { value, revision, served, missing: Vec::new() })
    }

    /// The version, and whether it is a new one; or the one that has come in between.
    async fn commit_config(
        &self,
        new: NewConfig<'_>,
        applied: Option<Application<'_>>,
    ) -> Result<Result<(u64, bool), u64>, ProposeError> {
        loop {
            let (present, is_it) = {
                let state = self.meta().replica.state.read();
                let stored = state.config.as_ref();
                let is_it = stored.is_some_and(|stored| is_same(stored, new, applied));
                (stored.map_or(0, |stored| stored.version), is_it)
            };
            if is_it {
                return Ok(Ok((present, false)));
            }
            let replaces = applied.map_or(present, |applied| applied.replaces);
            let command = recorded(new, replaces, applied);
            let answer = self.meta().propose_anywhere(command.into()).await?;
            match answer.reply {
                Reply::Version(version) => return Ok(Ok((version, true))),
                Reply::Refused(Refusal::Version(present)) if applied.is_some() => {
                    // It may be this very document, whose first answer was lost.
                    self.meta().barrier().await.map_err(|_| ProposeError::Unknown(answer.shard))?;
                    let state = self.meta().replica.state.read();
                    let own = state.config.as_ref().filter(|stored| is_same(stored, new, applied));
                    return Ok(own.map(|stored| (stored.version, false)).ok_or(present));
                }
                // Somebody else was faster: look again.
                Reply::Refused(Refusal::Version(_)) => {}
                _ => return Err(ProposeError::Unknown(answer.shard)),
            }
        }
    }

    pub(crate) fn has_unfinished_config(&self) -> bool {
        self.meta().role_now().is_leader() && self.is_applied_half_way()
    }

    fn is_applied_half_way(&self) -> bool {
        let state = self.meta().replica.state.read();
        let applied = state.config.as_ref().filter(|config| config.applied_by.is_some());
        let Some(version) = applied.map(|config| config.version) else { return false };
        drop(state);
        self.shard_groups().iter().any(|group| !has_adopted(group, version))
    }

    pub(crate) fn is_configured_by_people(&self) -> bool {
        let is_applied = |group: &Group| {
            let state = group.replica.state.read();
            state.resources.values().any(|row| row.identity.owner == Owner::Applied)
        };
        self.is_applied_half_way() || self.shard_groups().iter().any(is_applied)
    }

    pub(crate) fn foreign(&self, resources: &[ResourceSpec]) -> Vec<ResourceId> {
        let owned_by_others = |spec: &&ResourceSpec| {
            let state = self.group(self.shard_of(&spec.id)).replica.state.read();
            state.resources.get(&spec.id).is_some_and(|r| !r.identity.owner.is_configuration())
        };
        resources.iter().filter(owned_by_others).map(|spec| spec.id.clone()).collect()
    }
}

fn has_adopted(group: &Group, version: u64) -> bool {
    group.replica.state.read().config_version() >= version
}

/// Whether it is in force already. The same text is another configuration where it may name files.
fn is_same(stored: &StoredConfig, new: NewConfig<'_>, applied: Option<Application<'_>>) -> bool {
    stored.document.digest == new.digest && stored.applied_by.is_some() == applied.is_some()
}

fn recorded(new: NewConfig<'_>, replaces: u64, applied: Option<Application<'_>>) -> Command {
    let document = ConfigDocument {
        replaces,
        digest: new.digest.to_owned(),
        document: new.document.to_owned(),
        origin: new.file.to_owned(),
    };
    match applied {
        None => Command::SetConfig(Box::new(document)),
        Some(Application { by, .. }) => {
            Command::Applied(Box::new(Applied::Document { document, by: by.to_owned() }))
        }
    }
}

async fn adopt(
    group: &Group,
    version: u64,
    specs: Vec<ResourceSpec>,
    is_applied: bool,
) -> Result<(), ProposeError> {
    let mut parts = 0;
    for specs in specs.chunks(PART) {
        let (part, specs) = (parts, specs.to_vec());
        let staged = if is_applied {
            Command::Applied(Box::new(Applied::Stage { version, part, specs }))
        } else {
            Command::StageConfig { version, part, specs }
        };
        group.propose_anywhere(staged.into()).await?;
        parts += 1;
    }
    let adopted = if is_applied {
        Command::Applied(Box::new(Applied::Adopt { version, parts }))
    } else {
        Command::AdoptConfig { version, parts }
    };
    match group.propose_anywhere(adopted.into()).await?.reply {
        Reply::Version(_) => Ok(()),
        _ => Err(ProposeError::Unknown(group.shard)),
    }
}
