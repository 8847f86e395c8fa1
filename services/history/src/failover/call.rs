//! The call in which one node sends an outbound request for another.

use std::{sync::Arc, time::Duration};

use model::{
    NodeId,
    attempt::{Attempt, Cause, Phase},
};
use raft::PeerCall;
use tokio::time::{timeout, timeout_at};

use super::{Failure, Outbound};
use crate::{Shared, endpoint};

/// Maximum number of a node's calls in flight: a quarter of what a peer serves, so that Raft is not crowded out.
pub(crate) const MAX_CALLS: usize = 1_024;
/// Lower than the limits of direct requests, because the response shares a connection with heartbeats.
pub(crate) const MAX_RESPONSE_BYTES: usize = 8 << 20;
/// Time for each direction between the nodes.
const TRANSFER_TIME: Duration = Duration::from_secs(1);

type Outcome<R> = Result<<R as Outbound>::Response, Failure>;

fn peer_call<R: Outbound>() -> PeerCall<R::Reference, Outcome<R>> {
    PeerCall::postcard(R::CALL)
}

/// Serves one kind of request for other nodes.
pub(crate) fn register<R: Outbound>(shared: &Arc<Shared>) {
    let runtime = shared.threads.handle.clone();
    let handler = |shared: Arc<Shared>, reference, deadline| async move {
        let task = shared.threads.spawn_owned(Box::pin(serve::<R>(Arc::clone(&shared), reference)));
        let served = timeout_at(deadline, task).await.map_err(|_| "the request timed out")?;
        served.ok().flatten().ok_or("the request was aborted")?
    };
    peer_call::<R>().register_on(runtime, &shared.shards, Arc::clone(shared), handler);
}

async fn serve<R: Outbound>(
    shared: Arc<Shared>,
    reference: R::Reference,
) -> Result<Outcome<R>, String> {
    let request = R::resolve(&shared, reference).filter(|request| request.server().is_some());
    let request = request.ok_or("the server is not in this node's configuration")?;
    let outcome = request.send(&shared).await;
    let size = postcard::serialized_size(&outcome).map_err(|error| error.to_string())?;
    if size > MAX_RESPONSE_BYTES {
        return Err(endpoint::too_long(MAX_RESPONSE_BYTES));
    }
    Ok(outcome)
}

/// Sends a request from any node. Only this node's failure can be final: a server may admit only some of the peers.
pub(super) async fn send_from<R: Outbound>(
    shared: &Shared,
    node: NodeId,
    request: &R,
) -> Result<R::Response, Failure> {
    if node == shared.shards.node_id() {
        return Box::pin(request.send(shared)).await;
    }
    let outcome = call(shared, node, request).await.map_err(Failure::unreachable)?;
    outcome.map_err(|failure| match failure {
        // The attempt keeps an error status from being taken for this node's own fault.
        Failure::Final(reason) => {
            Failure::Unreachable(reason, Some(Attempt::new(Phase::Waiting, Cause::BadResponse)))
        }
        unreachable @ Failure::Unreachable(..) => unreachable,
    })
}

async fn call<R: Outbound>(
    shared: &Shared,
    node: NodeId,
    request: &R,
) -> Result<Outcome<R>, String> {
    let permit = timeout(request.timeout(), shared.failover_calls.acquire()).await;
    let _permit = permit.map_err(|_| "too many requests are waiting for other nodes")?;
    // The peer gives up first, so that its request does not overtake a retry.
    let limit = request.timeout() + TRANSFER_TIME;
    let response = peer_call::<R>().call_with_transit(
        &shared.shards,
        node,
        &request.reference(),
        limit,
        TRANSFER_TIME,
    );
    response.await.map_err(|error| error.to_string())
}
