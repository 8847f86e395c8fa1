//! The connections of this node, by the node at their other end.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt};
use model::NodeId;
use parking_lot::{Mutex, RwLock};
use raft::{Acquaintance, Call, PeerError, PeerTransport, Shown};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use crate::{
    book::AddressBook,
    hello::{Myself, Peer, Refused},
    host::{Host, Joined},
    link::{Failure, Inlet, Link},
    metrics::PeerMetrics,
    text::{REASON, tidy},
    tls::{Credentials, Reason, Refusal},
};

/// How long a connection that was replaced is kept: longer than a write may take.
const LAST_WORDS: Duration = Duration::from_secs(15);

/// A handle on all connections. Clones share them.
#[derive(Clone)]
pub struct Links(Arc<Inner>);

struct Inner {
    links: Mutex<BTreeMap<NodeId, Connected>>,
    /// Those in whose place there is another: what they carry is still answered.
    replaced: Mutex<BTreeMap<NodeId, Connected>>,
    /// From where nodes have come.
    places: Mutex<BTreeMap<NodeId, IpAddr>>,
    book: RwLock<Option<AddressBook>>,
    /// Why a node could not be reached last.
    failures: Mutex<BTreeMap<NodeId, String>>,
    host: RwLock<Option<Host>>,
    myself: RwLock<Option<Myself>>,
    metrics: PeerMetrics,
    stop: CancellationToken,
}

#[derive(Clone)]
struct Connected {
    link: Arc<Link>,
    peer: Peer,
    since: Instant,
}

/// How the connection with a node is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LinkState {
    /// It is up.
    Connected {
        /// For how long.
        since: Duration,
        /// What the other side runs.
        version: String,
    },
    /// It is not; why the last attempt failed, where there was one.
    Down(Option<String>),
}

impl Links {
    /// No connections yet; all end with `stop`.
    #[must_use]
    pub fn new(metrics: PeerMetrics, stop: CancellationToken) -> Self {
        Self(Arc::new(Inner {
            links: Mutex::default(),
            replaced: Mutex::default(),
            places: Mutex::default(),
            book: RwLock::default(),
            failures: Mutex::default(),
            host: RwLock::default(),
            myself: RwLock::default(),
            metrics,
            stop,
        }))
    }

    /// Who answers others from now on.
    pub fn lend(&self, host: Host) {
        *self.0.host.write() = Some(host);
    }

    /// Who this node is from now on: before, it is connected with nobody.
    pub fn introduce(&self, myself: Myself) {
        *self.0.myself.write() = Some(myself);
    }

    /// Who knows of nodes that have joined a moment ago.
    pub(crate) fn rely_on(&self, book: AddressBook) {
        *self.0.book.write() = Some(book);
    }

    /// Whether a node is, or was, reached at this host.
    pub(crate) fn has_host(&self, host: IpAddr) -> bool {
        let host = host.to_canonical();
        let book = self.0.book.read();
        book.as_ref().is_some_and(|book| book.has_host(host))
            || self.0.places.lock().values().any(|place| *place == host)
    }

    /// How the connection with a node is.
    #[must_use]
    pub fn state(&self, node: NodeId) -> LinkState {
        if let Some(connected) = self.0.links.lock().get(&node) {
            let (since, version) = (connected.since.elapsed(), connected.peer.version.clone());
            return LinkState::Connected { since, version };
        }
        LinkState::Down(self.0.failures.lock().get(&node).cloned())
    }

    pub(crate) fn host(&self) -> Option<Host> {
        self.0.host.read().clone()
    }

    pub(crate) fn myself(&self) -> Option<Myself> {
        self.0.myself.read().clone()
    }

    pub(crate) fn metrics(&self) -> &PeerMetrics {
        &self.0.metrics
    }

    pub(crate) fn stop(&self) -> &CancellationToken {
        &self.0.stop
    }

    /// Whether a node may be spoken to: one that takes part in the cluster.
    pub(crate) fn admit(&self, peer: Peer) -> Result<Peer, Refused> {
        let Some(host) = self.host() else { return Ok(peer) };
        let (node, name, shown) = (peer.node, &peer.name, &peer.caller.certificate.shown);
        let known = (host.admit)(node, name, shown).map_err(Refused::NotAdmitted)?;
        let book = self.0.book.read();
        let is_heard_of = || book.as_ref().is_some_and(|book| book.vouches_for(node, name));
        if known == Acquaintance::Member || is_heard_of() {
            return Ok(peer);
        }
        Err(Refused::NotAdmitted(format!(
            "node {node} ({name}) has not joined this cluster, as far as is known here; with an empty data_dir it \
             asks to join"
        )))
    }

    /// Whether a node that was asked what it is belongs to this cluster, as far as is known: it may have joined since.
    pub(crate) fn is_one_of_us(&self, there: &Joined, name: &str, shown: &Shown) -> bool {
        let is_ours = self.myself().is_some_and(|myself| myself.cluster.id == there.cluster.id);
        let is_known = |host: Host| (host.admit)(there.node, name, shown).is_ok();
        is_ours && self.host().is_none_or(is_known)
    }

    /// Ends the connections with those that may not be spoken to any more, whoever has dialled.
    pub(crate) fn part_with_the_removed(&self) {
        for Connected { peer, link, .. } in self.all() {
            self.part_if_removed(peer, &link);
        }
    }

    /// Whoever judges may have to wait, and calls do not wait for that.
    fn all(&self) -> Vec<Connected> {
        let replaced: Vec<_> = self.0.replaced.lock().values().cloned().collect();
        let links = self.0.links.lock();
        links.values().cloned().chain(replaced).collect()
    }

    /// Ends the connections whose other side has shown a certificate that does not count any more.
    pub fn judge(&self, credentials: &Credentials) {
        for Connected { peer, link, .. } in self.all() {
            if let Err(why) = credentials.judge(&peer.caller.certificate) {
                let (node, name) = (peer.node, peer.name);
                warn!(%node, name, "the connection is closed: {why}");
                link.end();
            }
        }
    }

    /// Has all connections opened anew, by whichever side has dialled: this node has another certificate. What is
    /// under way is still answered over the former ones.
    pub fn renew(&self) {
        let Some(myself) = self.myself() else { return };
        for Connected { peer, link, .. } in self.all() {
            if peer.node > myself.node { link.open_anew() } else { link.ask_for_another() }
        }
    }

    fn part_if_removed(&self, peer: Peer, link: &Link) {
        let node = peer.node;
        if let Err(why) = self.admit(peer) {
            info!(%node, %why, "the connection is closed");
            link.end();
        }
    }

    /// Tells people of a connection that was refused.
    pub(crate) fn note_refusal(&self, who: &str, label: &'static str, why: &str) {
        self.0.metrics.refused(label);
        warn!(peer = who, reason = label, "a connection is refused: {why}");
    }

    /// The same of a handshake. Who only looks whether somebody listens is no news.
    pub(crate) fn note_stranger(&self, who: &str, refusal: &Refusal) {
        if matches!(refusal.reason, Reason::Other(_)) {
            self.0.metrics.refused(refusal.label());
            debug!(peer = who, "a handshake did not come to its end: {refusal}");
        } else {
            self.note_refusal(who, refusal.label(), &refusal.to_string());
        }
    }

    pub(crate) fn get(&self, node: NodeId) -> Option<Arc<Link>> {
        self.0.links.lock().get(&node).map(|connected| Arc::clone(&connected.link))
    }

    /// Carries a link until it ends. One that was there before is replaced: whoever dials anew
    /// knows that it is of no use.
    pub(crate) async fn carry<S>(&self, peer: Peer, link: Arc<Link>, frames: S)
    where
        S: futures_util::Stream<Item = Result<crate::wire::proto::Frame, tonic::Status>> + Unpin,
    {
        let Some(host) = self.host() else { return link.end() };
        let (node, name) = (peer.node, peer.name.clone());
        info!(%node, name, version = peer.version, "connected");
        self.enter(peer.clone(), &link);
        (host.reached)(node);
        // It may have been removed since it was let in.
        self.part_if_removed(peer, &link);
        let entered = Entered { links: self, node, link: &link };
        let why = Inlet::new(node, Arc::clone(&link), host.answer).read(frames).await;
        drop(entered);
        if self.get(node).is_some() {
            debug!(%node, name, "a connection that was replaced has ended");
        } else if !self.0.stop.is_cancelled() {
            let why =
                why.map_or_else(|| "it was closed".to_owned(), |why| tidy(why.message(), REASON));
            info!(%node, name, why, "the connection has ended");
            self.failed(node, why);
        }
    }

    pub(crate) fn failed(&self, node: NodeId, why: String) {
        self.0.failures.lock().insert(node, why);
    }

    fn enter(&self, peer: Peer, link: &Arc<Link>) {
        let (node, anew) = (peer.node, peer.anew);
        self.0.failures.lock().remove(&node);
        self.0.places.lock().insert(node, peer.caller.address.ip().to_canonical());
        let connected = Connected { link: Arc::clone(link), since: Instant::now(), peer };
        let mut links = self.0.links.lock();
        let former = links.insert(node, connected);
        self.count(links.len());
        drop(links);
        match former {
            Some(former) if anew => self.replace(former),
            Some(former) => former.link.end(),
            None => {}
        }
    }

    /// A connection that works ends once all that it carries can be answered. One for each node may.
    fn replace(&self, former: Connected) {
        let link = Arc::clone(&former.link);
        if let Some(older) = self.0.replaced.lock().insert(former.peer.node, former) {
            older.link.end();
        }
        let ending = async move {
            sleep(LAST_WORDS).await;
            link.end();
        };
        tokio::spawn(self.0.stop.clone().run_until_cancelled_owned(ending));
    }

    fn leave(&self, node: NodeId, link: &Arc<Link>) {
        let mut links = self.0.links.lock();
        if links.get(&node).is_some_and(|connected| Arc::ptr_eq(&connected.link, link)) {
            links.remove(&node);
        }
        self.count(links.len());
        drop(links);
        let mut replaced = self.0.replaced.lock();
        if replaced.get(&node).is_some_and(|former| Arc::ptr_eq(&former.link, link)) {
            replaced.remove(&node);
        }
    }

    fn count(&self, links: usize) {
        self.0.metrics.links.set(i64::try_from(links).unwrap_or(i64::MAX));
    }

    fn unreachable(&self, node: NodeId) -> PeerError {
        let known = self.0.failures.lock().get(&node).cloned();
        let detail = known.unwrap_or_else(|| "there is no connection with it yet".to_owned());
        PeerError::Unreachable { node, detail }
    }
}

/// A link's place among the others; given up also where nobody waits for its end any more.
struct Entered<'a> {
    links: &'a Links,
    node: NodeId,
    link: &'a Arc<Link>,
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        self.link.end();
        self.links.leave(self.node, self.link);
    }
}

impl PeerTransport for Links {
    fn is_connected(&self, node: NodeId) -> bool {
        self.get(node).is_some()
    }

    fn call(&self, to: NodeId, call: Call) -> BoxFuture<'static, Result<Vec<u8>, PeerError>> {
        let links = self.clone();
        async move {
            let Some(link) = links.get(to) else { return Err(links.unreachable(to)) };
            let deadline = call.deadline;
            link.call(call).await.map_err(|failure| match failure {
                Failure::NotSent(detail) => PeerError::Unreachable { node: to, detail },
                Failure::TimedOut => PeerError::TimedOut { node: to, deadline },
                Failure::Lost => PeerError::Lost { node: to },
                Failure::Refused(detail) => PeerError::Refused { node: to, detail },
            })
        }
        .boxed()
    }
}
