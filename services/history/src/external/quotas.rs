//! Shares the series that count against teams' quotas. Relayed series are in no node's index, so each node polls the
//! others for those that they have admitted.
//!
//! Invariant: a team exceeds its quota only by what other nodes admit between two polls.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::NodeId;
use raft::PeerCall;
use series::Reservations;
use tracing::debug;

use crate::{Shared, Unavailable};

static CALL: PeerCall<i64, Reservations> = PeerCall::postcard("history-quotas");
/// The interval at which a node counts a team's series in its own index.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) fn register(shared: &Arc<Shared>) {
    let runtime = shared.threads.handle.clone();
    CALL.register_on(runtime, &shared.shards, Arc::clone(shared), |shared, since, _| async move {
        let export = move |shared: &Shared| shared.ledger.export(since, shared.now());
        shared.blocking(export).await.map_err(|error| error.0)
    });
}

pub(super) async fn run(shared: &Arc<Shared>) {
    let mut cursors = BTreeMap::new();
    loop {
        for node in shared.peers() {
            let cursor = cursors.entry(node).or_default();
            match import(shared, node, *cursor).await {
                Ok(next) => *cursor = next,
                Err(reason) => debug!(%node, %reason, "the series of a node's teams are unknown"),
            }
        }
        raft::next_poll(POLL_INTERVAL).await;
    }
}

/// Returns the value of `since` for the next call.
async fn import(shared: &Arc<Shared>, node: NodeId, since: i64) -> Result<i64, Unavailable> {
    let response = CALL.call(&shared.shards, node, &since, POLL_INTERVAL).await;
    let reservations = response.map_err(|error| Unavailable(error.to_string()))?;
    shared.blocking(move |shared| shared.ledger.import(reservations, shared.now())).await
}
