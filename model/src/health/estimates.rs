//! The results of the analysis that thresholds with `exhausted_within` or `adaptive` depend on.
//!
//! They are replicated with the health state, so a warning survives a failover, and apply runs no model.
//!
//! Invariant: an estimate can only add a WARNING. The declared limits apply with or without one.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Health;
use crate::{
    Millis, ShardTime, WallTime,
    adjustment::split_key,
    threshold::{Direction, Threshold},
};

/// First rules version whose nodes know `exhausted_within`, `adaptive` and [`Estimates`].
pub const ESTIMATE_RULES: u32 = 7;
/// Lifetime of an adaptive limit. It is valid for one time of day, so an old one would cause false warnings.
pub const ADAPTIVE_TTL: Millis = Millis::from_secs(3_600);

/// The estimates for the metrics of one resource.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Estimates {
    /// The time at which they were computed.
    pub computed_at: WallTime,
    /// The estimates by metric.
    pub metrics: BTreeMap<String, Estimate>,
}

/// The estimate for one metric.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Estimate {
    /// The edge of the metric's usual range at this time.
    pub adaptive_limit: Option<f64>,
    /// The forecast, such as `full in 5 days (80 %: 3 to 9)`, if it falls within `exhausted_within`.
    pub exhaustion: Option<String>,
}

impl Health {
    /// Replaces the estimates. They take effect with the next observation.
    pub fn set_estimates(&mut self, estimates: &Estimates, now: ShardTime) {
        let stored = || Box::new((estimates.clone(), now.plus(ADAPTIVE_TTL)));
        self.estimates = (!estimates.metrics.is_empty()).then(stored);
        self.pad_estimates();
    }

    /// Stores empty estimates for as long as `additions` follows them: the binary form can omit only its last fields.
    pub(super) fn pad_estimates(&mut self) {
        if self.additions.is_empty() {
            self.estimates.take_if(|stored| stored.0.metrics.is_empty());
        } else if self.estimates.is_none() {
            self.estimates = Some(Box::new((Estimates::default(), ShardTime(0))));
        }
    }

    /// Returns the latest estimates.
    #[must_use]
    pub fn estimates(&self) -> Option<&Estimates> {
        let (estimates, _) = self.estimates.as_deref()?;
        (!estimates.metrics.is_empty()).then_some(estimates)
    }

    pub(super) fn expire_adaptive_limits(&mut self, now: ShardTime) {
        if let Some((estimates, expires)) = self.estimates.as_deref_mut()
            && now > *expires
        {
            estimates.metrics.values_mut().for_each(|estimate| estimate.adaptive_limit = None);
        }
    }

    /// Returns the forecast that violates a threshold's `exhausted_within`.
    pub(super) fn exhaustion(&self, metric: &str, threshold: &Threshold) -> Option<&str> {
        threshold.exhausted_within?;
        self.estimates()?.metrics.get(metric)?.exhaustion.as_deref()
    }

    /// Returns a threshold whose `warning` is the adaptive limit, if that is the strictest of its limits.
    pub(super) fn adapted(&self, metric: &str, threshold: &Threshold) -> Threshold {
        let (metric, _) = split_key(metric);
        let estimate = threshold.adaptive.and_then(|_| self.estimates()?.metrics.get(metric));
        let fixed = threshold.warning.or(threshold.critical);
        let is_stricter = |limit: &f64| {
            fixed.is_none_or(|fixed| match threshold.direction {
                Direction::Above => *limit < fixed,
                Direction::Below => *limit > fixed,
            })
        };
        let adaptive = estimate.and_then(|estimate| estimate.adaptive_limit).filter(is_stricter);
        Threshold { warning: adaptive.or(threshold.warning), ..*threshold }
    }

    /// Returns the threshold that values are compared with. While exhaustion is forecast, every value is a warning.
    pub(super) fn effective(&self, metric: &str, threshold: &Threshold) -> Threshold {
        match self.exhaustion(metric, threshold) {
            Some(_) => Threshold { warning: Some(f64::NEG_INFINITY), ..*threshold },
            None => self.adapted(metric, threshold),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        HealthStatus::{self, Critical, Healthy, Warning},
        Metrics, Outcome, Policy,
        health::{Input, RULES},
        schema_evolution,
        threshold::Adaptive,
    };

    const MINUTE: u64 = 60_000;

    struct Subject(Health, Policy);

    impl Subject {
        fn new(threshold: Threshold) -> Self {
            let thresholds = [("m".to_owned(), threshold)].into();
            let stale_after = Millis(600 * MINUTE);
            let policy =
                Policy { failures: 1, successes: 1, stale_after, thresholds, flapping: None };
            Self(Health::with_rules(RULES), policy)
        }

        fn estimate(&mut self, adaptive_limit: Option<f64>, exhaustion: Option<&str>) {
            let estimate = Estimate { adaptive_limit, exhaustion: exhaustion.map(str::to_owned) };
            let metrics = [("m".to_owned(), estimate)].into();
            self.0.set_estimates(&Estimates { metrics, ..Estimates::default() }, ShardTime(0));
        }

        fn observe(&mut self, minute: u64, value: f64) -> (HealthStatus, String) {
            let input = Input::Observed(Outcome::passed(), Metrics::default().with("m", value));
            self.0.observe(&self.1, ShardTime(minute * MINUTE), &input);
            (self.0.status(), self.0.reason())
        }
    }

    fn capacity() -> Threshold {
        let exhausted_within = Some(Millis::from_secs(7 * 86_400));
        let (warning, critical) = (Some(85.0), Some(95.0));
        Threshold { warning, critical, exhausted_within, ..Threshold::default() }
    }

    fn adaptive() -> Threshold {
        let adaptive = Some(Adaptive { floor: 5.0 });
        Threshold { critical: Some(500.0), adaptive, ..Threshold::default() }
    }

    #[test]
    fn forecast_is_a_warning_until_it_is_withdrawn() {
        let mut disk = Subject::new(capacity());
        disk.estimate(None, Some("full in 5 days"));
        assert_eq!(disk.observe(1, 60.0), (Warning, "m 60, full in 5 days".to_owned()));
        assert_eq!(disk.observe(2, 90.0), (Warning, "m 90 above 85, full in 5 days".to_owned()));
        assert_eq!(disk.observe(300, 96.0).0, Critical);
        assert_eq!(disk.observe(301, 60.0).0, Warning, "a forecast does not expire");
        disk.0.set_estimates(&Estimates::default(), ShardTime(0));
        assert_eq!(disk.observe(302, 60.0).0, Healthy);
    }

    #[test]
    fn estimates_have_no_effect_on_a_threshold_that_does_not_ask_for_them() {
        let mut disk = Subject::new(Threshold { exhausted_within: None, ..capacity() });
        disk.estimate(Some(10.0), Some("full now"));
        assert_eq!(disk.observe(1, 60.0).0, Healthy);
    }

    #[test]
    fn adaptive_limit_warns_inside_the_fixed_limit_until_it_expires() {
        let mut latency = Subject::new(adaptive());
        assert_eq!(latency.observe(0, 200.0).0, Healthy);
        latency.estimate(Some(120.0), None);
        let reason = "m 200 above its adaptive limit 120".to_owned();
        assert_eq!(latency.observe(1, 200.0), (Warning, reason));
        assert_eq!(latency.observe(2, 600.0), (Critical, "m 600 above 500".to_owned()));
        assert_eq!(latency.observe(61, 200.0).0, Healthy);
    }

    #[test]
    fn adaptive_limit_never_loosens_a_declared_one() {
        let mut latency = Subject::new(Threshold { warning: Some(300.0), ..adaptive() });
        latency.estimate(Some(900.0), None);
        assert_eq!(latency.observe(1, 310.0), (Warning, "m 310 above 300".to_owned()));
        let below = Threshold { direction: Direction::Below, critical: Some(10.0), ..adaptive() };
        let mut orders = Subject::new(below);
        orders.estimate(Some(40.0), None);
        assert_eq!([50.0, 30.0, 5.0].map(|n| orders.observe(1, n).0), [Healthy, Warning, Critical]);
    }

    #[test]
    fn state_and_policy_survive_storage_and_json_omits_what_is_unused() {
        let mut subject = Subject::new(capacity());
        assert!(serde_json::json!(subject.0).get("estimates").is_none());
        subject.1.thresholds.insert("n".to_owned(), adaptive());
        subject.estimate(Some(1.0), Some("full now"));
        let health = postcard::to_vec(&subject.0).unwrap();
        assert_eq!(postcard::from_bytes::<Health>(&health).unwrap(), subject.0);
        let policy = postcard::to_vec(&subject.1).unwrap();
        assert_eq!(schema_evolution::read::<Policy>(&policy).unwrap(), subject.1);
        let json = serde_json::json!(subject.1);
        assert!(json["thresholds"]["m"].get("adaptive").is_none());
        assert_eq!(serde_json::from_value::<Policy>(json).unwrap(), subject.1);
    }
}
