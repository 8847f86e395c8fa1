//! The series of all watched objects, rendered once per change.
//!
//! Invariant: the rendered series take at most [`MAX_BYTES`].

use std::{collections::BTreeMap, sync::Arc};

use kit::{
    series::Samples,
    source::FeedState::{self, Failed, Synced, Syncing},
};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::Value;

use super::{
    families::Family,
    render::{entries, text},
};
use crate::{
    ApiResource, Name,
    source::Cluster,
    watch::{Cache, Item},
};

/// Enough for about 80,000 pods.
const MAX_BYTES: usize = 256 << 20;

/// The series of a cluster's objects.
#[derive(Default)]
pub(super) struct SeriesCache(Mutex<Tables>);

#[derive(Default)]
struct Tables {
    /// By plural resource name.
    kinds: BTreeMap<&'static str, Table>,
    bytes: usize,
}

#[derive(Default)]
struct Table {
    /// `None` if the object's series did not fit.
    objects: BTreeMap<Name, Option<Arc<Samples>>>,
    /// The status of each watch, by namespace if it is watched individually.
    watches: BTreeMap<Option<Box<str>>, FeedState>,
}

impl Table {
    /// Returns true if the watch that covers this object is current.
    fn is_current(&self, name: &Name) -> bool {
        let namespace = || Some(Box::<str>::from(name.namespace().unwrap_or(name.short())));
        self.watches.get(&None).or_else(|| self.watches.get(&namespace())) == Some(&Synced)
    }
}

impl Tables {
    fn statuses(&self) -> impl Iterator<Item = &FeedState> {
        self.kinds.values().flat_map(|table| table.watches.values())
    }

    fn remove(&mut self, plural: &'static str, name: &Name) {
        let removed = self.kinds.entry(plural).or_default().objects.remove(name);
        self.bytes -= removed.flatten().map_or(0, |samples| samples.text.len());
    }
}

impl SeriesCache {
    pub(super) fn is_syncing(&self) -> bool {
        self.0.lock().statuses().any(|status| *status == Syncing)
    }

    /// Returns the series whose watches are current; `None` if no watch is.
    pub(super) fn current(&self) -> Option<Vec<Arc<Samples>>> {
        let tables = self.0.lock();
        let current = tables.kinds.values().flat_map(|table| {
            let objects = table.objects.iter().filter(|(name, _)| table.is_current(name));
            objects.filter_map(|(_, samples)| samples.clone())
        });
        let is_up = tables.statuses().any(|status| *status == Synced);
        is_up.then(|| current.collect())
    }

    /// Returns the first reason why series are missing.
    pub(super) fn problem(&self) -> Option<String> {
        let tables = self.0.lock();
        if let Some(Failed(reason)) = tables.statuses().find(|status| matches!(status, Failed(_))) {
            return Some(reason.clone());
        }
        let objects = tables.kinds.values().flat_map(|table| table.objects.values());
        let omitted = objects.filter(|samples| samples.is_none()).count();
        (omitted > 0).then(|| {
            let limit = MAX_BYTES >> 20;
            format!(
                "{omitted} objects exceed the limit of {limit} MiB; set `namespaces` or `exclude`"
            )
        })
    }
}

/// An object as JSON, so that a field of an unexpected type costs only its own series.
#[derive(Deserialize)]
#[serde(from = "Value")]
pub(super) struct Manifest(Value);

impl From<Value> for Manifest {
    /// Drops the largest unused field at once, because a page holds hundreds of objects.
    fn from(mut object: Value) -> Self {
        if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
            metadata.remove("managedFields");
        }
        Self(object)
    }
}

impl Item for Manifest {
    fn decode(manifest: Value) -> Option<Self> {
        Some(manifest.into())
    }

    fn has_name(&self) -> bool {
        self.0["metadata"]["name"].is_string()
    }
}

/// The part of the cache that the watches of one kind fill.
#[derive(Clone, Copy)]
pub(super) struct KindCache<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) cache: &'a SeriesCache,
    pub(super) family: &'static Family,
}

impl KindCache<'_> {
    fn with_table<T>(&self, act: impl FnOnce(&mut Table) -> T) -> T {
        act(self.cache.0.lock().kinds.entry(self.family.resource.plural).or_default())
    }

    fn is_excluded(&self, object: &Value) -> bool {
        let labels = entries(object, "/metadata/labels");
        let labels = labels.map(|(key, value)| (key, text(value, "").into()));
        self.cluster.settings.exclude.is_some() && self.cluster.settings.excludes(&labels.collect())
    }
}

impl Cache for KindCache<'_> {
    type Item = Manifest;

    fn api_resource(&self) -> ApiResource {
        self.family.resource
    }

    fn identify(&self, Manifest(object): &Manifest) -> (Name, Box<str>) {
        let namespace = object["metadata"]["namespace"].as_str();
        let name = Name::new(self.family.name, namespace, text(object, "/metadata/name"));
        (name, text(object, "/metadata/resourceVersion").into())
    }

    fn put(&self, manifest: Manifest) {
        let (name, _) = self.identify(&manifest);
        if self.is_excluded(&manifest.0) {
            return self.remove(&name);
        }
        let (samples, plural) = (self.family.render(&manifest.0), self.family.resource.plural);
        let mut tables = self.cache.0.lock();
        tables.remove(plural, &name);
        let fits = tables.bytes + samples.text.len() <= MAX_BYTES;
        if fits {
            tables.bytes += samples.text.len();
        }
        let samples = fits.then(|| Arc::new(samples));
        tables.kinds.entry(plural).or_default().objects.insert(name, samples);
    }

    fn remove(&self, name: &Name) {
        self.cache.0.lock().remove(self.family.resource.plural, name);
    }

    fn names(&self) -> Vec<Name> {
        self.with_table(|table| table.objects.keys().cloned().collect())
    }

    fn set_status(&self, namespace: Option<&str>, status: FeedState) {
        self.with_table(|table| table.watches.insert(namespace.map(Into::into), status));
    }

    fn interrupt(&self, namespace: Option<&str>) {
        self.with_table(|table| {
            let status = table.watches.entry(namespace.map(Into::into)).or_insert(Syncing);
            if *status == Synced {
                *status = Syncing;
            }
        });
    }
}
