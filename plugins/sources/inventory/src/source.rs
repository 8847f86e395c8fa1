//! Reads the list in rounds, and passes it to the shards.
//!
//! Invariant: a resource is removed only if two complete lists in a row do not have it. One is not enough, because edits
//! between two pages shift the items, and can hide one without changing their number.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use checks::http::HttpCheck;
use client::{Budget, ProbeError};
use futures_util::future::BoxFuture;
use kit::{
    ProbeResult, Shared, conclude,
    source::{Feed, Listener, ResourceLookup, Source},
};
use model::{Backoff, Metrics, Miss, ResourceId, spec::Origin};
use parking_lot::Mutex;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};
use tracing::{debug, warn};
use url::Url;

use crate::{
    declared::MAX_ITEMS,
    listing::Listing,
    page::{Page, PageReader},
};

/// Enough for the longest list at ten items a page.
const MAX_PAGES: usize = MAX_ITEMS / 10;
/// 8 KiB for each item of NetBox's largest page, which has 1,000.
const MAX_PAGE_MIB: usize = 8;
/// The default of our other HTTP clients.
const PAGE_TIMEOUT: Duration = Duration::from_secs(30);
/// 3 s for each page of the longest list, at NetBox's default of 50 items.
const LIST_TIMEOUT: Duration = Duration::from_secs(600);
/// Much longer than an election.
const STORE_TIMEOUT: Duration = Duration::from_secs(60);
/// Shorter than the default interval of checks, so that one failed round changes no health.
const FIRST_RETRY: Duration = Duration::from_secs(1);
/// A wrong template makes every item invalid, which must not flood the log.
const MAX_LOGGED_ITEMS: usize = 100;

pub(crate) struct Inventory {
    pub(crate) shared: Arc<Shared>,
    pub(crate) origin: Origin,
    pub(crate) request: HttpCheck,
    pub(crate) refresh: Duration,
    pub(crate) max_resources: usize,
    pub(crate) reader: Arc<PageReader>,
    /// The changes that the shards may not have yet.
    pub(crate) unwritten: Mutex<BTreeMap<ResourceId, ResourceLookup>>,
    /// The result of the last round; `None` before the first.
    pub(crate) status: Mutex<Option<ProbeResult>>,
}

/// The state that one round passes to the next.
#[derive(Default)]
struct Round {
    is_complete: bool,
    absent: BTreeSet<ResourceId>,
    invalid: Vec<String>,
    /// The time at which each resource left the list. Unlike `absent`, it outlasts failed and incomplete rounds.
    absent_since: BTreeMap<ResourceId, Instant>,
}

impl Inventory {
    pub(crate) fn check(&self) -> ProbeResult {
        self.status.lock().clone().unwrap_or_else(|| ProbeResult::Missed {
            reason: Miss::Takeover,
            detail: "the list has not been read yet".to_owned(),
        })
    }

    async fn round(&self, listener: &dyn Listener, previous: &Round) -> Result<Round, ProbeError> {
        let mut listing = self.list().await?;
        let stored = timeout(STORE_TIMEOUT, self.store(listener, &mut listing, previous)).await;
        let absent = stored
            .unwrap_or_else(|_| Err("check that every shard has a leader".to_owned()))
            .map_err(|error| ProbeError::failed(format!("cannot store the list: {error}")))?;
        if listing.invalid != previous.invalid {
            for item in listing.invalid.iter().take(MAX_LOGGED_ITEMS) {
                warn!(source = %self.reader.source, %item, "an item of the inventory is invalid");
            }
        }
        *self.status.lock() = Some(listing.result());
        let is_complete = listing.incompleteness().is_none();
        let absent_since = if is_complete {
            let since = |id: &ResourceId| {
                previous.absent_since.get(id).copied().unwrap_or_else(Instant::now)
            };
            absent.iter().map(|id| (id.clone(), since(id))).collect()
        } else {
            previous.absent_since.clone()
        };
        Ok(Round { is_complete, absent, invalid: listing.invalid, absent_since })
    }

    async fn list(&self) -> Result<Listing, ProbeError> {
        let budget = Budget::until(Instant::now() + LIST_TIMEOUT);
        let invalid_url = |error| ProbeError::failed(format!("a page's URL is invalid: {error}"));
        let mut url = Url::parse(self.request.url()).map_err(invalid_url)?;
        let mut listing = Listing::default();
        let mut visited = BTreeSet::new();
        while visited.len() < MAX_PAGES && visited.insert(url.to_string()) {
            let mut page = Box::pin(self.page(&url, budget.at_most(PAGE_TIMEOUT))).await?;
            let next = page.next.take();
            listing.add(page).map_err(ProbeError::failed)?;
            let Some(next) = next else { return Ok(listing) };
            url = url.join(&next).map_err(invalid_url)?;
        }
        Err(ProbeError::failed(format!(
            "the pages form a loop, or there are more than {MAX_PAGES}; request larger pages"
        )))
    }

    async fn page(&self, url: &Url, budget: Budget) -> Result<Page, ProbeError> {
        let response =
            self.request.get_page(&self.shared, self.origin, url, MAX_PAGE_MIB, budget).await?;
        let reader = Arc::clone(&self.reader);
        // Decoding thousands of declarations would delay the checks on this thread.
        let read = spawn_blocking(move || {
            let links = response.headers().get_all("link").into_iter();
            let links: Vec<_> =
                links.map(|link| String::from_utf8_lossy(link.as_bytes())).collect();
            reader.read(response.body(), &links.join(","))
        });
        read.await.unwrap_or_else(|crash| Err(crash.to_string())).map_err(ProbeError::failed)
    }

    /// Declares and removes resources. Returns those that are absent from this list.
    async fn store(
        &self,
        listener: &dyn Listener,
        listing: &mut Listing,
        previous: &Round,
    ) -> Result<BTreeSet<ResourceId>, String> {
        let Some(store) = listener.store() else {
            listing.limit(&BTreeSet::new(), self.max_resources);
            self.submit(listener, listing.resources.clone());
            return Ok(BTreeSet::new());
        };
        let (_, mut stored) = store.load().await?;
        let absent = listing.absent(stored.clone());
        if !absent.is_empty() {
            let rows: Vec<_> = stored.iter().filter_map(|id| store.resource(id)).collect();
            listing.delay_removals(&rows, self.max_resources, |id| {
                previous.absent_since.get(id).map_or(Duration::ZERO, Instant::elapsed)
            });
        }
        let mut changes = BTreeMap::new();
        for id in
            absent.intersection(&previous.absent).filter(|id| !listing.retained.contains_key(*id))
        {
            debug!(resource = %id, "removing a resource that has left the inventory");
            stored.remove(id);
            changes.insert(id.clone(), ResourceLookup::Gone);
        }
        listing.limit(&stored, self.max_resources);
        changes.extend(listing.resources.clone());
        self.submit(listener, changes);
        // This waits until the shards have applied the changes.
        let (_, stored) = store.load().await?;
        self.unwritten.lock().clear();
        listing.reject_new(&stored, 0, "the id has another owner, or its shard is full");
        Ok(absent)
    }

    fn submit(&self, listener: &dyn Listener, changes: BTreeMap<ResourceId, ResourceLookup>) {
        let ids: Vec<_> = changes.keys().cloned().collect();
        *self.unwritten.lock() = changes;
        for id in ids {
            listener.changed(id);
        }
    }
}

impl Source for Inventory {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            // The source may have run on another node since its last round here.
            *self.status.lock() = None;
            let mut backoff = Backoff::new(FIRST_RETRY, self.refresh);
            let mut previous = Round::default();
            loop {
                previous = self.round(listener, &previous).await.unwrap_or_else(|error| {
                    *self.status.lock() = Some(conclude(Err(error), Metrics::default()));
                    Round { absent_since: previous.absent_since.clone(), ..Round::default() }
                });
                if previous.is_complete {
                    backoff.reset();
                    sleep(self.refresh).await;
                } else {
                    sleep(backoff.next_delay()).await;
                }
            }
        })
    }

    fn lookup(&self, id: &ResourceId) -> ResourceLookup {
        self.unwritten.lock().get(id).cloned().unwrap_or(ResourceLookup::Unknown)
    }

    /// Every resource has its own check, which continues while the inventory is unavailable.
    fn feeds(&self) -> Vec<Feed> {
        Vec::new()
    }
}
