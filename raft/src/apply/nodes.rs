//! Cluster membership in `meta`: joining, describing, draining and removing nodes.
//!
//! Invariant: a removed node can rejoin, under any name, only after an operator has allowed it.

use model::NodeId;

use super::{Context, turns};
use crate::{
    bug,
    command::{FOUNDER, KeyDigest, NodeFacts, NodeStanding, Refusal, Reply, Shown},
    state::{NodeRecord, acquaintance::barred, left},
    store::keys::Kind,
};

/// Maximum number of node records, including removed nodes.
const MOST: usize = 10_000;
/// Number of most recent certificate keys stored per node. Each renewal can add one.
const KEYS: usize = 8;

/// Joins a node. A retry gets the same id; a new node must present a certificate that is not banned.
pub(super) fn let_in(
    context: &mut Context<'_>,
    key: &str,
    facts: &NodeFacts,
    shown: &Shown,
) -> Reply {
    let is_known = context.state.nodes.values().any(|node| node.key == key);
    if !is_known
        && holder(context, &facts.name).is_none()
        && let Some((id, name)) = barred(&context.state.nodes, shown)
    {
        return Reply::Refused(Refusal::NodeBarred(id, name.to_owned()));
    }
    let reply = admit(context, key, facts);
    if let Reply::Node(id) = reply {
        show_key(context, id, shown.key);
        spend(context, shown);
    }
    reply
}

/// Consumes the permission to rejoin, so that it is valid for one node only.
fn spend(context: &mut Context<'_>, shown: &Shown) {
    change(
        context,
        |node| node.may_return && node.could_show(shown),
        |node| node.may_return = false,
    );
}

pub(super) fn show_key(context: &mut Context<'_>, node: NodeId, key: KeyDigest) -> Reply {
    let Some(mut known) = context.state.nodes.get(&node).cloned() else {
        return Reply::Refused(Refusal::NoSuchNode(node));
    };
    if known.standing == NodeStanding::Removed {
        return Reply::Refused(Refusal::NodeRemoved(node));
    }
    if known.keys.last() != Some(&key) {
        known.keys.retain(|former| *former != key);
        known.keys.push(key);
        known.keys.drain(..known.keys.len().saturating_sub(KEYS));
        put(context, node, known);
    }
    Reply::Done
}

/// Allows rejoining for all removed records with this node's name, since it may have been removed more than once.
pub(super) fn allow(context: &mut Context<'_>, node: NodeId) -> Reply {
    let Some(known) = context.state.nodes.get(&node) else {
        return Reply::Refused(Refusal::NoSuchNode(node));
    };
    if known.standing != NodeStanding::Removed {
        return Reply::Refused(Refusal::NodeNotRemoved(node));
    }
    let name = known.facts.name.clone();
    let is_meant = |node: &NodeRecord| {
        node.standing == NodeStanding::Removed && node.facts.name.eq_ignore_ascii_case(&name)
    };
    change(context, is_meant, |node| node.may_return = true);
    Reply::Done
}

fn change(
    context: &mut Context<'_>,
    which: impl Fn(&NodeRecord) -> bool,
    how: impl Fn(&mut NodeRecord),
) {
    let nodes = context.state.nodes.iter().filter(|(_, node)| which(node));
    for (id, mut node) in nodes.map(|(id, node)| (*id, node.clone())).collect::<Vec<_>>() {
        how(&mut node);
        put(context, id, node);
    }
}

/// Joins a node without the ban check. `AdmitNode` entries written by older versions use this directly.
pub(super) fn admit(context: &mut Context<'_>, key: &str, facts: &NodeFacts) -> Reply {
    if let Some((id, known)) = context.state.nodes.iter().find(|(_, node)| node.key == key) {
        let (id, known) = (*id, known.clone());
        return again(context, id, known, facts);
    }
    if let Some(other) = holder(context, &facts.name) {
        if bug!("bug-reuse-node-id") {
            return Reply::Node(other);
        }
        return Reply::Refused(Refusal::NodeName(facts.name.clone(), other));
    }
    if context.state.nodes.len() >= MOST {
        return Reply::Refused(Refusal::Full(format!("the limit of {MOST} nodes, including removed ones, is reached")));
    }
    let last = context.state.nodes.keys().next_back().copied().unwrap_or(FOUNDER);
    let Some(id) = last.0.checked_add(1).map(NodeId) else {
        return Reply::Refused(Refusal::Full("no node ids are left".to_owned()));
    };
    let (facts, key) = (facts.clone(), key.to_owned());
    put(context, id, NodeRecord::new(facts, key));
    Reply::Node(id)
}

/// Handles a repeated join request, which may carry a new address.
fn again(context: &mut Context<'_>, id: NodeId, known: NodeRecord, facts: &NodeFacts) -> Reply {
    if known.standing == NodeStanding::Removed {
        return Reply::Refused(Refusal::NodeRemoved(id));
    }
    if !known.facts.name.eq_ignore_ascii_case(&facts.name) {
        return Reply::Refused(Refusal::NodeKey(id, known.facts.name));
    }
    if known.facts != *facts {
        put(context, id, NodeRecord { facts: facts.clone(), ..known });
    }
    Reply::Node(id)
}

pub(super) fn describe(context: &mut Context<'_>, node: NodeId, facts: &NodeFacts) -> Reply {
    if let Some(other) = holder(context, &facts.name).filter(|other| *other != node) {
        return Reply::Refused(Refusal::NodeName(facts.name.clone(), other));
    }
    let record = match context.state.nodes.get(&node) {
        Some(known) => NodeRecord { facts: facts.clone(), ..known.clone() },
        None if node == FOUNDER => NodeRecord::new(facts.clone(), String::new()),
        None => return Reply::Refused(Refusal::NoSuchNode(node)),
    };
    put(context, node, record);
    Reply::Done
}

pub(super) fn stand(
    context: &mut Context<'_>,
    node: NodeId,
    standing: NodeStanding,
    seen: usize,
) -> Reply {
    if standing == NodeStanding::Removed && left(context.state.nodes.values()) != seen {
        return Reply::Refused(Refusal::NodesChanged);
    }
    match context.state.nodes.get(&node).cloned() {
        None => Reply::Refused(Refusal::NoSuchNode(node)),
        Some(known) if known.standing == NodeStanding::Removed => match standing {
            NodeStanding::Removed => Reply::Done,
            _ => Reply::Refused(Refusal::NodeRemoved(node)),
        },
        Some(known) => {
            put(context, node, NodeRecord { standing, ..known });
            if standing == NodeStanding::Removed {
                turns::forget(context, node);
            }
            Reply::Done
        }
    }
}

/// Removes a node and allows it to rejoin in one entry, so that the removal cannot take effect alone.
pub(super) fn replace(context: &mut Context<'_>, node: NodeId, seen: usize) -> Reply {
    match stand(context, node, NodeStanding::Removed, seen) {
        Reply::Done => allow(context, node),
        refused => refused,
    }
}

/// Returns the node with this name, ignoring removed nodes.
fn holder(context: &Context<'_>, name: &str) -> Option<NodeId> {
    let mut nodes = context.state.nodes.iter();
    let held = nodes.find(|(_, node)| {
        node.standing != NodeStanding::Removed && node.facts.name.eq_ignore_ascii_case(name)
    });
    held.map(|(id, _)| *id)
}

fn put(context: &mut Context<'_>, id: NodeId, record: NodeRecord) {
    context.put(context.keys.number(Kind::Node, id.0), &record);
    context.state.nodes.insert(id, record);
}
