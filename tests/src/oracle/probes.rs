//! Compares the node's probe counts with the probes that its targets received (SEMANTICS 7).
//!
//! `results ≤ probes received ≤ ok + failed + missed after sending + repeats + in flight at kills`. A probe in flight
//! at a kill is either lost or repeated; both cases are bounded by the probes that the target received shortly before a
//! kill.

use std::time::{Duration, Instant};

use crate::{oracle::Ledger, targets::Probe};

/// Reasons for which a slot can be missed even though its probe was sent.
const MISSED_AFTER_SENDING: [&str; 3] = ["changed", "crashed", "takeover"];

/// How long after a kill a target may still read a request from its socket buffer.
const SOCKET_DELAY: Duration = Duration::from_millis(200);

/// The timing needed to bound the probe counts.
#[derive(Debug, Clone)]
pub struct Bounds {
    /// The times of the kills.
    pub kills: Vec<Instant>,
    /// Results older than this at a kill were already durable. Equals the check interval, within which a slot must end.
    pub in_flight: Duration,
    /// The slots of all probes received up to this time had ended when the ledger was read.
    pub settled: Instant,
}

/// Returns the violations in one resource's counts. `probes` is the target's log, read *after* the ledger.
#[must_use]
pub fn within_bounds(id: &str, ledger: &Ledger, probes: &[Probe], bounds: &Bounds) -> Vec<String> {
    let mut violations = Vec::new();
    let received = count(probes, |_| true);
    let (up, down) = (count(probes, |p| p.up), count(probes, |p| !p.up));
    for (what, counted, seen) in [
        ("results", ledger.ok + ledger.failed, received),
        ("passed results", ledger.ok, up),
        ("failed results", ledger.failed, down),
    ] {
        if counted > seen {
            violations.push(format!("{id}: {counted} {what}, but the target served {seen}"));
        }
    }
    let settled = count(probes, |p| p.at <= bounds.settled);
    let at_kills = count(probes, |p| bounds.was_in_flight(p.at));
    let sent: u64 = MISSED_AFTER_SENDING.iter().map(|reason| ledger.missed_for(reason)).sum();
    let accounted = ledger.ok + ledger.failed + sent + at_kills;
    if settled > accounted {
        violations.push(format!(
            "{id}: the target received {settled} probes, the ledger accounts for {accounted} ({ledger:?}, {at_kills} \
             in flight at kills)"
        ));
    }
    violations
}

impl Bounds {
    fn was_in_flight(&self, at: Instant) -> bool {
        let near = |kill: &Instant| at <= *kill + SOCKET_DELAY && at + self.in_flight >= *kill;
        self.kills.iter().any(near)
    }
}

fn count(probes: &[Probe], wanted: impl Fn(&Probe) -> bool) -> u64 {
    probes.iter().filter(|probe| wanted(probe)).count() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ledger(ok: u64, failed: u64) -> Ledger {
        Ledger { ok, failed, ..Ledger::default() }
    }

    #[test]
    fn semantics_7_counts_that_disagree_with_the_target_are_detected() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let probes =
            [(0, true), (1_000, false), (2_000, true)].map(|(ms, up)| Probe { at: at(ms), up });
        let bounds =
            Bounds { kills: vec![], in_flight: Duration::from_millis(500), settled: at(5_000) };
        assert!(within_bounds("a", &ledger(2, 1), &probes, &bounds).is_empty());
        assert_eq!(within_bounds("a", &ledger(3, 1), &probes, &bounds).len(), 2, "invented");
        assert_eq!(within_bounds("a", &ledger(1, 1), &probes, &bounds).len(), 1, "lost");
        let killed = Bounds { kills: vec![at(2_100)], ..bounds };
        assert!(within_bounds("a", &ledger(1, 1), &probes, &killed).is_empty(), "in flight");
    }
}
