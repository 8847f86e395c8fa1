//! Decides from the recent attempts of all nodes whether a failure is the target's.
//!
//! Invariant: one success of another node excuses nothing. A balancer with a dead backend produces that too.

use super::{Attempt, Side};
use crate::NodeId;

/// The number of attempts of each node that are evidence.
const WINDOW: usize = 16;
/// The consecutive responses with which another node shows that the target is reachable.
const STEADY_RUN: usize = 3;
/// The same for a node that has recently failed too.
const STEADY_RUN_AFTER_FAILURE: usize = 5;

/// The side at fault for a node's latest attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Blame {
    /// The attempt counts for the target: it has responded, or no other node does better.
    Target,
    /// The node could not make the attempt, or stood still.
    OwnSide,
    /// The node keeps failing while another one keeps reaching the target.
    Network {
        /// The node whose result counts instead.
        witness: NodeId,
    },
    /// Another node reaches the target, but has not shown yet that it does so steadily.
    Unconfirmed {
        /// The node that must try again.
        witness: NodeId,
    },
}

/// Judges the latest attempt of `node`. `recent` has the attempts of all nodes, oldest first, and ends with that of the
/// witness if there is one. A `node` of `None` is the node that holds the records.
#[must_use]
pub fn blame(node: Option<NodeId>, recent: &[Attempt]) -> Blame {
    let latest = recent.iter().rfind(|attempt| attempt.node == node);
    let Some(latest) = latest else { return Blame::OwnSide };
    match latest.side() {
        Side::Target => return Blame::Target,
        Side::Own => return Blame::OwnSide,
        Side::Either => {}
    }
    let reached = recent.last().filter(|attempt| attempt.side() == Side::Target);
    let Some(witness) = reached.and_then(|attempt| attempt.node) else { return Blame::Target };
    // Responses from before the node began to fail say nothing about the present.
    let last_response =
        recent.iter().rposition(|attempt| attempt.node == node && attempt.side() == Side::Target);
    let (earlier, while_failing) = recent.split_at(last_response.map_or(0, |index| index + 1));
    // Another kind of failure may be a new problem of the node, after an intermittent target has recovered.
    let has_failed_alike = |node: Option<NodeId>, attempts: &[Attempt]| {
        let mut own = attempts.iter().filter(|other| other.node == node);
        own.any(|other| other.phase == latest.phase && other.cause == latest.cause)
    };
    if has_failed_alike(node, earlier)
        && has_failed_alike(Some(witness), recent)
        && is_intermittent(Some(witness), recent)
    {
        return Blame::Target;
    }
    let run = responses(Some(witness), while_failing).rev().take_while(|has| *has).count();
    let has_failed = responses(Some(witness), recent).any(|has| !has);
    let required = if has_failed { STEADY_RUN_AFTER_FAILURE } else { STEADY_RUN };
    if run >= required { Blame::Network { witness } } else { Blame::Unconfirmed { witness } }
}

/// Appends an attempt, and drops those that are no longer evidence. The list stays empty while the target responds to
/// the node that holds it.
pub fn remember(recent: &mut Vec<Attempt>, attempt: Attempt) {
    let is_own_response = attempt.node.is_none() && attempt.side() == Side::Target;
    if is_own_response && recent.is_empty() {
        return;
    }
    recent.push(attempt);
    let is_same_node = |other: &Attempt| other.node == attempt.node;
    if recent.iter().filter(|other| is_same_node(other)).count() > WINDOW
        && let Some(oldest) = recent.iter().position(is_same_node)
    {
        recent.remove(oldest);
    }
    let mut own = recent.iter().filter(|other| other.node.is_none());
    if is_own_response && own.all(|other| other.side() == Side::Target) {
        *recent = Vec::new();
    }
}

/// Yields for each attempt of a node that is evidence, oldest first, whether the target responded.
fn responses(node: Option<NodeId>, recent: &[Attempt]) -> impl DoubleEndedIterator<Item = bool> {
    let sides = recent.iter().filter(move |attempt| attempt.node == node).map(Attempt::side);
    sides.filter(|side| *side != Side::Own).map(|side| side == Side::Target)
}

/// Returns true if a node has failed again after a response. One outage and its end are not intermittent.
fn is_intermittent(node: Option<NodeId>, recent: &[Attempt]) -> bool {
    responses(node, recent).skip_while(|has| !has).any(|has| !has)
}
