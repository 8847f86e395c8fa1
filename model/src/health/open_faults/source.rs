//! The faults that a source observes. `observed.rs` runs their timers, so each is open as soon as it has a severity.

use super::{Fate, Origin, Update};
use crate::{HealthStatus, fault::Ending, observation::Fault};

impl Update<'_> {
    pub(super) fn source(&mut self) {
        let health = self.health;
        let Some(observed) = health.seen.as_deref() else {
            return self.settle(Origin::Source, |_| Fate::Ends(Ending::Removed));
        };
        let now = self.now;
        let active = observed.active().into_iter();
        let faults = active.filter_map(|(status, it)| Some(it.opened(status.severity()?, now)));
        let (coarse, exact) = faults.partition(|fault| fault.subject.is_none());
        for (faults, is_coarse) in [(coarse, true), (exact, false)] {
            for entry in self.found(Origin::Source, faults, is_coarse) {
                entry.fault.is_measured &= !health.mute;
                entry.open(now);
            }
        }
        let is_blind =
            matches!(observed.status(), HealthStatus::Unknown | HealthStatus::Maintenance)
                || health.fault_status(Fault::DOWN).is_some();
        self.settle(Origin::Source, |entry| {
            let reported = observed.find(entry.fault.id());
            match reported.and_then(Fault::ending) {
                Some(how) => Fate::Ends(how),
                None if reported.is_some_and(Fault::is_suspended) => Fate::Unmeasured,
                // It no longer has a status, so it has run out of time.
                None if reported.is_some_and(Fault::is_unmeasured) => Fate::Ends(Ending::NoData),
                None if is_blind => Fate::Unmeasured,
                None => Fate::Ends(Ending::Recovered),
            }
        });
    }
}
