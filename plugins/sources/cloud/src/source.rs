//! Implements [`Source`] for a cloud; the feeder uses it to update the shards.

use std::{
    sync::{Arc, LazyLock, atomic::Ordering},
    time::Duration,
};

use futures_util::future::BoxFuture;
use kit::source::{Feed, Listener, ResourceLookup, Source};
use model::{
    Resource, ResourceId, ResourceSpec,
    cost::{CostQuery, CostReport},
};
use parking_lot::{RwLock, RwLockWriteGuard};
use tokio::{
    runtime::{Builder, Handle, Runtime},
    sync::watch::Sender,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    Clock, Provider, Scope, calls::CallLimits, cost, declared::Settings, findings::Reporter,
    inventory::Inventory, metrics::SpendTracker, watch,
};

/// Changes are batched for this long, because each change of a feed's status wakes every shard.
const DEBOUNCE: Duration = Duration::from_millis(200);
/// Lifetime of inherited metrics if no new ones are read: twice the longest period.
const INHERITED_METRICS_TTL: Duration = Duration::from_secs(2 * 86_400);

/// Dedicated runtime for cloud sources: parsing a page of a thousand instances takes longer than a heartbeat can wait.
/// If its threads cannot be created, the node's runtime is used.
static CLOUD_RUNTIME: LazyLock<Option<Runtime>> = LazyLock::new(|| {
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
    pub(crate) reporter: Option<Reporter>,
    pub(crate) limits: Arc<CallLimits>,
    pub(crate) spend: SpendTracker,
    pub(crate) inventory: RwLock<Inventory>,
    /// See [`Self::update_inventory`].
    pub(crate) updated: Sender<()>,
}

/// A running cloud source.
#[derive(Clone)]
pub(crate) struct CloudSource {
    pub(crate) cloud: Arc<Cloud>,
    /// False in tests, which stay on their own runtime to control its clock.
    pub(crate) use_cloud_runtime: bool,
}

impl Cloud {
    pub(crate) fn new(
        provider: Box<dyn Provider>,
        settings: Settings,
        clock: Clock,
        reporter: Option<Reporter>,
    ) -> Arc<Self> {
        let call_limits = CallLimits::new(settings.calls_per_second);
        let mut inventory = Inventory::default();
        inventory.billing.is_enabled = settings.cost.is_some();
        Arc::new(Self {
            provider,
            settings,
            clock,
            reporter,
            limits: call_limits,
            spend: SpendTracker::default(),
            inventory: RwLock::new(inventory),
            updated: Sender::default(),
        })
    }

    /// Locks the inventory for a change, and wakes the tasks that report changes and schedule metrics.
    pub(crate) fn update_inventory(&self) -> RwLockWriteGuard<'_, Inventory> {
        let inventory = self.inventory.write();
        self.updated.send_replace(());
        inventory
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        self.limits.is_dry_run.load(Ordering::Relaxed)
    }

    fn is_configured(&self, scope: &Scope) -> bool {
        if *scope == cost::scope(&self.settings) {
            return self.settings.cost.as_ref().is_some_and(|cost| !cost.budgets.is_empty());
        }
        self.settings.services.contains_key(scope) || self.provider.is_configured(scope)
    }

    fn notify(&self, listener: &dyn Listener) {
        let (changed, feeds_changed) = {
            let mut inventory = self.inventory.write();
            inventory.update_feed_statuses(self.settings.ttl);
            (std::mem::take(&mut inventory.changed), std::mem::take(&mut inventory.feeds_changed))
        };
        changed.into_iter().for_each(|id| listener.changed(id));
        if feeds_changed {
            listener.feed_changed();
        }
    }
}

impl Source for CloudSource {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let own = self.use_cloud_runtime.then(|| CLOUD_RUNTIME.as_ref()).flatten();
            let runtime = own.map_or_else(Handle::current, |own| own.handle().clone());
            let mut tasks =
                AbortOnDropHandle::new(runtime.spawn(watch::run(Arc::clone(&self.cloud))));
            {
                // The new listener may not know the resources that an earlier watch found.
                let inventory = &mut *self.cloud.inventory.write();
                inventory.changed.extend(inventory.items.keys().cloned());
            }
            let mut updated = self.cloud.updated.subscribe();
            loop {
                let expiry = self.cloud.inventory.read().next_expiry(self.cloud.settings.ttl);
                self.cloud.notify(listener);
                tokio::select! {
                    // The tasks end only by panicking; the feeder then restarts the watch.
                    _ = &mut tasks => return,
                    _ = updated.changed() => sleep(DEBOUNCE).await,
                    () = sleep_until(expiry) => {}
                }
            }
        })
    }

    fn lookup(&self, id: &ResourceId) -> ResourceLookup {
        self.cloud.inventory.read().view(id)
    }

    fn feeds(&self) -> Vec<Feed> {
        self.cloud.inventory.read().feeds()
    }

    fn inherit(&self, rows: &[Arc<Resource>]) {
        let is_measured = self.cloud.settings.metrics.usd_per_day > 0.0;
        let until =
            Instant::now() + if is_measured { INHERITED_METRICS_TTL } else { Duration::ZERO };
        let mut inventory = self.cloud.update_inventory();
        for row in rows {
            // A source of another kind may have had the same name before.
            let feed = row.spec.check.feed().unwrap_or_default();
            match Scope::from_feed(feed).filter(|scope| self.cloud.is_configured(scope)) {
                Some(scope) => inventory.inherit(row, scope, until),
                None => inventory.retire(feed),
            }
        }
        drop(inventory);
        // A service that was listed before its values were inherited would be UNKNOWN for a round.
        for scope in rows.iter().filter_map(|row| Scope::from_feed(row.spec.check.feed()?)) {
            if let Some(service) = self.cloud.settings.services.get(&scope) {
                watch::apply_listing(&self.cloud, &scope, Ok(service.list(&self.cloud)));
            }
        }
    }

    fn share_spec(&self, spec: &Arc<ResourceSpec>) {
        let mut inventory = self.cloud.inventory.write();
        if let Some(item) = inventory.items.get_mut(&spec.id).filter(|item| item.spec == *spec) {
            item.spec = Arc::clone(spec);
        }
    }

    fn enable_dry_run(&self) {
        self.cloud.limits.is_dry_run.store(true, Ordering::Relaxed);
    }

    fn record_responses(&self) {
        self.cloud.limits.recorder.get_or_init(Arc::default);
    }

    fn recorded_responses(&self) -> Option<serde_json::Value> {
        self.cloud.limits.recorder.get().map(|recorder| recorder.report())
    }

    fn cost(&self, cost_query: &CostQuery) -> Option<CostReport> {
        Some(cost::handle_query(&self.cloud, cost_query))
    }
}
