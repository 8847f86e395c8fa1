//! Detects that this node was removed from the cluster. It would otherwise take that for a lost quorum, and page from
//! its outdated replicas.
//!
//! Invariant: only a committed removal stops a node, never a failure to connect or another rejection.

use std::{collections::BTreeSet, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use model::NodeId;
use net::{LinkState, query_removal};
use raft::{NodeStanding, Shards};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::{Network, host};

/// Well below the time after which a node without a quorum pages.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Cancels `removed` once this node's replica or a peer shows the removal.
pub(super) async fn watch((network, shards, removed): (Network, Shards, CancellationToken)) {
    while !is_removed(&shards, shards.node_id()) && !is_reported_removed(&network, &shards).await {
        sleep(POLL_INTERVAL).await;
    }
    removed.cancel();
}

/// Reads the local replica of `meta`.
pub(super) fn is_removed(shards: &Shards, node: NodeId) -> bool {
    let nodes = shards.nodes();
    nodes.iter().any(|(id, record)| *id == node && record.standing == NodeStanding::Removed)
}

async fn is_reported_removed(network: &Network, shards: &Shards) -> bool {
    let mut peers = host::members(shards);
    peers.retain(|peer| peer.node != shards.node_id());
    let is_connected = |node| matches!(network.links.state(node), LinkState::Connected { .. });
    // Members close their connections to a removed node, so it is not connected to a majority.
    let connected = peers.iter().filter(|peer| is_connected(peer.node)).count();
    if connected * 2 >= peers.len() {
        return false;
    }
    // The members may have moved while this node was down.
    let addresses: BTreeSet<String> =
        peers.into_iter().map(|peer| peer.address).chain(network.seeds.iter().cloned()).collect();
    let mut queries = FuturesUnordered::new();
    for address in &addresses {
        queries.push(query_removal(
            &network.credentials,
            address,
            shards.cluster(),
            shards.node_id(),
        ));
    }
    while let Some(response) = queries.next().await {
        if let Ok(Some(witness)) = response
            && shards.check_ban(&witness).is_none()
        {
            return true;
        }
    }
    false
}
