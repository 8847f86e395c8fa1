//! Turns a new version into the resources of the shards, and commits both.
//!
//! Invariant: if a rollout is interrupted, any node that has the version's resources completes it.

use std::{collections::BTreeSet, time::Duration};

use model::{
    Owner, ResourceSpec,
    decode::{Fields, Problem},
    spec::{Origin, SpecDecoder},
};
use raft::{ConfigApplyParams, NewConfig, ProposeError};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use crate::{
    Configuration, Error,
    apply::read_applied,
    changes::{Difference, Snapshot},
    hidden::fill,
    version::{APPLIED, Author, Version},
};

/// Long enough to stage a 64 MiB document in every shard before it is adopted.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// A version that is ready to be committed.
pub(crate) struct Rollout {
    pub(crate) replaces: u64,
    pub(crate) version: Version,
    pub(crate) specs: Vec<ResourceSpec>,
    pub(crate) difference: Difference,
    /// The resources that it takes over from the API.
    pub(crate) adopted: Vec<String>,
}

impl Rollout {
    /// Records in the version whether it adopts resources or `objects`, and returns the names of both.
    pub(crate) fn record_adoption(&mut self, objects: Vec<String>) -> Vec<String> {
        let adopted = [self.adopted.clone(), objects].concat();
        if !adopted.is_empty() {
            self.version.before_adoption = Some(self.replaces);
        }
        adopted
    }
}

/// A version in the form that `meta` stores.
struct Encoded {
    digest: String,
    document: String,
    origin: String,
    applied_by: Option<String>,
    replaces: u64,
    specs: Vec<ResourceSpec>,
}

/// Collects every name that a document may use for a secret. Each node checks for itself that it has those of its checks.
pub fn secret_names(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| secret_names(item, found)),
        Value::Object(map) => {
            for (key, value) in map {
                if key.ends_with("secret") {
                    found.extend(value.as_str().map(str::to_owned));
                }
                secret_names(value, found);
            }
        }
        _ => {}
    }
}

impl Configuration {
    /// Returns the number and the content of the local replica's version. Blocks.
    pub(crate) fn stored_version(&self) -> (u64, Version) {
        let stored = self.shards().local_config();
        stored.map_or_else(Default::default, |stored| (stored.version, Version::parse(&stored)))
    }

    /// Plans the step from the present version to `next`. `specs` are its resources, if they are decoded. Blocks.
    pub(crate) fn plan(
        &self,
        (replaces, present): (u64, &Version),
        mut next: Version,
        specs: Option<Vec<ResourceSpec>>,
    ) -> Result<Rollout, Error> {
        let shards = self.shards();
        // Before the snapshot, which otherwise could miss the end of a rollout.
        let is_unchanged = present.resources_identity() == next.resources_identity()
            && !shards.has_unfinished_config();
        let snapshot = Snapshot::of(shards);
        let specs = match specs {
            None if is_unchanged => snapshot.specs().cloned().collect(),
            specs => {
                let specs = specs.map_or_else(|| self.decode_resources(&next), Ok)?;
                next.conflicts = shards.owned_by_others(&specs);
                specs
            }
        };
        let specs = without_conflicts(specs, &next);
        let is_from_api = |spec: &&ResourceSpec| {
            shards.local_resource(&spec.id).is_some_and(|row| row.identity.owner == Owner::Api)
        };
        let adopted = specs.iter().filter(is_from_api).map(|spec| spec.id.to_string()).collect();
        let difference = snapshot.difference(&specs);
        Ok(Rollout { replaces, version: next, specs, difference, adopted })
    }

    /// Decodes the resources of a version, with the keys from this node's files. Blocks.
    pub(crate) fn decode_resources(&self, version: &Version) -> Result<Vec<ResourceSpec>, Error> {
        let build = self.0.build;
        if let Some(applied) = version.applied_resources() {
            return Ok(read_applied(build, &applied.resources())
                .map_err(Error::Invalid)?
                .resources);
        }
        let Some(part) = &version.files.resources else { return Ok(Vec::new()) };
        let own = self.files();
        let mut document = own.resources();
        if own.resources_ballot.digest != part.digest {
            let files = std::mem::replace(&mut document, part.document());
            let is_stale = own.resources_ballot.digest != part.agreed;
            let unfilled = document.clone();
            if !fill(&mut document, &files, build.kinds).is_empty()
                || is_stale && document != unfilled
            {
                return Err(self.stale_files());
            }
        }
        self.decode_file_resources(&document, version, Origin::Config).map_err(Error::Invalid)
    }

    pub(crate) fn decode_file_resources(
        &self,
        document: &Value,
        version: &Version,
        origin: Origin,
    ) -> Result<Vec<ResourceSpec>, Vec<Problem>> {
        let (build, node) = (self.0.build, version.files.node.clone().unwrap_or_default());
        let mut secrets = BTreeSet::new();
        secret_names(document, &mut secrets);
        let decoded = config::decode_expanded(&self.files().base, build.kinds, |context| {
            let mut root = Fields::new(document, "", context.problems)?;
            let decoder = SpecDecoder {
                kinds: build.kinds,
                defaults: &context.defaults(&mut root),
                origin,
                node: &node.name,
                region: node.region.as_deref(),
                secrets: &secrets,
            };
            Some(context.stored_resources(&mut root, &decoder, &build.omitted))
        });
        decoded.value.filter(|_| decoded.errors.is_empty()).ok_or(decoded.errors)
    }

    pub(crate) fn stale_files(&self) -> Error {
        Error::Conflict(format!(
            "this needs the nodes' files, but those of {} differ from the others; use another node, or update them",
            self.files().node.name
        ))
    }

    /// Commits a version, and waits until every shard has adopted it. Returns its number.
    pub(crate) async fn roll_out(&self, rollout: Rollout, author: Author) -> Result<u64, Error> {
        let encoded = self.blocking(move |this| this.encode(rollout, author)).await??;
        self.commit(encoded).await
    }

    /// Completes the rollout of the present version.
    pub(crate) async fn resume(&self) -> Result<u64, Error> {
        let encode = |this: &Self| {
            let stored = this
                .shards()
                .local_config()
                .ok_or_else(|| Error::NotFound("there is no version".to_owned()))?;
            let version = Version::parse(&stored);
            let specs = without_conflicts(this.decode_resources(&version)?, &version);
            let raft::ConfigVersion { version, digest, document, file, applied_by, .. } = stored;
            Ok::<_, Error>(Encoded {
                digest,
                document,
                origin: file,
                applied_by,
                replaces: version,
                specs,
            })
        };
        self.commit(self.blocking(encode).await??).await
    }

    fn encode(&self, rollout: Rollout, author: Author) -> Result<Encoded, Error> {
        let Rollout { replaces, version, specs, .. } = rollout;
        let has_applied_resources = version.applied_resources().is_some();
        let by = author.by.clone().unwrap_or_default();
        let digest = version.digest();
        if self.is_upgraded() {
            let document = serde_json::to_string(&version).expect("a version is plain data");
            let applied_by = has_applied_resources.then_some(by);
            return Ok(Encoded {
                digest,
                document,
                origin: json!(author).to_string(),
                applied_by,
                replaces,
                specs,
            });
        }
        let applied = version.applied.filter(|_| has_applied_resources || specs.is_empty());
        let applied = applied.ok_or_else(|| Error::older_nodes("this change"))?;
        let settings =
            self.files().keyring.open(APPLIED, &applied.settings).map_err(Error::Conflict)?;
        let document = applied.document(settings).to_string();
        Ok(Encoded { digest, document, origin: author.file, applied_by: Some(by), replaces, specs })
    }

    /// Runs in a separate task, so that a client that disconnects cannot leave the version half applied.
    async fn commit(&self, encoded: Encoded) -> Result<u64, Error> {
        let (shards, replaces) = (self.shards().clone(), encoded.replaces);
        let task = self.0.runtime.spawn(async move {
            let Encoded { digest, document, origin, applied_by, replaces, specs } = &encoded;
            let new = NewConfig { digest, document, file: origin, resources: specs };
            let params = ConfigApplyParams { by: applied_by.as_deref(), replaces: *replaces };
            let until = Instant::now() + TIMEOUT;
            loop {
                match shards.apply_config(new, params).await {
                    // A shard may be without a leader for a moment.
                    Err(error) if error.is_transient() && Instant::now() < until => {
                        sleep(RETRY_DELAY).await;
                    }
                    outcome => return outcome,
                }
            }
        });
        let late = || {
            let detail = "not every shard has adopted the configuration yet; the rest will follow automatically, see \
                 `bellwether config status`";
            Error::OutcomeUnknown(detail.to_owned())
        };
        match timeout(TIMEOUT, task).await.map_err(|_| late())?.map_err(|_| late())? {
            Ok(Ok(outcome)) => match outcome.skipped.first() {
                None => Ok(outcome.version),
                Some(id) => Err(Error::Conflict(format!(
                    "version {} is active without {id}, which another owner has just created; delete that, and retry",
                    outcome.version
                ))),
            },
            Ok(Err(present)) => Err(version_conflict(replaces, present)),
            Err(error @ (ProposeError::OlderNodes(_) | ProposeError::DiskFull { .. })) => {
                Err(error.into())
            }
            Err(_) => Err(late()),
        }
    }
}

/// Every node that rolls out a version must stage the same resources.
fn without_conflicts(mut specs: Vec<ResourceSpec>, version: &Version) -> Vec<ResourceSpec> {
    let conflicts: BTreeSet<_> = version.conflicts.iter().collect();
    specs.retain(|spec| !conflicts.contains(&spec.id));
    specs
}

pub(crate) fn version_conflict(expected: u64, active: u64) -> Error {
    Error::Modified(format!(
        "the active version is {active}, not {expected}: the configuration was changed concurrently. Nothing was \
         changed; review that change, then apply yours again"
    ))
}
