//! Fails a check when a metric that its user defined, and put a threshold on, is no longer reported.
//!
//! Built-in metrics are exempt: many are absent by design, such as the lag of a replica that has been promoted.

use std::sync::Arc;

use actors::BuildProbe;
use futures_util::future::{BoxFuture, FutureExt};
use kit::{Probe, ProbeResult};
use model::{Kinds, Millis, Outcome, ResourceId, ResourceSpec, Severity, observation::Fault};
use raft::Shards;
use tokio::time::Instant;

/// The code of the fault, whose subject is the metric.
const MISSING_METRIC: &str = "missing_metric";

/// Adds the rule to the probes of the checks that have such a threshold, wherever they run.
pub(crate) fn require_metrics(build: BuildProbe, shards: Shards, kinds: Kinds) -> BuildProbe {
    Arc::new(move |spec, origin| {
        let check = build(spec, origin);
        if custom_metrics(kinds, spec).next().is_none() || check.source().is_some() {
            return check;
        }
        Arc::new(RequiringProbe { shards: shards.clone(), kinds, id: spec.id.clone(), check })
    })
}

/// Iterates over the metrics of a plugin or of a database's `queries` that have a threshold.
fn custom_metrics(kinds: Kinds, spec: &ResourceSpec) -> impl Iterator<Item = &str> {
    let is_plugin = kinds.metrics(&spec.check).is_none();
    let metrics = spec.policy.thresholds.keys().map(String::as_str);
    metrics.filter(move |metric| is_plugin || metric.starts_with("query:"))
}

struct RequiringProbe {
    shards: Shards,
    kinds: Kinds,
    id: ResourceId,
    check: Arc<dyn Probe>,
}

impl Probe for RequiringProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        self.check.run(deadline)
    }

    fn with_peers<'a>(&'a self, local: BoxFuture<'a, ProbeResult>) -> BoxFuture<'a, ProbeResult> {
        async move {
            let result = self.check.with_peers(local).await;
            let Some(row) = self.shards.local_resource(&self.id) else { return result };
            // A metric that was beyond its limit keeps that fault, and must not page again.
            let faults = row.faults();
            let is_expected = |metric: &&str| {
                row.state.health.has_measured(metric)
                    && faults.iter().all(|fault| fault.code != *metric)
            };
            require(result, custom_metrics(self.kinds, &row.spec).filter(is_expected))
        }
        .boxed()
    }
}

fn require<'a>(mut result: ProbeResult, expected: impl Iterator<Item = &'a str>) -> ProbeResult {
    let (ProbeResult::Concluded { outcome, metrics }
    | ProbeResult::Diagnosed { outcome, metrics, .. }) = &mut result
    else {
        return result;
    };
    let missing: Vec<_> = expected.filter(|metric| metrics.get(metric).is_none()).collect();
    if missing.is_empty() {
        return result;
    }
    let note = format!(
        "not measured any more: {}; remove the threshold if that is intended",
        missing.join(", ")
    );
    let reason = match &*outcome {
        Outcome::Passed { .. } => note,
        Outcome::Failed { severity: Severity::Warning, reason } => {
            let faults = &mut metrics.facts_mut().faults;
            if faults.is_empty() {
                faults.push(Fault::new(Fault::CHECK, reason).warning(Millis(0)));
            }
            format!("{reason}; {note}")
        }
        // A target that is down has no metrics.
        Outcome::Failed { .. } => return result,
    };
    *outcome = Outcome::warning(reason).sanitized();
    metrics.facts_mut().faults.extend(missing.into_iter().map(|metric| {
        let reason = format!("{metric} is not measured any more");
        Fault::new(MISSING_METRIC, reason).about(metric).warning(Millis(0))
    }));
    result
}

#[cfg(test)]
mod tests {
    use model::Metrics;

    use super::*;

    #[test]
    fn a_missing_metric_is_a_fault_unless_the_target_is_down() {
        let result = |outcome| kit::conclude(Ok(outcome), Metrics::default().with("workers", 3.0));
        let gone = "not measured any more: queue; remove the threshold if that is intended";
        for (outcome, metric, expected) in [
            (Outcome::passed(), "workers", Outcome::passed()),
            (Outcome::passed(), "queue", Outcome::warning(gone)),
            (Outcome::warning("slow"), "queue", Outcome::warning(format!("slow; {gone}"))),
            (Outcome::critical("down"), "queue", Outcome::critical("down")),
        ] {
            let result = require(result(outcome), [metric].into_iter());
            let (outcome, metrics) = result.measured().unwrap();
            assert_eq!(*outcome, expected);
            let is_fault = metrics.facts().faults.iter().any(|it| it.subject() == Some("queue"));
            let is_warning =
                matches!(expected, Outcome::Failed { severity: Severity::Warning, .. });
            assert_eq!(is_fault, is_warning);
        }
    }
}
