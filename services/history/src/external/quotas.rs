//! Shares the series that count against teams' quotas. Relayed series are in no node's index, so each node polls the
//! others for those that they have admitted.
//!
//! Invariant: a team exceeds its quota only by what other nodes admit between two polls.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::NodeId;
use series::Reservations;
use tracing::debug;

use crate::{Shared, Unavailable, leader::unreadable};

const CALL: &str = "history-quotas";
/// The interval at which a node counts a team's series in its own index.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) fn register(shared: &Arc<Shared>) {
    shared.shards.register_call(CALL, Arc::clone(shared), |shared, body, _| async move {
        let since = postcard::from_bytes(&body).map_err(|error| unreadable(error).0)?;
        let export =
            move |shared: &Shared| postcard::to_stdvec(&shared.ledger.export(since, shared.now()));
        shared.blocking(export).await.map_err(|error| error.0)?.map_err(|error| error.to_string())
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
    let request = postcard::to_stdvec(&since).map_err(unreadable)?;
    let call = shared.shards.call_node(node, CALL, request, (POLL_INTERVAL, POLL_INTERVAL));
    let body = call.await.map_err(Unavailable)?;
    let merge = move |shared: &Shared| {
        let reservations: Reservations = postcard::from_bytes(&body).map_err(unreadable)?;
        Ok(shared.ledger.import(reservations, shared.now()))
    };
    shared.blocking(merge).await?
}
