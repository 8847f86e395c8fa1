//! Lists and watches one kind while the source runs, and reports the objects that may have changed.
//!
//! kube's own watcher does not signal when a broken watch has resumed, and relists for every new client. This one
//! resumes from the last known resource version.
//!
//! Invariant: no error ends a watch. An unavailable kind counts as synced again only after a complete list or a
//! successfully resumed watch.

#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, marker::PhantomData, pin::pin, time::Duration};

use futures_util::{TryStreamExt, future::BoxFuture};
use hyper::Request;
use kit::source::{Listener, Sight};
use kube::core::{
    WatchEvent,
    params::{ListParams, WatchParams},
};
use model::Backoff;
use serde::Deserialize;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout, timeout_at},
};
use tracing::{debug, warn};

use crate::{
    Kind, Name, Object,
    kind::Scope,
    kinds::Listed,
    object::nullable,
    reasons::{self, Trouble},
    session::{self, Session},
    source::Cluster,
};

/// `timeoutSeconds` of a watch.
const OPEN: u32 = 60;
/// A watch that outlasts its timeout by this much has lost its connection.
const MARGIN: Duration = Duration::from_secs(5);
/// Within this time, a resumed watch has delivered the missed changes or an error.
const SETTLED: Duration = Duration::from_secs(1);
/// Timeout for a request; sized for one page of a list.
const ANSWER: Duration = Duration::from_secs(30);
const PAGE: u32 = 500;
/// Maximum number of kinds that are listed concurrently, to limit the load on the API server.
pub(crate) const TURNS: usize = 2;
/// A watch that has been failing for this long is reported as unavailable.
const PATIENCE: Duration = Duration::from_secs(30);
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// Context shared by the watches of all kinds.
#[derive(Clone, Copy)]
pub(crate) struct Round<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) listener: &'a dyn Listener,
    /// See [`TURNS`].
    pub(crate) turns: &'a Semaphore,
}

/// The watch of one kind, in one namespace or in all.
struct Watch<'a, K> {
    round: Round<'a>,
    namespace: Option<&'a str>,
    /// The last known resource version; `None` before the first complete list and after the version has expired.
    version: Option<Box<str>>,
    /// True after an interruption, during which the API server may have been rolled back.
    is_doubtful: bool,
    failing: Option<Failing>,
    kind: PhantomData<K>,
}

/// State of consecutive failures.
struct Failing {
    since: Instant,
    backoff: Backoff,
}

/// One page of a list.
#[derive(Deserialize)]
#[serde(bound = "K: Kind")]
pub(crate) struct Page<K> {
    pub(crate) metadata: Place,
    #[serde(default, deserialize_with = "nullable")]
    pub(crate) items: Vec<Object<K>>,
}

/// The `metadata` of a list.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Place {
    pub(crate) resource_version: Box<str>,
    #[serde(default, rename = "continue")]
    pub(crate) rest: String,
}

impl<K: Kind> Page<K> {
    pub(crate) async fn ask(
        session: &Session,
        request: Request<Vec<u8>>,
        limit: Duration,
    ) -> Result<Self, Trouble> {
        let text = session.ask(request, limit).await?;
        let unreadable = |error| Trouble::Theirs(format!("the response cannot be read: {error}"));
        serde_json::from_str(&text).map_err(unreadable)
    }
}

impl<'a> Round<'a> {
    /// Returns the watches of a kind: one per configured namespace, or one for all.
    pub(crate) fn watches<K: Listed>(&self) -> Vec<BoxFuture<'a, ()>> {
        let named = &self.cluster.settings.namespaces;
        if K::SERVED.scope == Scope::Cluster || named.is_empty() {
            return vec![Box::pin(Watch::<K>::new(*self, None).run())];
        }
        let watch = |namespace: &'a String| Watch::<K>::new(*self, Some(namespace)).run();
        named.iter().map(|namespace| Box::pin(watch(namespace)) as _).collect()
    }
}

impl<'a, K: Listed> Watch<'a, K> {
    fn new(round: Round<'a>, namespace: Option<&'a str>) -> Self {
        let (version, is_doubtful, failing) = (None, false, None);
        Self { round, namespace, version, is_doubtful, failing, kind: PhantomData }
    }

    async fn run(mut self) {
        let mut sessions = self.round.cluster.sessions.subscribe();
        loop {
            let session = session::answering(&mut sessions).await;
            let ended = tokio::select! {
                biased;
                () = session::silent(&mut sessions) => {
                    (self.is_doubtful, self.failing) = (true, None);
                    continue;
                }
                ended = self.go_on(&session) => ended,
            };
            if let Err(trouble) = ended {
                let pause = self.fail(&trouble) / self.round.cluster.haste;
                // Retry immediately when the API server becomes reachable again.
                drop(timeout(pause, sessions.changed()).await);
            }
        }
    }

    async fn go_on(&mut self, session: &Session) -> Result<(), Trouble> {
        let Some(version) = self.version.clone() else { return self.list(session).await };
        if self.is_doubtful && self.is_ahead(session, &version).await? {
            return Err(Trouble::Forgotten);
        }
        self.follow(session, &version).await
    }

    /// Lists all objects.
    async fn list(&mut self, session: &Session) -> Result<(), Trouble> {
        let _turn = self.round.turns.acquire().await;
        let (mut listed, mut rest) = (BTreeSet::new(), String::new());
        loop {
            let page = self.page(session, PAGE, &rest).await?;
            for object in page.items {
                listed.insert(object.name.clone());
                self.put(object);
            }
            rest = page.metadata.rest;
            if rest.is_empty() {
                self.sweep(&listed);
                self.version = Some(page.metadata.resource_version);
                self.see();
                return Ok(());
            }
        }
    }

    /// Returns true if `version` is newer than the API server's, as after an etcd restore. A watch would then stay
    /// silent until the server caught up.
    async fn is_ahead(&self, session: &Session, version: &str) -> Result<bool, Trouble> {
        let newest = self.page(session, 1, "").await?.metadata.resource_version;
        let number = |version: &str| version.parse::<u64>().ok();
        Ok(number(&newest).zip(number(version)).is_some_and(|(newest, known)| newest < known))
    }

    async fn page(&self, session: &Session, size: u32, rest: &str) -> Result<Page<K>, Trouble> {
        let mut params = ListParams::default().limit(size).continue_token(rest);
        params.field_selector = self.field();
        let request = kube::core::Request::new(self.path()).list(&params);
        Page::ask(session, built(request)?, ANSWER / self.round.cluster.haste).await
    }

    /// Applies all changes after `version`, until the API server closes the watch.
    async fn follow(&mut self, session: &Session, version: &str) -> Result<(), Trouble> {
        let haste = self.round.cluster.haste;
        let params = WatchParams { field_selector: self.field(), ..WatchParams::default() };
        let request = kube::core::Request::new(self.path()).watch(&params.timeout(OPEN), version);
        let events = session.events(built(request)?, ANSWER / haste).await?;
        let mut events = pin!(events);
        let opened = Instant::now();
        let end = opened + (Duration::from_secs(OPEN.into()) + MARGIN) / haste;
        let mut is_settled = false;
        loop {
            if !is_settled && opened.elapsed() >= SETTLED / haste {
                is_settled = true;
                self.see();
            }
            let until = if is_settled { end } else { opened + SETTLED / haste };
            match timeout_at(until, events.try_next()).await {
                Ok(Ok(Some(event))) => self.take(event)?,
                Ok(Ok(None)) if is_settled => return Ok(()),
                Ok(Ok(None)) => return Err(Trouble::Theirs("the watch was closed immediately".to_owned())),
                Ok(Err(trouble)) => return Err(trouble),
                Err(_) if is_settled => return Ok(()),
                Err(_) => {}
            }
        }
    }

    fn take(&mut self, event: WatchEvent<Object<K>>) -> Result<(), Trouble> {
        self.version = Some(match event {
            WatchEvent::Added(object) | WatchEvent::Modified(object) => {
                let version = object.version.clone();
                self.put(object);
                version
            }
            WatchEvent::Deleted(object) => {
                self.remove(&object.name);
                object.version
            }
            WatchEvent::Bookmark(mark) => mark.metadata.resource_version.into(),
            WatchEvent::Error(status) => return Err(Trouble::of_status(&status)),
        });
        Ok(())
    }

    fn path(&self) -> String {
        let is_within = K::SERVED.scope == Scope::Namespaced;
        K::SERVED.path(self.namespace.filter(|_| is_within))
    }

    /// Returns the field selector that picks a Namespace object by name.
    fn field(&self) -> Option<String> {
        let name = self.namespace.filter(|_| K::SERVED.scope == Scope::Namespaces)?;
        Some(format!("metadata.name={name}"))
    }

    fn put(&self, object: Object<K>) {
        if self.round.cluster.settings.excludes(&object.labels) {
            return self.remove(&object.name);
        }
        let changed = self.round.cluster.world.write().put(object);
        self.tell(&changed);
    }

    fn remove(&self, name: &Name) {
        let changed = self.round.cluster.world.write().remove::<K>(name);
        self.tell(&changed);
    }

    /// Removes cached objects that are missing from a complete list: they were deleted while no watch was open.
    fn sweep(&self, listed: &BTreeSet<Name>) {
        let is_own = |name: &Name| match (self.namespace, K::SERVED.scope) {
            (Some(own), Scope::Namespaces) => name.short() == own,
            (Some(own), _) => name.namespace() == Some(own),
            (None, _) => true,
        };
        let lost: Vec<Name> = {
            let world = self.round.cluster.world.read();
            let known = world.all::<K>().map(|object| &object.name);
            known.filter(|name| is_own(name) && !listed.contains(*name)).cloned().collect()
        };
        lost.iter().for_each(|name| self.remove(name));
    }

    fn tell(&self, changed: &BTreeSet<Name>) {
        self.round.cluster.tell(self.round.listener, changed);
    }

    /// Handles a failure and returns the delay before the next attempt.
    fn fail(&mut self, trouble: &Trouble) -> Duration {
        let feed = K::SERVED.plural;
        debug!(feed, ?trouble, "watch failed");
        self.is_doubtful = true;
        if *trouble == Trouble::Forgotten {
            self.version = None;
        }
        let now = Instant::now();
        let failing = self.failing.get_or_insert(Failing { since: now, backoff: BACKOFF });
        let (since, delay) = (failing.since, failing.backoff.next_jittered(rand::random()));
        // An API server that has just started may briefly reject permitted requests.
        let is_refused = matches!(trouble, Trouble::Forbidden(_) | Trouble::Absent);
        let is_hopeless = is_refused && self.version.is_none();
        if is_hopeless || now - since >= PATIENCE / self.round.cluster.haste {
            self.turn(Sight::Blind(self.explain(trouble)));
        }
        delay
    }

    fn explain(&self, trouble: &Trouble) -> String {
        let served = &K::SERVED;
        match trouble {
            Trouble::Forbidden(user) => {
                let within = self.namespace.filter(|_| served.scope == Scope::Namespaced);
                reasons::lacking(served, within, user)
            }
            Trouble::Absent => format!(
                "{} are not served: the API server does not support {}/{}",
                served.plural, served.group, served.version
            ),
            other => format!("{} cannot be watched: {}", served.plural, other.text()),
        }
    }

    fn see(&mut self) {
        (self.failing, self.is_doubtful) = (None, false);
        self.turn(Sight::Sees);
    }

    /// Sets the status of this watch, and notifies the listener if it has changed.
    fn turn(&self, sight: Sight) {
        let feed = K::SERVED.plural;
        let sees = sight == Sight::Sees;
        let is_news =
            self.round.cluster.world.write().sights.set(feed, self.namespace, sight.clone());
        if !is_news {
            return;
        }
        let source = &self.round.cluster.name;
        match sight {
            Sight::Blind(reason) => warn!(source, feed, reason, "cannot watch a Kubernetes resource kind"),
            Sight::Opening | Sight::Sees => debug!(source, feed, "Kubernetes resource kind is synced"),
        }
        self.round.listener.turned();
        self.round.cluster.tell(self.round.listener, [&Name::cluster()]);
        if sees {
            // These objects could not be evaluated before the kind was synced.
            self.round.cluster.tell_all::<K>(self.round.listener);
        }
    }
}

/// Converts an error from building a request.
pub(crate) fn built(
    request: Result<Request<Vec<u8>>, kube::core::request::Error>,
) -> Result<Request<Vec<u8>>, Trouble> {
    request.map_err(|error| Trouble::Ours(format!("cannot build the request: {error}")))
}
