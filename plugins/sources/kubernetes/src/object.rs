//! A cached Kubernetes object: its metadata and the kind-specific fields that are used.
//!
//! Invariant: unused fields from the API server are neither stored nor parsed.

use std::{fmt, marker::PhantomData, ops::Deref};

use model::{Labels, Millis, Pairs, WallTime};
use serde::{
    Deserialize, Deserializer,
    de::{
        DeserializeSeed, IgnoredAny, IntoDeserializer, MapAccess, Visitor,
        value::MapAccessDeserializer,
    },
};

use crate::{Kind, Name, pods::Interner, usage::Amount};

/// Prefixes of the annotations that are retained for every kind.
const RETAINED_ANNOTATIONS: [&str; 2] = ["bellwether.dev/", "kubernetes.io/config.mirror"];
/// A write within this time of the creation timestamp is the creation itself.
const CREATION_WINDOW: Millis = Millis::from_secs(5);

/// A Kubernetes object. Dereferences to its kind-specific fields.
#[derive(Debug, Clone)]
pub(crate) struct Object<K> {
    /// Kind, namespace and name.
    pub(crate) name: Name,
    /// The UID, which distinguishes a recreated object from its predecessor.
    pub(crate) uid: Box<str>,
    /// The resource version.
    pub(crate) version: Box<str>,
    /// The generation, which increases when `spec` changes. A status for an earlier generation is stale.
    pub(crate) generation: i64,
    pub(crate) labels: Labels,
    /// The annotations that are used ([`Kind::retains_annotation`]).
    pub(crate) annotations: Pairs<Box<str>>,
    /// The creation timestamp.
    pub(crate) created: Option<WallTime>,
    /// The deletion timestamp, if the object is terminating.
    pub(crate) deleted: Option<WallTime>,
    /// The last time at which `schedule`, `timeZone`, `suspend` or `type` in `spec` may have changed, if that was after
    /// the creation. The API records only when each client last wrote any of its fields.
    pub(crate) reconfigured: Option<WallTime>,
    /// The field that cannot be decoded and the error, if any. The kind-specific fields are then incomplete.
    pub(crate) unreadable: Option<Box<str>>,
    /// The finalizers that block deletion.
    pub(crate) finalizers: Box<[Box<str>]>,
    /// The controlling owner.
    pub(crate) owner: Option<Owner>,
    /// The reported CPU and memory usage.
    pub(crate) usage: Amount,
    own: K,
}

/// An owner reference, within the same namespace.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Owner {
    #[serde(default, rename = "apiVersion")]
    api_version: Box<str>,
    /// The owner's kind, such as `ReplicaSet`.
    pub(crate) kind: Box<str>,
    /// The owner's name.
    pub(crate) name: Box<str>,
    #[serde(default)]
    controller: bool,
}

impl Owner {
    /// Returns true for a custom resource, which may have the name of a built-in kind. Only its group has a dot.
    pub(crate) fn is_custom(&self) -> bool {
        self.api_version.contains('.')
    }
}

impl<K> Deref for Object<K> {
    type Target = K;

    fn deref(&self) -> &K {
        &self.own
    }
}

/// Wire format of `metadata`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    name: Box<str>,
    namespace: Option<Box<str>>,
    uid: Box<str>,
    resource_version: Box<str>,
    generation: i64,
    labels: Option<Labels>,
    annotations: Option<Pairs<Box<str>>>,
    #[serde(deserialize_with = "crate::times::timestamp")]
    creation_timestamp: Option<WallTime>,
    #[serde(deserialize_with = "crate::times::timestamp")]
    deletion_timestamp: Option<WallTime>,
    finalizers: Option<Box<[Box<str>]>>,
    owner_references: Option<Vec<Owner>>,
    managed_fields: Option<Vec<ManagedFields>>,
}

/// The fields that one client has set, and the time of its last write.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ManagedFields {
    #[serde(deserialize_with = "crate::times::timestamp")]
    time: Option<WallTime>,
    fields_v1: FieldSet,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct FieldSet {
    #[serde(rename = "f:spec")]
    spec: SpecFields,
}

/// See [`Object::reconfigured`].
#[derive(Default, PartialEq, Deserialize)]
#[serde(default)]
struct SpecFields {
    #[serde(rename = "f:schedule")]
    schedule: Option<IgnoredAny>,
    #[serde(rename = "f:timeZone")]
    time_zone: Option<IgnoredAny>,
    #[serde(rename = "f:suspend")]
    suspend: Option<IgnoredAny>,
    #[serde(rename = "f:type")]
    service_type: Option<IgnoredAny>,
}

impl Metadata {
    fn reconfigured(&self) -> Option<WallTime> {
        let writes = self.managed_fields.iter().flatten();
        let writes = writes.filter(|write| write.fields_v1.spec != SpecFields::default());
        let created = self.creation_timestamp.unwrap_or_default().plus(CREATION_WINDOW);
        writes.filter_map(|write| write.time).max().filter(|at| *at > created)
    }
}

impl<K: Kind> Object<K> {
    fn new(metadata: Metadata, mut without_metadata: K) -> Self {
        without_metadata.drop_unused();
        let reconfigured = metadata.reconfigured();
        let mut annotations = metadata.annotations.unwrap_or_default();
        annotations.retain(|name, _| {
            RETAINED_ANNOTATIONS.iter().any(|retained| name.starts_with(retained))
                || K::retains_annotation(name)
        });
        let owners = metadata.owner_references.into_iter().flatten();
        Self {
            name: Name::of::<K>(metadata.namespace.as_deref(), &metadata.name),
            uid: metadata.uid,
            version: metadata.resource_version,
            generation: metadata.generation,
            labels: metadata.labels.unwrap_or_default(),
            annotations,
            created: metadata.creation_timestamp,
            deleted: metadata.deletion_timestamp,
            reconfigured,
            unreadable: None,
            finalizers: metadata.finalizers.unwrap_or_default(),
            owner: owners.into_iter().find(|owner| owner.controller),
            usage: Amount::default(),
            own: without_metadata,
        }
    }

    /// Returns this object with the `spec`, `status` and generation of `previous`.
    pub(crate) fn with_state_of(self, previous: &Self) -> Self {
        Self { generation: previous.generation, own: previous.own.clone(), ..self }
    }

    pub(crate) fn intern(&mut self, interner: &mut Interner) {
        self.own.intern(interner);
    }

    /// Carries over the kind's history from the previous version.
    pub(crate) fn carry_over(&mut self, previous: &Self) {
        self.own.carry_over(&previous.own);
    }
}

impl<'de, K: Kind> Deserialize<'de> for Object<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor(PhantomData))
    }
}

struct ObjectVisitor<K>(PhantomData<K>);

impl<'de, K: Kind> Visitor<'de> for ObjectVisitor<K> {
    type Value = Object<K>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an object of the kind {}", K::API_RESOURCE.kind)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Object<K>, A::Error> {
        let mut metadata = Metadata::default();
        let without_metadata = K::deserialize(MapAccessDeserializer::new(WithoutMetadata {
            map,
            metadata: &mut metadata,
        }))?;
        Ok(Object::new(metadata, without_metadata))
    }
}

/// Yields the fields of an object except `metadata`, which is stored separately. Unlike `#[serde(flatten)]`, it does
/// not buffer fields that the kind ignores.
struct WithoutMetadata<'a, A> {
    map: A,
    metadata: &'a mut Metadata,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for WithoutMetadata<'_, A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        while let Some(key) = self.map.next_key::<String>()? {
            if key != "metadata" {
                return seed.deserialize(key.into_deserializer()).map(Some);
            }
            *self.metadata = self.map.next_value()?;
        }
        Ok(None)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}

/// Deserializes `null` as the default value, because some servers use it for empty lists. For
/// `#[serde(deserialize_with = …)]`.
///
/// # Errors
///
/// Fails if the value is neither `null` nor a `T`.
pub(crate) fn nullable<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::{nodes::Node, testing::object};

    #[test]
    fn object_retains_only_used_fields() {
        let node = object::<Node>(&json!({
            "apiVersion": "v1", "kind": "Node", "spec": {"unschedulable": true}, "status": {"images": [{"sizeBytes": 1}]},
            "metadata": {
                "name": "n1", "resourceVersion": "7", "creationTimestamp": "2026-12-22T10:00:00Z", "labels": {"a": "b"},
                "managedFields": [{"manager": "kubelet"}], "ownerReferences": null,
                "annotations": {"bellwether.dev/depends-on": "host:h1", "volumes.kubernetes.io/x": "true"},
            },
        }));
        assert_eq!((node.name.to_string().as_str(), &*node.version), ("node:n1", "7"));
        assert!(node.spec.unschedulable, "kind-specific fields are reachable through Deref");
        assert_eq!(
            node.annotations.iter().map(|(name, _)| name).collect::<Vec<_>>(),
            ["bellwether.dev/depends-on"]
        );
        assert_eq!(
            node.created.map(|at| at.to_string()).as_deref(),
            Some("2026-12-22T10:00:00.000Z")
        );
    }
}
