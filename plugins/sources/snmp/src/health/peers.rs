//! BGP peers (RFC 4273) and OSPF neighbours (RFC 4750).
//!
//! Invariant: a neighbour that was up and has vanished from its table is a fault. A router deletes an OSPF neighbour
//! as soon as it is down, so its state alone would never show an outage.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv6Addr,
    time::Duration,
};

use model::{HealthStatus, Millis, observation::Fault};
use tokio::time::Instant;

use super::{
    findings::Findings,
    table::{Row, Table, dotted},
};
use crate::profile::{Oid, PeerColumns};

const HOLD: Millis = Millis::from_secs(2 * 60);
/// The time after which a neighbour that has vanished counts as removed on purpose.
const RETENTION: Duration = Duration::from_secs(24 * 3_600);
/// Maximum number of neighbours that are remembered per protocol.
const MAX_REMEMBERED: usize = 4_000;

struct Protocol {
    /// The prefix of its faults' names.
    name: &'static str,
    noun: &'static str,
    entry: &'static [u32],
    /// The polled columns and their series: the state, and the administrative status if there is one.
    columns: &'static [(u32, &'static str)],
    /// Splits an index into the neighbour's address and the other arcs.
    split: fn(&[u32]) -> (String, &[u32]),
    /// The labels of the address, and of the other arcs.
    labels: [&'static str; 2],
    /// The names of the states, from 1.
    states: &'static [&'static str],
    up: &'static [u64],
    status: HealthStatus,
    /// The metrics for all neighbours, and for those that are up.
    metrics: [&'static str; 2],
}

const BGP: Protocol = Protocol {
    name: "bgp:",
    noun: "BGP peer",
    entry: &[1, 3, 6, 1, 2, 1, 15, 3, 1],
    columns: &[(2, "bgpPeerState"), (3, "bgpPeerAdminStatus")],
    split: trailing_address,
    labels: ["bgpPeerRemoteAddr", "index"],
    states: &["Idle", "Connect", "Active", "OpenSent", "OpenConfirm"],
    up: &[6],
    status: HealthStatus::Critical,
    metrics: ["bgp_peers_total", "bgp_peers_up"],
};
/// The value of `bgpPeerAdminStatus` for a peer that is shut down.
const STOPPED: u64 = 1;

const OSPF: Protocol = Protocol {
    name: "ospf:",
    noun: "OSPF neighbour",
    entry: &[1, 3, 6, 1, 2, 1, 14, 10, 1],
    columns: &[(6, "ospfNbrState")],
    split: leading_address,
    labels: ["ospfNbrIpAddr", "ospfNbrAddressLessIndex"],
    states: &["Down", "Attempt", "Init", "2-Way", "ExStart", "Exchange", "Loading"],
    // On a shared segment, two routers that are not designated stay in 2-Way.
    up: &[4, 8],
    status: HealthStatus::Warning,
    metrics: ["ospf_neighbors_total", "ospf_neighbors_up"],
};

pub(super) struct Peers([Neighbors; 2]);

struct Neighbors {
    protocol: &'static Protocol,
    standard: Table,
    /// The vendor's table, which replaces the standard one if the device has it.
    vendor: Table,
    /// The neighbours that were up and have not been shut down, with the time at which each was last listed.
    expected: BTreeMap<String, Instant>,
}

impl Peers {
    pub(super) fn new() -> Self {
        Self([&BGP, &OSPF].map(|protocol| {
            let columns = protocol.columns.iter().map(|(arc, _)| Oid::column(protocol.entry, *arc));
            let standard = Table::new(columns, []).volatile();
            Neighbors { protocol, standard, vendor: Table::default(), expected: BTreeMap::new() }
        }))
    }

    pub(super) fn set_vendor(&mut self, bgp: Option<&PeerColumns>) {
        let columns = bgp.into_iter().flat_map(|bgp| [&bgp.state, &bgp.admin_status]);
        self.0[0].vendor = Table::new(columns.cloned(), []).volatile();
    }

    pub(super) fn tables(&mut self) -> impl Iterator<Item = &mut Table> {
        self.0.iter_mut().flat_map(|Neighbors { standard, vendor, .. }| {
            (!vendor.is_present()).then_some(standard).into_iter().chain([vendor])
        })
    }

    pub(super) fn is_own(&self, fault_name: &str) -> bool {
        self.0.iter().any(|neighbors| fault_name.starts_with(neighbors.protocol.name))
    }

    pub(super) fn inherit(&mut self, fault_name: &str, now: Instant) {
        for neighbors in &mut self.0 {
            if let Some(key) = fault_name.strip_prefix(neighbors.protocol.name) {
                neighbors.expected.entry(key.to_owned()).or_insert(now);
            }
        }
    }

    /// Makes the next poll look for inherited neighbours, although their table has been empty so far.
    pub(super) fn prepare(&mut self) {
        for neighbors in &mut self.0 {
            if !neighbors.expected.is_empty() && !neighbors.table().is_present() {
                neighbors.standard.expire();
                neighbors.vendor.expire();
            }
        }
    }

    pub(super) fn evaluate(&mut self, findings: &mut Findings, now: Instant) {
        for neighbors in &mut self.0 {
            neighbors.remember(now);
            neighbors.evaluate(findings);
        }
    }
}

impl Neighbors {
    fn table(&self) -> &Table {
        if self.vendor.is_present() { &self.vendor } else { &self.standard }
    }

    fn remember(&mut self, now: Instant) {
        let mut expected = std::mem::take(&mut self.expected);
        for row in self.table().rows() {
            let key = self.protocol.key(row);
            let is_new = self.protocol.is_up(row) && expected.len() < MAX_REMEMBERED;
            if is_stopped(row) {
                expected.remove(&key);
            } else if is_new || expected.contains_key(&key) {
                expected.insert(key, now);
            }
        }
        expected.retain(|_, listed_at| now.duration_since(*listed_at) < RETENTION);
        self.expected = expected;
    }

    fn evaluate(&self, findings: &mut Findings) {
        let (protocol, table) = (self.protocol, self.table());
        table.rows().for_each(|row| protocol.evaluate(row, findings));
        let listed: BTreeSet<_> = table.rows().map(|row| protocol.key(row)).collect();
        let mut total = table.rows().filter(|row| !is_stopped(*row)).count();
        for key in self.expected.keys().filter(|key| !listed.contains(*key)) {
            // A BGP peer stays listed while it is down, unless it is dynamic or was removed.
            protocol.fault(key, "has disappeared", HealthStatus::Warning, findings);
            total += 1;
        }
        if total > 0 && table.is_current() {
            let up = table.rows().filter(|row| protocol.is_up(*row) && !is_stopped(*row));
            findings.metrics.set(protocol.metrics[0], total as f64);
            findings.metrics.set(protocol.metrics[1], up.count() as f64);
        }
    }
}

impl Protocol {
    fn is_up(&self, row: Row<'_>) -> bool {
        row.code(0).is_some_and(|state| self.up.contains(&state))
    }

    /// Identifies a neighbour in any table: by its address, and by its interface if that is unnumbered.
    fn key(&self, row: Row<'_>) -> String {
        match (self.split)(row.index) {
            (address, [interface @ (1..)]) => format!("{address}%{interface}"),
            (address, _) => address,
        }
    }

    fn evaluate(&self, row: Row<'_>, findings: &mut Findings) {
        let (address, rest) = (self.split)(row.index);
        let labels = [(self.labels[0], &*address), (self.labels[1], &*dotted(rest))];
        for (position, (_, name)) in self.columns.iter().enumerate() {
            findings.sample(row, name, &labels, row.number(position));
        }
        let state = row.code(0).and_then(|state| self.states.get(state.checked_sub(1)? as usize));
        // Some agents list every IPv6 peer as 0.0.0.0.
        let is_placed = address != "0.0.0.0";
        if let Some(state) = state.filter(|_| is_placed && !self.is_up(row) && !is_stopped(row)) {
            self.fault(&self.key(row), &format!("is in state {state}"), self.status, findings);
        }
    }

    fn fault(&self, key: &str, what: &str, status: HealthStatus, findings: &mut Findings) {
        let reason = format!("{} {key} {what}", self.noun);
        let fault = Fault::new(&format!("{}{key}", self.name), reason);
        findings.faults.push(fault.about(key).then(HOLD, status));
    }
}

fn is_stopped(row: Row<'_>) -> bool {
    row.code(1) == Some(STOPPED)
}

fn leading_address(index: &[u32]) -> (String, &[u32]) {
    let (address, rest) = index.split_at(index.len().min(4));
    (dotted(address), rest)
}

/// Vendors put an instance, the address type and sometimes the local address before the peer's address.
fn trailing_address(index: &[u32]) -> (String, &[u32]) {
    let ipv6 = |length: usize| {
        let (rest, arcs) = index.split_at(index.len().checked_sub(length)?);
        // A zone follows a link-local address (RFC 4001).
        let arcs = arcs.first_chunk::<16>().filter(|_| length == 16 || rest.ends_with(&[4, 20]))?;
        let rest = if length == 16 { rest } else { index };
        Some((Ipv6Addr::from(arcs.map(|arc| arc as u8)).to_string(), rest))
    };
    ipv6(20).or_else(|| ipv6(16)).unwrap_or_else(|| {
        let (rest, address) = index.split_at(index.len().saturating_sub(4));
        (dotted(address), rest)
    })
}
