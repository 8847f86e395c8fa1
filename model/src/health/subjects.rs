//! The subjects of metrics, such as the mount point of the fullest disk, which the reason of a threshold names.

use super::Health;
use crate::{Metrics, Policy, adjustment::split_key, legacy_text};

/// First rules under which a subject moves from the check's message to the reason of its threshold.
const SUBJECT_RULES: u32 = 7;

impl Health {
    /// Returns the worst subject of a metric in the last result that measured it.
    pub(super) fn subject<'a>(
        &'a self,
        policy: &Policy,
        metrics: &'a Metrics,
        metric: &'a str,
    ) -> Option<&'a str> {
        let reported = match &metrics.facts {
            Some(facts) => facts.subjects_of(metric).next().map(|subject| subject.name.as_str()),
            None if self.rules >= SUBJECT_RULES => self.legacy_subject(policy, metric),
            None => None,
        };
        let (_, own) = split_key(metric);
        own.or(reported).or_else(|| self.last_subject(metric))
    }

    /// Returns the subject that an older check has named in its message, unless that one is judged apart.
    pub(super) fn legacy_subject(&self, policy: &Policy, metric: &str) -> Option<&str> {
        let named = legacy_text::subjects::find(self.streak.reason(), policy, metric);
        named.filter(|subject| !self.adjustments().has_part(metric, subject))
    }

    /// Returns the message of the last result without the subjects that an older check appends.
    pub(super) fn message(&self, policy: &Policy) -> String {
        // Only a metric with a threshold has a subject.
        if policy.thresholds.is_empty() && !self.is_adjusted() || self.rules < SUBJECT_RULES {
            return self.streak.reason().to_owned();
        }
        // The check does not know that a threshold is turned off.
        let is_limited = |metric: &str| {
            policy.threshold_for(metric).is_some() || self.adjustments().concerns(metric)
        };
        legacy_text::subjects::remove(self.streak.reason(), is_limited)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Millis, Outcome, ShardTime,
        health::HealthStatus,
        threshold::{Direction, Threshold},
    };

    /// Returns the reason after one result in which `used:_var` has this value, and a threshold of 90.
    fn reason(rules: u32, outcome: &Outcome, used: f64) -> String {
        let limit = Threshold {
            warning: Some(90.0),
            critical: None,
            direction: Direction::Above,
            hysteresis: 0.0,
            hold: Millis(0),
            ..Default::default()
        };
        let policy = Policy {
            failures: 1,
            successes: 1,
            stale_after: Millis(60_000),
            thresholds: [("used:*".to_owned(), limit)].into(),
            flapping: None,
        };
        let (mut health, metrics) =
            (Health::with_rules(rules), Metrics::default().with("used:_var", used));
        health.streak.record(&policy, outcome, true);
        health.evaluate_thresholds(&policy, ShardTime(0), &metrics);
        health.beneath = HealthStatus::Warning;
        health.explain(&policy, &metrics, HealthStatus::Warning, Vec::new())
    }

    #[test]
    fn a_subject_beyond_its_own_threshold_and_that_of_its_metric_is_named_once() {
        let mut message = String::new();
        legacy_text::subjects::append(&mut message, "used", "/srv");
        let limit = |warning| Threshold { warning: Some(warning), ..Default::default() };
        let policy = Policy {
            failures: 1,
            successes: 1,
            stale_after: Millis(60_000),
            thresholds: [("used".to_owned(), limit(60.0)), ("used:*".to_owned(), limit(70.0))]
                .into(),
            flapping: None,
        };
        let metrics =
            Metrics::default().with("used", 80.0).with("used:_srv", 80.0).with("used:_opt", 75.0);
        let mut health = Health::with_rules(crate::fault::FAULT_RULES);
        health.observed(&policy, ShardTime(0), &Outcome::Passed { message }, &metrics, true);
        assert_eq!(health.reason(), "used 80 above 60 (/srv); used:_opt 75 above 70");
    }

    #[test]
    fn a_reason_shows_the_subject_in_place_of_its_encoded_name() {
        let mut message = String::new();
        legacy_text::subjects::append(&mut message, "used:_var", "/var");
        let passed = Outcome::Passed { message };
        assert_eq!(reason(crate::fault::FAULT_RULES, &passed, 95.0), "used 95 above 90 (/var)");
        assert_eq!(reason(8, &passed, 95.0), "used:_var 95 above 90 (/var)");
    }

    #[test]
    fn the_reason_of_a_threshold_names_its_subject() {
        let mut message = "this concerns nobody".to_owned();
        legacy_text::subjects::append(&mut message, "used:_var", "/var; tmp");
        let (passed, failed) =
            (Outcome::Passed { message: message.clone() }, Outcome::warning(&*message));
        let violation = "used:_var 95 above 90 (/var, tmp)";
        assert_eq!(reason(7, &passed, 95.0), violation);
        assert_eq!(reason(7, &failed, 95.0), format!("this concerns nobody; {violation}"));
        assert_eq!(reason(7, &passed, 5.0), "this concerns nobody");
        assert_eq!(reason(6, &passed, 95.0), "used:_var 95 above 90", "older replicas must agree");
        assert_eq!(reason(6, &passed, 5.0), message);
    }
}
