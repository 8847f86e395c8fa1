//! Evaluates metrics against thresholds, and builds the health reason.

use std::collections::BTreeSet;

use super::{Health, HealthStatus, Verdict, severity_status};
use crate::{
    Metrics, Policy, ShardTime,
    adjustment::split_key,
    fault::MAX_UNMEASURED,
    metrics::{item_name, without_subject},
    outcome::{Severity, sanitize},
    threshold::{Direction, Threshold, ThresholdState},
};

/// First rules that remember a metric with a threshold of its own if it goes missing during a violation.
const MISSING_METRIC_RULES: u32 = 8;
/// Follows the description of a fault whose subject cannot be measured.
pub(super) const UNMEASURED_NOTE: &str = " (not measured any more)";

impl Policy {
    /// Returns the threshold for a metric: its own, or else that of the most specific matching family, such as
    /// `disk_usage_percent:*`.
    #[must_use]
    pub fn threshold_for(&self, metric: &str) -> Option<&Threshold> {
        let family = || {
            let families = self.thresholds.iter().filter_map(|(name, limit)| {
                let prefix = name.strip_suffix('*')?;
                metric.starts_with(prefix).then_some((prefix.len(), limit))
            });
            families.max_by_key(|(length, _)| *length).map(|(_, limit)| limit)
        };
        self.thresholds.get(metric).or_else(family)
    }
}

impl Health {
    /// Returns true if a metric has had a value since it got a threshold.
    #[must_use]
    pub fn has_measured(&self, metric: &str) -> bool {
        self.thresholds.contains_key(metric)
    }

    /// Returns true if the last result passed.
    #[must_use]
    pub fn has_passed(&self) -> bool {
        self.streak.last_outcome() == Some("ok")
    }

    /// Returns true if the last result passed, but too few have passed in a row to end the failure.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        self.has_passed() && matches!(self.streak.verdict(), Verdict::Failing(_))
    }

    /// Returns the severity of the last result, if it failed.
    #[must_use]
    pub fn last_failure(&self) -> Option<Severity> {
        self.streak.last_failure()
    }

    /// Evaluates the metrics against the thresholds. Returns the metrics that had an active level and are no longer
    /// measured.
    pub(super) fn evaluate_thresholds(
        &mut self,
        policy: &Policy,
        now: ShardTime,
        metrics: &Metrics,
    ) -> Vec<String> {
        // The threshold of a single subject goes with that subject.
        if self.is_adjusted() {
            self.forget_removed_thresholds(policy);
        }
        if policy.thresholds.is_empty() {
            return Vec::new();
        }
        self.expire_adaptive_limits(now);
        self.follow_subjects(policy, metrics);
        let named = policy
            .thresholds
            .iter()
            .filter_map(|(name, limit)| Some((name.as_str(), metrics.get(name)?, limit)));
        let families = metrics.iter().filter(|(name, _)| !policy.thresholds.contains_key(*name));
        let families =
            families.filter_map(|(name, value)| Some((name, value, policy.threshold_for(name)?)));
        for (name, value, limit) in named.chain(families) {
            let limit = self.effective(name, limit);
            let state = self.thresholds.entry(name.to_owned()).or_default();
            *state = state.observe(&limit, value, now);
        }
        let gone = self.expire_missing(policy, now, metrics);
        self.update_violations(policy, now, metrics);
        gone
    }

    pub(super) fn forget_removed_thresholds(&mut self, policy: &Policy) {
        self.thresholds.retain(|name, _| policy.threshold_for(name).is_some());
        self.additions.violations.retain(|it| policy.threshold_for(&it.subject.metric).is_some());
    }

    /// Handles missing metrics, which prove neither a violation nor a recovery. Once a metric has been missing for
    /// `stale_after`, its hold time restarts. Its level stays active for [`MAX_UNMEASURED`], or under older rules ends.
    fn expire_missing(
        &mut self,
        policy: &Policy,
        now: ShardTime,
        metrics: &Metrics,
    ) -> Vec<String> {
        let mut gone = Vec::new();
        let forgets = self.rules >= 2;
        let remembers = self.rules >= MISSING_METRIC_RULES;
        let stays_open = self.tracks_faults();
        self.thresholds.retain(|name, state| {
            let is_missing = metrics.get(name).is_none();
            let mut lost =
                is_missing && state.seen.is_some_and(|at| now.since(at) > policy.stale_after);
            if is_missing && stays_open && state.level.is_some() {
                state.warning_since = None;
                if lost {
                    state.mark_stale();
                }
                lost = state.seen.is_some_and(|at| now.since(at) >= MAX_UNMEASURED);
            }
            if !lost {
                return true;
            }
            state.mark_stale();
            if forgets && state.level.is_some() {
                gone.push(name.clone());
            }
            if remembers && policy.thresholds.contains_key(name) {
                *state = ThresholdState::default();
                return true;
            }
            !forgets
        });
        gone
    }

    pub(super) fn explain(
        &self,
        policy: &Policy,
        metrics: &Metrics,
        raw: HealthStatus,
        gone: Vec<String>,
    ) -> String {
        // Rules version 1 listed only the problems that determined the status, so a worse disk hid a second one.
        let is_listed = |severity| self.rules >= 2 || severity_status(Some(severity)) == raw;
        let mut parts: Vec<String> =
            self.seen.iter().flat_map(|seen| seen.reasons(self.adjustments())).collect();
        if matches!(self.streak.verdict(), Verdict::Failing(severity) if is_listed(severity)) {
            parts.push(self.message(policy));
        }
        let mut limits: Vec<_> = self
            .thresholds
            .iter()
            .filter_map(|(name, state)| Some((state.level?, name, policy.threshold_for(name)?)))
            .filter(|(level, ..)| is_listed(*level))
            .collect();
        limits.sort_by_key(|(level, ..)| std::cmp::Reverse(*level));
        if self.tracks_faults() {
            // A disk can have a threshold of its own and be the fullest. The worse level describes it.
            let mut described = BTreeSet::new();
            limits.retain(|(_, name, _)| described.insert(self.item_of(policy, metrics, name)));
        }
        for (level, name, limit) in limits {
            let is_unmeasured = self.tracks_faults() && self.thresholds[name].is_unmeasured();
            let note = if is_unmeasured { UNMEASURED_NOTE } else { "" };
            parts.push(self.violation(policy, (name, metrics), limit, level) + note);
        }
        for lost in self.lost_violations() {
            let (metric, subject) = lost.id();
            let Some(limit) = policy.threshold_for(metric) else { continue };
            let text = self.describe_violation((metric, None), subject, limit, lost.level);
            parts.push(text + UNMEASURED_NOTE);
        }
        if parts.is_empty() {
            parts.push(self.message(policy));
            parts.extend(gone.into_iter().map(|name| format!("{name} is not measured any more")));
        }
        if raw != self.beneath {
            parts.insert(0, self.describe_flapping(raw));
        }
        parts.retain(|part| !part.is_empty());
        sanitize(&parts.join("; "))
    }

    /// Returns the item that a threshold judges at present, such as `disk_usage_percent:_var` for the fullest disk.
    fn item_of(&self, policy: &Policy, metrics: &Metrics, name: &str) -> String {
        let (metric, _) = split_key(name);
        match self.subject(policy, metrics, name) {
            Some(subject) if !metric.contains(':') => item_name(metric, subject),
            Some(_) | None => name.to_owned(),
        }
    }

    /// Describes a metric's violation of one level of its declared threshold.
    pub(super) fn violation(
        &self,
        policy: &Policy,
        (name, metrics): (&str, &Metrics),
        declared: &Threshold,
        level: Severity,
    ) -> String {
        let subject = self.subject(policy, metrics, name);
        self.describe_violation((name, metrics.get(name)), subject, declared, level)
    }

    /// Like [`Self::violation`], for the value of one subject.
    pub(super) fn describe_violation(
        &self,
        (name, value): (&str, Option<f64>),
        subject: Option<&str>,
        declared: &Threshold,
        level: Severity,
    ) -> String {
        let (limit, exhaustion) = (self.adapted(name, declared), self.exhaustion(name, declared));
        let side = match limit.direction {
            Direction::Above => "above",
            Direction::Below => "below",
        };
        let is_adaptive = limit.limit(level) != declared.limit(level);
        let kind = if is_adaptive { " its adaptive limit" } else { "" };
        let held = if limit.hold.0 > 0 { format!(" for {}", limit.hold) } else { String::new() };
        let is_only_forecast = exhaustion.is_some()
            && level == Severity::Warning
            && value.is_none_or(|value| limit.violated(value, None).is_none());
        let bound = limit.limit(level).filter(|_| !is_only_forecast);
        let bound = bound.map(|bound| format!(" {side}{kind} {bound}{held}")).unwrap_or_default();
        let value = value.map_or_else(|| "last seen".to_owned(), |v| format!("{}", round(v)));
        let (name, _) = split_key(name);
        let metric = if self.tracks_faults() { without_subject(name, subject) } else { name };
        let subject = subject.map(|subject| format!(" ({subject})"));
        let forecast = exhaustion.map(|forecast| format!(", {forecast}")).unwrap_or_default();
        let text = format!("{metric} {value}{bound}{}{forecast}", subject.unwrap_or_default());
        self.with_remedy(name, text)
    }
}

fn round(value: f64) -> f64 {
    (value * 10.0).round() / 10.0
}
