//! Runs on the leader of `meta`: seals the checks that still have their keys, and deletes the keys that have no user.
//!
//! Invariant: a key is deleted only after it has been unused for longer than a write can take.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
    time::Duration,
};

use model::{Owner, Resource, ResourceSpec, redact::Hiding};
use raft::{Precondition, Registration};
use tokio::time::Instant;

use super::{APPLIED, NewKeys, series};
use crate::{
    Configuration, Error, adoption, kind,
    rollout::{self, secret_names},
    stored::{self, CHECK_KEYS},
    version::{self, Author, Version},
};

const INTERVAL: Duration = Duration::from_secs(20);
/// A rollout is the slowest write that refers to a new record.
const GRACE: Duration = rollout::TIMEOUT.saturating_add(Duration::from_secs(10));
/// The start of the names that `add --password-stdin` and the dashboard's form give to the secret of one check.
const INLINE_SECRET: &str = "inline.";
/// Keeps a round short, and a write small.
const MAX_CHANGES: usize = 500;

/// The state between two rounds.
#[derive(Default)]
pub(crate) struct Sweeper {
    last_round: Option<(Instant, Hiding)>,
    /// The time at which each record or inline secret was first found without a user.
    unused: BTreeMap<String, Instant>,
    /// The series of records and the secrets that the retained versions refer to, as of a version.
    retained: Option<(u64, Arc<BTreeSet<String>>)>,
    /// The [`fingerprint`] of the checks, if the last round found nothing to hide in them.
    sealed: Option<(Hiding, u64)>,
}

impl Sweeper {
    /// Takes the names that have no user now, and returns those that have had none for long enough.
    fn expired(&mut self, unused: Vec<String>, now: Instant) -> Vec<String> {
        let since = |name: String| {
            let since = self.unused.get(&name).copied().unwrap_or(now);
            (name, since)
        };
        self.unused = unused.into_iter().map(since).collect();
        let expired = self.unused.iter().filter(|(_, since)| now - **since >= GRACE);
        expired.map(|(name, _)| name.clone()).collect()
    }
}

/// Hashes the checks of the rows, which is much cheaper than parsing each of them in every round.
fn fingerprint(rows: &[Arc<Resource>]) -> u64 {
    let mut hasher = DefaultHasher::new();
    for row in rows {
        row.spec.check.hash(&mut hasher);
    }
    hasher.finish()
}

impl Configuration {
    pub(crate) async fn sweep_keys(&self) -> Result<(), Error> {
        let Some(hiding) = self.hiding() else { return Ok(()) };
        let mut sweeper = self.0.sweeper.lock().await;
        if sweeper.last_round.is_some_and(|(at, last)| last == hiding && at.elapsed() < INTERVAL) {
            return Ok(());
        }
        // A name may have been in use while this node did not look.
        if sweeper.last_round.is_some_and(|(at, _)| at.elapsed() > GRACE) {
            sweeper.unused.clear();
        }
        sweeper.last_round = Some((Instant::now(), hiding));
        self.shards().caught_up().await?;
        let deleted = self.delete_unused(&mut sweeper).await;
        deleted.and(self.seal_existing(&mut sweeper, hiding).await)
    }

    /// Returns the resources that people have declared.
    fn declared_rows(&self) -> Vec<Arc<Resource>> {
        let shards = self.shards();
        let rows = shards.shard_ids().flat_map(|shard| shards.resources(shard));
        rows.filter(|row| !matches!(row.identity.owner, Owner::Source(_))).collect()
    }

    async fn seal_existing(&self, sweeper: &mut Sweeper, hiding: Hiding) -> Result<(), Error> {
        let kinds = self.0.build.kinds;
        let sealed = sweeper.sealed;
        let find = move |this: &Self| {
            let mut rows = this.declared_rows();
            let checks = (hiding, fingerprint(&rows));
            if sealed == Some(checks) {
                rows.clear();
            }
            rows.retain(|row| kinds.seal(&row.spec.check, hiding, "").is_some());
            let mut settings = this.latest().layers.version.files.settings.clone();
            (rows, checks, settings.as_mut().is_some_and(|part| part.hide_more(kinds, hiding)))
        };
        let (rows, checks, has_open_settings) = self.blocking(find).await?;
        sweeper.sealed = rows.is_empty().then_some(checks);
        let (of_api, configured): (Vec<_>, Vec<_>) =
            rows.into_iter().partition(|row| row.identity.owner == Owner::Api);

        let mut specs = Vec::new();
        let mut generations = Vec::new();
        for row in of_api {
            if let Ok(spec) = self.shards().unsealed(&row.spec) {
                specs.push(Arc::unwrap_or_clone(spec));
                generations.push(row.identity.generation.0);
            }
        }
        for (specs, generations) in specs.chunks(MAX_CHANGES).zip(generations.chunks(MAX_CHANGES)) {
            self.declare_sealed(specs.to_vec(), generations).await?;
        }

        if configured.is_empty() && !has_open_settings || self.shards().has_unfinished_config() {
            return Ok(());
        }
        let plan = |this: &Self| {
            let (number, present) = this.stored_version();
            let specs = this.decode_resources(&present)?;
            let applied = present.applied.as_ref().map(|layer| &layer.author.file);
            let file = applied.unwrap_or(&present.files.path).clone();
            let author = Author { file, by: Some("key storage".to_owned()) };
            Ok::<_, Error>((this.plan((number, &present), present.clone(), Some(specs))?, author))
        };
        let (rollout, author) = self.blocking(plan).await??;
        self.roll_out(rollout, author).await.map(drop)
    }

    /// A user's concurrent edit wins.
    async fn declare_sealed(
        &self,
        mut specs: Vec<ResourceSpec>,
        generations: &[u64],
    ) -> Result<(), Error> {
        let all: Vec<&mut ResourceSpec> = specs.iter_mut().collect();
        self.seal(all).await?;
        let mut writes = Vec::new();
        for (spec, generation) in specs.into_iter().zip(generations) {
            let precondition = Precondition::Generation(*generation);
            writes.push(
                self.shards().declare(Registration { spec, owner: Owner::Api, precondition }, None),
            );
        }
        futures_util::future::try_join_all(writes).await?;
        Ok(())
    }

    async fn delete_unused(&self, sweeper: &mut Sweeper) -> Result<(), Error> {
        let unused = self.blocking(Self::unused_names).await?;
        let expired = sweeper.expired(unused, Instant::now());
        if expired.is_empty() {
            return Ok(());
        }
        let retained = self.retained_names(sweeper).await?;
        let shards = self.shards();
        let mut changes = Vec::new();
        for name in expired {
            // A rollback needs the latest keys of a check that was removed since.
            let is_latest = || {
                let newest = CHECK_KEYS.records(shards, series(&name)).pop();
                newest.is_some_and(|newest| newest.name() == name)
            };
            let is_of_removed =
                || name.starts_with(APPLIED) && retained.contains(series(&name)) && is_latest();
            if retained.contains(&name) || is_of_removed() {
                continue;
            }
            if name.starts_with(INLINE_SECRET) {
                let (collection, record) = stored::location(kind::SECRETS, &name);
                changes.push(collection.delete(&record));
            } else {
                changes.push(CHECK_KEYS.delete(&name));
            }
        }
        for batch in changes.chunks(MAX_CHANGES) {
            store::write(shards, batch.to_vec()).await?;
        }
        Ok(())
    }

    /// Returns the records and the inline secrets that nothing refers to at present. Blocks.
    fn unused_names(&self) -> Vec<String> {
        let active = self.current();
        let layers = &active.layers;
        let rows = self.declared_rows();
        let mut used: BTreeSet<String> =
            rows.iter().filter_map(|row| row.spec.check.sealed()).collect();
        used.extend(layers.version.applied.iter().flat_map(|layer| layer.sealed.values().cloned()));
        let records = CHECK_KEYS.records(self.shards(), "");
        let mut names: Vec<String> =
            records.iter().map(|record| record.name().to_owned()).collect();

        let secrets = layers.objects.iter().filter(|object| object.kind == kind::SECRETS);
        let inline: Vec<_> =
            secrets.filter(|object| object.name.starts_with(INLINE_SECRET)).collect();
        // An object that this node cannot read may name one.
        if !inline.is_empty() && layers.objects.iter().all(|object| object.document.is_ok()) {
            names.extend(inline.iter().map(|object| object.name.clone()));
            rows.iter().for_each(|row| secret_names(&row.spec.check.document(), &mut used));
            let objects = layers.objects.iter().flat_map(|object| &object.document);
            objects.for_each(|document| secret_names(document, &mut used));
            secret_names(&layers.files, &mut used);
        }
        names.retain(|name| !used.contains(name));
        names
    }

    async fn retained_names(&self, sweeper: &mut Sweeper) -> Result<Arc<BTreeSet<String>>, Error> {
        let number = self.shards().config_number();
        if let Some((_, names)) = sweeper.retained.as_ref().filter(|(known, _)| *known == number) {
            return Ok(Arc::clone(names));
        }
        let mut names = self.blocking(Self::names_of_adopted).await??;
        for entry in self.shards().config_history().await? {
            let Some(stored) = self.shards().config_version(entry.version).await? else { continue };
            names.extend(self.blocking(move |this| this.names_in(&Version::parse(&stored))).await?);
        }
        let names = Arc::new(names);
        sweeper.retained = Some((number, Arc::clone(&names)));
        Ok(names)
    }

    /// Returns what the checks and objects need that a rollback can return to the API. Blocks.
    fn names_of_adopted(&self) -> Result<BTreeSet<String>, Error> {
        let mut names = BTreeSet::new();
        for spec in self.shards().rollback_effects(0, &[])?.returned {
            names.extend(spec.check.sealed());
            secret_names(&spec.check.document(), &mut names);
        }
        let (own, number) = (self.files(), self.shards().config_number());
        let objects = adoption::retained(self.shards(), &own.keyring, number);
        objects
            .iter()
            .flat_map(|object| &object.document)
            .for_each(|one| secret_names(one, &mut names));
        Ok(names)
    }

    fn names_in(&self, version: &Version) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for part in version.files.resources.iter().chain(&version.files.settings) {
            secret_names(&part.document(), &mut names);
        }
        if let Some(layer) = &version.applied {
            let settings = self.files().keyring.open(version::APPLIED, &layer.settings);
            secret_names(&settings.unwrap_or_default(), &mut names);
            secret_names(&layer.resources(), &mut names);
            names.extend(layer.sealed.values().map(|name| series(name).to_owned()));
        }
        names
    }

    /// Returns the names of the records that are not encrypted with this key. Blocks.
    pub(crate) fn check_keys_without(&self, key: &str) -> Vec<String> {
        let records = CHECK_KEYS.records(self.shards(), "").into_iter();
        let outdated = records
            .filter(|record| record.decode().is_ok_and(|content| content.key_id() != Some(key)));
        outdated.map(|record| record.name().to_owned()).collect()
    }

    /// A record's content never changes, so this needs no compare-and-swap.
    pub(crate) async fn encrypt_check_keys(&self, key: &str) -> Result<(), Error> {
        let wanted = key.to_owned();
        let open = move |this: &Self| -> NewKeys {
            let names = this.check_keys_without(&wanted).into_iter();
            names
                .filter_map(|name| this.stored_check(&name).ok().map(|check| (name, check)))
                .collect()
        };
        let records = self.blocking(open).await?;
        if records.is_empty() {
            return Ok(());
        }
        self.write_keys(records, Some(key)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_expires_only_after_an_unbroken_time_without_a_user() {
        let mut sweeper = Sweeper::default();
        let start = Instant::now();
        let mut round = |unused: &[&str], elapsed: Duration| {
            sweeper.expired(unused.iter().map(|name| (*name).to_owned()).collect(), start + elapsed)
        };
        assert!(round(&["old", "written"], Duration::ZERO).is_empty());
        assert!(round(&["old"], GRACE / 2).is_empty());
        assert_eq!(round(&["old", "written"], GRACE), ["old"]);
    }
}
