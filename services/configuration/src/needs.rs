//! The secrets, files and commands that checks need on the node that runs them.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use client::secrets::{Secret, SecretValue};
use model::{
    Kinds, ResourceId, ResourceSpec, kind::FileContent, origins::SecretDestination, spec::Origin,
};
use serde::{Deserialize, Serialize};

use crate::{Active, Configuration, Error, Files, apply::Trial};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Need {
    Secret { name: String, to: SecretDestination, is_of_file: bool },
    File(String),
    Entry { section: String, name: String },
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Runner {
    AnyNode,
    Node(String),
    Region(String),
}

/// Each distinct need, with the first resource that has it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Needs(Vec<((Runner, Need), ResourceId)>);

impl Needs {
    pub(crate) fn of<'a>(
        specs: impl IntoIterator<Item = (&'a ResourceSpec, Origin)>,
        kinds: Kinds,
    ) -> Self {
        let mut all = BTreeMap::new();
        for (spec, origin) in specs.into_iter().filter(|(spec, _)| spec.probe_agent.is_none()) {
            let runner = match (spec.check.node(), &spec.probe_region) {
                (Some(node), _) => Runner::Node(node.to_owned()),
                (None, Some(region)) => Runner::Region(region.clone()),
                (None, None) => Runner::AnyNode,
            };
            for need in of_check(spec, origin, kinds) {
                all.entry((runner.clone(), need)).or_insert_with(|| spec.id.clone());
            }
        }
        Self(all.into_iter().collect())
    }

    /// Describes each need that a node with these files and secrets cannot meet. Blocks.
    pub(crate) fn unmet(&self, own: &Files, secrets: &BTreeMap<String, Secret>) -> Vec<String> {
        let here = self.0.iter().filter(|((runner, _), _)| match runner {
            Runner::AnyNode => true,
            Runner::Node(name) => *name == own.node.name,
            Runner::Region(region) => own.node.region.as_ref() == Some(region),
        });
        here.filter_map(|((_, need), id)| {
            Some(format!("{id}: {}", need.check(own, secrets).err()?))
        })
        .collect()
    }
}

fn of_check(spec: &ResourceSpec, origin: Origin, kinds: Kinds) -> Vec<Need> {
    let mut needs = Vec::new();
    let text = spec.check.document().to_string();
    // Most checks need nothing, and this is much faster than decoding them.
    if text.contains("secret") {
        let is_of_file = origin == Origin::Config;
        let secrets = kinds.secrets_used(&spec.check).into_iter();
        needs.extend(secrets.map(|(name, to)| Need::Secret { name, to, is_of_file }));
    }
    if text.contains("file") || text.contains("kubeconfig") {
        kinds.files(&mut spec.check.clone(), |_, content, path| {
            if !matches!(content, FileContent::Output | FileContent::Runtime) {
                needs.push(Need::File(path.clone()));
            }
        });
    }
    if kinds.of(&spec.check).is_some_and(|kind| kind.section.is_some()) {
        let entry = kinds.entry(&spec.check);
        needs.extend(
            entry.map(|(section, _, name)| Need::Entry { section: section.name.to_owned(), name }),
        );
    }
    needs
}

impl Need {
    fn check(&self, own: &Files, secrets: &BTreeMap<String, Secret>) -> Result<(), String> {
        match self {
            Self::File(path) => exists(Path::new(path)),
            Self::Entry { section, name } if own.local(section)[name].is_null() => {
                Err(format!("`{section}:` has no `{name}`"))
            }
            Self::Entry { .. } => Ok(()),
            Self::Secret { name, to, is_of_file } => {
                let secret =
                    secrets.get(name).ok_or_else(|| format!("there is no secret `{name}`"))?;
                let is_free = *is_of_file && secret.origins.is_empty();
                if !is_free && !secret.origins.iter().any(|origin| origin.allows(to)) {
                    return Err(format!(
                        "the `origins` of the secret `{name}` do not include {to}"
                    ));
                }
                match &secret.value {
                    SecretValue::File(path) => exists(path),
                    SecretValue::Stored(_) => Ok(()),
                }
            }
        }
    }
}

fn exists(path: &Path) -> Result<(), String> {
    path.metadata().map(drop).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

impl Configuration {
    /// Names each reachable node that lacks something that a check from the API needs, such as a secret.
    pub async fn unmet_needs(&self, spec: &ResourceSpec) -> Vec<String> {
        let needs = Needs::of([(spec, Origin::Api)], self.0.build.kinds);
        if needs.0.is_empty() {
            return Vec::new();
        }
        let trial = Trial { needs: Some(needs), ..Trial::default() };
        let outcome = self.try_everywhere(&self.survey().await, trial).await;
        outcome.err().map(Error::into_lines).unwrap_or_default()
    }

    /// Describes the checks from the API that lack a secret after the files have changed the secrets. That is no error,
    /// because a check must not keep anyone from revoking a secret. Blocks.
    pub(crate) fn broken_api_checks(&self, before: &Active, after: &Active) -> Vec<String> {
        if before.secrets == after.secrets {
            return Vec::new();
        }
        self.needs_of(|owner| *owner == model::Owner::Api).unmet(&self.files(), &after.secrets)
    }

    /// Returns the needs of the configuration's resources. Blocks.
    pub(crate) fn active_needs(&self) -> Arc<Needs> {
        let shards = self.shards();
        let mut cache = self.0.needs.lock();
        let (number, is_complete) = (shards.config_number(), !shards.has_unfinished_config());
        if let Some((_, needs)) = cache.as_ref().filter(|(known, _)| *known == number) {
            return Arc::clone(needs);
        }
        let needs = Arc::new(self.needs_of(|owner| owner.is_configuration()));
        *cache = is_complete.then(|| (number, Arc::clone(&needs)));
        needs
    }

    /// Returns the needs of the resources with these owners. Blocks.
    pub(crate) fn needs_of(&self, is_wanted: fn(&model::Owner) -> bool) -> Needs {
        let shards = self.shards();
        let rows = shards.shard_ids().flat_map(|shard| shards.resources(shard));
        let rows: Vec<_> = rows.filter(|row| is_wanted(&row.identity.owner)).collect();
        Needs::of(
            rows.iter().map(|row| (&*row.spec, row.identity.owner.origin())),
            self.0.build.kinds,
        )
    }
}
