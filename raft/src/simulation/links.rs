//! The simulated network, with delays, loss, duplicates and partitions.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::{BoxFuture, FutureExt, pending};
use model::NodeId;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use super::chance;
use crate::{
    group::peer::{Call, PeerError, PeerTransport},
    shards::Shards,
};

/// A connection without traffic for this long counts as lost.
const SILENCE: Duration = Duration::from_secs(3);

/// The faults of all links, per direction.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Weather {
    /// The maximum delay.
    pub(crate) delay: Duration,
    /// Lost packets per thousand.
    pub(crate) lost: u64,
    /// Duplicated packets per thousand.
    pub(crate) repeated: u64,
}

impl Weather {
    pub(crate) const FAIR: Self = Self { delay: Duration::from_millis(1), lost: 0, repeated: 0 };
}

/// The running nodes and the state of their links.
pub(crate) struct Net {
    running: Mutex<BTreeMap<NodeId, Shards>>,
    /// How often each node was started.
    lives: Mutex<BTreeMap<NodeId, u64>>,
    /// The links that are cut, by direction.
    cut: Mutex<BTreeSet<(NodeId, NodeId)>>,
    weather: Mutex<Weather>,
}

impl Net {
    pub(crate) fn new() -> Arc<Self> {
        let (running, lives, cut) = (Mutex::default(), Mutex::default(), Mutex::default());
        Arc::new(Self { running, lives, cut, weather: Mutex::new(Weather::FAIR) })
    }

    pub(crate) fn set_weather(&self, weather: Weather) {
        *self.weather.lock() = weather;
    }

    pub(crate) fn enter(&self, node: NodeId, shards: Shards) {
        *self.lives.lock().entry(node).or_default() += 1;
        let others = self.running();
        self.running.lock().insert(node, shards);
        others.iter().for_each(|(_, other)| other.reached(node));
    }

    /// How often a node was started.
    pub(crate) fn life(&self, node: NodeId) -> u64 {
        self.lives.lock().get(&node).copied().unwrap_or_default()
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
        self.set_weather(Weather::FAIR);
    }

    pub(crate) fn carries(&self, from: NodeId, to: NodeId) -> bool {
        !self.cut.lock().contains(&(from, to))
    }

    /// Delivers a packet. For a lost packet the future never completes.
    async fn carry(&self, from: NodeId, to: NodeId) {
        let Weather { delay, lost, .. } = *self.weather.lock();
        let most = u64::try_from(delay.as_micros()).unwrap_or(u64::MAX);
        sleep(Duration::from_micros(chance(50..most.max(51)))).await;
        // A killed node sends nothing, even while its tasks are still shutting down.
        let ended = self.node(from).is_none();
        if ended || !self.carries(from, to) || chance(0..1_000) < lost {
            pending::<()>().await;
        }
    }

    fn repeats(&self) -> bool {
        chance(0..1_000) < self.weather.lock().repeated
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
            if net.repeats() {
                // The response to the duplicate is dropped.
                let _ = shards.answer_peer(from, call.group, &call.body).await;
            }
            let answer = shards.answer_peer(from, call.group, &call.body).await;
            net.carry(to, from).await;
            answer.map_err(|detail| PeerError::Refused { node: to, detail })
        };
        async move {
            let late = match deadline > SILENCE {
                true => PeerError::Lost { node: to },
                false => PeerError::TimedOut { node: to, deadline },
            };
            timeout(deadline.min(SILENCE), passing).await.unwrap_or(Err(late))
        }
        .boxed()
    }
}
