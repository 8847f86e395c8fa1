//! Reads the clocks of the other nodes, by which [`raft::Shards::now`] corrects this node's.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use model::{NodeId, WallTime};
use raft::{MAX_SKEW_MS, PeerCall};

use crate::{History, Shared};

static CALL: PeerCall<(), i64> = PeerCall::postcard("history-clock");
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// A reading is off by at most half of its round trip, so latency never looks like skew.
const MAX_ROUND_TRIP: Duration = Duration::from_millis(MAX_SKEW_MS);
/// A reading outlasts a restart of the peer. At 500 ppm, the limit of NTP, it drifts by 0.3 s in this time.
const MAX_READING_AGE_MS: i64 = 600_000;

struct Reading {
    wall: i64,
    /// This node's monotonic clock at that time.
    taken_at: i64,
}

impl History {
    /// Returns the time of new samples: this node's, or the cluster's if this node's clock is off.
    #[must_use]
    pub fn now(&self) -> WallTime {
        WallTime(self.0.now())
    }
}

impl Shared {
    pub(crate) fn now(&self) -> i64 {
        self.shards.now().0
    }

    fn monotonic_ms(&self) -> i64 {
        self.shards.clock().boot_millis().cast_signed()
    }
}

pub(crate) fn register(shared: &Arc<Shared>) {
    CALL.register(&shared.shards, Arc::clone(shared), |shared, (), _| async move {
        Ok(shared.shards.clock().wall().0)
    });
}

pub(crate) async fn run(shared: Arc<Shared>) {
    let mut clocks: BTreeMap<NodeId, Reading> = BTreeMap::new();
    loop {
        let peers = shared.peers();
        let oldest = shared.monotonic_ms() - MAX_READING_AGE_MS;
        clocks.retain(|node, one| peers.contains(node) && one.taken_at > oldest);
        let readings = join_all(peers.into_iter().map(|node| read(&shared, node))).await;
        clocks.extend(readings.into_iter().flatten());
        let offsets = clocks.values().map(|one| one.wall.saturating_sub(one.taken_at)).collect();
        shared.shards.set_peer_clocks(offsets);
        raft::next_poll(POLL_INTERVAL).await;
    }
}

async fn read(shared: &Shared, node: NodeId) -> Option<(NodeId, Reading)> {
    let sent = shared.monotonic_ms();
    let wall = CALL.call(&shared.shards, node, &(), MAX_ROUND_TRIP).await.ok()?;
    let received = shared.monotonic_ms();
    // The call's timeout does not cover a pause of this process.
    let is_timely = Duration::from_millis(received.abs_diff(sent)) <= MAX_ROUND_TRIP;
    is_timely.then_some((node, Reading { wall, taken_at: sent.midpoint(received) }))
}
