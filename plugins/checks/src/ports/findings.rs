//! The result of one scan, judged against the ports that must be open.
//!
//! Invariant: a host that does not respond has closed nothing, so its result leaves the stored inventory unchanged.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use client::{Phase, ProbeError, error::unreached};
use kit::{ProbeResult, conclude};
use model::{
    Metrics, Millis, Outcome, WallTime,
    attempt::{Attempt, Cause},
    diagnosis::Diagnosis,
    observation::{Fault, MAX_FAULTS},
    ports::{Inventory, Listener, MAX_PORTS, Port},
};

use super::{declared::PortsCheck, scan::State, selection::Selection};
use crate::machine::count;

/// Maximum number of ports that a reason names.
const MAX_LISTED: usize = 8;
/// The first word of a condition that has the address of an open port. Only the review reads it.
const ADDRESS: &str = "address";

/// The states of the examined ports.
#[derive(Default)]
pub(super) struct Findings {
    pub(super) open: BTreeMap<Port, Listener>,
    /// Ports that are not open, each with the end of a sentence that says why.
    pub(super) closed: BTreeMap<Port, &'static str>,
    /// The scanned addresses; empty for this machine's listeners.
    addresses: String,
    first_address: Option<IpAddr>,
    /// The ports that are open on only some of the addresses, each with the first of those.
    partial: BTreeMap<Port, IpAddr>,
    refused: usize,
    silent: usize,
}

impl Findings {
    /// Merges the scans of a host's addresses. A port is open if it is on any of them.
    pub(super) fn of_scans(scans: &[(IpAddr, Vec<(Port, State)>)]) -> Self {
        let mut merged: BTreeMap<Port, Vec<(State, IpAddr)>> = BTreeMap::new();
        for (address, states) in scans {
            for (port, state) in states {
                merged.entry(*port).or_default().push((*state, *address));
            }
        }
        let addresses = list(scans.iter().map(|(address, _)| address.to_string()));
        let first_address = scans.first().map(|(address, _)| *address);
        let mut findings = Self { addresses, first_address, ..Self::default() };
        for (port, states) in merged {
            findings.add(port, &states);
        }
        findings
    }

    fn add(&mut self, port: Port, states: &[(State, IpAddr)]) {
        let (total, why) = match states.iter().min() {
            Some((State::Open, address)) => {
                self.open.insert(port, Listener::default());
                if states.iter().any(|(state, _)| *state != State::Open) {
                    self.partial.insert(port, *address);
                }
                return;
            }
            Some((State::Refused, _)) => (&mut self.refused, "refuses connections"),
            _ => (&mut self.silent, "does not respond"),
        };
        *total += 1;
        self.closed.insert(port, why);
    }

    /// Returns the result. Its diagnosis has the open ports, for [`super::review`].
    pub(super) fn conclude(self, check: &PortsCheck, mut metrics: Metrics) -> ProbeResult {
        let expected = check.expected();
        if let Some(address) = self.first_address {
            metrics.set("refused_ports", count(self.refused));
            metrics.set("silent_ports", count(self.silent));
            let must_be_closed = check.expect.is_some() && expected.is_empty();
            if self.open.is_empty() && self.refused == 0 && !must_be_closed {
                let reason = format!(
                    "no scanned port of {} responds: the host is down, or a firewall drops all of them",
                    self.addresses
                );
                return conclude(Err(ProbeError::of(self.attempt(address), reason)), metrics);
            }
            if expected.iter().any(|port| !self.open.contains_key(port)) {
                metrics.set_attempt(self.attempt(address));
            }
        }
        let missing = self.missing(&expected);
        metrics.set("open_ports", count(self.open.len()));
        metrics.set("missing_ports", count(missing.len()));
        let outcome = self.outcome(&missing).sanitized();
        for (port, problem) in missing.iter().take(MAX_FAULTS) {
            let fault = Fault::new("missing_port", format!("expected {problem}"));
            metrics.facts_mut().faults.push(fault.about(port.to_string()).critical(Millis(0)));
        }
        if self.open.len() > MAX_PORTS {
            return conclude(Ok(outcome), metrics);
        }
        let mut diagnosis = Inventory { open: self.open, ..Inventory::default() }.encode();
        let note = |(port, address)| (format!("{ADDRESS} {port} {address}"), WallTime(0));
        diagnosis.conditions.extend(self.partial.into_iter().map(note));
        diagnosis.conditions.push(Selection::of(check).condition());
        ProbeResult::Diagnosed { outcome, metrics, diagnosis: Arc::new(diagnosis) }
    }

    /// Returns the attempt behind a port that is not open. A firewall on this node's path can drop or refuse it too.
    fn attempt(&self, address: IpAddr) -> Attempt {
        let cause = if self.silent > 0 { Cause::TimedOut } else { Cause::Refused };
        unreached(Phase::Connecting, cause, address)
    }

    fn missing(&self, expected: &BTreeSet<Port>) -> Vec<(Port, String)> {
        let why = |port: &Port| self.closed.get(port).copied().unwrap_or("has no listener");
        let missing = expected.iter().filter(|port| !self.open.contains_key(port));
        missing.map(|port| (*port, format!("port {port} {}", why(port)))).collect()
    }

    fn outcome(&self, missing: &[(Port, String)]) -> Outcome {
        let on = if self.addresses.is_empty() { "" } else { " on " };
        let place = format!("{on}{}", self.addresses);
        let message = match self.open.len() {
            _ if !missing.is_empty() => {
                let problems = list(missing.iter().map(|(_, problem)| problem.clone()));
                return Outcome::critical(format!("expected {problems}{place}"));
            }
            0 => format!("no port is open{place}"),
            1..=MAX_PORTS => {
                format!("open{place}: {}", list(self.open.keys().map(Port::to_string)))
            }
            open => {
                return Outcome::warning(format!(
                    "{open} ports are open{place}, but at most {MAX_PORTS} can be tracked; list their ranges in `ignore`"
                ));
            }
        };
        Outcome::Passed { message }
    }
}

/// Returns an address on which a port is open, if the host has others on which it is not.
pub(super) fn address_of(port: Port, diagnosis: &Diagnosis) -> Option<&str> {
    let prefix = format!("{ADDRESS} {port} ");
    diagnosis.conditions.iter().find_map(|(condition, _)| condition.strip_prefix(&prefix))
}

/// Joins the first items, and counts the rest.
pub(super) fn list(items: impl IntoIterator<Item = String>) -> String {
    let mut items = items.into_iter();
    let first = items.by_ref().take(MAX_LISTED).collect::<Vec<_>>().join(", ");
    match items.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}
