//! Evaluates the profiles on the samples that this node has scraped for itself, into its local copy of the state.
//!
//! Invariant: no resource is declared or removed, and none is judged while some of its series are not observed here.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use history::QueryContext;
use model::{Resource, ResourceId};
use parking_lot::Mutex;
use profiles::{Evaluator, Plan, SOURCE};
use tokio::time::sleep;
use tracing::debug;

use super::{Profiles, feed};

/// The longest wait for a round, so that the first samples are judged soon.
const MAX_PAUSE: Duration = Duration::from_secs(10);

pub(super) async fn run(node: Profiles) {
    let all_feeds = || async {
        let plans = (node.catalog)().plans();
        join_all(plans.into_iter().map(|(name, plan)| run_feed(&node, name, plan))).await;
    };
    node.history.while_scraping_locally(all_feeds).await;
}

async fn run_feed(node: &Profiles, name: String, plan: Plan) {
    let scope = plan.scope.clone();
    let mut evaluator = Evaluator::default();
    evaluator.configure(plan);
    for row in stored(node).filter(|row| row.spec.check.feed() == Some(&name)) {
        evaluator.inherit(&row.spec, &row.state.health, row.state.health_since);
    }
    let evaluator = Arc::new(Mutex::new(evaluator));
    loop {
        let (own, evaluator) = (node.clone(), Arc::clone(&evaluator));
        let run = move |context: QueryContext<'_>| round(&own, &evaluator, &context);
        let pause = node.history.query_locally(&scope, feed::ROUND_TIMEOUT, run).await;
        let pause = pause.map_err(|reason| reason.0).flatten().unwrap_or_else(|reason| {
            debug!(feed = name, reason, "cannot evaluate profiles on the local samples");
            MAX_PAUSE
        });
        sleep(pause.min(MAX_PAUSE)).await;
    }
}

fn stored(Profiles { shards, .. }: &Profiles) -> impl Iterator<Item = Arc<Resource>> {
    let source = ResourceId::of_source(SOURCE);
    let ids = shards.shard_ids().flat_map(move |shard| shards.local_ids_of_source(shard, &source));
    ids.filter_map(|id| shards.local_resource(&id))
}

/// Returns the time until the next round. The threads of queries have the stack that PromQL needs.
fn round(
    node: &Profiles,
    evaluator: &Mutex<Evaluator>,
    context: &QueryContext<'_>,
) -> Result<Duration, String> {
    let round = feed::round(node, &mut evaluator.lock(), context, node.history.now())?;
    let unobserved = context.take_unobserved();
    for report in round.resources.into_values().flatten() {
        let labels = &report.spec.labels;
        if !unobserved.may_affect(|name| labels.get(name).map_or("", |value| value)) {
            node.shards.see_locally(&report.spec.id, report.observation);
        }
    }
    Ok(round.interval.as_duration())
}
