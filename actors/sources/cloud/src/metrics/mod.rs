//! Metrics, which cost money: read in batches, and no more often than the budget allows.
//!
//! Invariant: rounds begin at whole periods of the clock, and a start that inherits metrics waits for the next one. So
//! takeovers and restarts do not multiply the bill.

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

/// A reading is shown for so many periods.
const HOLDS: u32 = 3;
const LOOK: Duration = Duration::from_secs(1);
/// The plan needs to know all resources. A listing that hangs delays the first round by so long.
const FIRST_PLAN: Duration = Duration::from_secs(120);
/// A batch that has failed is tried again if it was free or money is left, at last after so long.
const AGAIN: Duration = Duration::from_secs(300);

/// What metrics have cost on one day. The plan keeps the budget only for as long as the resources stay the same.
#[derive(Debug, Default)]
pub(crate) struct Purse(Mutex<Option<(Day, f64)>>);

impl Purse {
    /// Whether so much is left beyond all that the plan needs in a day.
    fn can_spare(&self, cloud: &Cloud, dollars: f64) -> bool {
        let planned = plan(cloud, &cloud.inventory.read()).daily.dollars;
        let spent = self.0.lock().map_or(0.0, |(_, spent)| spent);
        spent + planned + dollars <= cloud.settings.metrics.usd_per_day
    }

    /// Takes money out, unless today's is spent. A negative amount is given back.
    fn pay(&self, cloud: &Cloud, dollars: f64) -> Result<(), Trouble> {
        let (today, mut purse) = (Day::of(cloud.clock.now()), self.0.lock());
        let spent =
            purse.filter(|(day, _)| *day == today).map_or(0.0, |(_, spent)| spent) + dollars;
        if rounded(spent) > cloud.settings.metrics.usd_per_day {
            return Err(Trouble::new(Cause::Refused, "today's `metrics.usd_per_day` is spent"));
        }
        *purse = Some((today, spent));
        Ok(())
    }
}

/// What a source does in a day, by what it has found.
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

/// Reads metrics for as long as it is polled.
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

/// One round of one listing. The next one ends it.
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

/// An answer that was lost may have been charged, and so were the calls of a batch before the one that was throttled.
fn was_free(cause: Cause, quote: Quote) -> bool {
    match cause {
        Cause::Credentials | Cause::Denied => true,
        Cause::Throttled(_) => quote.calls <= 1.0,
        Cause::Passing | Cause::Refused => false,
    }
}

/// For how long a reading of a former start holds, once the plan is known.
fn inherited_life(cloud: &Cloud, plan: &Plan, name: &str) -> Duration {
    let period = if name == names::CPU_PEAK { plan.has_peaks.then_some(DAY) } else { plan.period };
    period.filter(|_| cloud.settings.metrics.wants(name)).unwrap_or_default() * HOLDS
}
