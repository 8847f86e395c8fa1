//! Lists and watches one kind while the source runs, and reports the objects that may have changed.
//!
//! kube's own watcher does not signal when a broken watch has resumed, and relists for every new client. This one
//! resumes from the last known resource version.
//!
//! Invariant: no error ends a watch. An unavailable kind counts as synced again only after a complete list or a
//! successfully resumed watch.

mod cache;
pub(crate) mod stream;
#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, marker::PhantomData, pin::pin, time::Duration};

use futures_util::{TryStreamExt, future::BoxFuture};
use hyper::Request;
use kit::source::{FeedState, Listener};
use kube::core::{
    WatchEvent,
    params::{ListParams, WatchParams},
};
use model::Backoff;
use serde::Deserialize;
use serde_json::Value;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout, timeout_at},
};
use tracing::debug;

use self::cache::StateCache;
pub(crate) use self::cache::{Cache, Item};
use crate::{
    Name, Object,
    api_error::{self, ApiError},
    kind::Scope,
    kinds::WatchedKind,
    object::nullable,
    session::{self, Session},
    source::Cluster,
};

/// `timeoutSeconds` of a watch.
const WATCH_TIMEOUT_SECS: u32 = 60;
/// A watch that outlasts its timeout by this much has lost its connection.
const WATCH_TIMEOUT_MARGIN: Duration = Duration::from_secs(5);
/// Within this time, a resumed watch has delivered the missed changes or an error.
const RESUME_SETTLE_TIME: Duration = Duration::from_secs(1);
/// Timeout for a request; sized for one page of a list.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of kinds that are listed concurrently, to limit the load on the API server.
pub(crate) const MAX_CONCURRENT_LISTS: usize = 2;
/// A watch that has been failing for this long is reported as unavailable.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(30);
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// Context shared by the watches of all kinds.
#[derive(Clone, Copy)]
pub(crate) struct WatchContext<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) listener: &'a dyn Listener,
    /// See [`MAX_CONCURRENT_LISTS`].
    pub(crate) list_permits: &'a Semaphore,
}

/// The watch of one kind, in one namespace or in all.
struct Watch<'a, C> {
    round: WatchContext<'a>,
    namespace: Option<&'a str>,
    /// The last known resource version; `None` before the first complete list and after the version has expired.
    version: Option<Box<str>>,
    /// True after an interruption, during which the API server may have been rolled back.
    was_interrupted: bool,
    failing: Option<Failing>,
    cache: C,
}

/// State of consecutive failures.
struct Failing {
    since: Instant,
    backoff: Backoff,
}

/// One page of a list of objects of a kind.
pub(crate) type Page<K> = ItemPage<Object<K>>;

/// One page of a list.
#[derive(Deserialize)]
#[serde(bound = "T: Item")]
pub(crate) struct ItemPage<T> {
    pub(crate) metadata: ListMetadata,
    #[serde(default, deserialize_with = "nullable")]
    pub(crate) items: Vec<T>,
}

/// A page whose items are not decoded yet.
#[derive(Deserialize)]
struct RawPage {
    metadata: ListMetadata,
    items: Vec<Value>,
}

/// The `metadata` of a list.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ListMetadata {
    pub(crate) resource_version: Box<str>,
    #[serde(default, rename = "continue")]
    pub(crate) continue_token: String,
}

impl<T: Item> ItemPage<T> {
    pub(crate) async fn fetch(
        session: &Session,
        request: Request<Vec<u8>>,
        limit: Duration,
    ) -> Result<Self, ApiError> {
        let text = session.request_text(request, limit).await?;
        let unreadable = |error: serde_json::Error| {
            ApiError::Remote(format!("the response cannot be read: {error}"))
        };
        // Buffering the items is slow, so that is done only for a page with an unreadable object.
        serde_json::from_str(&text).or_else(|_| {
            let RawPage { metadata, items } = serde_json::from_str(&text).map_err(unreadable)?;
            Ok(Self { metadata, items: items.into_iter().filter_map(T::decode).collect() })
        })
    }
}

impl<'a> WatchContext<'a> {
    /// Returns the watches of a kind whose health is evaluated.
    pub(crate) fn watches<K: WatchedKind>(&self) -> Vec<BoxFuture<'a, ()>> {
        self.watches_of(StateCache::<K>(*self, PhantomData))
    }

    /// Returns the watches that fill a cache: one per configured namespace, or one for all.
    pub(crate) fn watches_of<C: Cache + 'a>(&self, cache: C) -> Vec<BoxFuture<'a, ()>> {
        let named = &self.cluster.settings.namespaces;
        if cache.api_resource().scope == Scope::Cluster || named.is_empty() {
            return vec![Box::pin(Watch::new(*self, cache, None).run())];
        }
        let watch = |namespace: &'a String| Watch::new(*self, cache, Some(namespace)).run();
        named.iter().map(|namespace| Box::pin(watch(namespace)) as _).collect()
    }
}

impl<'a, C: Cache> Watch<'a, C> {
    fn new(round: WatchContext<'a>, cache: C, namespace: Option<&'a str>) -> Self {
        // A kind is not synced while one of its namespaces is still being listed.
        cache.register(namespace);
        Self { round, namespace, version: None, was_interrupted: false, failing: None, cache }
    }

    async fn run(mut self) {
        let mut sessions = self.round.cluster.sessions.subscribe();
        loop {
            let session = session::wait_reachable(&mut sessions).await;
            let ended = tokio::select! {
                biased;
                () = session::wait_unreachable(&mut sessions) => {
                    (self.was_interrupted, self.failing) = (true, None);
                    self.cache.interrupt(self.namespace);
                    continue;
                }
                ended = self.resume(&session) => ended,
            };
            if let Err(error) = ended {
                let pause = self.fail(&error) / self.round.cluster.speedup;
                // Retry immediately when the API server becomes reachable again.
                drop(timeout(pause, sessions.changed()).await);
            }
        }
    }

    async fn resume(&mut self, session: &Session) -> Result<(), ApiError> {
        let Some(version) = self.version.clone() else { return self.list(session).await };
        if self.was_interrupted && self.is_ahead(session, &version).await? {
            return Err(ApiError::VersionGone);
        }
        self.follow(session, &version).await
    }

    /// Lists all objects.
    async fn list(&mut self, session: &Session) -> Result<(), ApiError> {
        let _turn = self.round.list_permits.acquire().await;
        let (mut listed, mut rest) = (BTreeSet::new(), String::new());
        loop {
            let page = self.page(session, C::PAGE_SIZE, &rest).await?;
            for object in page.items {
                listed.insert(self.cache.identify(&object).0);
                self.cache.put(object);
            }
            rest = page.metadata.continue_token;
            if rest.is_empty() {
                self.sweep(&listed);
                self.version = Some(page.metadata.resource_version);
                self.mark_synced();
                return Ok(());
            }
        }
    }

    /// Returns true if `version` is newer than the API server's, as after an etcd restore. A watch would then stay
    /// silent until the server caught up.
    async fn is_ahead(&self, session: &Session, version: &str) -> Result<bool, ApiError> {
        let newest = self.page(session, 1, "").await?.metadata.resource_version;
        let number = |version: &str| version.parse::<u64>().ok();
        Ok(number(&newest).zip(number(version)).is_some_and(|(newest, known)| newest < known))
    }

    async fn page(
        &self,
        session: &Session,
        size: u32,
        rest: &str,
    ) -> Result<ItemPage<C::Item>, ApiError> {
        let mut params = ListParams::default().limit(size).continue_token(rest);
        params.field_selector = self.field_selector();
        let request = kube::core::Request::new(self.path()).list(&params);
        ItemPage::fetch(session, built(request)?, REQUEST_TIMEOUT / self.round.cluster.speedup)
            .await
    }

    /// Applies all changes after `version`, until the API server closes the watch.
    async fn follow(&mut self, session: &Session, version: &str) -> Result<(), ApiError> {
        let speedup = self.round.cluster.speedup;
        let params =
            WatchParams { field_selector: self.field_selector(), ..WatchParams::default() };
        let request = kube::core::Request::new(self.path())
            .watch(&params.timeout(WATCH_TIMEOUT_SECS), version);
        let events = session.events(built(request)?, REQUEST_TIMEOUT / speedup).await?;
        let mut events = pin!(events);
        let opened = Instant::now();
        let end = opened
            + (Duration::from_secs(WATCH_TIMEOUT_SECS.into()) + WATCH_TIMEOUT_MARGIN) / speedup;
        let mut is_settled = false;
        loop {
            if !is_settled && opened.elapsed() >= RESUME_SETTLE_TIME / speedup {
                is_settled = true;
                self.mark_synced();
            }
            let until = if is_settled { end } else { opened + RESUME_SETTLE_TIME / speedup };
            match timeout_at(until, events.try_next()).await {
                Ok(Ok(Some(event))) => self.apply_event(event)?,
                Ok(Ok(None)) if is_settled => return Ok(()),
                Ok(Ok(None)) => {
                    return Err(ApiError::Remote("the watch was closed immediately".to_owned()));
                }
                Ok(Err(error)) => return Err(error),
                Err(_) if is_settled => return Ok(()),
                Err(_) => {}
            }
        }
    }

    fn apply_event(&mut self, event: WatchEvent<C::Item>) -> Result<(), ApiError> {
        self.version = Some(match event {
            WatchEvent::Added(object) | WatchEvent::Modified(object) => {
                let (_, version) = self.cache.identify(&object);
                self.cache.put(object);
                version
            }
            WatchEvent::Deleted(object) => {
                let (name, version) = self.cache.identify(&object);
                self.cache.remove(&name);
                version
            }
            WatchEvent::Bookmark(mark) => mark.metadata.resource_version.into(),
            WatchEvent::Error(status) => return Err(ApiError::from_status(&status)),
        });
        Ok(())
    }

    fn path(&self) -> String {
        let is_within = self.cache.api_resource().scope == Scope::Namespaced;
        self.cache.api_resource().path(self.namespace.filter(|_| is_within))
    }

    /// Returns the field selector that picks a Namespace object by name.
    fn field_selector(&self) -> Option<String> {
        let name =
            self.namespace.filter(|_| self.cache.api_resource().scope == Scope::Namespaces)?;
        Some(format!("metadata.name={name}"))
    }

    /// Removes cached objects that are missing from a complete list: they were deleted while no watch was open.
    fn sweep(&self, listed: &BTreeSet<Name>) {
        let is_own = |name: &Name| match (self.namespace, self.cache.api_resource().scope) {
            (Some(own), Scope::Namespaces) => name.short() == own,
            (Some(own), _) => name.namespace() == Some(own),
            (None, _) => true,
        };
        let known = self.cache.names();
        let lost = known.iter().filter(|name| is_own(name) && !listed.contains(*name));
        lost.for_each(|name| self.cache.remove(name));
    }

    /// Handles a failure and returns the delay before the next attempt.
    fn fail(&mut self, error: &ApiError) -> Duration {
        let feed = self.cache.api_resource().plural;
        debug!(feed, ?error, "watch failed");
        self.was_interrupted = true;
        self.cache.interrupt(self.namespace);
        if *error == ApiError::VersionGone {
            self.version = None;
        }
        let now = Instant::now();
        let failing = self.failing.get_or_insert(Failing { since: now, backoff: BACKOFF });
        let (since, delay) = (failing.since, failing.backoff.next_jittered(rand::random()));
        // An API server that has just started may briefly reject permitted requests.
        let is_rejected = matches!(error, ApiError::Forbidden(_) | ApiError::NotFound);
        let is_permanent = is_rejected && self.version.is_none();
        if is_permanent || now - since >= FAILURE_TIMEOUT / self.round.cluster.speedup {
            self.cache.set_status(self.namespace, FeedState::Failed(self.explain(error)));
        }
        delay
    }

    fn explain(&self, error: &ApiError) -> String {
        let served = &self.cache.api_resource();
        match error {
            ApiError::Forbidden(user) => {
                let within = self.namespace.filter(|_| served.scope == Scope::Namespaced);
                api_error::forbidden_message(served, within, user)
            }
            ApiError::NotFound => format!(
                "{} are not served: the API server does not support {}/{}",
                served.plural, served.group, served.version
            ),
            other => format!("{} cannot be watched: {}", served.plural, other.text()),
        }
    }

    fn mark_synced(&mut self) {
        (self.failing, self.was_interrupted) = (None, false);
        self.cache.set_status(self.namespace, FeedState::Synced);
    }
}

/// Converts an error from building a request.
pub(crate) fn built(
    request: Result<Request<Vec<u8>>, kube::core::request::Error>,
) -> Result<Request<Vec<u8>>, ApiError> {
    request.map_err(|error| ApiError::Local(format!("cannot build the request: {error}")))
}
