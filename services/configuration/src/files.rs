//! A node's own files, split into the local sections and the two parts that it proposes to the cluster.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use client::secrets::{Secret, SecretValue};
use config::canonical::{digest, is_free_form, is_unset};
use model::{
    Kinds,
    kind::{Key, Table, ValueType},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Build, FileSettings, Keyring,
    hidden::{FileChecks, INCLUDING_KEYS, hide, is_path},
    included::{self, Included},
    plan::{Removals, Written},
    settings::Places,
    version::{DeclaringNode, Version},
};

/// The sections that say what a machine is and allows, in addition to those of kinds and most keys of `history`.
pub const LOCAL_SECTIONS: [&str; 14] = [
    "allow",
    "auth",
    "backup",
    "cluster",
    "encryption",
    "listen",
    "node",
    "peers",
    "reload",
    "secrets",
    "sinks",
    "targets",
    "tls",
    "tracing",
];

/// The sections that are compared between nodes, in addition to those of kinds.
const COMPARED_SECTIONS: &[&str] = &[
    "actions",
    "adjustments",
    "alerts",
    "analysis",
    "auth",
    "backup",
    "dashboards",
    "defaults",
    "findings",
    "history",
    "links",
    "maintenance",
    "profiles",
    "quotas",
    "teams",
    "secrets",
    "sinks",
    "status_pages",
    "targets",
];

pub(crate) const RESOURCE_LISTS: [&str; 2] = ["resources", "sources"];

/// The section `reload`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReloadPolicy {
    /// True if the node reloads its files when they change.
    pub watch: bool,
    pub(crate) replace_applied: bool,
    allow_removals: Option<bool>,
}

impl ReloadPolicy {
    /// The declaration of the section.
    pub const KEY: Key = Key::new(
        "reload",
        ValueType::Object(&[
            Key::new("watch", ValueType::Bool, "Reload when the configuration files change.")
                .defaults_to("false"),
            Key::new(
                "replace_applied",
                ValueType::Bool,
                "Let a change of the files replace everything that `config apply` has stored.",
            )
            .defaults_to("false"),
            Key::new(
                "allow_removals",
                ValueType::Bool,
                "Accept files that remove more than a tenth of the resources, or all resources, rule groups or receivers. Only if it is written, `true` also accepts files that lack a whole list, such as `resources`.",
            )
            .defaults_to("true"),
        ]),
        "How changes of this node's files take effect.",
    );

    /// Decodes the section from the table that contains [`Self::KEY`].
    #[must_use]
    pub fn decode(root: &Table<'_>) -> Self {
        let table = root.section(Self::KEY.name);
        Self {
            watch: table.value("watch"),
            replace_applied: table.value("replace_applied"),
            allow_removals: table.written("allow_removals"),
        }
    }
}

/// The valid files of a node, as it has decoded them.
pub struct FileInputs<'a> {
    /// The merged document, with templates expanded.
    pub document: Value,
    /// The result of [`crate::read_settings`].
    pub settings: &'a FileSettings,
    /// The absolute path of the main file; `None` for the quick start.
    pub path: Option<PathBuf>,
    /// `node.data_dir`.
    pub data_dir: PathBuf,
    /// `node.name`.
    pub node: String,
    /// `node.region`.
    pub region: Option<String>,
    /// The node's own URL.
    pub default_url: String,
    /// The section `secrets`.
    pub secrets: &'a BTreeMap<String, config::Secret>,
    /// The keys of `encryption`.
    pub keyring: Keyring,
    /// The section `reload`.
    pub policy: ReloadPolicy,
    /// The keys that the environment or a flag has set.
    pub overridden: Vec<String>,
}

/// The content of one part of a node's files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ballot {
    pub(crate) digest: String,
    /// False if the files have none of the part's sections.
    pub(crate) is_declared: bool,
}

/// Settings with their keys, and their digest.
#[derive(Debug, Default)]
pub(crate) struct FullSettings {
    pub(crate) document: Value,
    pub(crate) digest: String,
}

/// A node's files.
#[derive(Debug, Clone)]
pub struct Files {
    /// Differs for each load, after which the files that settings name are read again.
    pub(crate) load_id: uuid::Uuid,
    pub(crate) path: Option<PathBuf>,
    pub(crate) data_dir: PathBuf,
    pub(crate) base: PathBuf,
    pub(crate) node: DeclaringNode,
    /// `resources`, `sources` and `defaults` as JSON, which takes a fraction of the memory of a parsed document.
    pub(crate) resources: String,
    pub(crate) resources_ballot: Ballot,
    pub(crate) resource_count: usize,
    pub(crate) checks: Arc<FileChecks>,
    pub(crate) settings: Arc<FullSettings>,
    pub(crate) written: Written,
    pub(crate) local: Value,
    pub(crate) places: Places,
    pub(crate) section_digests: BTreeMap<String, String>,
    pub(crate) default_url: String,
    pub(crate) secrets: BTreeMap<String, Secret>,
    pub(crate) keyring: Keyring,
    pub(crate) policy: ReloadPolicy,
    pub(crate) overridden: Vec<String>,
    /// The paths and patterns of all files, for watching them.
    pub(crate) patterns: Vec<PathBuf>,
    /// The changes in them that wait for a restart.
    pub(crate) needs_restart: Vec<String>,
}

impl Files {
    /// Splits a node's files.
    #[must_use]
    pub fn new(build: &Build, inputs: FileInputs<'_>) -> Self {
        let mut local = inputs.document;
        config::applied::remove_short_keys(&mut local, build.kinds);
        let written = Written::of(&local);
        let mut resources = take_resources(&mut local);
        let resources_digest = digest(resources.clone());
        let checks = FileChecks::new(&mut resources, resources_digest.clone(), build.kinds);
        let mut settings = take_settings(&mut local, build);
        if !inputs.settings.included.is_empty() {
            settings[included::KEY] = json!(inputs.settings.included);
        }
        let base =
            inputs.path.as_deref().and_then(Path::parent).map(Path::to_owned).unwrap_or_default();
        let Included { patterns, alerts, history, .. } = &inputs.settings.included;
        let included =
            patterns.keys().chain(alerts.keys()).chain(history.keys()).map(PathBuf::from);
        let key_file = local["encryption"]["key_file"].as_str().map(|file| base.join(file));
        // A `.yml` file there is an error, which must not wait for the next start.
        let own = [
            inputs.path.clone(),
            Some(base.join("conf.d/*.yaml")),
            Some(base.join("conf.d/*.yml")),
            key_file,
        ];
        let read = inputs.settings.files.iter().cloned();
        Self {
            patterns: own.into_iter().flatten().chain(read).chain(included).collect(),
            needs_restart: Vec::new(),
            load_id: uuid::Uuid::new_v4(),
            places: inputs.settings.places.clone(),
            base,
            path: inputs.path,
            data_dir: inputs.data_dir,
            written,
            node: DeclaringNode { name: inputs.node, region: inputs.region },
            resource_count: count_resources(&resources),
            resources: resources.to_string(),
            resources_ballot: Ballot {
                is_declared: resources != json!({}),
                digest: resources_digest,
            },
            checks: Arc::new(checks),
            section_digests: section_digests(&settings, &local, build.kinds),
            settings: Arc::new(FullSettings {
                digest: settings_digest(&settings),
                document: settings,
            }),
            local,
            default_url: inputs.default_url,
            secrets: local_secrets(inputs.secrets).collect(),
            keyring: inputs.keyring,
            policy: inputs.policy,
            overridden: inputs.overridden,
        }
    }

    /// Returns the digest of everything that the nodes share. Spelling, order and the paths of settings do not count.
    #[must_use]
    pub fn digest(&self) -> String {
        combined_digest(&[&self.resources_ballot.digest, &self.settings.digest])
    }

    /// Returns the digest of the local sections.
    #[must_use]
    pub fn local_digest(&self) -> String {
        digest(self.local.clone())
    }

    /// Keeps the local sections that the node still runs with, until the restart that `changes` describe.
    pub(crate) fn await_restart(&mut self, running: &Self, changes: Vec<String>) {
        let mut local = running.local.clone();
        for name in ["backup", "encryption", "reload", "secrets"] {
            local[name] = self.local[name].take();
        }
        self.local = local;
        self.needs_restart = changes;
    }

    /// Returns a local section.
    #[must_use]
    pub fn local(&self, name: &str) -> &Value {
        &self.local[name]
    }

    /// Returns the whole document as the API shows it.
    #[must_use]
    pub fn for_display(&self, kinds: Kinds) -> Value {
        self.display_with(
            hide(&self.resources(), kinds),
            hide(&self.settings.document, kinds),
            kinds,
        )
    }

    /// Combines hidden parts with this node's local sections.
    pub(crate) fn display_with(
        &self,
        resources: Value,
        mut settings: Value,
        kinds: Kinds,
    ) -> Value {
        let included = Included::of(&settings);
        if let Some(files) = settings.get_mut(included::KEY) {
            let texts = included.templates.into_iter().map(|(path, text)| (path, text.into()));
            let all = included.alerts.into_iter().chain(included.history).chain(texts);
            let relative = |path: &str| {
                Path::new(path)
                    .strip_prefix(&included.base)
                    .map_or(path.to_owned(), |path| path.display().to_string())
            };
            *files = all.map(|(path, content)| (relative(&path), content)).collect();
        }
        let mut document = hide(&self.local, kinds);
        overlay(&mut document, resources);
        overlay(&mut document, settings);
        document
    }

    pub(crate) fn resources(&self) -> Value {
        serde_json::from_str(&self.resources).expect("it was written as JSON")
    }

    pub(crate) fn settings_ballot(&self) -> Ballot {
        Ballot {
            digest: self.settings.digest.clone(),
            is_declared: self.settings.document != json!({}),
        }
    }

    /// Returns the removals that these files may make in a version.
    pub(crate) fn removals(&self, present: &Version) -> Removals<'_> {
        let agreed = [&present.files.resources, &present.files.settings]
            .map(|part| part.as_ref().map(|part| &part.agreed));
        // The other nodes have accepted these files, or a rollback has interrupted them.
        let is_agreed =
            agreed == [Some(&self.resources_ballot.digest), Some(&self.settings.digest)];
        let is_quick_start = present.files.path.is_empty() && present.applied.is_none();
        let may_omit = self.policy.allow_removals == Some(true) || is_agreed || is_quick_start;
        Removals {
            are_many_allowed: self.policy.allow_removals != Some(false),
            written: (!may_omit).then_some(&self.written),
        }
    }

    pub(crate) fn has_peers(&self) -> bool {
        self.local["peers"].as_array().is_some_and(|peers| !peers.is_empty())
    }

    pub(crate) fn name(&self) -> String {
        self.path.as_ref().map(|path| path.display().to_string()).unwrap_or_default()
    }
}

/// Returns an applied document as the API shows it, and its digest.
#[must_use]
pub fn applied_for_display(document: &Value, kinds: Kinds) -> (Value, String) {
    (hide(document, kinds), digest(document.clone()))
}

pub(crate) fn local_secrets(
    all: &BTreeMap<String, config::Secret>,
) -> impl Iterator<Item = (String, Secret)> {
    all.iter().map(|(name, secret)| {
        let file = std::path::absolute(&secret.file).unwrap_or_else(|_| secret.file.clone());
        (name.clone(), Secret { value: SecretValue::File(file), origins: secret.origins.clone() })
    })
}

pub(crate) fn combined_digest(parts: &[&str]) -> String {
    digest(json!(parts))
}

/// Removes the lists of resources from a document, and returns them with a copy of its `defaults`.
pub(crate) fn take_resources(document: &mut Value) -> Value {
    let Some(sections) = document.as_object_mut() else { return json!({}) };
    let lists = RESOURCE_LISTS.iter().filter_map(|list| sections.remove_entry(*list));
    let mut part: Map<_, _> = lists.filter(|(_, list)| !list.is_null()).collect();
    if let Some(defaults) = sections.get("defaults").filter(|_| !part.is_empty()) {
        part.insert("defaults".to_owned(), defaults.clone());
    }
    part.into()
}

pub(crate) fn count_resources(part: &Value) -> usize {
    RESOURCE_LISTS.iter().filter_map(|list| part[list].as_array()).map(Vec::len).sum()
}

/// Leaves only the local sections in a node's document, and those that are unknown.
pub fn remove_shared(document: &mut Value, build: &Build) {
    take_resources(document);
    take_settings(document, build);
    document.as_object_mut().map(|sections| sections.remove("templates"));
}

fn take_settings(document: &mut Value, build: &Build) -> Value {
    let mut settings = Map::new();
    let Some(sections) = document.as_object_mut() else { return settings.into() };
    let names = build.keys.iter().map(|key| key.name).chain(["defaults"]);
    settings.extend(
        names.filter(|name| *name != "history").filter_map(|name| sections.remove_entry(name)),
    );
    if let Some(Value::Object(local)) = sections.get_mut("history") {
        let shared = history::RELOADABLE_KEYS.iter().filter_map(|key| local.remove_entry(*key));
        settings.insert("history".to_owned(), shared.collect::<Map<_, _>>().into());
    }
    settings.retain(|name, value| !is_unset(name, value));
    settings.into()
}

/// Sets the sections of `upper` in `document`, and within a nested one only its keys.
pub(crate) fn overlay(document: &mut Value, upper: Value) {
    let Value::Object(sections) = upper else { return };
    for (name, section) in sections.into_iter().filter(|(_, section)| !section.is_null()) {
        match (&mut document[&name], section) {
            (Value::Object(keys), Value::Object(more))
                if crate::compose::NESTED.contains(&name.as_str()) =>
            {
                keys.extend(more);
            }
            (value, section) => *value = section,
        }
    }
}

pub(crate) fn settings_digest(settings: &Value) -> String {
    digest(without_paths(settings))
}

/// Nodes may keep their files in different places, so only the content of included files counts.
fn without_paths(settings: &Value) -> Value {
    fn clear_paths(value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(clear_paths),
            Value::Object(map) => {
                for (key, value) in map
                    .iter_mut()
                    .filter(|(key, value)| !is_free_form(key) && !is_unset(key, value))
                {
                    if is_path(key) || INCLUDING_KEYS.contains(&key.as_str()) {
                        *value = true.into();
                    } else {
                        clear_paths(value);
                    }
                }
            }
            _ => {}
        }
    }
    let (mut document, included) = (settings.clone(), Included::of(settings));
    if !included.is_empty() {
        let alerts =
            included.alerts.into_values().chain(included.templates.into_values().map(Value::from));
        let history: Vec<_> = included.history.into_values().collect();
        document[included::KEY] = json!({"alerts": alerts.collect::<Vec<_>>(), "history": history});
    }
    clear_paths(&mut document);
    document
}

/// Sections contain passwords, so only other nodes may see these digests.
fn section_digests(settings: &Value, local: &Value, kinds: Kinds) -> BTreeMap<String, String> {
    let mut document = local.clone();
    overlay(&mut document, settings.clone());
    let mut document = without_paths(&document);
    let sinks = document.get_mut("sinks").and_then(Value::as_array_mut).into_iter().flatten();
    sinks.filter_map(|sink| sink.pointer_mut("/file/path")).for_each(|path| drop(path.take()));
    let secrets = document.get_mut("secrets").and_then(Value::as_object_mut).into_iter().flatten();
    secrets.filter_map(|(_, secret)| secret.get_mut("file")).for_each(|path| drop(path.take()));
    for own in ["/auth/oidc/redirect_url", "/backup/destination"] {
        document.pointer_mut(own).map(Value::take);
    }
    let of_section = |name: &'static str| {
        // `auth: {}` turns authentication on. Any other empty section equals an absent one.
        let is_set = |value: &&Value| name == "auth" || ![json!({}), json!([])].contains(value);
        let parts = [&document[name], &document[included::KEY][name]];
        (name.to_owned(), digest(json!(parts.map(|part| Some(part).filter(is_set)))))
    };
    COMPARED_SECTIONS
        .iter()
        .copied()
        .chain(kinds.sections().map(|section| section.name))
        .map(of_section)
        .collect()
}
