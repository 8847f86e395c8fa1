//! Passes on the calls of a node of version 0.3.0, whose transport does not relay.

use model::NodeId;
use raft::PeerCall;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;

use crate::Hub;

static CALL: PeerCall<Relayed, Value> = PeerCall::json("agent-relay");
/// The calls that version 0.3.0 relays.
const NAMES: &[&str] = &["agent-action", "agent-challenge", "agent-connections", "agent-request"];

#[derive(Deserialize)]
struct Relayed {
    node: NodeId,
    name: String,
    body: String,
}

pub(crate) fn register_call(hub: &Hub) {
    CALL.register(&hub.shards, hub.clone(), relay);
}

async fn relay(hub: Hub, relayed: Relayed, deadline: Instant) -> Result<Value, String> {
    let Relayed { node, name, body } = relayed;
    let name =
        NAMES.iter().copied().find(|known| *known == name).ok_or("the call is not relayed")?;
    let request: Value = serde_json::from_str(&body).map_err(|error| error.to_string())?;
    let _permit = hub.permits.reserve_call(node).ok_or("too many calls are in flight")?;
    let call = PeerCall::json(name).call(&hub.shards, node, &request, deadline - Instant::now());
    call.await.map_err(|error| error.to_string())
}
