//! The restart lock: only one node at a time may be down for a restart.
//!
//! The leader of `meta` checks whether the cluster can spare the node (`cluster/restart_lock.rs`). Mutual exclusion is
//! enforced here, independently of the leader.

use model::NodeId;

use super::Context;
use crate::{
    command::{NodeRun, NodeStanding, Rejection, Reply, RestartLockChange},
    state::{RestartClaim, RestartLock},
    store::keys::Kind,
};

pub(super) fn apply(context: &mut Context<'_>, change: RestartLockChange) -> Reply {
    let done = match change {
        RestartLockChange::Wait(run) => wait(context, run),
        RestartLockChange::Grant(run) => grant(context, run),
        RestartLockChange::Release(node) if !context.state.restart_lock.involves(node) => {
            Err(Rejection::NotFound)
        }
        RestartLockChange::Release(node) => {
            release(context, node);
            Ok(())
        }
    };
    done.map_or_else(Reply::Rejected, |()| Reply::Done)
}

/// Queues a node. A renewed request retains its position.
fn wait(context: &mut Context<'_>, run: NodeRun) -> Result<(), Rejection> {
    let here = |standing| standing != NodeStanding::Removed;
    if !context.state.nodes.get(&run.node).is_some_and(|node| here(node.standing)) {
        return Err(Rejection::NoSuchNode(run.node));
    }
    let restart_claim = new_claim(context, run);
    let mut restart_lock = context.state.restart_lock.clone();
    match restart_lock.waiting.iter_mut().find(|other| other.run.node == run.node) {
        Some(known) => *known = restart_claim,
        None => restart_lock.waiting.push(restart_claim),
    }
    put(context, restart_lock);
    Ok(())
}

fn grant(context: &mut Context<'_>, run: NodeRun) -> Result<(), Rejection> {
    let mut restart_lock = context.state.restart_lock.clone();
    let is_due = match restart_lock.held {
        // The holder has restarted and needs another restart.
        Some(held) => held.run.node == run.node,
        None => restart_lock.waiting.iter().any(|other| other.run == run),
    };
    if !is_due {
        return Err(Rejection::NotFound);
    }
    restart_lock.waiting.retain(|other| other.run.node != run.node);
    restart_lock.held = Some(new_claim(context, run));
    put(context, restart_lock);
    Ok(())
}

fn new_claim(context: &Context<'_>, run: NodeRun) -> RestartClaim {
    RestartClaim { run, since: context.now(), at: context.wall() }
}

/// Releases the lock and the queue position of a node that has returned or was removed.
pub(super) fn release(context: &mut Context<'_>, node: NodeId) {
    if !context.state.restart_lock.involves(node) {
        return;
    }
    let mut restart_lock = context.state.restart_lock.clone();
    restart_lock.held = restart_lock.held.filter(|restart_claim| restart_claim.run.node != node);
    restart_lock.waiting.retain(|restart_claim| restart_claim.run.node != node);
    put(context, restart_lock);
}

fn put(context: &mut Context<'_>, restart_lock: RestartLock) {
    context.put(context.keys.single(Kind::RestartLock), &restart_lock);
    context.state.restart_lock = restart_lock;
}
