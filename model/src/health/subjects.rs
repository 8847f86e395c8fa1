//! The subjects of metrics, such as the mount point of the fullest disk, which the reason of a threshold names.
//!
//! A check appends `METRIC concerns SUBJECT` to its message, so subjects need no field in the log or in a protocol.

use super::Health;
use crate::{Policy, outcome::MAX_REASON};

/// First rules under which a subject moves from the check's message to the reason of its threshold.
const SUBJECT_RULES: u32 = 7;
const SEPARATOR: &str = "; ";
const INFIX: &str = " concerns ";
/// Maximum length of a subject, in characters.
const MAX_SUBJECT_CHARS: usize = 80;

/// Appends the subject of a metric to a check's message, unless the message would become too long.
pub fn append_subject(message: &mut String, metric: &str, subject: &str) {
    let mut short: String = subject.replace(';', ",").chars().take(MAX_SUBJECT_CHARS).collect();
    if short.len() < subject.len() {
        short.push('…');
    }
    let separator = if message.is_empty() { "" } else { SEPARATOR };
    let part = format!("{separator}{metric}{INFIX}{short}");
    if message.len() + part.len() <= MAX_REASON {
        message.push_str(&part);
    }
}

impl Health {
    /// Returns the subject that the last result gave to a metric.
    pub(super) fn subject(&self, policy: &Policy, metric: &str) -> Option<&str> {
        let parts = self.streak.reason().split(SEPARATOR);
        let mut subjects = parts.filter_map(|part| self.parse_subject(policy, part));
        subjects.find_map(|(name, subject)| (name == metric).then_some(subject))
    }

    /// Returns the message of the last result without its subjects.
    pub(super) fn message(&self, policy: &Policy) -> String {
        // Only a metric with a threshold has a subject.
        if policy.thresholds.is_empty() {
            return self.streak.reason().to_owned();
        }
        let parts = self.streak.reason().split(SEPARATOR);
        let parts = parts.filter(|part| self.parse_subject(policy, part).is_none());
        parts.collect::<Vec<_>>().join(SEPARATOR)
    }

    fn parse_subject<'a>(&self, policy: &Policy, part: &'a str) -> Option<(&'a str, &'a str)> {
        let (metric, subject) = part.split_once(INFIX)?;
        let is_metric = !metric.contains(' ') && policy.threshold_for(metric).is_some();
        (self.rules >= SUBJECT_RULES && is_metric).then_some((metric, subject))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Metrics, Millis, Outcome, ShardTime,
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
    fn the_reason_of_a_threshold_names_its_subject() {
        let mut message = "this concerns nobody".to_owned();
        append_subject(&mut message, "used:_var", "/var; tmp");
        let (passed, failed) =
            (Outcome::Passed { message: message.clone() }, Outcome::warning(&*message));
        let violation = "used:_var 95 above 90 (/var, tmp)";
        assert_eq!(reason(7, &passed, 95.0), violation);
        assert_eq!(reason(7, &failed, 95.0), format!("this concerns nobody; {violation}"));
        assert_eq!(reason(7, &passed, 5.0), "this concerns nobody");
        assert_eq!(reason(6, &passed, 95.0), "used:_var 95 above 90", "older replicas must agree");
        assert_eq!(reason(6, &passed, 5.0), message);
    }

    #[test]
    fn a_subject_is_shortened_or_omitted_but_never_cut_off_by_the_limit() {
        let mut message = String::new();
        (0..5).for_each(|_| append_subject(&mut message, "used", &"x".repeat(500)));
        let part = format!("used concerns {}…", "x".repeat(MAX_SUBJECT_CHARS));
        assert_eq!(message, [&*part; 3].join(SEPARATOR));
    }
}
