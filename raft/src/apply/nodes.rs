//! Cluster membership in `meta`: joining, describing, draining and removing nodes.
//!
//! Invariant: a removed node can rejoin, under any name, only after an operator has allowed it.

use model::NodeId;

use super::{Context, restart_lock};
use crate::{
    bug,
    command::{
        BOOTSTRAP_NODE, CertIdentity, KeyDigest, NodeDescription, NodeStanding, Rejection, Reply,
    },
    state::{NodeRecord, count_removed, peer_identity::find_banned},
    store::keys::Kind,
};

/// Maximum number of node records, including removed nodes.
const MAX_NODES: usize = 10_000;
/// Number of most recent certificate keys stored per node. Each renewal can add one.
const MAX_KEYS_PER_NODE: usize = 8;

/// Joins a node. A retry gets the same id; a new node must present a certificate that is not banned.
pub(super) fn join(
    context: &mut Context<'_>,
    key: &str,
    facts: &NodeDescription,
    cert_identity: &CertIdentity,
) -> Reply {
    let is_known = context.state.nodes.values().any(|node| node.key == key);
    if !is_known
        && member_named(context, &facts.name).is_none()
        && let Some((id, name)) = find_banned(&context.state.nodes, cert_identity)
    {
        return Reply::Rejected(Rejection::NodeBanned(id, name.to_owned()));
    }
    let reply = admit(context, key, facts);
    if let Reply::Node(id) = reply {
        register_key(context, id, cert_identity.key);
        consume_rejoin_permission(context, cert_identity);
    }
    reply
}

/// Consumes the permission to rejoin, so that it is valid for one node only.
fn consume_rejoin_permission(context: &mut Context<'_>, cert_identity: &CertIdentity) {
    change(
        context,
        |node| node.may_return && node.matches_certificate(cert_identity),
        |node| node.may_return = false,
    );
}

pub(super) fn register_key(context: &mut Context<'_>, node: NodeId, key: KeyDigest) -> Reply {
    let Some(mut known) = context.state.nodes.get(&node).cloned() else {
        return Reply::Rejected(Rejection::NoSuchNode(node));
    };
    if known.standing == NodeStanding::Removed {
        return Reply::Rejected(Rejection::NodeRemoved(node));
    }
    if known.keys.last() != Some(&key) {
        known.keys.retain(|previous| *previous != key);
        known.keys.push(key);
        known.keys.drain(..known.keys.len().saturating_sub(MAX_KEYS_PER_NODE));
        put(context, node, known);
    }
    Reply::Done
}

/// Allows rejoining for all removed records with this node's name, since it may have been removed more than once.
pub(super) fn allow(context: &mut Context<'_>, node: NodeId) -> Reply {
    let Some(known) = context.state.nodes.get(&node) else {
        return Reply::Rejected(Rejection::NoSuchNode(node));
    };
    if known.standing != NodeStanding::Removed {
        return Reply::Rejected(Rejection::NodeNotRemoved(node));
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
pub(super) fn admit(context: &mut Context<'_>, key: &str, facts: &NodeDescription) -> Reply {
    if let Some((id, known)) = context.state.nodes.iter().find(|(_, node)| node.key == key) {
        let (id, known) = (*id, known.clone());
        return repeat_join(context, id, known, facts);
    }
    if let Some(other) = member_named(context, &facts.name) {
        if bug!("bug-reuse-node-id") {
            return Reply::Node(other);
        }
        return Reply::Rejected(Rejection::NodeNameTaken(facts.name.clone(), other));
    }
    if context.state.nodes.len() >= MAX_NODES {
        return Reply::Rejected(Rejection::LimitReached(format!(
            "the limit of {MAX_NODES} nodes, including removed ones, is reached"
        )));
    }
    let last = context.state.nodes.keys().next_back().copied().unwrap_or(BOOTSTRAP_NODE);
    let Some(id) = last.0.checked_add(1).map(NodeId) else {
        return Reply::Rejected(Rejection::LimitReached("no node ids are left".to_owned()));
    };
    let (facts, key) = (facts.clone(), key.to_owned());
    put(context, id, NodeRecord::new(facts, key));
    Reply::Node(id)
}

/// Handles a repeated join request, which may carry a new address.
fn repeat_join(
    context: &mut Context<'_>,
    id: NodeId,
    known: NodeRecord,
    facts: &NodeDescription,
) -> Reply {
    if known.standing == NodeStanding::Removed {
        return Reply::Rejected(Rejection::NodeRemoved(id));
    }
    if !known.facts.name.eq_ignore_ascii_case(&facts.name) {
        return Reply::Rejected(Rejection::JoinKeyReused(id, known.facts.name));
    }
    if known.facts != *facts {
        put(context, id, NodeRecord { facts: facts.clone(), ..known });
    }
    Reply::Node(id)
}

pub(super) fn describe(context: &mut Context<'_>, node: NodeId, facts: &NodeDescription) -> Reply {
    if let Some(other) = member_named(context, &facts.name).filter(|other| *other != node) {
        return Reply::Rejected(Rejection::NodeNameTaken(facts.name.clone(), other));
    }
    let record = match context.state.nodes.get(&node) {
        Some(known) => NodeRecord { facts: facts.clone(), ..known.clone() },
        None if node == BOOTSTRAP_NODE => NodeRecord::new(facts.clone(), String::new()),
        None => return Reply::Rejected(Rejection::NoSuchNode(node)),
    };
    put(context, node, record);
    Reply::Done
}

pub(super) fn set_state(
    context: &mut Context<'_>,
    node: NodeId,
    standing: NodeStanding,
    seen: usize,
) -> Reply {
    if standing == NodeStanding::Removed && count_removed(context.state.nodes.values()) != seen {
        return Reply::Rejected(Rejection::NodesChanged);
    }
    match context.state.nodes.get(&node).cloned() {
        None => Reply::Rejected(Rejection::NoSuchNode(node)),
        Some(known) if known.standing == NodeStanding::Removed => match standing {
            NodeStanding::Removed => Reply::Done,
            _ => Reply::Rejected(Rejection::NodeRemoved(node)),
        },
        Some(known) => {
            put(context, node, NodeRecord { standing, ..known });
            if standing == NodeStanding::Removed {
                restart_lock::release(context, node);
            }
            Reply::Done
        }
    }
}

/// Removes a node and allows it to rejoin in one entry, so that the removal cannot take effect alone.
pub(super) fn replace(context: &mut Context<'_>, node: NodeId, seen: usize) -> Reply {
    match set_state(context, node, NodeStanding::Removed, seen) {
        Reply::Done => allow(context, node),
        rejected => rejected,
    }
}

/// Returns the node with this name, ignoring removed nodes.
fn member_named(context: &Context<'_>, name: &str) -> Option<NodeId> {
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
