//! The restart lock: only one node at a time may be down for a restart.
//!
//! The leader of `meta` checks whether the cluster can spare the node (`cluster/restart_lock.rs`). Mutual exclusion is
//! enforced here, independently of the leader.

use model::NodeId;

use super::Context;
use crate::{
    command::{NodeRun, NodeStanding, Refusal, Reply, TurnChange},
    state::{Turn, Turns},
    store::keys::Kind,
};

pub(super) fn apply(context: &mut Context<'_>, change: TurnChange) -> Reply {
    let done = match change {
        TurnChange::Wait(run) => wait(context, run),
        TurnChange::Give(run) => give(context, run),
        TurnChange::End(node) if !context.state.turns.names(node) => Err(Refusal::NotFound),
        TurnChange::End(node) => {
            forget(context, node);
            Ok(())
        }
    };
    done.map_or_else(Reply::Refused, |()| Reply::Done)
}

/// Queues a node. A renewed request retains its position.
fn wait(context: &mut Context<'_>, run: NodeRun) -> Result<(), Refusal> {
    let here = |standing| standing != NodeStanding::Removed;
    if !context.state.nodes.get(&run.node).is_some_and(|node| here(node.standing)) {
        return Err(Refusal::NoSuchNode(run.node));
    }
    let turn = begun(context, run);
    let mut turns = context.state.turns.clone();
    match turns.waiting.iter_mut().find(|other| other.run.node == run.node) {
        Some(known) => *known = turn,
        None => turns.waiting.push(turn),
    }
    put(context, turns);
    Ok(())
}

fn give(context: &mut Context<'_>, run: NodeRun) -> Result<(), Refusal> {
    let mut turns = context.state.turns.clone();
    let is_due = match turns.held {
        // The holder has restarted and needs another restart.
        Some(held) => held.run.node == run.node,
        None => turns.waiting.iter().any(|other| other.run == run),
    };
    if !is_due {
        return Err(Refusal::NotFound);
    }
    turns.waiting.retain(|other| other.run.node != run.node);
    turns.held = Some(begun(context, run));
    put(context, turns);
    Ok(())
}

fn begun(context: &Context<'_>, run: NodeRun) -> Turn {
    Turn { run, since: context.now(), at: context.wall() }
}

/// Releases the lock and the queue position of a node that has returned or was removed.
pub(super) fn forget(context: &mut Context<'_>, node: NodeId) {
    if !context.state.turns.names(node) {
        return;
    }
    let mut turns = context.state.turns.clone();
    turns.held = turns.held.filter(|turn| turn.run.node != node);
    turns.waiting.retain(|turn| turn.run.node != node);
    put(context, turns);
}

fn put(context: &mut Context<'_>, turns: Turns) {
    context.put(context.keys.single(Kind::Turns), &turns);
    context.state.turns = turns;
}
