//! Chooses the address and protocol with which a host is traced.
//!
//! Invariant: a flow that gets replies is never replaced, so that all measurements describe one path.

use std::io;

use client::{Budget, Phase, ProbeError};
use futures_util::{StreamExt, stream::FuturesOrdered};
use model::Miss;

use super::{
    flow::{Flow, Protocol},
    pacer::Pacer,
    trace::Tracer,
};

/// Maximum number of a name's addresses that are tried.
const MAX_ADDRESSES: usize = 2;

/// The flow to use.
pub(super) struct Choice {
    pub(super) flow: Flow,
    /// True if no flow got a reply, and ICMP could not be tried.
    pub(super) is_inconclusive: bool,
}

/// Retains the flows to the first addresses.
pub(super) fn limit_addresses(flows: &mut Vec<Flow>) {
    let by_address = flows.chunk_by(|a, b| a.peer.ip() == b.peer.ip());
    flows.truncate(by_address.take(MAX_ADDRESSES).map(<[Flow]>::len).sum());
}

/// Returns the first flow that reaches the destination, or else the first that can be sent at all. The attempts
/// overlap, so that each has time for a slow path, but start in turn, so that most hosts see only the first.
pub(super) async fn first_to_reply(
    flows: Vec<Flow>,
    pacer: &Pacer,
    budget: Budget,
) -> Result<Choice, ProbeError> {
    if let [flow] = flows[..] {
        return Ok(Choice { flow, is_inconclusive: false });
    }
    let delay = budget.share(4 * flows.len()).remaining();
    let attempt = async |(mut flow, position): (Flow, u32)| {
        tokio::time::sleep(delay * position).await;
        let result = async { Tracer::open(&mut flow, pacer, budget)?.reaches().await }.await;
        (flow, result)
    };
    let mut attempts: FuturesOrdered<_> = flows.into_iter().zip(0..).map(attempt).collect();
    let (mut silent, mut error, mut is_inconclusive) = (None, None, false);
    while let Some((flow, result)) = attempts.next().await {
        match result {
            Ok(true) => return Ok(Choice { flow, is_inconclusive: false }),
            Ok(false) => silent = silent.or(Some(flow)),
            Err(later) => {
                is_inconclusive |= is_icmp_denied(&later, &flow);
                error = Some(ProbeError::last_of(error, send_error(&later, &flow)));
            }
        }
    }
    let choice = silent.map(|flow| Choice { flow, is_inconclusive });
    choice.ok_or_else(|| error.unwrap_or(ProbeError::no_address("the host has no address")))
}

fn is_icmp_denied(error: &io::Error, flow: &Flow) -> bool {
    flow.protocol == Protocol::Icmp && error.kind() == io::ErrorKind::PermissionDenied
}

/// Returns the miss of a check that needs ICMP. `context` continues the first sentence.
pub(super) fn icmp_denied(context: &str) -> ProbeError {
    let remedy =
        "grant CAP_NET_RAW, set net.ipv4.ping_group_range, or set `protocol` to tcp or udp";
    ProbeError::missed(Miss::Permission, format!("icmp is not permitted{context}; {remedy}"))
}

pub(super) fn send_error(error: &io::Error, flow: &Flow) -> ProbeError {
    if is_icmp_denied(error, flow) {
        return icmp_denied("");
    }
    ProbeError::io(error, Phase::Connecting, format!("{}, {flow}", flow.peer.ip()))
}
