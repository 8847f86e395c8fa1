//! Compares the open ports with those that are expected or accepted. It runs on the leader of the resource's shard,
//! which has the stored state wherever the scan ran.
//!
//! Invariant: only the first scan of a target sets its baseline. A port that opens later is a warning from its second
//! sighting until it is accepted or closed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kit::ProbeResult;
use model::{
    Outcome, Resource, WallTime,
    diagnosis::Diagnosis,
    kind::open,
    ports::{Decision, Inventory, Port},
};

use super::{
    declared::PortsCheck,
    findings::{address_of, list},
};
use crate::machine::count;

/// Completes the result of a scan for the stored `resource`. `decisions` returns the stored decisions for an
/// [`Inventory::decisions_prefix`].
pub fn review(
    result: ProbeResult,
    resource: &Resource,
    decisions: impl FnOnce(&str) -> BTreeMap<Port, Decision>,
    now: WallTime,
) -> ProbeResult {
    let (ProbeResult::Diagnosed { outcome, metrics, diagnosis }, Ok(check)) =
        (&result, open::<PortsCheck>(&resource.spec.check))
    else {
        return result;
    };
    let previous = Inventory::of(resource);
    let mut current = Inventory::decode(diagnosis);
    (current.scope, current.expected) = (Inventory::scope_of(resource), check.expected());
    current.baseline = match &previous {
        Some(previous) => previous.baseline.clone(),
        None if check.expect.is_none() => current.open.keys().copied().collect(),
        None => BTreeSet::new(),
    };
    let before = previous.map(|previous| previous.open).unwrap_or_default();
    for (port, listener) in &mut current.open {
        listener.since = before.get(port).map_or(now, |before| before.since);
    }
    let accepted = current.accepted(&decisions(&current.decisions_prefix(resource.id())));
    let is_allowed = |port: &Port| accepted.contains(port) || current.expected.contains(port);
    let unexpected: Vec<Port> =
        current.open.keys().copied().filter(|port| !is_allowed(port)).collect();
    let is_confirmed = unexpected.iter().any(|port| before.contains_key(port));
    let (found, id) = (describe(&current, diagnosis, &unexpected), resource.id());
    let outcome = match outcome.clone() {
        outcome if unexpected.is_empty() => outcome,
        Outcome::Failed { severity, reason } => {
            Outcome::Failed { severity, reason: format!("{reason}; {found}") }
        }
        Outcome::Passed { .. } if is_confirmed || tolerates_a_failure(resource) => {
            Outcome::warning(format!("{found}; if intended, run `bellwether port accept {id}`"))
        }
        Outcome::Passed { .. } => Outcome::Passed { message: format!("{found}, seen once") },
    };
    ProbeResult::Diagnosed {
        outcome: outcome.sanitized(),
        metrics: metrics.clone().with("unexpected_ports", count(unexpected.len())),
        diagnosis: Arc::new(current.encode()),
    }
}

/// Returns true if one failure cannot change the status. A first sighting then counts towards `failures`, so that the
/// warning does not take a third scan.
fn tolerates_a_failure(resource: &Resource) -> bool {
    let last = resource.state.health.last_result();
    resource.spec.policy.failures > 1 && last.is_none_or(|last| last.starts_with("ok"))
}

fn describe(inventory: &Inventory, scan: &Diagnosis, unexpected: &[Port]) -> String {
    let named = unexpected.iter().map(|port| {
        match (inventory.open[port].process.as_str(), address_of(*port, scan)) {
            (_, Some(address)) => format!("{port} on {address}"),
            ("", None) => port.to_string(),
            (process, None) => format!("{port} ({process})"),
        }
    });
    format!("unexpected open port{} {}", if unexpected.len() == 1 { "" } else { "s" }, list(named))
}
