//! Collects billable metrics in batches, no more often than the budget allows.
//!
//! Invariant: rounds are aligned to multiples of the period, and a run that inherits metrics waits for the next round.
//! Takeovers and restarts therefore add no cost.

mod batch;
pub mod names;
mod plan;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::{
    Backoff, Millis, WallTime,
    cost::{Day, rounded},
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use self::{batch::Batch, plan::DAY};
pub use self::{
    batch::{MetricMapping, MetricQuery, MetricTarget, PartialPoints, Points, Series},
    plan::CostEstimate,
};
pub(crate) use self::{
    batch::{MetricTargets, Round},
    plan::Plan,
};
use crate::{
    CallError, Caller, ErrorClass, Scope,
    inventory::{Inventory, ListingState},
    source::Cloud,
    watch::{apply_listing, catch_panic},
};

/// A value stays valid for this many periods.
const VALID_PERIODS: u32 = 3;
/// Listings tend to finish together, so the plan is computed this long after the first.
const DEBOUNCE: Duration = Duration::from_secs(1);
/// The plan needs all resources. A hanging listing delays the first round by at most this long.
const FIRST_PLAN_TIMEOUT: Duration = Duration::from_secs(120);
/// Maximum backoff for a failed batch, which is retried if it was free or the budget allows.
const MAX_BACKOFF: Duration = Duration::from_secs(300);
/// Maximum number of attempts for one batch and round that may have been billed.
const MAX_BILLED_ATTEMPTS: u32 = 5;

/// Tracks today's spend on metrics. The plan alone stays within the budget only while the resources do not change.
#[derive(Debug, Default)]
pub(crate) struct SpendTracker(Mutex<Option<(Day, f64)>>);

impl SpendTracker {
    /// Returns true if `dollars` are left in addition to the plan's full daily cost.
    fn can_afford(&self, cloud: &Cloud, dollars: f64) -> bool {
        let planned = plan(cloud, &cloud.inventory.read()).daily.dollars;
        let spent = self.0.lock().map_or(0.0, |(_, spent)| spent);
        spent + planned + dollars <= cloud.settings.metrics.usd_per_day
    }

    /// Records spend, or fails if today's budget is exhausted. A negative amount is a refund.
    fn charge(&self, cloud: &Cloud, dollars: f64) -> Result<(), CallError> {
        let (today, mut spend_tracker) = (Day::of(cloud.clock.now()), self.0.lock());
        let spent = spend_tracker.filter(|(day, _)| *day == today).map_or(0.0, |(_, spent)| spent)
            + dollars;
        if rounded(spent) > cloud.settings.metrics.usd_per_day {
            return Err(CallError::new(
                ErrorClass::Permanent,
                "today's budget (`metrics.usd_per_day`) is exhausted",
            ));
        }
        *spend_tracker = Some((today, spent));
        Ok(())
    }
}

/// Computes the daily plan of a source from its current inventory.
#[expect(clippy::cast_precision_loss, reason = "a round has few calls")]
pub(crate) fn plan(cloud: &Cloud, inventory: &Inventory) -> Plan {
    let listing_states = || inventory.listings.values();
    let listings = listing_states().map(|listing_state| {
        CostEstimate { calls: listing_state.round.0 as f64, dollars: listing_state.round.1 }
            .daily(listing_state.round.2)
    });
    let (means, peaks) = (
        listing_states().map(|listing_state| listing_state.meters.means),
        listing_states().map(|listing_state| listing_state.meters.peaks),
    );
    Plan::new(
        &cloud.settings.metrics,
        listings.sum::<CostEstimate>() + inventory.billing.daily,
        means.sum(),
        peaks.sum(),
    )
}

/// Collects metrics until dropped.
pub(crate) async fn run(cloud: &Arc<Cloud>) {
    let (began, mut last) = (
        Instant::now(),
        BTreeMap::<(Scope, Round), (WallTime, Option<AbortOnDropHandle<()>>)>::new(),
    );
    let mut has_planned = false;
    let mut updated = cloud.updated.subscribe();
    let mut next_round = Duration::ZERO;
    loop {
        drop(timeout(next_round, updated.changed()).await);
        sleep(DEBOUNCE).await;
        let (mut inventory, now) = (cloud.inventory.write(), cloud.clock.now());
        if cloud.is_dry_run() || inventory.is_starting() && began.elapsed() < FIRST_PLAN_TIMEOUT {
            next_round = FIRST_PLAN_TIMEOUT.saturating_sub(began.elapsed());
            continue;
        }
        let plan = plan(cloud, &inventory);
        if inventory.listings.values().any(ListingState::is_available)
            && !std::mem::replace(&mut has_planned, true)
        {
            let until = |name: &str| Instant::now() + inherited_lifetime(cloud, &plan, name);
            inventory.items.values_mut().for_each(|item| item.expire(until));
        }
        let rounds = [(Round::Means, plan.period), (Round::Peaks, plan.has_peaks.then_some(DAY))];
        let remaining =
            |period| period - Duration::from_millis(now.0.unsigned_abs() % Millis::of(period).0);
        next_round = remaining(plan.period.unwrap_or(DAY)).min(remaining(DAY));
        for (scope, listing_state) in
            inventory.listings.iter().filter(|(_, listing_state)| listing_state.is_available())
        {
            for (round, period) in
                rounds.into_iter().filter_map(|(round, period)| Some((round, period?)))
            {
                let cost_estimate = if round == Round::Means {
                    listing_state.meters.means
                } else {
                    listing_state.meters.peaks
                };
                if cost_estimate.calls == 0.0 || !listing_state.is_polled {
                    continue;
                }
                let first =
                    if listing_state.inherited_rounds.contains(&round) { now } else { WallTime(0) };
                let (at, task) = last.entry((scope.clone(), round)).or_insert((first, None));
                // A clock that was ahead must not suspend the rounds until that time has come.
                *at = now.min(*at);
                let number = |time: WallTime| time.0.unsigned_abs() / Millis::of(period).0;
                if number(now) > number(*at) {
                    let read = read(
                        Arc::clone(cloud),
                        scope.clone(),
                        Arc::clone(&listing_state.meters),
                        round,
                        period,
                    );
                    (*at, *task) = (now, Some(AbortOnDropHandle::new(tokio::spawn(read))));
                }
            }
        }
    }
}

/// Runs one round for one listing. The next round cancels it.
async fn read(
    cloud: Arc<Cloud>,
    scope: Scope,
    metric_targets: Arc<MetricTargets>,
    round: Round,
    period: Duration,
) {
    let caller = cloud.limits.caller(&scope.account, &scope.region);
    let (batches, refresh) =
        (metric_targets.batches(&cloud, round, Millis::of(period)), cloud.settings.refresh);
    let mut pending: Vec<_> = batches.into_iter().map(|batch| (batch, 0)).collect();
    let (mut backoff, mut final_error) =
        (Backoff::new(refresh * 2, MAX_BACKOFF.min(refresh * 10)), None);
    loop {
        let mut error = None;
        for (batch, billed) in std::mem::take(&mut pending) {
            let Err((reason, was_billed)) = read_batch(&cloud, &caller, &batch, period).await
            else {
                continue;
            };
            let (reason, billed) = (reason.context(&scope.account), billed + u32::from(was_billed));
            let is_retried = !was_billed
                || reason.cause != ErrorClass::Permanent
                    && billed < MAX_BILLED_ATTEMPTS
                    && cloud
                        .spend
                        .can_afford(&cloud, cloud.provider.estimate_cost(&batch.query).dollars);
            if is_retried {
                pending.push((batch, billed));
                error = Some(reason);
            } else {
                final_error = Some(reason);
            }
        }
        if let Some(listing_state) =
            cloud.inventory.write().listings.get_mut(&scope).filter(|_| round == Round::Means)
        {
            listing_state.metrics_error = error.or_else(|| final_error.clone());
        }
        if let Some(service) = &metric_targets.service {
            apply_listing(&cloud, &scope, Ok(service.list(&cloud)));
        }
        if pending.is_empty() {
            return;
        }
        sleep(backoff.next_delay()).await;
    }
}

/// Reads one batch and stores its values. If any are missing, returns the cause, and false if the attempt was refunded.
async fn read_batch(
    cloud: &Cloud,
    caller: &Caller,
    batch: &Batch,
    period: Duration,
) -> Result<(), (CallError, bool)> {
    let (dollars, calls) =
        (cloud.provider.estimate_cost(&batch.query).dollars, caller.successful_calls());
    let measured = async {
        cloud.spend.charge(cloud, dollars)?;
        cloud.provider.query_metrics(caller, &batch.query).await
    };
    let (points, partial_error) = catch_panic(measured).await.map_err(|reason| {
        let is_refunded = is_free(reason.cause)
            && caller.successful_calls() == calls
            && cloud.spend.charge(cloud, -dollars).is_ok();
        (reason, !is_refunded)
    })?;
    let (until, mut inventory) =
        (Instant::now() + period * VALID_PERIODS, cloud.update_inventory());
    for (id, name, value) in batch.readings(&points) {
        // A value that an incomplete response omits stays until it expires. A service's value may be its default, or
        // combine only some of its series.
        if partial_error.is_none() || value.is_some() && batch.query.custom.is_none() {
            inventory.set_reading(id, name, value, until);
        }
    }
    partial_error.map_or(Ok(()), |reason| Err((reason, true)))
}

/// Returns true if a failed call was certainly not billed. One whose response was lost may have been.
fn is_free(error_class: ErrorClass) -> bool {
    !matches!(error_class, ErrorClass::Transient | ErrorClass::Permanent)
}

/// Lifetime of a value inherited from a previous run, once the plan is known.
fn inherited_lifetime(cloud: &Cloud, plan: &Plan, name: &str) -> Duration {
    let period = if name == names::CPU_PEAK { plan.has_peaks.then_some(DAY) } else { plan.period };
    let is_wanted = cloud.settings.metrics.wants(name)
        || cloud.settings.services.values().any(|service| service.metrics.contains_key(name));
    period.filter(|_| is_wanted).unwrap_or_default() * VALID_PERIODS
}
