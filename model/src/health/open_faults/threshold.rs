//! The faults of thresholds: one for each metric, or for each of its subjects that is beyond a limit.

use super::{Entry, Fate, Origin, Update};
use crate::{
    Severity,
    facts::{MAX_SUBJECTS, SubjectRole},
    fault::{Ending, OpenFault},
    threshold::Threshold,
};

impl Update<'_> {
    pub(super) fn thresholds(&mut self) {
        let health = self.health;
        let resource = self.resource;
        let policy = &resource.spec.policy;
        let metrics = &resource.state.metrics;
        for (metric, state) in &health.thresholds {
            if let Some(level) = state.level
                && let Some(limit) = policy.threshold_for(metric)
                && (!state.is_unmeasured() || !self.previous.iter().any(|it| it.is_of(metric)))
            {
                self.violated(metric, limit, level, !state.is_unmeasured());
            }
        }
        self.settle(Origin::Threshold, |entry| {
            let metric = entry.fault.code.as_str();
            let subjects = metrics.facts().subjects_of(metric);
            let subjects: Vec<_> = subjects.filter(|it| it.role == SubjectRole::Measured).collect();
            // A full list may have had no room for it.
            let is_gone = (1..MAX_SUBJECTS).contains(&subjects.len())
                && subjects.iter().all(|it| Some(&it.name) != entry.fault.subject.as_ref());
            match health.thresholds.get(metric) {
                _ if policy.threshold_for(metric).is_none() => Fate::Ends(Ending::Removed),
                Some(state) if state.is_unmeasured() => Fate::Unmeasured,
                _ if metrics.get(metric).is_none() => Fate::Ends(Ending::NoData),
                _ if is_gone && entry.fault.subject.is_some() => Fate::Ends(Ending::Removed),
                _ => Fate::Ends(Ending::Recovered),
            }
        });
    }

    fn violated(&mut self, metric: &str, declared: &Threshold, level: Severity, is_measured: bool) {
        let resource = self.resource;
        let metrics = &resource.state.metrics;
        let limit = self.health.effective(metric, declared);
        let now = self.now;
        let fault = |subject: Option<&str>, value: Option<f64>, level| {
            let text = self.health.describe_violation((metric, value), subject, declared, level);
            OpenFault {
                subject: subject.map(str::to_owned),
                value,
                limit: self.health.adapted(metric, declared).limit(level),
                is_measured,
                ..OpenFault::new(metric, level, text, now)
            }
        };
        let worst = self.health.subject(&resource.spec.policy, metrics, metric);
        let mut faults = vec![fault(worst, metrics.get(metric), level)];
        let mut subjects = metrics.facts().subjects_of(metric);
        let has_hint = subjects.next().is_some_and(|worst| worst.role == SubjectRole::Hint);
        if has_hint {
            faults[0].subject = None;
        }
        for subject in subjects {
            let is_its = |entry: &&Entry| entry.fault.id() == (metric, Some(subject.name.as_str()));
            let known = self.previous.iter().find(is_its).filter(|entry| entry.is_open);
            let holding = known.map(|entry| entry.fault.severity);
            let (own, value) = match subject.role {
                // A forecast or an adaptive limit is about the metric as a whole.
                SubjectRole::Measured => {
                    (declared.violated(subject.value, holding), Some(subject.value))
                }
                SubjectRole::Counted => (Some(level), metrics.get(metric)),
                SubjectRole::Hint => (None, None),
            };
            faults.extend(own.map(|own| fault(Some(&subject.name), value, own.min(level))));
        }
        // The hint then only sums up the subjects that follow it, for the reason.
        if has_hint && faults.len() > 1 {
            faults.remove(0);
        }
        // An older check names its subject only in text, which may be a hint.
        let is_coarse = metrics.facts.is_none();
        if is_coarse {
            faults[0].subject = None;
        }
        let entries = self.found(Origin::Threshold, faults, is_coarse);
        for entry in entries.iter_mut().filter(|it| now.since(it.fault.since) >= limit.hold) {
            entry.open(now);
        }
        // The metric has been beyond the limit for the hold time, whichever subject took it there.
        if !entries.iter().any(|entry| entry.is_open && entry.fault.severity == level) {
            entries[0].open(now);
        }
    }
}

impl Entry {
    fn is_of(&self, metric: &str) -> bool {
        self.origin == Origin::Threshold && self.fault.code == metric
    }
}
