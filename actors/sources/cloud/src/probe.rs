//! Health check of a cloud source itself: failing listings, API calls and their cost.

use std::sync::{Arc, atomic::Ordering};

use futures_util::future::BoxFuture;
use kit::{Finding, Probe, source::Source};
use model::{Metrics, Miss, Outcome, cost::rounded, kind::Metric};
use tokio::time::Instant;

use crate::{
    Clock, Provider,
    declared::Settings,
    inventory::Inventory,
    metrics,
    source::{Cloud, Watched},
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
pub fn probe(provider: impl Provider, settings: Settings, clock: Clock) -> Arc<dyn Probe> {
    Arc::new(Watched { cloud: Cloud::new(Box::new(provider), settings, clock), has_threads: true })
}

impl Probe for Watched {
    fn run(&self, _deadline: Instant) -> BoxFuture<'_, Finding> {
        Box::pin(std::future::ready(find(&self.cloud)))
    }

    fn source(&self) -> Option<Arc<dyn Source>> {
        Some(Arc::new(self.clone()))
    }
}

fn find(cloud: &Cloud) -> Finding {
    let inventory = cloud.inventory.read();
    let failing = failing(&inventory);
    let works = inventory.shelves.iter().any(|(scope, shelf)| {
        shelf.works()
            && shelf.complaint().is_none()
            && *scope != crate::cost::scope(&cloud.settings)
    });
    if inventory.is_opening() && (failing.is_empty() || !works || cloud.is_rehearsal()) {
        let asked = inventory.shelves.values().filter(|shelf| shelf.is_asked);
        let (all, done) =
            (asked.clone().count(), asked.filter(|shelf| !shelf.is_opening()).count());
        return Finding::Missed {
            reason: Miss::Takeover,
            detail: format!("{done} of {all} initial listings are complete"),
        };
    }
    let plan = metrics::plan(cloud, &inventory);
    let sees_something = inventory
        .shelves
        .iter()
        .any(|(scope, shelf)| shelf.works() && *scope != crate::cost::scope(&cloud.settings));
    let unmeasured = inventory.shelves.values().find_map(|shelf| shelf.unmeasured.as_ref());
    let lesser = [
        cloud.clock.complaint(),
        inventory.books.trouble.as_ref().map(|why| format!("cannot read the billing export: {why}")),
        unmeasured.map(|why| format!("metrics are not read: {why}")),
        plan.complaint(),
    ];
    let outcome = match (&failing[..], lesser.into_iter().flatten().next()) {
        ([first, ..], _) if !sees_something => Outcome::critical(format!("cannot list any resources: {first}")),
        ([only], _) => Outcome::warning(only),
        ([first, ..], _) => Outcome::warning(format!("{} listings are failing; {first}", failing.len())),
        ([], Some(complaint)) => Outcome::warning(complaint),
        ([], None) => Outcome::Passed { message: plan.told(&cloud.settings.metrics) },
    };
    Finding::Concluded {
        outcome: outcome.sanitized(),
        metrics: measured(cloud, &inventory, &plan, failing.len()),
    }
}

fn failing(inventory: &Inventory) -> Vec<String> {
    let accounts =
        inventory.accounts.iter().flatten().filter_map(|(_, how)| how.as_ref()?.as_ref().err());
    let above = inventory.no_accounts.iter().chain(accounts).map(ToString::to_string);
    let listings =
        inventory.shelves.iter().filter(|(scope, _)| scope.part != crate::Kind::Budget.word());
    above.chain(listings.filter_map(|(_, shelf)| shelf.complaint())).collect()
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn measured(cloud: &Cloud, inventory: &Inventory, plan: &metrics::Plan, failing: usize) -> Metrics {
    let gate = &cloud.gate;
    let counters = [
        ("calls_total", &gate.made),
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
