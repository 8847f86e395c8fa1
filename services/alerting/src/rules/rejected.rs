//! Keeps an alert firing while the external store rejects a series that it may be about.
//!
//! Invariant: a rejected series holds no alert about other series, so one bad exporter does not freeze a rule.

use std::collections::BTreeSet;

use alerts::{DesiredAlert, rules::Rule};
use series::Labels;

/// The rejected series that one rule reads.
pub(super) struct RejectedInputs(Vec<Labels>);

impl RejectedInputs {
    pub(super) fn of(rule: &Rule, scope: &alerts::Scope, mut all: Vec<Labels>) -> Option<Self> {
        if all.is_empty() {
            return None;
        }
        let selectors = rule.query.as_ref()?.selectors().into_iter();
        let selectors: Vec<_> = selectors.map(|matchers| scope.restrict(matchers)).collect();
        all.retain(|series| {
            let matches = |matcher: &series::Matcher| matcher.matches(series.get(&matcher.name));
            selectors.iter().any(|matchers| matchers.iter().all(matches))
        });
        (!all.is_empty()).then_some(Self(all))
    }

    /// Adds the firing alerts that would resolve for lack of samples to `wanted`, and returns the reason.
    pub(super) fn hold(
        &self,
        rule: &Rule,
        mut firing: Vec<DesiredAlert>,
        wanted: &mut Vec<DesiredAlert>,
    ) -> Option<String> {
        let continuing: BTreeSet<_> = wanted.iter().map(|alert| &alert.labels).collect();
        firing.retain(|alert| !continuing.contains(&alert.labels));
        let mut cause = None;
        for alert in firing {
            let agrees = |(name, value): (&str, &str)| {
                rule.labels.contains_key(name)
                    || alert.labels.get(name).is_none_or(|own| own == value)
            };
            if let Some(series) = self.0.iter().find(|series| series.iter().all(agrees)) {
                cause = Some(series);
                wanted.push(alert);
            }
        }
        cause.map(|series| format!("an alert cannot resolve, because the store rejects {series}"))
    }
}
