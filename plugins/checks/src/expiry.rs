//! The expiry of a certificate as a fault of its own, so that acknowledging it does not cover an outage.

use client::{ProbeError, tls::Expiry};
use kit::ProbeResult;
use model::{Metrics, Millis, Outcome, Severity, observation::Fault, outcome::sanitize};

/// Like [`kit::conclude`], for a check whose only failure without an error is that of [`Expiry::verdict`].
pub(crate) fn conclude(
    result: Result<Outcome, ProbeError>,
    metrics: Metrics,
    expiry: Option<&Expiry>,
    min_days: Option<u32>,
) -> ProbeResult {
    let has_error = result.is_err();
    // A certificate that has expired is usually the error itself.
    let expiry = expiry.filter(|expiry| !has_error || expiry.days_left() >= 0.0);
    let expiring = expiry.zip(min_days).and_then(|(expiry, min_days)| fault(expiry, min_days));
    let mut result = kit::conclude(result, metrics);
    if let Some(expiring) = expiring
        && let ProbeResult::Concluded { outcome: Outcome::Failed { severity, reason }, metrics } =
            &mut result
    {
        let check = Fault::new(Fault::CHECK, reason.as_str());
        let check = match severity {
            Severity::Warning => check.warning(Millis(0)),
            Severity::Critical => check.critical(Millis(0)),
        };
        metrics.facts_mut().faults.extend(has_error.then_some(check).into_iter().chain([expiring]));
    }
    result
}

fn fault(expiry: &Expiry, min_days: u32) -> Option<Fault> {
    let Outcome::Failed { reason, .. } = expiry.verdict(min_days) else { return None };
    let fault = Fault::new("certificate_expiry", sanitize(&reason)).warning(Millis(0));
    Some(fault.measuring(expiry.days_left().floor(), Some(min_days.into())))
}
