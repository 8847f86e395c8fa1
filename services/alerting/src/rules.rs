//! Evaluates rule groups. Evaluation times are multiples of the interval, so that a new leader writes the same samples
//! instead of additional ones.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use alerts::{
    Changes, Labels, MAX_ALERTS_PER_SCOPE, Now, Scope,
    rules::{Evaluation, Rule, RuleContext, WrittenSeries},
};
use model::{Millis, ShardTime, WallTime};
use serde::{Deserialize, Serialize};
use series::Batch;
use store::{Collection, Limits, Prefix};
use tokio::time::{Instant, sleep};
use tracing::{debug, warn};

use crate::{
    Pager, Settings, Shared, leader_state::LeaderState, scoped_writes::disown_resource,
    stored_rules,
};

/// The record from which other nodes read the evaluation status.
static STATUS: Collection<Evaluations> = Collection::json(Prefix::RuleStatus, Limits::NONE);
/// Maximum number of rules evaluated while holding one query slot, which other queries wait for.
const MAX_BATCH_RULES: usize = 100;

/// After an evaluation gap this long, queries find no samples, regardless of the state of the targets.
const EVALUATION_GAP: Millis = Millis::from_secs(240);
/// No alert is resolved for this long after such a gap: two scrapes, plus one as a margin.
const GAP_GRACE: Millis = Millis::from_secs(180);

/// Status of the latest rule evaluations.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Evaluations {
    /// Evaluation timestamp and duration in seconds, by group index.
    pub groups: BTreeMap<usize, (WallTime, f64)>,
    /// Errors of failed rules, by origin.
    pub errors: BTreeMap<String, String>,
}

impl Evaluations {
    pub(crate) fn stored(shared: &Shared) -> Self {
        STATUS.get(&shared.shards, "").unwrap_or_default()
    }
}

impl Pager {
    /// Returns the status of rule evaluation. On a follower it is some seconds old.
    #[must_use]
    pub fn evaluations(&self) -> Evaluations {
        let own = self.0.evaluations.lock().clone();
        own.unwrap_or_else(|| Evaluations::stored(&self.0))
    }
}

pub(crate) async fn publish((leader, _): (Arc<LeaderState>, Arc<Settings>)) {
    loop {
        sleep(Duration::from_secs(10)).await;
        let all = leader.shared.evaluations.lock().clone().unwrap_or_default();
        if all != Evaluations::stored(&leader.shared) {
            leader.store(Changes { live: vec![STATUS.put("", &all)], ..Changes::default() }).await;
        }
    }
}

/// Splits rules into consecutive batches in which no rule reads the output of another.
fn independent_batches(rules: &[Rule]) -> Vec<Range<usize>> {
    let mut all: Vec<Range<usize>> = Vec::new();
    for (index, rule) in rules.iter().enumerate() {
        match all.last_mut() {
            Some(last)
                if last.len() < MAX_BATCH_RULES
                    && !rules[last.clone()].iter().any(|earlier| rule.depends_on(earlier)) =>
            {
                last.end += 1;
            }
            _ => all.push(index..index + 1),
        }
    }
    all
}

/// Returns whether the cluster was just restored from a backup without samples, or `None` until the history is open.
/// Any earlier restore shows as an evaluation gap.
fn is_restored_without_samples(shared: &Shared, now: WallTime) -> Option<bool> {
    // The incarnation of a restored cluster is the time of the restore, in seconds.
    let restored = shared.shards.cluster().incarnation.saturating_mul(1_000).cast_signed();
    if now.0.abs_diff(restored) > EVALUATION_GAP.0 {
        return Some(false);
    }
    Some(shared.history.store().ok()?.series(&[], &(0..=restored), 1).is_empty())
}

pub(crate) async fn run((leader, settings): (Arc<LeaderState>, Arc<Settings>), number: usize) {
    let group = &settings.rules[number];
    let (interval, batches) =
        (group.interval.unwrap_or(settings.evaluation_interval), independent_batches(&group.rules));
    let mut written_series: Vec<WrittenSeries> =
        group.rules.iter().map(|_| WrittenSeries::default()).collect();
    let (mut refilled, mut held_until) = (ShardTime(0), ShardTime(0));
    let (started, mut lacks_samples) = (leader.now().wall, None);
    loop {
        let now = leader.now();
        // Differs from `now.wall` if this node's clock is off.
        let sample_time = leader.shared.history.now();
        let wait = Millis(interval.0 - sample_time.0.cast_unsigned() % interval.0);
        let timestamp = sample_time.plus(wait);
        // The extra millisecond prevents evaluating the same timestamp twice.
        sleep(wait.as_duration() + Duration::from_millis(1)).await;
        // No samples are being stored either, and their absence would resolve alerts.
        if leader.shared.is_stalled() {
            debug!(group = group.name, "skipping a rule group, because nothing can be stored");
            continue;
        }
        let (slot, began, mut errors) = (now.at(now.wall.plus(wait)), Instant::now(), Vec::new());
        let last = leader
            .shared
            .evaluations
            .lock()
            .as_ref()
            .and_then(|all| all.groups.get(&number).copied());
        if last
            .is_some_and(|(last, _)| last.0.abs_diff(timestamp.0) > interval.0 + EVALUATION_GAP.0)
        {
            refilled = slot.time.plus(GAP_GRACE);
        }
        // A range such as `[1m]` is empty after a much shorter outage, which may skip no evaluation.
        if let Some(recovered) = leader.shared.shards.meta_recovered_at() {
            refilled = refilled.max(recovered.plus(GAP_GRACE));
        }
        if lacks_samples.is_none() {
            lacks_samples = is_restored_without_samples(&leader.shared, started);
            if lacks_samples == Some(true) {
                refilled = slot.time.plus(GAP_GRACE);
            }
        }
        if stored_rules::is_disconnected(&leader.shared.shards, group) {
            held_until = slot.time.plus(GAP_GRACE);
        }
        for range in &batches {
            errors.extend(
                evaluate(
                    (&leader, &settings),
                    (number, range.clone()),
                    (slot, interval, refilled.since(slot.time), slot.time < held_until),
                    timestamp,
                    &mut written_series[range.clone()],
                )
                .await,
            );
        }
        let rules = errors.len() as u64;
        let failed = errors.iter().flatten().count() as u64;
        debug!(group = group.name, rules, failed, elapsed = ?began.elapsed(), "evaluated a rule group");
        leader.shared.counts.evaluations.fetch_add(rules, Relaxed);
        leader.shared.counts.failed_evaluations.fetch_add(failed, Relaxed);
        let mut all = leader.shared.evaluations.lock();
        let Some(all) = all.as_mut() else { return };
        all.groups.insert(number, (timestamp, began.elapsed().as_secs_f64()));
        for (rule, error) in group.rules.iter().zip(errors) {
            let previous = all.errors.remove(&rule.origin);
            if let Some(reason) = error {
                if previous.is_none() {
                    warn!(
                        group = group.name,
                        rule = rule.name,
                        reason,
                        "rule evaluation failed; its alerts are left unchanged"
                    );
                }
                all.errors.insert(rule.origin.clone(), format!("{reason:.300}"));
            }
        }
    }
}

/// Routes written for Alertmanager rely on the external labels. Those that the scope tests could move the alert out of
/// it, and are left out.
pub(crate) fn add_external_labels(labels: &mut Labels, settings: &Settings, scope: &Scope) {
    for (name, value) in &settings.external_labels {
        if scope.matchers().iter().all(|matcher| matcher.name != *name) {
            labels.entry(name.clone()).or_insert_with(|| value.clone());
        }
    }
}

/// Evaluates a batch of rules, and returns the error of each rule, if any.
async fn evaluate(
    (leader, settings): (&LeaderState, &Arc<Settings>),
    (number, range): (usize, Range<usize>),
    (slot, interval, keep, is_held): (Now, Millis, Millis, bool),
    timestamp: WallTime,
    written_series: &mut [WrittenSeries],
) -> Vec<Option<String>> {
    let (history, timeout) =
        (&leader.shared.history, interval.as_duration().max(Duration::from_secs(10)));
    let (rules, at) = (
        &settings.rules[number].rules[range.clone()],
        timestamp.minus(settings.rules[number].query_offset.unwrap_or_default()),
    );
    let theirs = Arc::clone(settings);
    let query = move |query_context: history::QueryContext<'_>| {
        let context = RuleContext {
            store: query_context.store,
            bounds: &query_context.bounds,
            at,
            external_labels: &theirs.external_labels,
            external_url: &theirs.external_url,
        };
        // Incomplete data would resolve an alert, or record a wrong value permanently.
        let one = |rule: &Rule| {
            query_context
                .warnings
                .first()
                .map_or_else(|| rule.evaluate(&context), |warning| Err(warning.clone()))
        };
        theirs.rules[number].rules[range].iter().map(one).collect::<Vec<_>>()
    };
    let results = history
        .query(timeout, query)
        .await
        .unwrap_or_else(|reason| rules.iter().map(|_| Err(reason.0.clone())).collect());
    let (mut batch, mut errors) = (Batch::default(), Vec::new());
    let scope = &settings.rules[number].scope;
    for ((rule, result), written_series) in rules.iter().zip(results).zip(written_series) {
        let mut limit_error = None;
        let series = result.map(|evaluation| match evaluation {
            Evaluation::Recorded(series) => series,
            Evaluation::Alerts(mut wanted) => {
                for one in &mut wanted {
                    add_external_labels(&mut one.labels, settings, scope);
                    disown_resource(&leader.shared.shards, scope, &mut one.labels);
                }
                let count = wanted.len();
                let mut dispatcher = leader.dispatcher.lock();
                if is_held {
                    wanted.splice(
                        ..0,
                        stored_rules::still_firing(rule, dispatcher.alerts_of(&rule.origin)),
                    );
                }
                dispatcher.raise(&rule.origin, wanted, rule.keep_firing_for.max(keep), slot);
                let active =
                    dispatcher.alerts_of(&rule.origin).filter(|alert| alert.active.is_some());
                if dispatcher.capacity_of(scope) == 0 && active.count() < count {
                    limit_error = Some(format!(
                        "new alerts are dropped: a scope may have at most {MAX_ALERTS_PER_SCOPE}"
                    ));
                }
                WrittenSeries::alerts_series(dispatcher.alerts_of(&rule.origin))
            }
        });
        errors.push(
            series
                .map(|series| written_series.record(series, at, &mut batch))
                .err()
                .or(limit_error),
        );
    }
    if !batch.is_empty() {
        let stored = history.record_within(scope, batch, interval.as_duration() / 2).await;
        let write_error = stored.map_or_else(
            |reason| Some(reason.to_string()),
            |admission| admission.rejection_message(),
        );
        for (_, error) in
            rules.iter().zip(&mut errors).filter(|(rule, error)| !rule.is_alert && error.is_none())
        {
            error.clone_from(&write_error);
        }
    }
    errors
}
