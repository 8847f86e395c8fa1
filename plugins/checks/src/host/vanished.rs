//! The faults whose parts have vanished.
//!
//! Invariant: such a fault does not count as recovered. A container's mount was removed; any other part is unmeasured.

use model::{Millis, WallTime, fault::Ending, observation};

use super::{
    inventory::Kind,
    rules::{Fault, Rule},
    sample::Sample,
};

/// The time for which a removal is reported, so that it is in the results that end the fault.
const REMOVAL_RETENTION: Millis = Millis::from_secs(900);

/// The faults of earlier checks, each with the time at which it was last found.
#[derive(Default)]
pub(super) struct Vanished(Vec<(Fault, WallTime)>);

impl Vanished {
    /// Returns the records of the earlier faults that are not among `faults`, but have not recovered either.
    pub(super) fn update(
        &mut self,
        faults: &[Fault],
        sample: &Sample,
        now: WallTime,
    ) -> Vec<observation::Fault> {
        let has = |rule, part: &str| faults.iter().any(|one| one.rule == rule && one.part == part);
        let is_unmounted = |fault: &Fault| {
            let mounts = sample.parts.get(&Kind::Mount);
            matches!(fault.rule, Rule::ReadOnly | Rule::FailedMount)
                && mounts.is_some_and(|mounts| !mounts.contains_key(&fault.part))
        };
        let mut records = Vec::new();
        self.0.retain(|(fault, found_at)| {
            let record = if has(fault.rule, &fault.part) {
                return false;
            } else if has(Rule::Missing, &fault.part)
                || sample.not_monitored.contains_key(&fault.part)
            {
                fault.reported().unmeasured()
            } else if is_unmounted(fault) && now.since(*found_at) < REMOVAL_RETENTION {
                fault.reported().ended(Ending::Removed)
            } else {
                return false;
            };
            records.push(record);
            true
        });
        let of_parts = faults.iter().filter(|fault| fault.rule != Rule::Missing);
        self.0.splice(..0, of_parts.map(|fault| (fault.clone(), now)));
        self.0.truncate(observation::MAX_FAULTS);
        records
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::inventory::Lifetime;

    #[test]
    fn only_the_fault_of_a_mount_that_is_still_there_recovers() {
        let broken =
            ["/repaired", "/lost", "/pod"].map(|at| Rule::ReadOnly.critical(at, String::new()));
        let mut sample = Sample::default();
        sample.parts.insert(Kind::Mount, [("/repaired".to_owned(), Lifetime::Permanent)].into());
        let mut vanished = Vanished::default();
        assert_eq!(vanished.update(&broken, &sample, WallTime(0)), []);

        let missing = [Rule::Missing.warning("/lost", String::new())];
        let expected =
            [broken[1].reported().unmeasured(), broken[2].reported().ended(Ending::Removed)];
        assert_eq!(vanished.update(&missing, &sample, WallTime(1)), expected);
        let later = WallTime(0).plus(REMOVAL_RETENTION);
        assert_eq!(vanished.update(&missing, &sample, later), expected[..1]);
    }
}
