//! Carries calls through other nodes while the direct link is broken, so that no layer above sees a partial partition.
//!
//! Routes and relayed calls are ordinary calls to reserved group numbers, which older versions reject.
//!
//! Invariant: a call is sent on one path, once. It counts as not sent only if it cannot have reached its destination.

use std::{convert::Infallible, sync::Arc, time::Duration};

use futures_util::FutureExt;
use model::NodeId;
use prost::{Message, bytes::Bytes};
use raft::{Call, Priority};
use tokio::time::Instant;

use crate::{
    host::CallHandler,
    link::{Failure, Link},
    links::Links,
    routes::{MAX_HOPS, Route},
    text::{MAX_REASON_BYTES, sanitize},
    wire::proto::{self, relayed_answer::Outcome},
};

/// `raft` uses `u64::MAX` for calls to the node itself, and `u64::MAX - 3` for its leases.
const ROUTES_GROUP: u64 = u64::MAX - 1;
pub(crate) const RELAY_GROUP: u64 = u64::MAX - 2;
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Well above a round trip between continents, and shorter than the keep-alive that closes a connection.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// Far more than a cluster has nodes.
const MAX_ROUTES: usize = 1_024;

impl Links {
    /// Polls a neighbour for its routes. The round trip also shows that the link works in both directions.
    pub(crate) async fn poll_routes(&self, node: NodeId, link: &Link) -> Infallible {
        loop {
            let call = Call {
                group: ROUTES_GROUP,
                body: Vec::new(),
                deadline: POLL_TIMEOUT,
                priority: Priority::Immediate,
            };
            match link.call(call).await {
                Ok(body) => self.routes().on_response(node, decode_routes(&body), Instant::now()),
                Err(Failure::Rejected(_)) => self.routes().on_response(node, None, Instant::now()),
                Err(Failure::TimedOut) => self.routes().on_timeout(node),
                // The link is closing, or its queue is full.
                Err(Failure::Lost | Failure::NotSent(_)) => {}
            }
            raft::next_poll(POLL_INTERVAL).await;
        }
    }

    /// Extends the host's handler by the reserved groups.
    pub(crate) fn with_relaying(&self, host: CallHandler) -> CallHandler {
        let links = self.clone();
        Arc::new(move |from, group, body| match group {
            ROUTES_GROUP => {
                let routes = links.routes().advertise_to(from);
                std::future::ready(Ok(encode_routes(routes))).boxed()
            }
            RELAY_GROUP => links.clone().serve_relayed(from, body, Arc::clone(&host)).boxed(),
            _ => host(from, group, body),
        })
    }

    /// Sends a call along `hops`, the last of which is its destination.
    pub(crate) async fn call_through(
        &self,
        hops: &[NodeId],
        call: Call,
    ) -> Result<Vec<u8>, Failure> {
        self.metrics().relayed_calls.inc();
        let relayed = proto::Relayed {
            origin: None,
            hops: hops.iter().map(|node| node.0).collect(),
            is_bulk: call.priority == Priority::Bulk,
            group: call.group,
            deadline_ms: u32::try_from(call.deadline.as_millis()).unwrap_or(u32::MAX),
            body: call.body.into(),
        };
        self.send_to_next_hop(relayed).await
    }

    async fn send_to_next_hop(&self, mut relayed: proto::Relayed) -> Result<Vec<u8>, Failure> {
        let next = NodeId(relayed.hops.remove(0));
        let Some(link) = self.get(next) else {
            return Err(Failure::NotSent(format!("the relayed path is broken before node {next}")));
        };
        let call = Call {
            group: RELAY_GROUP,
            body: relayed.encode_to_vec(),
            deadline: Duration::from_millis(relayed.deadline_ms.into()),
            priority: if relayed.is_bulk { Priority::Bulk } else { Priority::Immediate },
        };
        drop(relayed);
        match link.call(call).await {
            Ok(response) => decode_outcome(response),
            // The destination's own rejections are inside the response.
            Err(Failure::Rejected(reason)) => Err(Failure::NotSent(reason)),
            Err(failure) => Err(failure),
        }
    }

    async fn serve_relayed(
        self,
        from: NodeId,
        body: Vec<u8>,
        host: CallHandler,
    ) -> Result<Vec<u8>, String> {
        let decoded = proto::Relayed::decode(Bytes::from(body));
        let mut relayed = decoded.map_err(|error| error.to_string())?;
        let origin = NodeId(*relayed.origin.get_or_insert(from.0));
        if !self.is_in_address_book(origin) {
            return Err(format!("node {origin} is not a known member of this cluster"));
        }
        let outcome = match relayed.hops.len() {
            0 => host(origin, relayed.group, relayed.body.into()).await.map_err(Failure::Rejected),
            1..MAX_HOPS => self.send_to_next_hop(relayed).await,
            _ => return Err(format!("a relayed call may have at most {MAX_HOPS} hops")),
        };
        Ok(encode_outcome(outcome))
    }
}

fn encode_routes(routes: Vec<Route>) -> Vec<u8> {
    let routes = routes.into_iter().map(|route| proto::Route {
        cost: route.cost,
        hops: route.hops.iter().map(|node| node.0).collect(),
    });
    proto::Routes { routes: routes.collect() }.encode_to_vec()
}

fn decode_routes(body: &[u8]) -> Option<Vec<Route>> {
    let routes = proto::Routes::decode(body).ok()?.routes.into_iter().take(MAX_ROUTES);
    let routes = routes.map(|route| Route {
        cost: route.cost,
        hops: route.hops.into_iter().map(NodeId).collect(),
    });
    Some(routes.collect())
}

fn encode_outcome(outcome: Result<Vec<u8>, Failure>) -> Vec<u8> {
    let outcome = match outcome {
        Ok(body) => Some(Outcome::Body(body.into())),
        Err(Failure::Rejected(reason)) => Some(Outcome::Rejected(reason)),
        Err(Failure::NotSent(reason)) => Some(Outcome::NotSent(reason)),
        Err(Failure::Lost | Failure::TimedOut) => None,
    };
    proto::RelayedAnswer { outcome }.encode_to_vec()
}

fn decode_outcome(response: Vec<u8>) -> Result<Vec<u8>, Failure> {
    let response = proto::RelayedAnswer::decode(Bytes::from(response)).ok();
    match response.and_then(|response| response.outcome).ok_or(Failure::Lost)? {
        Outcome::Body(body) => Ok(body.into()),
        Outcome::Rejected(reason) => Err(Failure::Rejected(sanitize(&reason, MAX_REASON_BYTES))),
        Outcome::NotSent(reason) => Err(Failure::NotSent(sanitize(&reason, MAX_REASON_BYTES))),
    }
}
