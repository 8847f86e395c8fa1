//! The objects of a kind that only findings need. They are watched only while findings are enabled.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::{BoxFuture, join_all};
use hyper::Request;
use kit::source::FeedState;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::sleep;

use crate::{
    ApiResource, Kind, Name, Object,
    api_error::ApiError,
    session,
    source::Cluster,
    watch::{Cache, WatchContext},
    watch_statuses::WatchStatuses,
};

/// Time between requests for the definition of a custom resource. Operators are rarely installed.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(60);
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Input<K> {
    /// Kinds with the same fields, such as Role and ClusterRole, share `K`.
    pub(super) resource: ApiResource,
    pub(super) objects: Mutex<BTreeMap<Name, Object<K>>>,
    /// `None` while the kind is not installed.
    statuses: Mutex<Option<WatchStatuses>>,
}

impl<K: Kind> Default for Input<K> {
    fn default() -> Self {
        Self::new(K::API_RESOURCE)
    }
}

impl<K: Kind> Input<K> {
    pub(super) fn new(resource: ApiResource) -> Self {
        Self {
            resource,
            objects: Mutex::default(),
            statuses: Mutex::new(Some(WatchStatuses::default())),
        }
    }

    pub(super) fn is_installed(&self) -> bool {
        self.statuses.lock().is_some()
    }

    /// An unreadable object is a failure, because it could change any verdict.
    pub(super) fn status(&self) -> FeedState {
        let objects = self.objects.lock();
        if let Some(fault) = objects.values().find_map(Object::unreadable_fault) {
            return FeedState::Failed(fault.reason);
        }
        let statuses = self.statuses.lock();
        statuses.as_ref().map_or(FeedState::Synced, |all| all.own_status(self.resource.plural))
    }

    /// Watches a custom resource whenever it is installed. A watch alone cannot tell, because a missing permission
    /// takes precedence over a missing definition.
    pub(super) fn watch_if_installed<'a>(&'a self, context: WatchContext<'a>) -> BoxFuture<'a, ()> {
        let cluster = context.cluster;
        let pause = DISCOVERY_INTERVAL / cluster.speedup;
        Box::pin(async move {
            loop {
                // After an error, the last response holds. Without one, the watch reports the problem.
                while !self.is_served(cluster).await.unwrap_or_else(|| self.is_installed()) {
                    *self.statuses.lock() = None;
                    self.objects.lock().clear();
                    sleep(pause).await;
                }
                let uninstalled = async {
                    while self.is_served(cluster).await != Some(false) {
                        sleep(pause).await;
                    }
                };
                tokio::select! {
                    _ = join_all(context.watches_of(self)) => {}
                    () = uninstalled => {}
                }
            }
        })
    }

    async fn is_served(&self, cluster: &Cluster) -> Option<bool> {
        let ApiResource { group, version, plural, .. } = self.resource;
        let session = session::wait_reachable(&mut cluster.sessions.subscribe()).await;
        let request = Request::get(format!("/apis/{group}/{version}"))
            .body(Vec::new())
            .expect("the path is valid");
        match session.request_text(request, DISCOVERY_TIMEOUT).await {
            Ok(text) => {
                let list: Value = serde_json::from_str(&text).ok()?;
                Some(list["resources"].as_array()?.iter().any(|one| one["name"] == plural))
            }
            Err(ApiError::NotFound) => Some(false),
            Err(_) => None,
        }
    }
}

impl<K: Kind> Cache for &Input<K> {
    type Item = Object<K>;

    const PAGE_SIZE: u32 = K::PAGE_SIZE;

    fn api_resource(&self) -> ApiResource {
        self.resource
    }

    fn identify(&self, object: &Object<K>) -> (Name, Box<str>) {
        (object.name.clone(), object.version.clone())
    }

    /// Ignores `exclude`: an excluded policy or role still has its effect.
    fn put(&self, object: Object<K>) {
        self.objects.lock().insert(object.name.clone(), object);
    }

    fn remove(&self, name: &Name) {
        self.objects.lock().remove(name);
    }

    fn names(&self) -> Vec<Name> {
        self.objects.lock().keys().cloned().collect()
    }

    fn set_status(&self, namespace: Option<&str>, status: FeedState) {
        self.statuses.lock().get_or_insert_default().set(self.resource.plural, namespace, status);
    }

    fn interrupt(&self, namespace: Option<&str>) {
        self.statuses.lock().get_or_insert_default().interrupt(self.resource.plural, namespace);
    }
}
