//! Notices that a server has fewer replicas than it had, or than the user declared.
//!
//! Replicas are counted and not named, because a replacement often has another address.
//!
//! Invariant: the learned number is stored with the diagnosis, so it survives a failover of the monitor.

use model::{
    Millis, WallTime,
    kind::{Key, ValueType},
};

use crate::rules::{Finding, LIMITS, Rule, Unit};

pub(crate) const MISSING: Rule =
    Rule { name: "replica_missing", unit: Unit::Duration, defaults: ["1m", "never"] };
pub(crate) const MISSING_KEY: Key = Key::new(
    MISSING.name,
    LIMITS,
    "Time for which the server has had fewer replicas than expected. WARNING: 1m. CRITICAL: never.",
);
/// The `replicas` key.
pub(crate) const KEY: Key = Key::new(
    "replicas",
    ValueType::Integer(0, 200),
    "The replicas and other cluster members to expect; if absent, the most that the server has had.",
);

/// The start of the stored condition, which ends in the learned number.
const CONDITION_PREFIX: &str = "expected replicas: ";
/// A backup tool can look like a replica, so a new one is expected only after this long.
const LEARNING_TIME: Millis = Millis::from_secs(3_600);

/// The number of replicas that one server should have.
#[derive(Default)]
pub(crate) struct Expectation {
    declared: Option<usize>,
    learned: Option<usize>,
    surplus: Option<Surplus>,
}

/// A period with more replicas than the learned number.
struct Surplus {
    since: WallTime,
    lowest: usize,
}

impl Expectation {
    pub(crate) fn new(declared: Option<usize>) -> Self {
        Self { declared, ..Self::default() }
    }

    pub(crate) fn restore(&mut self, conditions: &[(String, WallTime)]) {
        let stored = conditions.iter().find_map(|(name, _)| name.strip_prefix(CONDITION_PREFIX));
        self.learned = stored.and_then(|count| count.parse().ok());
    }

    /// Returns the condition to store. A declared number deletes the learned one.
    pub(crate) fn condition(&self) -> Option<(String, WallTime)> {
        let learned = self.learned.filter(|_| self.declared.is_none())?;
        Some((format!("{CONDITION_PREFIX}{learned}"), WallTime(0)))
    }

    pub(crate) fn reset(&mut self) {
        *self = Self::new(self.declared);
    }

    /// Returns a finding if replicas are missing, beyond the `reported` ones that have an alert of their own.
    pub(crate) fn observe(
        &mut self,
        connected: usize,
        reported: usize,
        now: WallTime,
    ) -> Option<Finding> {
        let expected = self.declared.unwrap_or_else(|| self.learn(connected, now));
        if connected.saturating_add(reported) >= expected {
            return None;
        }
        let reason = format!(
            "{connected} of {expected} replicas are connected; restore the others, or accept this with `replicas: {connected}` in the check"
        );
        Some(Finding::new(MISSING, None, reason))
    }

    fn learn(&mut self, connected: usize, now: WallTime) -> usize {
        let learned = self.learned.get_or_insert(connected);
        if connected <= *learned {
            self.surplus = None;
            return *learned;
        }
        let surplus = self.surplus.get_or_insert(Surplus { since: now, lowest: connected });
        surplus.lowest = surplus.lowest.min(connected);
        if now.0.abs_diff(surplus.since.0) >= LEARNING_TIME.0 {
            *learned = surplus.lowest;
            self.surplus = None;
        }
        *learned
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_replica_is_expected_only_if_it_stays() {
        for (minutes, is_missed) in [(5, false), (61, true)] {
            let mut expectation = Expectation::default();
            let end = WallTime(minutes * 60_000);
            expectation.observe(1, 0, WallTime(0));
            expectation.observe(2, 0, WallTime(0));
            expectation.observe(2, 0, end);
            assert_eq!(expectation.observe(1, 0, end).is_some(), is_missed);
        }
    }

    #[test]
    fn a_declared_number_replaces_the_stored_one() {
        let mut expectation = Expectation::new(Some(1));
        expectation.restore(&[(format!("{CONDITION_PREFIX}3"), WallTime(0))]);
        assert_eq!(expectation.observe(1, 0, WallTime(0)), None);
        assert_eq!(expectation.condition(), None);
        assert!(expectation.observe(0, 0, WallTime(0)).unwrap().reason.starts_with("0 of 1"));
    }
}
