//! Health check of a cloud source itself: failing listings, API calls and their cost.

use std::sync::{Arc, atomic::Ordering};

use futures_util::future::BoxFuture;
use kit::{Probe, ProbeResult, source::Source};
use model::{Metrics, Miss, Outcome, cost::rounded, kind::Metric};
use tokio::time::Instant;

use crate::{
    Clock, Provider,
    declared::Settings,
    findings::Reporter,
    inventory::Inventory,
    metrics, services,
    source::{Cloud, CloudSource},
};

/// Metrics of a cloud source's own health check.
pub const METRICS: &[Metric] = &[
    Metric::new("resources", "", "Discovered resources."),
    Metric::new("listings_failing", "", "Failing accounts and listings."),
    Metric::new("calls_per_day", "", "API calls per day at the current rate."),
    Metric::new("usd_per_day", "", "Daily cost of these calls at list prices."),
    Metric::new("metrics_period_seconds", "s", "How often metrics are read within the budget."),
    Metric::new("calls_total", "", "API calls since this node took over the source."),
    Metric::new("calls_throttled_total", "", "API calls that were throttled."),
    Metric::new("calls_denied_total", "", "API calls that failed authentication or authorization."),
    Metric::new("calls_failed_total", "", "API calls that failed for other reasons."),
];

/// Creates the probe of a cloud source, which also provides the source itself.
#[must_use]
pub fn probe(
    provider: impl Provider,
    settings: Settings,
    clock: Clock,
    reporter: Option<Reporter>,
) -> Arc<dyn Probe> {
    Arc::new(CloudSource {
        cloud: Cloud::new(Box::new(provider), settings, clock, reporter),
        use_cloud_runtime: true,
    })
}

impl Probe for CloudSource {
    fn run(&self, _deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(std::future::ready(check_source(&self.cloud)))
    }

    fn source(&self) -> Option<Arc<dyn Source>> {
        Some(Arc::new(self.clone()))
    }
}

fn check_source(cloud: &Cloud) -> ProbeResult {
    let inventory = cloud.inventory.read();
    let failing = failing(&inventory);
    let works = inventory.listings.iter().any(|(scope, listing_state)| {
        listing_state.is_available() && listing_state.problem().is_none() && !scope.is_declared()
    });
    if inventory.is_starting() && (failing.is_empty() || !works || cloud.is_dry_run()) {
        let query = inventory.listings.values().filter(|listing_state| listing_state.is_polled);
        let (all, done) = (
            query.clone().count(),
            query.filter(|listing_state| !listing_state.is_starting()).count(),
        );
        return ProbeResult::Missed {
            reason: Miss::Takeover,
            detail: format!("{done} of {all} initial listings are complete"),
        };
    }
    let plan = metrics::plan(cloud, &inventory);
    let any_available = inventory
        .listings
        .iter()
        .any(|(scope, listing_state)| listing_state.is_available() && !scope.is_declared());
    let unmeasured =
        inventory.listings.values().find_map(|listing_state| listing_state.metrics_error.as_ref());
    let warnings = [
        cloud.clock.skew_warning(),
        inventory
            .billing
            .error
            .as_ref()
            .map(|error| format!("cannot read the billing export: {error}")),
        unmeasured.map(|error| format!("metrics are not read: {error}")),
        plan.budget_warning(),
        services::account_warning(cloud, &inventory),
    ];
    let outcome = match (&failing[..], warnings.into_iter().flatten().next()) {
        ([first, ..], _) if !any_available => {
            Outcome::critical(format!("cannot list any resources: {first}"))
        }
        ([only], _) => Outcome::warning(only),
        ([first, ..], _) => {
            Outcome::warning(format!("{} listings are failing; {first}", failing.len()))
        }
        ([], Some(warning)) => Outcome::warning(warning),
        ([], None) => Outcome::Passed { message: plan.summary(&cloud.settings.metrics) },
    };
    let mut metrics = source_metrics(cloud, &inventory, &plan, failing.len());
    if !any_available && !failing.is_empty() {
        metrics.facts_mut().attempt = inventory.failed_attempt();
    }
    ProbeResult::Concluded { outcome: outcome.sanitized(), metrics }
}

/// Returns the errors of the accounts and listings.
pub(crate) fn failing(inventory: &Inventory) -> Vec<String> {
    let accounts =
        inventory.accounts.iter().flatten().filter_map(|(_, how)| how.as_ref()?.as_ref().err());
    let above = inventory.accounts_error.iter().chain(accounts).map(ToString::to_string);
    let listings = inventory
        .listings
        .iter()
        .filter(|(scope, _)| scope.part != crate::Kind::Budget.config_name());
    above.chain(listings.filter_map(|(_, listing_state)| listing_state.problem())).collect()
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn source_metrics(
    cloud: &Cloud,
    inventory: &Inventory,
    plan: &metrics::Plan,
    failing: usize,
) -> Metrics {
    let gate = &cloud.limits;
    let counters = [
        ("calls_total", &gate.total),
        ("calls_throttled_total", &gate.throttled),
        ("calls_denied_total", &gate.denied),
        ("calls_failed_total", &gate.failed),
    ];
    let mut metrics = Metrics::default()
        .with("resources", inventory.items.len() as f64)
        .with("listings_failing", failing as f64)
        .with("calls_per_day", plan.daily.calls.round())
        .with("usd_per_day", rounded(plan.daily.dollars));
    plan.period
        .into_iter()
        .for_each(|period| metrics.set("metrics_period_seconds", period.as_secs_f64()));
    counters
        .into_iter()
        .for_each(|(name, counter)| metrics.set(name, counter.load(Ordering::Relaxed) as f64));
    metrics
}
