//! Compares the open ports with those that are expected or accepted. It runs on the leader of the resource's shard,
//! which has the stored state wherever the scan ran.
//!
//! Invariant: only the first scan of a port adds it to the baseline. A port that opens later is a warning from its
//! second sighting until it is accepted or closed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kit::ProbeResult;
use model::{
    Millis, Outcome, Resource, WallTime,
    diagnosis::Diagnosis,
    kind::open,
    observation::Fault,
    ports::{Decision, Inventory, MAX_PORTS, Port},
};

use super::{
    declared::PortsCheck,
    findings::{address_of, list},
    selection::Selection,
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
    // The scan may have started before the declaration changed.
    let selection = Selection::decode(diagnosis).unwrap_or_else(|| Selection::of(&check));
    let stored = resource.state.diagnosis.as_deref().and_then(Selection::decode);
    if let Some(earlier) = stored.filter(|_| check.expect.is_none()) {
        let has_host = check.host.is_some();
        let new = current.open.keys().filter(|port| !before.contains_key(port));
        let first_seen = new.filter(|port| !earlier.covers(**port, &selection, has_host));
        let capacity = MAX_PORTS.saturating_sub(current.baseline.len());
        current.baseline.extend(first_seen.take(capacity));
    }
    for (port, listener) in &mut current.open {
        listener.since = before.get(port).map_or(now, |before| before.since);
    }
    let accepted = current.accepted(&decisions(&current.decisions_prefix(resource.id())));
    let is_allowed = |port: &Port| accepted.contains(port) || current.expected.contains(port);
    let unexpected: Vec<Port> =
        current.open.keys().copied().filter(|port| !is_allowed(port)).collect();
    let is_confirmed = unexpected.iter().any(|port| before.contains_key(port));
    let (found, id) = (describe(&current, diagnosis, &unexpected), resource.id());
    let has_passed = outcome.is_passed();
    let mut metrics = metrics.clone().with("unexpected_ports", count(unexpected.len()));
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
    // An older agent lists no faults for its own failure, which these would then displace.
    if !outcome.is_passed() && (has_passed || !metrics.facts().faults.is_empty()) {
        let fails_at_first_sighting = has_passed && !is_confirmed;
        let failing =
            unexpected.iter().filter(|port| fails_at_first_sighting || before.contains_key(port));
        metrics.facts_mut().faults.extend(failing.map(|port| {
            let fault = Fault::new("unexpected_port", describe(&current, diagnosis, &[*port]));
            fault.about(port.to_string()).warning(Millis(0))
        }));
    }
    let mut diagnosis = current.encode();
    diagnosis.conditions.push(selection.condition());
    ProbeResult::Diagnosed {
        outcome: outcome.sanitized(),
        metrics: metrics.sanitized(),
        diagnosis: Arc::new(diagnosis),
    }
}

/// Returns true if one failure cannot change the status. A first sighting then counts towards `failures`, so that the
/// warning does not take a third scan.
fn tolerates_a_failure(resource: &Resource) -> bool {
    resource.spec.policy.failures > 1 && resource.state.health.last_failure().is_none()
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
