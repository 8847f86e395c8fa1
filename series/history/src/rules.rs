//! Recording rules. The leader of `meta` evaluates them at multiples of their interval, so that a successor writes the
//! same samples, not others beside them.

use std::{collections::HashSet, sync::Arc, time::Instant};

use model::Millis;
use promql::{Answer, Query, Series, Steps};
use series::{Batch, Datum, Labels, NAME, STALE, Samples};
use tracing::warn;

use crate::{Asking, History, Shared, scrape::next_slot};

/// Rules that are evaluated one after another.
#[derive(Debug, Clone)]
pub struct Group {
    /// Its name.
    pub name: String,
    /// How often.
    pub interval: Millis,
    /// The rules.
    pub rules: Vec<Rule>,
}

/// A query whose result is kept as a metric.
#[derive(Debug, Clone)]
pub struct Rule {
    /// The name of that metric.
    pub record: String,
    /// The query, as written.
    pub expr: String,
    /// Labels to add or to replace.
    pub labels: Labels,
    pub(crate) query: Query,
}

/// The last evaluation of a rule on this node.
#[derive(Debug, Clone, Default)]
pub struct RuleState {
    /// When, in milliseconds since 1970; none if it has had none.
    pub at: Option<i64>,
    /// How long it took.
    pub seconds: f64,
    /// Why it failed.
    pub error: Option<String>,
}

impl History {
    /// How each rule of each group fared.
    #[must_use]
    pub fn rule_states(&self) -> Vec<Vec<RuleState>> {
        self.0.rules.lock().clone()
    }
}

pub(crate) async fn run(shared: Arc<Shared>, number: usize) {
    let group = &shared.settings.rules[number];
    let mut written = vec![HashSet::new(); group.rules.len()];
    loop {
        let time = next_slot(&shared, group.interval, 0).await;
        for (place, (rule, written)) in group.rules.iter().zip(&mut written).enumerate() {
            let mut state = RuleState::default();
            if shared.shards.leads_meta() {
                let began = Instant::now();
                let error = record(&shared, rule, (time, group.interval), written).await.err();
                state = RuleState { at: Some(time), seconds: began.elapsed().as_secs_f64(), error };
            } else {
                written.clear();
            }
            let former = std::mem::replace(&mut shared.rules.lock()[number][place], state.clone());
            if let Some(why) = state.error.filter(|_| former.error.is_none()) {
                warn!(group = group.name, record = rule.record, why, "a rule has failed");
            }
        }
    }
}

async fn record(
    shared: &Arc<Shared>,
    rule: &Rule,
    (time, interval): (i64, Millis),
    written: &mut HashSet<Labels>,
) -> Result<(), String> {
    let query = rule.query.clone();
    let evaluate = move |asking: Asking<'_>| match asking.warnings.into_iter().next() {
        // A wrong sum would stay for good.
        Some(doubt) => Err(doubt),
        None => promql::evaluate(asking.store, &query, Steps::at(time), &asking.bounds)
            .map_err(|error| error.to_string()),
    };
    let all = match shared.ask(interval.as_duration(), evaluate).await.map_err(|why| why.0)??.answer
    {
        Answer::Vector(all) => all,
        Answer::Scalar(value) => {
            vec![Series {
                labels: Labels::default(),
                samples: Samples { times: vec![time], values: vec![value], ..Samples::default() },
            }]
        }
        Answer::Text(_) | Answer::Matrix(_) => Vec::new(),
    };
    let (mut batch, mut now) = (Batch::default(), HashSet::new());
    for Series { labels, samples } in all {
        let labels =
            Labels::of(labels.iter().chain(rule.labels.iter()).chain([(NAME, &*rule.record)]));
        samples.values.iter().for_each(|value| batch.push_float(&labels, time, *value));
        for (_, histogram) in samples.histograms {
            batch.push(
                labels.lend(),
                time,
                &Datum::Histogram(Box::new(Arc::unwrap_or_clone(histogram))),
            );
        }
        if !now.insert(labels) {
            return Err(
                "vector contains metrics with the same labelset after applying rule labels"
                    .to_owned(),
            );
        }
    }
    written.difference(&now).for_each(|gone| batch.push_float(gone, time, STALE));
    let admission = shared
        .write_own(batch, interval.as_duration() / 2)
        .await
        .map_err(|error| error.to_string())?;
    *written = now;
    admission.complaint().map_or(Ok(()), Err)
}
