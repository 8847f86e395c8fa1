//! The destination of a watch, and its implementation for the objects whose health is evaluated.

use std::{collections::BTreeSet, marker::PhantomData};

use kit::source::FeedState;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tracing::{debug, warn};

use super::WatchContext;
use crate::{
    ApiResource, Kind, Name, Object, kind::DEFAULT_PAGE_SIZE, kinds::WatchedKind, tolerant,
};

/// An object as a cache receives it.
pub(crate) trait Item: DeserializeOwned + Send {
    /// Decodes as much of an object as possible; `None` if it has no name.
    fn decode(manifest: Value) -> Option<Self>;

    fn has_name(&self) -> bool;
}

/// Receives the objects of one kind. `namespace` identifies a watch; it is `None` if one watch covers all objects.
pub(crate) trait Cache: Copy + Send + Sync {
    type Item: Item;

    const PAGE_SIZE: u32 = DEFAULT_PAGE_SIZE;

    fn api_resource(&self) -> ApiResource;

    /// Returns the name and the resource version of an object.
    fn identify(&self, item: &Self::Item) -> (Name, Box<str>);

    fn put(&self, item: Self::Item);

    fn remove(&self, name: &Name);

    /// Returns the names of all cached objects.
    fn names(&self) -> Vec<Name>;

    fn set_status(&self, namespace: Option<&str>, status: FeedState);

    /// Called before the first list of a watch.
    fn register(&self, namespace: Option<&str>) {
        self.interrupt(namespace);
    }

    /// Called whenever a watch is not receiving changes, which is long before it counts as failed.
    fn interrupt(&self, namespace: Option<&str>) {
        let _ = namespace;
    }
}

impl<K: Kind> Item for Object<K> {
    fn decode(manifest: Value) -> Option<Self> {
        tolerant::decode(manifest)
    }

    fn has_name(&self) -> bool {
        !self.name.short().is_empty()
    }
}

/// The objects of one kind in the cluster's state. Changes are reported to the listener.
pub(super) struct StateCache<'a, K>(pub(super) WatchContext<'a>, pub(super) PhantomData<K>);

impl<K> Copy for StateCache<'_, K> {}

impl<K> Clone for StateCache<'_, K> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K> StateCache<'_, K> {
    fn notify(&self, changed: &BTreeSet<Name>) {
        self.0.cluster.notify(self.0.listener, changed);
    }
}

impl<K: WatchedKind> Cache for StateCache<'_, K> {
    type Item = Object<K>;

    fn api_resource(&self) -> ApiResource {
        K::API_RESOURCE
    }

    fn identify(&self, object: &Object<K>) -> (Name, Box<str>) {
        (object.name.clone(), object.version.clone())
    }

    fn put(&self, object: Object<K>) {
        if self.0.cluster.settings.excludes(&object.labels) {
            return self.remove(&object.name);
        }
        if let Some(error) = object.unreadable.as_deref() {
            let source = &self.0.cluster.name;
            warn!(source, object = %object.name, error, "cannot read a Kubernetes object");
        }
        let changed = self.0.cluster.state.write().put(object);
        self.notify(&changed);
    }

    fn remove(&self, name: &Name) {
        let changed = self.0.cluster.state.write().remove::<K>(name);
        self.notify(&changed);
    }

    fn names(&self) -> Vec<Name> {
        self.0.cluster.state.read().all::<K>().map(|object| object.name.clone()).collect()
    }

    fn register(&self, namespace: Option<&str>) {
        self.0.cluster.state.write().watches.interrupt(K::API_RESOURCE.plural, namespace);
    }

    fn set_status(&self, namespace: Option<&str>, status: FeedState) {
        let WatchContext { cluster, listener, .. } = self.0;
        let (source, feed) = (&cluster.name, K::API_RESOURCE.plural);
        let is_synced = status == FeedState::Synced;
        if !cluster.state.write().watches.set(feed, namespace, status.clone()) {
            return;
        }
        match status {
            FeedState::Failed(reason) => {
                warn!(source, feed, reason, "cannot watch a Kubernetes resource kind");
            }
            FeedState::Syncing | FeedState::Synced => {
                debug!(source, feed, "Kubernetes resource kind is synced");
            }
        }
        listener.feed_changed();
        cluster.notify(listener, [&Name::cluster()]);
        if is_synced {
            // These objects could not be evaluated before the kind was synced.
            cluster.notify_all::<K>(listener);
        }
    }
}
