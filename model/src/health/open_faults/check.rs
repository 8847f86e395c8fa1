//! The faults of a check. Each needs `failures` results to open and `successes` to end, as the status does.

use super::{Fate, Origin, Update};
use crate::{
    Metrics, Outcome, Severity,
    fault::{Ending, OpenFault},
    health::{Input, streak::Verdict},
    observation::Fault,
};

impl Update<'_> {
    pub(super) fn check(&mut self, input: &Input) {
        match input {
            Input::Observed(outcome, metrics) | Input::Checked(outcome, metrics, _) => {
                self.result(outcome, metrics);
            }
            _ => {
                let fate = if self.health.mute { Fate::Unmeasured } else { Fate::Stays };
                self.settle(Origin::Check, |_| fate);
            }
        }
        if let Verdict::Failing(severity) = self.health.streak.verdict() {
            self.agree_with(severity);
        }
    }

    fn result(&mut self, outcome: &Outcome, metrics: &Metrics) {
        let policy = &self.resource.spec.policy;
        let verdict = self.health.streak.verdict();
        let reported = &metrics.facts().faults;
        let mut faults = Vec::new();
        if let Outcome::Failed { severity, .. } = outcome {
            let measured = reported.iter().filter(|fault| !fault.is_unmeasured());
            faults.extend(measured.filter_map(|it| Some(it.opened(it.severity()?, self.now))));
            if faults.is_empty() && !reported.iter().any(Fault::is_unmeasured) {
                let text = self.health.message(policy);
                faults.push(OpenFault::new(Fault::CHECK, *severity, text, self.now));
            }
        }
        // A target that fails as a whole shows nothing about its parts.
        let is_down = faults.iter().any(|fault| fault.id() == (Fault::CHECK, None));
        let now = self.now;
        for entry in self.found(Origin::Check, faults, metrics.facts.is_none()) {
            if entry.present >= policy.failures && matches!(verdict, Verdict::Failing(_)) {
                entry.open(now);
            }
        }
        self.settle(Origin::Check, |entry| {
            let marker = reported.iter().find(|fault| fault.id() == entry.fault.id());
            let is_unmeasured = is_down || marker.is_some_and(Fault::is_unmeasured);
            entry.present = 0;
            entry.absent = if is_unmeasured { 0 } else { entry.absent.saturating_add(1) };
            let ending = marker.and_then(Fault::ending).unwrap_or(Ending::Recovered);
            match verdict {
                Verdict::Passing if is_unmeasured => Fate::Ends(Ending::NoData),
                _ if is_unmeasured => Fate::Unmeasured,
                Verdict::Passing => Fate::Ends(ending),
                // The last fault ends with the status, which does not count results that are too close together.
                _ if entry.is_open && (outcome.is_passed() || entry.absent < policy.successes) => {
                    Fate::Stays
                }
                _ => Fate::Ends(ending),
            }
        });
    }

    /// Makes the worst open fault as severe as the check's verdict. Different faults in turn add up to a verdict.
    fn agree_with(&mut self, verdict: Severity) {
        let entries = &mut self.faults.entries;
        if !entries.iter().any(|entry| entry.origin == Origin::Check) {
            let text = self.health.message(&self.resource.spec.policy);
            let fault = OpenFault::new(Fault::CHECK, verdict, text, self.now);
            self.found(Origin::Check, vec![fault], true);
        }
        let of_check = self.faults.entries.iter_mut().filter(|entry| entry.origin == Origin::Check);
        let mut entries: Vec<_> = of_check.collect();
        for entry in &mut entries {
            entry.fault.severity = entry.fault.severity.min(verdict);
        }
        let worst = entries.into_iter().rev().max_by_key(|it| (it.fault.severity, it.is_open));
        if let Some(worst) = worst {
            worst.fault.severity = verdict;
            worst.open(self.now);
        }
    }
}
