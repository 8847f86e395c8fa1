//! The simulated network, with delays, loss, duplicates and partitions.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::future::{BoxFuture, FutureExt, pending};
use model::NodeId;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use super::random_in;
use crate::{
    group::{
        peer::{Call, PeerError, PeerTransport},
        renewal::RENEWALS,
    },
    shards::Shards,
};

/// A connection without traffic for this long counts as lost.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);

/// The faults of all links, per direction.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LinkFaults {
    /// The maximum delay.
    pub(crate) delay: Duration,
    /// Lost packets per thousand.
    pub(crate) lost: u64,
    /// Duplicated packets per thousand.
    pub(crate) repeated: u64,
}

impl LinkFaults {
    pub(crate) const NONE: Self = Self { delay: Duration::from_millis(1), lost: 0, repeated: 0 };
}

/// The running nodes and the state of their links.
pub(crate) struct Net {
    running: Mutex<BTreeMap<NodeId, Shards>>,
    /// How often each node was started.
    start_counts: Mutex<BTreeMap<NodeId, u64>>,
    /// The links that are cut, by direction.
    cut: Mutex<BTreeSet<(NodeId, NodeId)>>,
    faults: Mutex<LinkFaults>,
    calls: AtomicU64,
    rejects_renewals: AtomicBool,
}

impl Net {
    pub(crate) fn new() -> Arc<Self> {
        let (running, start_counts, cut) = (Mutex::default(), Mutex::default(), Mutex::default());
        Arc::new(Self {
            running,
            start_counts,
            cut,
            faults: Mutex::new(LinkFaults::NONE),
            calls: AtomicU64::default(),
            rejects_renewals: AtomicBool::default(),
        })
    }

    /// Returns the number of delivered calls.
    pub(crate) fn calls(&self) -> u64 {
        self.calls.load(Relaxed)
    }

    /// Makes all nodes respond to renewals like version 0.3.0.
    pub(crate) fn reject_renewals(&self) {
        self.rejects_renewals.store(true, Relaxed);
    }

    pub(crate) fn set_link_faults(&self, faults: LinkFaults) {
        *self.faults.lock() = faults;
    }

    pub(crate) fn enter(&self, node: NodeId, shards: Shards) {
        *self.start_counts.lock().entry(node).or_default() += 1;
        let others = self.running();
        self.running.lock().insert(node, shards);
        others.iter().for_each(|(_, other)| other.on_reconnect(node));
    }

    /// How often a node was started.
    pub(crate) fn start_count(&self, node: NodeId) -> u64 {
        self.start_counts.lock().get(&node).copied().unwrap_or_default()
    }

    pub(crate) fn leave(&self, node: NodeId) -> Option<Shards> {
        self.running.lock().remove(&node)
    }

    pub(crate) fn running(&self) -> Vec<(NodeId, Shards)> {
        self.running.lock().iter().map(|(id, shards)| (*id, shards.clone())).collect()
    }

    pub(crate) fn node(&self, node: NodeId) -> Option<Shards> {
        self.running.lock().get(&node).cloned()
    }

    /// Cuts a link in one direction.
    pub(crate) fn cut(&self, from: NodeId, to: NodeId) {
        self.cut.lock().insert((from, to));
    }

    pub(crate) fn heal(&self) {
        self.cut.lock().clear();
        self.set_link_faults(LinkFaults::NONE);
    }

    pub(crate) fn carries(&self, from: NodeId, to: NodeId) -> bool {
        !self.cut.lock().contains(&(from, to))
    }

    /// Delivers a packet. For a lost packet the future never completes.
    async fn carry(&self, from: NodeId, to: NodeId) {
        let LinkFaults { delay, lost, .. } = *self.faults.lock();
        let max = u64::try_from(delay.as_micros()).unwrap_or(u64::MAX);
        sleep(Duration::from_micros(random_in(50..max.max(51)))).await;
        // A killed node sends nothing, even while its tasks are still shutting down.
        let ended = self.node(from).is_none();
        if ended || !self.carries(from, to) || random_in(0..1_000) < lost {
            pending::<()>().await;
        }
    }

    fn repeats(&self) -> bool {
        random_in(0..1_000) < self.faults.lock().repeated
    }
}

/// One node's side of the links.
pub(crate) struct Links {
    pub(crate) from: NodeId,
    pub(crate) net: Arc<Net>,
}

impl PeerTransport for Links {
    fn is_connected(&self, node: NodeId) -> bool {
        self.net.node(node).is_some()
    }

    fn call(&self, to: NodeId, call: Call) -> BoxFuture<'static, Result<Vec<u8>, PeerError>> {
        let (from, net, deadline) = (self.from, Arc::clone(&self.net), call.deadline);
        let passing = async move {
            // A closed connection fails immediately.
            let Some(shards) = net.node(to) else {
                let detail = "the node is not running".to_owned();
                return Err(PeerError::Unreachable { node: to, detail });
            };
            net.carry(from, to).await;
            net.calls.fetch_add(1, Relaxed);
            if call.group == RENEWALS && net.rejects_renewals.load(Relaxed) {
                return Err(PeerError::Rejected { node: to, detail: "no such group".to_owned() });
            }
            if net.repeats() {
                // The response to the duplicate is dropped.
                let _ = shards.handle_peer_request(from, call.group, &call.body).await;
            }
            let response = shards.handle_peer_request(from, call.group, &call.body).await;
            net.carry(to, from).await;
            response.map_err(|detail| PeerError::Rejected { node: to, detail })
        };
        async move {
            let late = match deadline > IDLE_TIMEOUT {
                true => PeerError::Lost { node: to },
                false => PeerError::TimedOut { node: to, deadline },
            };
            timeout(deadline.min(IDLE_TIMEOUT), passing).await.unwrap_or(Err(late))
        }
        .boxed()
    }
}
