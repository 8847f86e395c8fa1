//! Implements [`Source`] for a cloud; the feeder uses it to update the shards.

use std::{
    sync::{Arc, LazyLock, atomic::Ordering},
    time::Duration,
};

use futures_util::future::BoxFuture;
use kit::source::{Feed, Listener, Look, Source};
use model::{
    Resource, ResourceId,
    cost::{Answer, Question},
};
use parking_lot::RwLock;
use tokio::{
    runtime::{Builder, Handle, Runtime},
    time::{Instant, sleep},
};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    Clock, Provider, Scope, calls::Gate, cost, declared::Settings, inventory::Inventory,
    metrics::Purse, watch,
};

/// Changes are batched for this long, because each change of a feed's status wakes every shard.
const TICK: Duration = Duration::from_millis(200);
/// Lifetime of inherited metrics if no new ones are read: twice the longest period.
const INHERITED: Duration = Duration::from_secs(2 * 86_400);

/// Dedicated runtime for cloud sources: parsing a page of a thousand instances takes longer than a heartbeat can wait.
/// If its threads cannot be created, the node's runtime is used.
static THREADS: LazyLock<Option<Runtime>> = LazyLock::new(|| {
    let mut builder = Builder::new_multi_thread();
    builder
        .worker_threads(2)
        .max_blocking_threads(16)
        .thread_name("clouds")
        .enable_all()
        .build()
        .ok()
});

/// State shared by all tasks of a source.
pub(crate) struct Cloud {
    pub(crate) provider: Box<dyn Provider>,
    pub(crate) settings: Settings,
    pub(crate) clock: Clock,
    pub(crate) gate: Arc<Gate>,
    pub(crate) purse: Purse,
    pub(crate) inventory: RwLock<Inventory>,
}

/// A running cloud source.
#[derive(Clone)]
pub(crate) struct Watched {
    pub(crate) cloud: Arc<Cloud>,
    /// False in tests, which stay on their own runtime to control its clock.
    pub(crate) has_threads: bool,
}

impl Cloud {
    pub(crate) fn new(provider: Box<dyn Provider>, settings: Settings, clock: Clock) -> Arc<Self> {
        let gate = Gate::new(settings.calls_per_second);
        let mut inventory = Inventory::default();
        inventory.books.is_wanted = settings.cost.is_some();
        Arc::new(Self {
            provider,
            settings,
            clock,
            gate,
            purse: Purse::default(),
            inventory: RwLock::new(inventory),
        })
    }

    pub(crate) fn is_rehearsal(&self) -> bool {
        self.gate.is_rehearsal.load(Ordering::Relaxed)
    }

    fn declares(&self, scope: &Scope) -> bool {
        if *scope == cost::scope(&self.settings) {
            return self.settings.cost.as_ref().is_some_and(|cost| !cost.budgets.is_empty());
        }
        self.provider.declares(scope)
    }

    fn tell(&self, listener: &dyn Listener) {
        let (changed, has_turned) = {
            let mut inventory = self.inventory.write();
            inventory.look_at_sights(self.settings.ttl);
            (std::mem::take(&mut inventory.changed), std::mem::take(&mut inventory.has_turned))
        };
        changed.into_iter().for_each(|id| listener.changed(id));
        if has_turned {
            listener.turned();
        }
    }
}

impl Source for Watched {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let own = self.has_threads.then(|| THREADS.as_ref()).flatten();
            let runtime = own.map_or_else(Handle::current, |own| own.handle().clone());
            let tasks = AbortOnDropHandle::new(runtime.spawn(watch::run(Arc::clone(&self.cloud))));
            {
                // The new listener may not know the resources that an earlier watch found.
                let inventory = &mut *self.cloud.inventory.write();
                inventory.changed.extend(inventory.items.keys().cloned());
            }
            // The tasks end only by panicking; the feeder then restarts the watch.
            while !tasks.is_finished() {
                self.cloud.tell(listener);
                sleep(TICK).await;
            }
        })
    }

    fn look(&self, id: &ResourceId) -> Look {
        self.cloud.inventory.read().look(id)
    }

    fn feeds(&self) -> Vec<Feed> {
        self.cloud.inventory.read().feeds()
    }

    fn inherit(&self, rows: &[Arc<Resource>]) {
        let is_measured = self.cloud.settings.metrics.usd_per_day > 0.0;
        let until = Instant::now() + if is_measured { INHERITED } else { Duration::ZERO };
        let mut inventory = self.cloud.inventory.write();
        for row in rows {
            // A source of another kind may have had the same name before.
            let feed = row.spec.check.feed().unwrap_or_default();
            match Scope::of_feed(feed).filter(|scope| self.cloud.declares(scope)) {
                Some(scope) => inventory.inherit(row, scope, until),
                None => inventory.retire(feed),
            }
        }
    }

    fn rehearse(&self) {
        self.cloud.gate.is_rehearsal.store(true, Ordering::Relaxed);
    }

    fn cost(&self, question: &Question) -> Option<Answer> {
        Some(cost::answer(&self.cloud, question))
    }
}
