//! The faults whose parts have vanished.
//!
//! Invariant: such a fault does not count as recovered. A container's mount was removed; any other part is unmeasured.
//! The faults are stored in the diagnosis, so that this also holds after a reboot or a failover.

use model::{Millis, WallTime, diagnosis::Diagnosis, fault::Ending, observation};

use super::{
    inventory::Kind,
    rules::{Fault, Rule},
    sample::Sample,
};

/// The time for which a removal is reported, so that it is in the results that end the fault.
const REMOVAL_RETENTION: Millis = Millis::from_secs(900);
const CONDITION_PREFIX: &str = "fault: ";
/// The stored time of a fault whose part has not been removed.
const NOT_REMOVED: WallTime = WallTime(0);

/// The faults of earlier checks.
pub(super) struct Vanished(Vec<EarlierFault>);

struct EarlierFault {
    code: String,
    part: String,
    removed_at: Option<WallTime>,
}

impl Vanished {
    pub(super) fn restore(stored: Option<&Diagnosis>) -> Self {
        let conditions = stored.into_iter().flat_map(|stored| &stored.conditions);
        let faults = conditions.filter_map(|(condition, at)| {
            let (code, part) = condition.strip_prefix(CONDITION_PREFIX)?.split_once(' ')?;
            let removed_at = (*at != NOT_REMOVED).then_some(*at);
            Some(EarlierFault { code: code.to_owned(), part: part.to_owned(), removed_at })
        });
        Self(faults.collect())
    }

    /// Iterates over the conditions from which [`Self::restore`] reads the faults.
    pub(super) fn conditions(&self) -> impl Iterator<Item = (String, WallTime)> {
        self.0.iter().map(|EarlierFault { code, part, removed_at }| {
            (format!("{CONDITION_PREFIX}{code} {part}"), removed_at.unwrap_or(NOT_REMOVED))
        })
    }

    /// Returns the records of the earlier faults that are not among `faults`, but have not recovered either. `absent`
    /// names the permanent parts that the sample does not have.
    pub(super) fn update(
        &mut self,
        faults: &[Fault],
        sample: &Sample,
        absent: &[String],
        now: WallTime,
    ) -> Vec<observation::Fault> {
        let has = |code: &str, part: &str| {
            faults.iter().any(|one| one.rule.name() == code && one.part == part)
        };
        let is_unmounted = |code: &str, part: &str| {
            let mounts = sample.parts.get(&Kind::Mount);
            [Rule::ReadOnly.name(), Rule::FailedMount.name()].contains(&code)
                && mounts.is_some_and(|mounts| !mounts.contains_key(part))
        };
        let mut records = Vec::new();
        self.0.retain_mut(|EarlierFault { code, part, removed_at }| {
            // Only its identity counts, because the open fault keeps its own text.
            let fault = observation::Fault::new(code, "").about(part.as_str());
            let record = if has(code, part) {
                return false;
            } else if has(Rule::Missing.name(), part)
                || absent.contains(part)
                || sample.not_monitored.contains_key(part.as_str())
            {
                fault.unmeasured()
            } else if is_unmounted(code, part)
                && now.since(*removed_at.get_or_insert(now)) < REMOVAL_RETENTION
            {
                fault.ended(Ending::Removed)
            } else {
                return false;
            };
            records.push(record);
            true
        });
        let of_parts = faults.iter().filter(|fault| fault.rule != Rule::Missing);
        let found = of_parts.map(|fault| EarlierFault {
            code: fault.rule.name().to_owned(),
            part: fault.part.clone(),
            removed_at: None,
        });
        self.0.splice(..0, found);
        self.0.truncate(observation::MAX_FAULTS);
        records
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::inventory::Lifetime;

    #[test]
    fn only_the_fault_of_a_mount_that_is_still_there_recovers_also_after_a_restart() {
        let mut sample = Sample::default();
        sample.parts.insert(Kind::Mount, [("/repaired".to_owned(), Lifetime::Permanent)].into());
        let mut stored = Diagnosis::default();
        let mut check = |faults: &[Fault], now| {
            let mut vanished = Vanished::restore(Some(&stored));
            let records = vanished.update(faults, &sample, &["/lost disk".to_owned()], now);
            stored.conditions = vanished.conditions().collect();
            records
        };
        let broken = ["/repaired", "/lost disk", "/pod"]
            .map(|point| Rule::ReadOnly.critical(point, String::new()));
        assert_eq!(check(&broken, WallTime(1)), []);

        let record = |point: &str| observation::Fault::new("read_only", "").about(point);
        let expected = [record("/lost disk").unmeasured(), record("/pod").ended(Ending::Removed)];
        assert_eq!(check(&[], WallTime(2)), expected);
        assert_eq!(check(&[], WallTime(3)), expected);
        assert_eq!(check(&[], WallTime(2).plus(REMOVAL_RETENTION)), expected[..1]);
    }
}
