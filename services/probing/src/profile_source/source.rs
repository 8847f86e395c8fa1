//! Runs one feed for each team, so that its slow queries delay nobody else.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use kit::{
    ProbeResult,
    source::{DiscoveredResource, Feed, FeedState, Listener, ResourceLookup, Source},
};
use model::{Metrics, Outcome, Resource, ResourceId, diagnosis::Diagnosis};
use parking_lot::Mutex;
use profiles::{Catalog, SOURCE};

use super::{
    Profiles,
    feed::{self, Feeds},
};

/// The delay with which a changed profile takes effect.
const CATALOG_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct ProfileSource {
    node: Profiles,
    feeds: Feeds,
}

impl ProfileSource {
    pub(super) fn new(node: Profiles) -> Self {
        Self { node, feeds: Mutex::default() }
    }

    pub(super) fn check(&self) -> ProbeResult {
        let feeds = self.feeds.lock();
        let count: usize = feeds.values().map(|feed| feed.resources.len()).sum();
        let elapsed: Duration = feeds.values().map(|feed| feed.elapsed).sum();
        let mut outcome = Outcome::Passed { message: String::new() };
        let mut diagnosis = Diagnosis { is_reachable: true, ..Diagnosis::default() };
        for feed in feeds.values().rev() {
            feed.not_monitored.iter().for_each(|text| diagnosis.add_not_monitored(text));
            if let FeedState::Failed(reason) = &feed.sync {
                outcome = Outcome::warning(reason.clone());
            }
        }
        let metrics = Metrics::default()
            .with("resources", count as f64)
            .with("evaluation_ms", elapsed.as_secs_f64() * 1e3);
        ProbeResult::Diagnosed {
            outcome: outcome.sanitized(),
            metrics,
            diagnosis: Arc::new(diagnosis),
        }
    }

    /// Starts from the stored resources. A lane passes its own in too, but perhaps only after the first round.
    fn reset(&self) {
        let shards = &self.node.shards;
        let source = ResourceId::of_source(SOURCE);
        let mut feeds = self.feeds.lock();
        feeds.clear();
        let ids = shards.shard_ids().flat_map(|shard| shards.local_ids_of_source(shard, &source));
        add_inherited(&mut feeds, ids.filter_map(|id| shards.local_resource(&id)));
    }

    fn configure(&self, catalog: &Catalog) {
        let mut plans = catalog.plans();
        let mut feeds = self.feeds.lock();
        for name in plans.keys() {
            feeds.entry(name.clone()).or_default();
        }
        for (name, feed) in feeds.iter_mut() {
            feed.next_plan = Some(plans.remove(name).unwrap_or_default());
            feed.wake.notify_one();
        }
    }

    /// Returns the feeds that have no task yet.
    fn take_new_feeds(&self) -> Vec<String> {
        let mut names = Vec::new();
        for (name, feed) in self.feeds.lock().iter_mut().filter(|(_, feed)| !feed.is_running) {
            feed.is_running = true;
            names.push(name.clone());
        }
        names
    }
}

fn add_inherited(
    feeds: &mut BTreeMap<String, feed::State>,
    rows: impl Iterator<Item = Arc<Resource>>,
) {
    for row in rows {
        let feed = feeds.entry(row.spec.check.feed().unwrap_or(SOURCE).to_owned()).or_default();
        if !feed.resources.contains_key(row.id()) {
            feed.resources.insert(row.id().clone(), None);
            feed.inherited.push(row);
        }
    }
}

impl Source for ProfileSource {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.reset();
            // A node that is behind would remove the resources of the jobs that it does not know yet.
            while self.node.shards.meta_barrier().await.is_err() {
                raft::next_poll(CATALOG_INTERVAL).await;
            }
            let mut known: Arc<Catalog> = Arc::default();
            let mut running = FuturesUnordered::new();
            loop {
                let catalog = (self.node.catalog)();
                if !Arc::ptr_eq(&catalog, &known) {
                    self.configure(&catalog);
                    known = catalog;
                }
                for name in self.take_new_feeds() {
                    running.push(feed::run(&self.node, &self.feeds, name, listener));
                }
                tokio::select! {
                    Some(()) = running.next() => {}
                    () = raft::next_poll(CATALOG_INTERVAL) => {}
                }
            }
        })
    }

    fn lookup(&self, id: &ResourceId) -> ResourceLookup {
        let feeds = self.feeds.lock();
        match feeds.values().find_map(|feed| feed.resources.get(id)) {
            None => ResourceLookup::Gone,
            Some(None) => ResourceLookup::Unknown,
            Some(Some(report)) => ResourceLookup::Present(Box::new(DiscoveredResource {
                spec: (*report.spec).clone(),
                sighting: report.observation.clone(),
                recheck_after: None,
                settle_time: None,
                machine: None,
            })),
        }
    }

    fn feeds(&self) -> Vec<Feed> {
        let feeds = self.feeds.lock();
        feeds
            .iter()
            .map(|(name, feed)| Feed { name: name.clone(), state: feed.sync.clone() })
            .collect()
    }

    fn inherit(&self, rows: &[Arc<Resource>]) {
        add_inherited(&mut self.feeds.lock(), rows.iter().cloned());
    }
}
