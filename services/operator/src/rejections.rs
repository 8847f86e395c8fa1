//! The objects that this node's sources have rejected.
//!
//! Invariant: an entry ends when its kind is listed without it, or its source stops. A failed list ends none.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use pager::{NotInForce, NotInForceKind, Owned};
use parking_lot::Mutex;

use crate::object::{Kind, Object};

/// The rejected objects of one source.
pub(crate) type ByKind = BTreeMap<Kind, Vec<NotInForce>>;

#[derive(Default)]
pub(crate) struct Rejections(Mutex<Vec<Weak<Mutex<ByKind>>>>);

impl Rejections {
    /// Returns the entries of a source, which are listed until the result is dropped.
    pub(crate) fn add_source(&self) -> Arc<Mutex<ByKind>> {
        let own = Arc::default();
        let mut sources = self.0.lock();
        sources.retain(|source| source.strong_count() > 0);
        sources.push(Arc::downgrade(&own));
        own
    }

    pub(crate) fn list(&self) -> Vec<NotInForce> {
        let mut all = Vec::new();
        for source in self.0.lock().iter().filter_map(Weak::upgrade) {
            all.extend(source.lock().values().flatten().cloned());
        }
        all
    }
}

/// Returns the entry of an object that is otherwise in force.
pub(crate) fn partial_entry(object: &Object, reason: &str) -> NotInForce {
    let mut partial = entry(object, reason, false);
    partial.name.insert_str(0, "part of ");
    partial
}

pub(crate) fn entry(object: &Object, reason: &str, has_previous: bool) -> NotInForce {
    let Object { kind, cluster, namespace, name, labels, .. } = object;
    let name = format!("{kind:?} {namespace}/{name} in {cluster}");
    let owned = Owned::Object {
        cluster_id: cluster.clone(),
        namespace: namespace.clone(),
        labels: labels.clone(),
    };
    NotInForce {
        has_previous,
        ..NotInForce::new(NotInForceKind::CustomResource, &name, reason, owned)
    }
}
