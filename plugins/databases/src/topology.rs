//! Matches replicas with the monitored servers that they replicate from, and finds two primaries of the same data.
//!
//! Invariant: only a server that is unreachable explains a replica's problem. An unreachable server has no findings of
//! its own, so causes form no cycle, and a replica's own outage always pages.

use std::sync::Arc;

use model::{
    HealthStatus, Resource, ResourceId,
    diagnosis::{Diagnosis, Member},
    kind::Key,
    legacy_text,
    observation::Fault,
};

use crate::rules::{Finding, LIMITS, Rule, Unit};

/// A promoted replica and its former primary both accept writes.
pub(crate) const TWO_PRIMARIES: Rule =
    Rule { name: "two_primaries", unit: Unit::Duration, defaults: ["0s", "1m"] };
pub(crate) const TWO_PRIMARIES_KEY: Key = Key::new(
    TWO_PRIMARIES.name,
    LIMITS,
    "Time for which another monitored server has accepted writes to the same data. WARNING: 0s. CRITICAL: 1m, if one was promoted from the other.",
);

/// The name of a rule that every kind has.
const DISCONNECTED: &str = "replica_disconnected";
/// Limits the names of a server, which come from the server and are replicated.
const MAX_NAMES: usize = 8;
const MAX_NAME_BYTES: usize = 300;

/// A server's own account of its role.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Replication {
    /// See [`Member::system`].
    pub(crate) system: String,
    /// The ids and `host:port` addresses by which replicas may refer to it. The first identifies the running server,
    /// whichever address reaches it. The declared address is added.
    pub(crate) names: Vec<String>,
    pub(crate) is_replica: bool,
    pub(crate) is_writable: bool,
    /// The id and the address of the server that it replicates from, most reliable first; empty if unknown.
    pub(crate) upstream_names: Vec<String>,
    /// Whether it receives changes from that server; false for a primary.
    pub(crate) is_connected: bool,
}

/// Another monitored server of the same kind.
pub(crate) struct Peer<'a> {
    pub(crate) row: &'a Resource,
    diagnosis: &'a Diagnosis,
    member: &'a Member,
}

impl Peer<'_> {
    /// Returns true if its last check got no data from it.
    pub(crate) fn is_down(&self) -> bool {
        !self.diagnosis.is_reachable
    }

    fn is_live_primary(&self) -> bool {
        let is_current =
            !self.is_down() && self.row.state.health.beneath() != HealthStatus::Unknown;
        is_current && self.member.is_writable && !self.member.is_replica
    }
}

/// The other monitored servers of a check's kind.
pub(crate) struct Topology<'a> {
    id: &'a ResourceId,
    peers: Vec<Peer<'a>>,
}

impl<'a> Topology<'a> {
    pub(crate) fn new(id: &'a ResourceId, kind: &str, rows: &'a [Arc<Resource>]) -> Self {
        let others = rows.iter().filter(|row| row.id() != id && row.spec.check.kind() == kind);
        let peers = others.filter_map(|row| {
            let diagnosis = row.state.diagnosis.as_deref()?;
            Some(Peer { row, diagnosis, member: diagnosis.member.as_ref()? })
        });
        Self { id, peers: peers.collect() }
    }

    pub(crate) fn peer(&self, id: &ResourceId) -> Option<&Peer<'a>> {
        self.peers.iter().find(|peer| peer.row.id() == id)
    }

    /// Counts the server's monitored replicas whose own check shows that they are down or disconnected.
    pub(crate) fn reported_replicas(&self) -> usize {
        let is_reported = |peer: &&Peer<'_>| {
            let mut conditions = peer.diagnosis.conditions.iter();
            peer.is_down()
                || conditions.any(|(name, _)| name == DISCONNECTED)
                || failing_rules(peer.row).iter().any(|rule| rule == DISCONNECTED)
        };
        let replicas =
            self.peers.iter().filter(|peer| peer.member.upstream.as_ref() == Some(self.id));
        replicas.filter(is_reported).count()
    }

    /// Returns the server's place, given its previous one.
    pub(crate) fn place(&self, own: &Replication, address: &str, last: Option<&Member>) -> Member {
        let names =
            own.names.iter().map(String::as_str).filter(|name| name.len() <= MAX_NAME_BYTES);
        let names = names.take(MAX_NAMES).chain([address]).map(str::to_ascii_lowercase).collect();
        let last = last.filter(|last| last.system == own.system || own.system.is_empty());
        let last_upstream = last.and_then(|last| last.upstream.as_ref());
        let former = last_upstream.or(last.and_then(|last| last.former_upstream.as_ref()));
        // Once the former primary has become a replica, the failover is complete.
        let former = former.filter(|id| self.peer(id).is_some_and(|peer| !peer.member.is_replica));
        let upstream = self.upstream(own, last_upstream).filter(|_| own.is_replica);
        // Failover tools detach a replica before they promote it, by clearing or spoiling its upstream's address.
        let has_upstream = upstream.is_some() || own.is_connected;
        Member {
            system: own.system.chars().take(MAX_NAME_BYTES).collect(),
            names,
            is_replica: own.is_replica,
            is_writable: own.is_writable,
            upstream,
            former_upstream: former.filter(|_| !has_upstream).cloned(),
        }
    }

    fn upstream(&self, own: &Replication, last: Option<&ResourceId>) -> Option<ResourceId> {
        let same_system = || self.peers.iter().filter(|peer| peer.member.system == own.system);
        let by_name = own.upstream_names.iter().find_map(|name| {
            let has_name = |peer: &&Peer<'_>| {
                peer.member.names.iter().any(|known| known.eq_ignore_ascii_case(name))
            };
            // After a failover behind a floating address, the dead server still claims that address.
            same_system().filter(has_name).min_by_key(|peer| peer.is_down())
        });
        // A replica may know its upstream by a private address. With a live link, that is the only live primary.
        let by_system = || {
            let mut primaries = same_system().filter(|peer| peer.is_live_primary());
            let only = primaries.next().filter(|_| primaries.next().is_none());
            only.filter(|_| !own.system.is_empty() && !own.upstream_names.is_empty())
        };
        // The edge stays while the link is down.
        let retained =
            || self.peer(last?).filter(|peer| own.upstream_names.is_empty() || peer.is_down());
        by_name.or_else(by_system).or_else(retained).map(|peer| peer.row.id().clone())
    }

    /// Returns a finding if another server accepts writes to the same data. Of the two, only one reports it.
    pub(crate) fn two_primaries(&self, own: &Member) -> Option<Finding> {
        if own.is_replica || !own.is_writable {
            return None;
        }
        let primaries = || self.peers.iter().filter(|peer| peer.is_live_primary());
        // Two checks may reach one server, for example through a floating address.
        let is_other = |peer: &&Peer<'_>| {
            let ids = |member: &Member| member.names.first().cloned();
            ids(peer.member) != ids(own)
        };
        let finding = |value, reason| Finding::new(TWO_PRIMARIES, value, reason);
        let is_former = |peer: &&Peer<'_>| own.former_upstream.as_ref() == Some(peer.row.id());
        if let Some(former) = primaries().filter(is_other).find(is_former) {
            let former = former.row.id();
            let reason = format!(
                "this server was promoted, but its former primary {former} also accepts writes; stop one of them"
            );
            return Some(finding(None, reason));
        }
        // Without a known promotion this may be a restored copy. Its value stays 0, so that it is never CRITICAL by default.
        let is_copy = |peer: &&Peer<'_>| {
            let is_reported_there = peer.member.former_upstream.as_ref() == Some(self.id);
            !own.system.is_empty() && peer.member.system == own.system && !is_reported_there
        };
        let copy =
            primaries().filter(is_other).filter(is_copy).find(|peer| peer.row.id() < self.id)?;
        let reason = format!(
            "{} also accepts writes and has the same system identifier; unless one is a restored copy, stop one of them",
            copy.row.id()
        );
        Some(finding(Some(0.0), reason))
    }
}

/// Returns the codes of a server's open faults, worst first.
pub(crate) fn failing_rules(row: &Resource) -> Vec<String> {
    let mut codes = Vec::new();
    for fault in row.faults() {
        if fault.code == Fault::CHECK {
            codes.extend(legacy_text::reasons::rules_in(&fault.text).map(str::to_owned));
        } else {
            codes.push(fault.code);
        }
    }
    codes
}

/// Formats an address that a server reports, with an IPv6 host in brackets.
pub(crate) fn host_and_port(host: &str, port: &str) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
