//! A node's view of where each agent is connected, and of whose fault it is if one is not.
//!
//! Invariant: a grace period starts only with a fault of a node that affects the agent, never with a change of a
//! shard's leader. So elections cannot postpone the alert for a dead agent.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::Duration,
};

use link::protocol::Status;
use model::{Miss, NodeId, WallTime};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// The time that an agent gets to reconnect after a fault of a node. It covers the agent's idle timeout and backoff.
pub(crate) const RECONNECT_GRACE: Duration = Duration::from_secs(60);
/// A node that is stalled or without a quorum for this long cannot serve agents.
const MAX_OUTAGE: Duration = Duration::from_secs(10);
/// The time that an agent gets to reconnect while handshakes queue up. Anyone can cause that, so it is bounded.
const CONGESTION_GRACE: Duration = Duration::from_secs(120);
/// The effect of congestion outlasts it by an agent's longest backoff and a handshake.
const CONGESTION_COOLDOWN: Duration = Duration::from_secs(15);
/// The time for which a disconnected agent is retained.
const RETENTION: Duration = Duration::from_secs(3_600);

/// A live connection of an agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    /// The name of the node that holds it.
    pub node: String,
    /// The version of the agent's binary.
    pub version: String,
    /// The time at which it was accepted.
    pub since: WallTime,
    /// The agent's last reported state.
    pub status: Status,
    /// True if another machine has recently tried to connect with the same identity.
    pub has_clone: bool,
    /// False for an agent of version 0.3.0.
    #[serde(default)]
    pub can_scrape: bool,
}

/// A node's statement about one of its agents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Presence {
    Connected(Connection),
    Left { last_heard: WallTime, is_node_fault: bool },
}

/// The state of an agent in the whole cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Standing {
    Connected(Connection),
    /// A node is at fault, and the agent still has time to reconnect.
    Reconnecting(Miss),
    /// The time of its last message, if known.
    Silent(Option<WallTime>),
}

struct Entry {
    /// The nodes that claim a connection, in the order in which they did. A dead connection may precede the live one.
    holders: Vec<(NodeId, Connection)>,
    connected_at: Instant,
    left_at: Instant,
    last_heard: Option<WallTime>,
    is_node_fault: bool,
}

pub(crate) struct Directory {
    agents: HashMap<String, Entry>,
    /// The last time at which this node was running and had a quorum.
    working_at: Instant,
    /// The time at which this node started, or recovered from an outage.
    resumed_at: Instant,
    congested_at: Option<Instant>,
    /// The agents that this node has sent to look for a quorum.
    sent_away: HashSet<String>,
}

impl Directory {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            agents: HashMap::new(),
            working_at: now,
            resumed_at: now,
            congested_at: None,
            sent_away: HashSet::new(),
        }
    }

    /// Records that this node is running. Must be called about once a second.
    pub(crate) fn tick(&mut self, has_quorum: bool, now: Instant) {
        if has_quorum {
            if self.is_isolated(now) {
                self.resumed_at = now;
            }
            self.working_at = now;
            self.sent_away.clear();
        }
        self.agents.retain(|_, entry| !entry.holders.is_empty() || now - entry.left_at < RETENTION);
    }

    /// Returns true if an agent comes back to this isolated node after a rejection, and so has found no better one.
    pub(crate) fn has_tried_others(&mut self, agent: &str) -> bool {
        let has_tried = self.sent_away.remove(agent);
        self.sent_away.extend((!has_tried).then(|| agent.to_owned()));
        has_tried
    }

    /// Records that agents connect faster than this node can accept them.
    pub(crate) fn record_congestion(&mut self, now: Instant) {
        self.congested_at = Some(now);
    }

    /// Returns true if this node has been stalled or without a quorum for too long to serve agents.
    pub(crate) fn is_isolated(&self, now: Instant) -> bool {
        now - self.working_at > MAX_OUTAGE
    }

    pub(crate) fn update(&mut self, node: NodeId, agent: &str, presence: Presence, now: Instant) {
        match presence {
            Presence::Connected(connection) => self.connect(node, agent, connection, now),
            Presence::Left { last_heard, is_node_fault } => {
                if let Some(entry) = self.agents.get_mut(agent) {
                    entry.leave(node, Some(last_heard), is_node_fault, now);
                }
            }
        }
    }

    fn connect(&mut self, node: NodeId, agent: &str, connection: Connection, now: Instant) {
        let entry = self.agents.entry(agent.to_owned()).or_insert_with(|| Entry {
            holders: Vec::new(),
            connected_at: now,
            left_at: now,
            last_heard: None,
            is_node_fault: false,
        });
        match entry.holders.iter_mut().find(|(holder, _)| *holder == node) {
            Some((_, known)) => *known = connection,
            None => {
                entry.holders.push((node, connection));
                entry.connected_at = now;
            }
        }
    }

    /// Removes the connections of a node that is unreachable or has restarted.
    pub(crate) fn lose_node(&mut self, node: NodeId, now: Instant) {
        for entry in self.agents.values_mut() {
            entry.leave(node, None, true, now);
        }
    }

    /// Returns the nodes that claim a connection of an agent, each with its start. The likeliest is last.
    pub(crate) fn holders(&self, agent: &str) -> impl Iterator<Item = (NodeId, WallTime)> {
        let holders = self.agents.get(agent).into_iter().flat_map(|entry| &entry.holders);
        holders.map(|(node, connection)| (*node, connection.since))
    }

    pub(crate) fn connection(&self, agent: &str) -> Option<&Connection> {
        Some(&self.agents.get(agent)?.holders.last()?.1)
    }

    pub(crate) fn connections(&self) -> BTreeMap<String, Connection> {
        let connected = |(name, entry): (&String, &Entry)| {
            Some((name.clone(), entry.holders.last()?.1.clone()))
        };
        self.agents.iter().filter_map(connected).collect()
    }

    /// Returns true if the last connection of an agent ended through a fault of its node.
    pub(crate) fn has_lost_its_node(&self, agent: &str) -> bool {
        self.agents.get(agent).is_some_and(|entry| entry.is_node_fault)
    }

    pub(crate) fn standing(&self, agent: &str, now: Instant) -> Standing {
        let entry = self.agents.get(agent);
        if let Some((_, connection)) = entry.and_then(|entry| entry.holders.last()) {
            return Standing::Connected(connection.clone());
        }
        let is_back = entry.is_some_and(|entry| entry.connected_at >= self.resumed_at);
        if self.is_isolated(now) || !is_back && now - self.resumed_at < RECONNECT_GRACE {
            return Standing::Reconnecting(Miss::Restart);
        }
        if entry.is_some_and(|entry| entry.is_node_fault && now - entry.left_at < RECONNECT_GRACE) {
            return Standing::Reconnecting(Miss::Takeover);
        }
        let is_congested = self.congested_at.is_some_and(|at| now - at < CONGESTION_COOLDOWN);
        let absent_since = entry.map_or(self.resumed_at, |entry| entry.left_at);
        if is_congested && now - absent_since < CONGESTION_GRACE {
            return Standing::Reconnecting(Miss::Overload);
        }
        Standing::Silent(entry.and_then(|entry| entry.last_heard))
    }
}

impl Entry {
    fn leave(&mut self, node: NodeId, heard: Option<WallTime>, is_node_fault: bool, now: Instant) {
        if let Some(index) = self.holders.iter().position(|(holder, _)| *holder == node) {
            self.holders.remove(index);
            (self.left_at, self.last_heard, self.is_node_fault) = (now, heard, is_node_fault);
        }
    }
}
