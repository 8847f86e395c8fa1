//! The records of the objects that the API owns.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use client::secrets::{Secret, SecretValue};
use model::{
    Revision,
    decode::{Fields, Problem, Problems, texts},
    redact::REDACTED,
};
use raft::{GroupBackup, Shards};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use series::Scope;
use store::{Collection, Limits, Prefix};

use crate::{
    Keyring,
    encryption::Content,
    kind::{self, Kind},
    version::Version,
};

/// Each kind has its own, lower limits.
pub(crate) const LIMITS: Limits = Limits { total_bytes: 32 << 20, ..Limits::NONE };
/// The maximum size of a secret's value, as for a file.
const MAX_SECRET_BYTES: usize = 64 << 10;
const MAX_ORIGINS: usize = 100;

static OBJECTS: Collection<StoredObject> = Collection::json(Prefix::Object, LIMITS);
/// Version 0.3.0 reads these, too.
static RECEIVERS: Collection<StoredObject> = Collection::json(Prefix::Receiver, LIMITS);
/// The API writes these.
pub(crate) static DASHBOARDS: Collection<Value> = Collection::json(Prefix::Dashboard, Limits::NONE);
/// The operator writes these.
pub(crate) static CUSTOM_RESOURCES: Collection<Value> =
    Collection::json(Prefix::CustomResource, Limits::NONE);

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StoredObject {
    /// Random, because a digest would let readers verify a guess of a secret.
    pub(crate) version: String,
    #[serde(flatten)]
    pub(crate) content: Content,
}

/// An object from the API.
#[derive(Debug, Clone)]
pub(crate) struct ApiObject {
    pub(crate) kind: &'static Kind,
    pub(crate) name: String,
    pub(crate) version: String,
    /// The object as a file has it, or the reason why this node cannot read it.
    pub(crate) document: Result<Value, String>,
    pub(crate) key_id: Option<String>,
}

/// Returns the collection of an object, and the name of its record there.
pub(crate) fn location(kind: &Kind, name: &str) -> (&'static Collection<StoredObject>, String) {
    if kind == kind::RECEIVERS {
        (&RECEIVERS, name.to_owned())
    } else {
        (&OBJECTS, full_name(kind, name))
    }
}

pub(crate) fn full_name(kind: &Kind, name: &str) -> String {
    format!("{}/{name}", kind.plural)
}

pub(crate) fn new_version() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}

/// Returns a value that changes whenever an object may have changed.
pub(crate) fn revisions(shards: &Shards) -> [Revision; 2] {
    [OBJECTS.version(shards), RECEIVERS.version(shards)]
}

/// Reads all objects except dashboards from the local replica.
pub(crate) fn load(shards: &Shards, keyring: &Keyring) -> Vec<ApiObject> {
    let mut all = Vec::new();
    for kind in kind::LISTED.into_iter().chain([kind::SECRETS]) {
        let (collection, prefix) = location(kind, "");
        for record in collection.records(shards, &prefix) {
            let name = record.name()[prefix.len()..].to_owned();
            let stored = record.decode().ok();
            let document = match &stored {
                Some(stored) => keyring.open(&full_name(kind, &name), &stored.content),
                None => Err("this version cannot decode it; upgrade the node".to_owned()),
            };
            let StoredObject { version, content } = stored.unwrap_or_default();
            all.push(ApiObject {
                kind,
                name,
                version,
                document,
                key_id: content.key_id().map(str::to_owned),
            });
        }
    }
    all
}

impl Keyring {
    /// Returns the ids of the keys that a backup of `meta` needs, and that are not among these.
    ///
    /// # Errors
    /// The backup is damaged.
    pub fn missing_for(&self, meta: &GroupBackup) -> io::Result<BTreeSet<String>> {
        let is_object = |key: &str| {
            key.starts_with(Prefix::Object.as_str()) || key.starts_with(Prefix::Receiver.as_str())
        };
        let objects = meta
            .records()?
            .into_iter()
            .filter(|(key, _)| is_object(key))
            .filter_map(|(_, bytes)| serde_json::from_slice::<StoredObject>(&bytes).ok());
        let applied = meta.config()?.and_then(|stored| Version::parse(&stored).applied);
        let contents =
            objects.map(|object| object.content).chain(applied.map(|layer| layer.settings));
        let needed = contents.filter_map(|content| content.key_id().map(str::to_owned));
        Ok(needed.filter(|id| self.ids().all(|own| own != id)).collect())
    }
}

/// Returns the secrets among the objects that this node can read.
pub(crate) fn secrets(objects: &[ApiObject]) -> BTreeMap<String, Secret> {
    let stored = objects.iter().filter(|object| object.kind == kind::SECRETS);
    let decode = |object: &ApiObject| {
        Some((object.name.clone(), secret(object.document.as_ref().ok()?).ok()?))
    };
    stored.filter_map(decode).collect()
}

/// Decodes a secret. No error quotes its value.
pub(crate) fn secret(document: &Value) -> Result<Secret, Vec<Problem>> {
    let value = |value: &Value| {
        if value == REDACTED {
            return Err(
                "this is the placeholder of a hidden value; send the value itself".to_owned()
            );
        }
        // Editors on Windows add a byte order mark, which is also dropped from secret files.
        let text = value.as_str().map(|text| text.trim_start_matches('\u{feff}'));
        let text = text.filter(|text| !text.trim().is_empty() && text.len() <= MAX_SECRET_BYTES);
        text.map(|text| SecretValue::Stored(text.into()))
            .ok_or_else(|| format!("expected a string of 1 to {MAX_SECRET_BYTES} bytes"))
    };
    let origins = |list: &Value| {
        let all = texts(list)?;
        if !(1..=MAX_ORIGINS).contains(&all.len()) {
            return Err(format!(
                "expected 1 to {MAX_ORIGINS} origins that the secret may be sent to"
            ));
        }
        all.iter()
            .map(|origin| origin.parse().map_err(str::to_owned))
            .collect::<Result<Vec<_>, _>>()
    };
    let problems = Problems::default();
    let decode = |fields: &mut Fields<'_>| {
        fields.raw("name");
        fields.optional(Scope::KEY.name, Scope::of_value);
        let (value, origins) =
            (fields.required("value", value), fields.required("origins", origins));
        Some(Secret { value: value?, origins: origins? })
    };
    let secret = Fields::new(document, "", &problems).and_then(|fields| fields.decode_all(decode));
    secret.filter(|_| problems.is_empty()).ok_or_else(|| problems.into_vec())
}
