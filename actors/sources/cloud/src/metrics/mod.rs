//! Collects billable metrics in batches, no more often than the budget allows.
//!
//! Invariant: rounds are aligned to multiples of the period, and a run that inherits metrics waits for the next round.
//! Takeovers and restarts therefore add no cost.

mod batch;
pub mod names;
mod plan;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::{
    Backoff, Millis, WallTime,
    cost::{Day, rounded},
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

pub(crate) use self::{batch::Meters, plan::Plan};
use self::{batch::Round, plan::DAY};
pub use self::{
    batch::{Asked, Gauge, Meter, Points, Series},
    plan::Quote,
};
use crate::{
    Cause, Scope, Trouble,
    inventory::{Inventory, Shelf},
    source::Cloud,
    watch::guarded,
};

/// A value stays valid for this many periods.
const HOLDS: u32 = 3;
const LOOK: Duration = Duration::from_secs(1);
/// The plan needs all resources. A hanging listing delays the first round by at most this long.
const FIRST_PLAN: Duration = Duration::from_secs(120);
/// Maximum backoff for a failed batch, which is retried if it was free or the budget allows.
const AGAIN: Duration = Duration::from_secs(300);

/// Tracks today's spend on metrics. The plan alone stays within the budget only while the resources do not change.
#[derive(Debug, Default)]
pub(crate) struct Purse(Mutex<Option<(Day, f64)>>);

impl Purse {
    /// Returns true if `dollars` are left in addition to the plan's full daily cost.
    fn can_spare(&self, cloud: &Cloud, dollars: f64) -> bool {
        let planned = plan(cloud, &cloud.inventory.read()).daily.dollars;
        let spent = self.0.lock().map_or(0.0, |(_, spent)| spent);
        spent + planned + dollars <= cloud.settings.metrics.usd_per_day
    }

    /// Records spend, or fails if today's budget is exhausted. A negative amount is a refund.
    fn pay(&self, cloud: &Cloud, dollars: f64) -> Result<(), Trouble> {
        let (today, mut purse) = (Day::of(cloud.clock.now()), self.0.lock());
        let spent =
            purse.filter(|(day, _)| *day == today).map_or(0.0, |(_, spent)| spent) + dollars;
        if rounded(spent) > cloud.settings.metrics.usd_per_day {
            return Err(Trouble::new(Cause::Refused, "today's budget (`metrics.usd_per_day`) is exhausted"));
        }
        *purse = Some((today, spent));
        Ok(())
    }
}

/// Computes the daily plan of a source from its current inventory.
#[expect(clippy::cast_precision_loss, reason = "a round has few calls")]
pub(crate) fn plan(cloud: &Cloud, inventory: &Inventory) -> Plan {
    let shelves = || inventory.shelves.values();
    let listings = shelves().map(|shelf| {
        Quote { calls: shelf.round.0 as f64, dollars: shelf.round.1 }.daily(shelf.round.2)
    });
    let (means, peaks) =
        (shelves().map(|shelf| shelf.meters.means), shelves().map(|shelf| shelf.meters.peaks));
    Plan::new(
        &cloud.settings.metrics,
        listings.sum::<Quote>() + inventory.books.daily,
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
    loop {
        sleep(LOOK).await;
        let (mut inventory, now) = (cloud.inventory.write(), cloud.clock.now());
        if cloud.is_rehearsal() || inventory.is_opening() && began.elapsed() < FIRST_PLAN {
            continue;
        }
        let plan = plan(cloud, &inventory);
        if inventory.shelves.values().any(Shelf::works)
            && !std::mem::replace(&mut has_planned, true)
        {
            let until = |name: &str| Instant::now() + inherited_life(cloud, &plan, name);
            inventory.items.values_mut().for_each(|item| item.expire(until));
        }
        let rounds = [(Round::Means, plan.period), (Round::Peaks, plan.has_peaks.then_some(DAY))];
        for (scope, shelf) in inventory.shelves.iter().filter(|(_, shelf)| shelf.works()) {
            for (round, period) in
                rounds.into_iter().filter_map(|(round, period)| Some((round, period?)))
            {
                let quote =
                    if round == Round::Means { shelf.meters.means } else { shelf.meters.peaks };
                if quote.calls == 0.0 {
                    continue;
                }
                let first = if shelf.has_inherited_metrics { now } else { WallTime(0) };
                let (at, task) = last.entry((scope.clone(), round)).or_insert((first, None));
                let number = |time: WallTime| time.0.unsigned_abs() / Millis::of(period).0;
                if number(now) > number(*at) {
                    let read = read(
                        Arc::clone(cloud),
                        scope.clone(),
                        Arc::clone(&shelf.meters),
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
    meters: Arc<Meters>,
    round: Round,
    period: Duration,
) {
    let caller = cloud.gate.caller(&scope.account, &scope.region);
    let mut batches = meters.batches(&cloud, round, Millis::of(period));
    let mut backoff = Backoff::new(cloud.settings.refresh * 2, AGAIN);
    loop {
        let (mut failed, mut trouble) = (Vec::new(), None::<Trouble>);
        for batch in batches {
            let quote = cloud.provider.quote(&batch.asked);
            let measured = async {
                cloud.purse.pay(&cloud, quote.dollars)?;
                cloud.provider.measure(&caller, &batch.asked).await
            };
            match guarded(measured).await {
                Ok(points) => {
                    let (until, mut inventory) =
                        (Instant::now() + period * HOLDS, cloud.inventory.write());
                    batch
                        .readings(&points)
                        .into_iter()
                        .for_each(|(id, name, value)| inventory.read(id, name, value, until));
                }
                Err(why) => {
                    let is_refunded = was_free(why.cause, quote)
                        && cloud.purse.pay(&cloud, -quote.dollars).is_ok();
                    if is_refunded
                        || why.cause != Cause::Refused
                            && cloud.purse.can_spare(&cloud, quote.dollars)
                    {
                        failed.push(batch);
                    }
                    trouble = Some(why.at(&scope.account));
                }
            }
        }
        if let Some(shelf) =
            cloud.inventory.write().shelves.get_mut(&scope).filter(|_| round == Round::Means)
        {
            shelf.unmeasured = trouble;
        }
        if failed.is_empty() {
            return;
        }
        batches = failed;
        sleep(backoff.next_delay()).await;
    }
}

/// Returns true if the failed batch was certainly not billed. A lost response may have been, as were the calls of a
/// batch that preceded a throttled one.
fn was_free(cause: Cause, quote: Quote) -> bool {
    match cause {
        Cause::Credentials | Cause::Denied => true,
        Cause::Throttled(_) => quote.calls <= 1.0,
        Cause::Passing | Cause::Refused => false,
    }
}

/// Lifetime of a value inherited from a previous run, once the plan is known.
fn inherited_life(cloud: &Cloud, plan: &Plan, name: &str) -> Duration {
    let period = if name == names::CPU_PEAK { plan.has_peaks.then_some(DAY) } else { plan.period };
    period.filter(|_| cloud.settings.metrics.wants(name)).unwrap_or_default() * HOLDS
}
