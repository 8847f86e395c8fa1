//! The faults of thresholds: one for each metric, or for each of its subjects that is beyond a limit.

use super::{Entry, Fate, Origin, Update};
use crate::{
    Metrics, Resource, Severity,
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
        let now = self.now;
        self.settle(Origin::Threshold, |entry| {
            if health.lost_violations().any(|lost| lost.id() == entry.fault.id()) {
                // It holds the status, even if its own hold time was not over.
                entry.open(now);
                return Fate::Unmeasured;
            }
            let metric = entry.fault.code.as_str();
            let subject = entry.fault.subject.as_ref();
            let subjects = metrics.facts().subjects_of(metric);
            let subjects: Vec<_> = subjects.filter(|it| it.role == SubjectRole::Measured).collect();
            let is_unlisted = subject.is_some_and(|own| subjects.iter().all(|it| it.name != *own));
            let is_expected = subject.is_some_and(|own| metrics.facts().unmeasured.contains(own));
            let has_value = metrics.get(metric).is_some() && health.streak.last_outcome().is_some();
            let unlisted_level = resource.unlisted_level(&entry.fault).filter(|_| is_unlisted);
            match health.thresholds.get(metric) {
                _ if policy.threshold_for(metric).is_none() => Fate::Ends(Ending::Removed),
                Some(state) if state.is_unmeasured() => Fate::Unmeasured,
                // The metric was removed with its transient subject.
                None if is_unlisted && entry.fault.is_measured => Fate::Ends(Ending::Removed),
                _ if !has_value || is_unlisted && is_expected => Fate::Ends(Ending::NoData),
                _ if unlisted_level.is_some() => {
                    entry.fault.severity = unlisted_level.unwrap_or(entry.fault.severity);
                    entry.unmeasured_or_expired(now)
                }
                // A full list may have had no room for it. It is then within the limits, like the last subject.
                _ if is_unlisted && (1..MAX_SUBJECTS).contains(&subjects.len()) => {
                    Fate::Ends(Ending::Removed)
                }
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
        // The hint only sums up the subjects that follow it, unless it is the fault of those for which there was no room.
        let has_overflow = has_hint && has_unlisted_parts(metrics, metric);
        if has_hint && faults.len() > 1 && !has_overflow {
            faults.remove(0);
        }
        // An older check names its subject only in text, which may be a hint.
        let is_coarse = metrics.facts.is_none();
        if is_coarse {
            faults[0].subject = None;
        }
        let entries = self.found(Origin::Threshold, faults, is_coarse);
        // One of those that gets a place in the list is no new fault.
        entries[0].is_coarse |= has_overflow;
        for entry in entries.iter_mut().filter(|it| now.since(it.fault.since) >= limit.hold) {
            entry.open(now);
        }
        // The metric has been beyond the limit for the hold time, whichever subject took it there.
        if !entries.iter().any(|entry| entry.is_open && entry.fault.severity == level) {
            entries[0].open(now);
        }
    }
}

impl Resource {
    /// Returns the severity that a fault can still have if its subject was left out of a full list.
    fn unlisted_level(&self, fault: &OpenFault) -> Option<Severity> {
        let metrics = &self.state.metrics;
        let level = self.state.health.thresholds.get(&fault.code)?.level?.min(fault.severity);
        if has_unlisted_parts(metrics, &fault.code) {
            return Some(level);
        }
        let last = metrics.facts().subjects_of(&fault.code).nth(MAX_SUBJECTS - 1);
        let last = last.filter(|last| last.role == SubjectRole::Measured)?;
        let limit = self.spec.policy.threshold_for(&fault.code)?;
        Some(limit.violated(last.value, Some(fault.severity))?.min(level))
    }
}

/// Returns true if a metric counts more parts than it lists.
fn has_unlisted_parts(metrics: &Metrics, metric: &str) -> bool {
    let counted = metrics.facts().subjects_of(metric).filter(|it| it.role == SubjectRole::Counted);
    let listed = counted.map(|it| it.value).reduce(|sum, value| sum + value);
    listed.zip(metrics.get(metric)).is_some_and(|(listed, all)| listed < all)
}

impl Entry {
    pub(super) fn is_of(&self, metric: &str) -> bool {
        self.origin == Origin::Threshold && self.fault.code == metric
    }
}
