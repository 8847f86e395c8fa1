//! Implements [`Source`] for a Kubernetes cluster.

use std::{sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, join_all, join4};
use kit::source::{Feed, Listener, Look, Source};
use model::{Labels, ResourceId, selector::Selector};
use parking_lot::RwLock;
use tokio::sync::{Semaphore, watch};

use crate::{
    Name, World,
    access::Access,
    checked, cluster, events,
    kinds::{self, Listed},
    limits::Limits,
    pulse::Pulse,
    session::Session,
    sights::Sights,
    volumes,
    watch::{Round, TURNS},
};

/// A watched cluster and its cached state.
pub(crate) struct Cluster {
    pub(crate) name: String,
    pub(crate) settings: Settings,
    pub(crate) access: Access,
    pub(crate) world: RwLock<World>,
    /// The current session; `None` while the API server is unreachable.
    pub(crate) sessions: watch::Sender<Option<Arc<Session>>>,
    /// Divides all intervals and timeouts, to speed up tests.
    pub(crate) haste: u32,
}

/// Selects what is watched.
#[derive(Debug, Default)]
pub(crate) struct Settings {
    /// Namespaces to watch; empty means all.
    pub(crate) namespaces: Vec<String>,
    /// Objects that match this selector are ignored.
    pub(crate) exclude: Option<Selector>,
    /// The source's check interval.
    pub(crate) interval: Duration,
    pub(crate) limits: Limits,
}

impl Settings {
    pub(crate) fn excludes(&self, labels: &Labels) -> bool {
        self.exclude.as_ref().is_some_and(|exclude| exclude.matches(labels))
    }
}

impl Cluster {
    pub(crate) fn new(name: &str, access: Access, settings: Settings) -> Self {
        let (mut world, (sessions, _)) = (World::new(name), watch::channel(None));
        world.limits.clone_from(&settings.limits);
        world.is_inside = matches!(access, Access::Usual) && Access::is_in_pod();
        let world = RwLock::new(world);
        Self { name: name.to_owned(), settings, access, world, sessions, haste: 1 }
    }

    /// Notifies the listener of objects that may have changed.
    pub(crate) fn tell<'n>(
        &self,
        listener: &dyn Listener,
        changed: impl IntoIterator<Item = &'n Name>,
    ) {
        let ids: Vec<ResourceId> = {
            let world = self.world.read();
            let with_check =
                |name: &Name| std::iter::once(name.clone()).chain(checked::name_for(name));
            changed.into_iter().flat_map(with_check).map(|name| world.id(&name)).collect()
        };
        ids.into_iter().for_each(|id| listener.changed(id));
    }

    /// Notifies the listener of all objects of a kind, and of the kinds that require it.
    pub(crate) fn tell_all<K: Listed>(&self, listener: &dyn Listener) {
        let world = self.world.read();
        let needing = kinds::needing(&world, K::SERVED.plural);
        let own = world.all::<K>().map(|object| object.name.clone());
        let names: Vec<Name> = own.chain(needing).collect();
        drop(world);
        self.tell(listener, &names);
    }
}

impl Source for Cluster {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            // Objects cached by a previous run are retained, but are not synced.
            self.world.write().sights = Sights::default();
            self.sessions.send_replace(None);
            let turns = Semaphore::new(TURNS);
            let round = Round { cluster: self, listener, turns: &turns };
            let watches = events::follow(&round).into_iter().chain(kinds::watch(&round));
            let watches = join_all(watches);
            let pulse = Pulse::new(self, listener).run();
            join4(pulse, cluster::run(self, listener), volumes::follow(round), watches).await;
        })
    }

    fn look(&self, id: &ResourceId) -> Look {
        let world = self.world.read();
        world.look_at(id, world.now())
    }

    fn feeds(&self) -> Vec<Feed> {
        let world = self.world.read();
        std::iter::once(cluster::feed(&world)).chain(world.sights.feeds()).collect()
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use serde_json::json;

    use super::*;
    use crate::{
        services::{EndpointSlice, Service},
        testing::object,
    };

    #[derive(Default)]
    struct Told(Mutex<Vec<ResourceId>>);

    impl Listener for Told {
        fn changed(&self, id: ResourceId) {
            self.0.lock().push(id);
        }

        fn turned(&self) {}
    }

    #[test]
    fn what_could_not_be_seen_without_a_kind_is_looked_at_once_that_can_be() {
        let cluster = Cluster::new("prod", Access::Usual, Settings::default());
        let service = json!({"metadata": {"name": "shop", "namespace": "web"}});
        cluster.world.write().put(object::<Service>(&service));
        let told = Told::default();
        cluster.tell_all::<EndpointSlice>(&told);
        let ids = ["service:prod:web:shop", "service-check:prod:web:shop"];
        assert_eq!(told.0.into_inner(), ids.map(|id| id.parse::<ResourceId>().unwrap()));
    }
}
