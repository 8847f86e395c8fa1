//! This node's connections, by peer.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt};
use model::NodeId;
use parking_lot::{Mutex, MutexGuard, RwLock};
use raft::{Call, CertIdentity, PeerError, PeerMembership, PeerTransport};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use crate::{
    address_book::AddressBook,
    hello::{LocalNode, Peer, PeerRejection},
    host::{Host, Joined},
    link::{Failure, Inbound, Link},
    metrics::PeerMetrics,
    routes::Routes,
    text::{MAX_REASON_BYTES, sanitize},
    tls::{Credentials, HandshakeRejection, Reason},
};

/// Grace period of a replaced connection. Longer than a write may take.
const DRAIN_PERIOD: Duration = Duration::from_secs(15);

/// A handle on all connections. Clones share them.
#[derive(Clone)]
pub struct Links(Arc<Inner>);

struct Inner {
    links: Mutex<BTreeMap<NodeId, Connected>>,
    /// Replaced connections, which still finish their in-flight calls.
    replaced: Mutex<BTreeMap<NodeId, Connected>>,
    /// The IP address that each peer last connected from or was reached at.
    peer_ips: Mutex<BTreeMap<NodeId, IpAddr>>,
    address_book: RwLock<Option<AddressBook>>,
    /// The last connection error of each peer.
    failures: Mutex<BTreeMap<NodeId, String>>,
    routes: Mutex<Routes>,
    host: RwLock<Option<Host>>,
    local_node: RwLock<Option<LocalNode>>,
    metrics: PeerMetrics,
    stop: CancellationToken,
}

#[derive(Clone)]
struct Connected {
    link: Arc<Link>,
    peer: Peer,
    since: Instant,
}

/// The state of the connection to a peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LinkState {
    /// The connection is up.
    Connected {
        /// Age of the connection.
        since: Duration,
        /// The peer's Bellwether version.
        version: String,
    },
    /// The connection is down, with the last error, if any.
    Down(Option<String>),
}

impl Links {
    /// Creates an empty set of connections. Cancelling `stop` closes all of them.
    #[must_use]
    pub fn new(metrics: PeerMetrics, stop: CancellationToken) -> Self {
        Self(Arc::new(Inner {
            links: Mutex::default(),
            replaced: Mutex::default(),
            peer_ips: Mutex::default(),
            address_book: RwLock::default(),
            failures: Mutex::default(),
            routes: Mutex::default(),
            host: RwLock::default(),
            local_node: RwLock::default(),
            metrics,
            stop,
        }))
    }

    /// Registers the callbacks that serve peers.
    pub fn register_host(&self, host: Host) {
        *self.0.host.write() = Some(host);
    }

    /// Sets this node's identity. No link is established before that.
    pub fn set_local_node(&self, local_node: LocalNode) {
        *self.0.local_node.write() = Some(local_node);
    }

    /// Sets the address book, which is used to recognise nodes that joined recently.
    pub(crate) fn set_address_book(&self, address_book: AddressBook) {
        *self.0.address_book.write() = Some(address_book);
    }

    /// Returns true if a peer is or was at this IP address.
    pub(crate) fn has_host(&self, host: IpAddr) -> bool {
        let host = host.to_canonical();
        let address_book = self.0.address_book.read();
        address_book.as_ref().is_some_and(|address_book| address_book.has_host(host))
            || self.0.peer_ips.lock().values().any(|ip| *ip == host)
    }

    /// Returns the state of the connection to a node.
    #[must_use]
    pub fn state(&self, node: NodeId) -> LinkState {
        if let Some(connected) = self.0.links.lock().get(&node) {
            let (since, version) = (connected.since.elapsed(), connected.peer.version.clone());
            return LinkState::Connected { since, version };
        }
        LinkState::Down(self.0.failures.lock().get(&node).cloned())
    }

    /// Returns the nodes that are reached through others, because the direct link is down or flapping.
    #[must_use]
    pub fn relayed_nodes(&self) -> Vec<NodeId> {
        self.routes().relayed()
    }

    pub(crate) fn routes(&self) -> MutexGuard<'_, Routes> {
        self.0.routes.lock()
    }

    pub(crate) fn is_in_address_book(&self, node: NodeId) -> bool {
        self.0.address_book.read().as_ref().is_some_and(|address_book| address_book.contains(node))
    }

    pub(crate) fn host(&self) -> Option<Host> {
        self.0.host.read().clone()
    }

    pub(crate) fn local_node(&self) -> Option<LocalNode> {
        self.0.local_node.read().clone()
    }

    pub(crate) fn metrics(&self) -> &PeerMetrics {
        &self.0.metrics
    }

    pub(crate) fn stop(&self) -> &CancellationToken {
        &self.0.stop
    }

    /// Accepts a peer only if it is a member of the cluster.
    pub(crate) fn admit(&self, peer: Peer) -> Result<Peer, PeerRejection> {
        let Some(host) = self.host() else { return Ok(peer) };
        let (node, name, cert_identity) =
            (peer.node, &peer.name, &peer.caller.certificate.identity);
        let known = (host.admit)(node, name, cert_identity).map_err(PeerRejection::NotAdmitted)?;
        let address_book = self.0.address_book.read();
        let is_reported =
            || address_book.as_ref().is_some_and(|address_book| address_book.is_known(node, name));
        if known == PeerMembership::Member || is_reported() {
            return Ok(peer);
        }
        Err(PeerRejection::NotAdmitted(format!(
            "node {node} ({name}) is not a known member of this cluster; start it with an empty data_dir to make \
             it join"
        )))
    }

    /// Returns true if a queried node belongs to this cluster as far as is known. It may have joined recently.
    pub(crate) fn is_cluster_member(
        &self,
        there: &Joined,
        name: &str,
        cert_identity: &CertIdentity,
    ) -> bool {
        let is_ours =
            self.local_node().is_some_and(|local_node| local_node.cluster.id == there.cluster.id);
        let is_known = |host: Host| (host.admit)(there.node, name, cert_identity).is_ok();
        is_ours && self.host().is_none_or(is_known)
    }

    /// Closes the connections, inbound or outbound, to peers that are no longer admitted.
    pub(crate) fn disconnect_removed(&self) {
        for Connected { peer, link, .. } in self.all() {
            self.disconnect_if_removed(peer, &link);
        }
    }

    /// Returns a copy of all connections, so that slow checks on them do not hold the lock that calls need.
    fn all(&self) -> Vec<Connected> {
        let replaced: Vec<_> = self.0.replaced.lock().values().cloned().collect();
        let links = self.0.links.lock();
        links.values().cloned().chain(replaced).collect()
    }

    /// Closes the connections whose peer certificate is no longer valid.
    pub fn revalidate_certificates(&self, credentials: &Credentials) {
        for Connected { peer, link, .. } in self.all() {
            if let Err(reason) = credentials.verify_peer(&peer.caller.certificate) {
                let (node, name) = (peer.node, peer.name);
                warn!(%node, name, "closing the peer connection: {reason}");
                link.end();
            }
        }
    }

    /// Reopens all connections after this node's certificate has changed. The side that dialled reconnects, and
    /// in-flight calls finish on the old connections.
    pub fn renew(&self) {
        let Some(local_node) = self.local_node() else { return };
        for Connected { peer, link, .. } in self.all() {
            if peer.node > local_node.node {
                link.signal_reconnect();
            } else {
                link.request_reconnect();
            }
        }
    }

    fn disconnect_if_removed(&self, peer: Peer, link: &Link) {
        let node = peer.node;
        if let Err(reason) = self.admit(peer) {
            info!(%node, %reason, "closing the peer connection");
            link.end();
        }
    }

    /// Logs and counts a rejected connection.
    pub(crate) fn record_rejection(&self, peer_address: &str, label: &'static str, why: &str) {
        self.0.metrics.rejected(label);
        warn!(peer = peer_address, reason = label, "rejected a peer connection: {why}");
    }

    /// Logs and counts a failed handshake. A mere port probe is logged only at debug level.
    pub(crate) fn record_handshake_failure(
        &self,
        peer_address: &str,
        rejection: &HandshakeRejection,
    ) {
        if matches!(rejection.reason, Reason::Other(_)) {
            self.0.metrics.rejected(rejection.label());
            debug!(peer = peer_address, "a TLS handshake did not complete: {rejection}");
        } else {
            self.record_rejection(peer_address, rejection.label(), &rejection.to_string());
        }
    }

    pub(crate) fn get(&self, node: NodeId) -> Option<Arc<Link>> {
        self.0.links.lock().get(&node).map(|connected| Arc::clone(&connected.link))
    }

    /// Serves a link until it ends. It replaces any existing link to the peer, since a node only redials if the old one
    /// is obsolete.
    pub(crate) async fn serve_link<S>(&self, peer: Peer, link: Arc<Link>, frames: S)
    where
        S: futures_util::Stream<Item = Result<crate::wire::proto::Frame, tonic::Status>> + Unpin,
    {
        let Some(host) = self.host() else { return link.end() };
        let (node, name) = (peer.node, peer.name.clone());
        info!(%node, name, version = peer.version, "connected");
        self.register_link(peer.clone(), &link);
        (host.on_reachable)(node);
        // The peer may have been removed since it was admitted.
        self.disconnect_if_removed(peer, &link);
        let registration = LinkRegistration { links: self, node, link: &link };
        let inbound = Inbound::new(node, Arc::clone(&link), self.with_relaying(host.handle_call));
        let reason = tokio::select! {
            biased;
            reason = inbound.read(frames) => reason,
            never = self.poll_routes(node, &link) => match never {},
        };
        drop(registration);
        if self.get(node).is_some() {
            debug!(%node, name, "a replaced peer connection closed");
        } else if !self.0.stop.is_cancelled() {
            let reason = reason.map_or_else(
                || "the connection was closed".to_owned(),
                |reason| sanitize(reason.message(), MAX_REASON_BYTES),
            );
            info!(%node, name, reason, "the peer connection closed");
            self.failed(node, reason);
        }
    }

    pub(crate) fn failed(&self, node: NodeId, reason: String) {
        self.0.failures.lock().insert(node, reason);
    }

    fn register_link(&self, peer: Peer, link: &Arc<Link>) {
        let (node, reconnect) = (peer.node, peer.is_reconnect);
        self.0.failures.lock().remove(&node);
        self.0.peer_ips.lock().insert(node, peer.caller.address.ip().to_canonical());
        let connected = Connected { link: Arc::clone(link), since: Instant::now(), peer };
        let mut links = self.0.links.lock();
        let previous = links.insert(node, connected);
        self.count(links.len());
        drop(links);
        match previous {
            Some(previous) if reconnect => self.replace(previous),
            Some(previous) => previous.link.end(),
            None => {}
        }
    }

    /// Closes a replaced connection after a grace period for its in-flight calls. At most one is retained per peer.
    fn replace(&self, previous: Connected) {
        let link = Arc::clone(&previous.link);
        if let Some(older) = self.0.replaced.lock().insert(previous.peer.node, previous) {
            older.link.end();
        }
        let ending = async move {
            sleep(DRAIN_PERIOD).await;
            link.end();
        };
        tokio::spawn(self.0.stop.clone().run_until_cancelled_owned(ending));
    }

    fn unregister_link(&self, node: NodeId, link: &Arc<Link>) {
        let mut links = self.0.links.lock();
        if links.get(&node).is_some_and(|connected| Arc::ptr_eq(&connected.link, link)) {
            links.remove(&node);
            self.routes().on_close(node);
        }
        self.count(links.len());
        drop(links);
        let mut replaced = self.0.replaced.lock();
        if replaced.get(&node).is_some_and(|previous| Arc::ptr_eq(&previous.link, link)) {
            replaced.remove(&node);
        }
    }

    fn count(&self, links: usize) {
        self.0.metrics.links.set(i64::try_from(links).unwrap_or(i64::MAX));
    }

    fn unreachable(&self, node: NodeId) -> PeerError {
        let known = self.0.failures.lock().get(&node).cloned();
        let detail = known.unwrap_or_else(|| "not connected yet".to_owned());
        PeerError::Unreachable { node, detail }
    }
}

/// A link's registration. Removed on drop, even if the task that serves it is cancelled.
struct LinkRegistration<'a> {
    links: &'a Links,
    node: NodeId,
    link: &'a Arc<Link>,
}

impl Drop for LinkRegistration<'_> {
    fn drop(&mut self) {
        self.link.end();
        self.links.unregister_link(self.node, self.link);
    }
}

impl PeerTransport for Links {
    fn is_connected(&self, node: NodeId) -> bool {
        self.get(node).is_some() || self.routes().detour(node).is_some()
    }

    fn call(&self, to: NodeId, call: Call) -> BoxFuture<'static, Result<Vec<u8>, PeerError>> {
        let links = self.clone();
        async move {
            let deadline = call.deadline;
            let detour = links.routes().detour(to).map(<[NodeId]>::to_vec);
            let response = match (detour, links.get(to)) {
                (Some(hops), _) => Box::pin(links.call_through(&hops, call)).await,
                (None, Some(link)) => link.call(call).await,
                (None, None) => return Err(links.unreachable(to)),
            };
            response.map_err(|failure| match failure {
                Failure::NotSent(detail) => PeerError::Unreachable { node: to, detail },
                Failure::TimedOut => PeerError::TimedOut { node: to, deadline },
                Failure::Lost => PeerError::Lost { node: to },
                Failure::Rejected(detail) => PeerError::Rejected { node: to, detail },
            })
        }
        .boxed()
    }
}
