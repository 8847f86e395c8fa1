//! Benchmark 32: the steady state of benchmark 14 at its target rate, with and without the sink's `batching`.

use anyhow::Result;
use futures_util::FutureExt;
use harness::broker::Broker;

use super::{Bench, BrokerSetup, RATES, RateResults, measure_ours, not_run, raw, table};
use crate::{
    plan::{Plan, Side},
    report::{Outcome, Row},
};

pub(in crate::bench) const BENCH: Bench = Bench {
    number: 32,
    name: "publish",
    description: "5,000 transitions/s into Apache Pulsar, with and without batching; vs. Pulsar's Java client",
    run: |plan| run(plan).boxed_local(),
};

const RATE: usize = RATES[1];

async fn run(plan: &Plan) -> Result<Outcome> {
    let setup = match Broker::available().await {
        Ok(program) => BrokerSetup::start(plan, program).await?,
        Err(reason) => return Ok(not_run(&reason.to_string())),
    };
    plan.progress("32 publish: warming up the broker");
    let mut warm_up = plan.clone();
    warm_up.quick = false;
    let (_, sample) = measure_ours(&warm_up, &setup.broker, "warm-up", RATE, false).await?;
    let mut ours = [(false, Vec::new()), (true, Vec::new())];
    let mut peers = Vec::new();
    for (pair, order) in plan.pairs() {
        for side in order {
            plan.progress(&format!(
                "32 publish: pair {} of {}, {side:?}",
                pair + 1,
                plan.pair_count
            ));
            if side == Side::Ours {
                for (batching, results) in &mut ours {
                    let name = format!("events-{batching}-{pair}");
                    results
                        .push(measure_ours(plan, &setup.broker, &name, RATE, *batching).await?.0);
                }
            } else if setup.missing.is_none() {
                peers.push(
                    raw::at_rate(plan, &setup, &sample, (&format!("raw-{pair}"), RATE)).await?,
                );
            }
        }
    }
    let mut rows = Vec::new();
    for (batching, ours) in ours {
        let results = RateResults { rate: RATE, ours, peers: peers.clone() };
        for row in table::steady_state_rows(&results, setup.missing.as_deref()) {
            rows.push(Row { workload: format!("{RATE}/s, batching: {batching}"), ..row });
        }
    }
    let notes = [
        "the method is that of benchmark 14; the peer always batches",
        "one unmeasured run precedes the pairs, so that the first side does not pay for the broker's JIT compiler",
        "the run fails if an acknowledged transition is missing, or overtakes an earlier one of its resource",
    ];
    Ok(Outcome { rows, notes: notes.map(str::to_owned).to_vec(), ..Outcome::default() })
}
