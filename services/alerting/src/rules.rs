//! Evaluates rule groups. Evaluation times are multiples of the interval, so that a new leader writes the same samples
//! instead of additional ones.
//!
//! Invariant: the rules that query an external store run beside the others of their group, and never delay them.

mod group;
mod local;
mod logs;
mod rejected;
mod silent_groups;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use alerts::{Changes, Labels, Scope, rules::Rule};
use model::{Millis, ShardTime, WallTime};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use store::{Collection, Limits, Prefix};
use tokio::{sync::watch, time::sleep};
use tracing::debug;

use crate::{
    Pager, Settings, Shared,
    external_store::{Dependencies, DependencyCache, Outage},
    leader_state::LeaderState,
    stored_rules,
};
use group::{Evaluator, Lane, Tick};
pub(crate) use logs::failing_log_stores;

/// The record from which other nodes read the evaluation status.
static STATUS: Collection<Evaluations> = Collection::json(Prefix::RuleStatus, Limits::NONE);
/// Maximum number of rules evaluated while holding one query slot, which other queries wait for.
const MAX_BATCH_RULES: usize = 100;

/// After an evaluation gap this long, queries find no samples, regardless of the state of the targets.
const EVALUATION_GAP: Millis = Millis::from_secs(240);
/// No alert is resolved for this long after such a gap: two scrapes, plus one as a margin.
const GAP_GRACE: Millis = Millis::from_secs(180);
/// After a gap, `absent_over_time` waits for its range, up to this. A longer range is rarely emptied by the gap, and
/// waiting for it would hide a real absence.
const MAX_ABSENCE_GRACE: Millis = Millis::from_secs(900);
/// A gap up to this can be a normal failover, because the time of the last evaluation is stored only every 10 s.
const MAX_FAILOVER_GAP: Millis = Millis::from_secs(15);

/// Status of the latest rule evaluations.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Evaluations {
    /// Evaluation timestamp and duration in seconds, by group index.
    pub groups: BTreeMap<usize, (WallTime, f64)>,
    /// Errors of failed rules, by origin.
    pub errors: BTreeMap<String, String>,
    /// The failed rules that wait for the external store or a log store, which has its own alert.
    #[serde(default)]
    pub paused: BTreeSet<String>,
    #[serde(default)]
    pub(crate) outage: Option<Outage>,
    /// The outages of log stores, by the origin of each rule that has noticed one.
    #[serde(default)]
    pub(crate) log_outages: BTreeMap<String, Outage>,
}

impl Evaluations {
    pub(crate) fn stored(shared: &Shared) -> Self {
        STATUS.get(&shared.shards, "").unwrap_or_default()
    }
}

impl LeaderState {
    fn evaluations(&self) -> &Mutex<Option<Evaluations>> {
        if self.is_local { &self.shared.local_evaluations } else { &self.shared.evaluations }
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

pub(crate) async fn run(
    (leader, settings): (Arc<LeaderState>, Arc<Settings>),
    number: usize,
    dependencies: Arc<DependencyCache>,
) {
    let evaluator = Evaluator::new(&leader, &settings, number);
    let (sender, mut ticks) = watch::channel(None);
    // A slow store makes its rules skip to the latest tick.
    let external = async {
        while ticks.changed().await.is_ok() {
            let latest = ticks.borrow_and_update().clone();
            if let Some(tick) = latest {
                evaluator.evaluate(&tick, Lane::External).await;
            }
        }
    };
    tokio::join!(Box::pin(schedule(&evaluator, &dependencies, sender)), Box::pin(external));
}

/// Evaluates the local rules at each tick, and passes it on to the others.
async fn schedule(
    evaluator: &Evaluator<'_>,
    dependencies: &DependencyCache,
    external: watch::Sender<Option<Tick>>,
) {
    let Evaluator { leader, settings, number, group, interval, .. } = *evaluator;
    let (mut refilled, mut held_until) = (ShardTime(0), ShardTime(0));
    if leader.is_local {
        refilled = leader.now().time.plus(GAP_GRACE.min(interval.times(4)));
    }
    let mut gap_ended = leader.is_local.then(|| leader.now().time);
    let (started, mut lacks_samples) = (leader.now().wall, None);
    loop {
        let now = leader.now();
        let wait = Millis(interval.0 - now.wall.0.cast_unsigned() % interval.0);
        let timestamp = now.wall.plus(wait);
        // The extra millisecond prevents evaluating the same timestamp twice.
        sleep(wait.as_duration() + Duration::from_millis(1)).await;
        // No samples are being stored either, and their absence would resolve alerts.
        if !leader.is_local && leader.shared.is_stalled() {
            debug!(group = group.name, "skipping a rule group, because nothing can be stored");
            gap_ended = Some(leader.now().time);
            continue;
        }
        let slot = now.at(timestamp);
        let last =
            leader.evaluations().lock().as_ref().and_then(|all| all.groups.get(&number).copied());
        if let Some((last, _)) = last {
            let refill = refill_time(last, timestamp, interval);
            refilled = refilled.max(slot.time.plus(refill));
            // A shorter gap may be a group that is always slow, whose rules must still be able to fire.
            gap_ended = gap_ended.max((refill >= GAP_GRACE).then_some(slot.time));
        }
        // An outage can empty a range such as `[1m]` without skipping an evaluation.
        if let Some(recovered) = leader.shared.shards.meta_recovered_at() {
            refilled = refilled.max(recovered.plus(GAP_GRACE));
            gap_ended = gap_ended.max(Some(recovered));
        }
        if lacks_samples.is_none() {
            lacks_samples = is_restored_without_samples(&leader.shared, started);
            if lacks_samples == Some(true) {
                refilled = slot.time.plus(GAP_GRACE);
                gap_ended = Some(slot.time);
            }
        }
        if stored_rules::is_disconnected(&leader.shared.shards, group) {
            held_until = slot.time.plus(GAP_GRACE);
        }
        let dependencies = if leader.is_local {
            Dependencies::default()
        } else {
            dependencies.get(&leader.shared, settings).await
        };
        let tick = Tick {
            slot,
            timestamp,
            keep_firing_for: refilled.since(slot.time),
            is_held: slot.time < held_until,
            dependencies,
            since_gap: gap_ended.map(|ended| slot.time.since(ended)),
            without_counts: evaluator.rules_without_counts(),
        };
        if let Some(source) = &group.logs {
            evaluator.evaluate_logs(source, &tick).await;
            continue;
        }
        evaluator.evaluate(&tick, Lane::Local).await;
        external.send_replace(Some(tick));
    }
}

/// Returns the time for which no alert resolves after skipped evaluations, because scrapes were skipped with them. A
/// range that the gap has emptied is at most about as long as the gap.
fn refill_time(last: WallTime, next: WallTime, interval: Millis) -> Millis {
    let gap = Millis(last.0.abs_diff(next.0).saturating_sub(interval.0));
    if gap > MAX_FAILOVER_GAP { gap.min(GAP_GRACE) } else { Millis(0) }
}

/// Returns true if a gap in the cluster's own samples, which ended `since_gap` ago, could make the rule fire.
fn could_fire_for_gap(rule: &Rule, since_gap: Millis) -> bool {
    rule.gap_window().is_some_and(|window| since_gap < window.clamp(GAP_GRACE, MAX_ABSENCE_GRACE))
}

/// Routes written for Alertmanager rely on the external labels. Those that the scope tests could move the alert out of
/// it, and are left out.
pub fn add_external_labels(labels: &mut Labels, settings: &Settings, scope: &Scope) {
    for (name, value) in &settings.external_labels {
        if scope.matchers().iter().all(|matcher| matcher.name != *name) {
            labels.entry(name.clone()).or_insert_with(|| value.clone());
        }
    }
}

/// Returns the labels that an admin's alert inherits from the resource that it names. If that is gone, the alert stays
/// with its owner, whose receivers must learn of its end.
fn inherited_labels(shards: &raft::Shards, scope: &Scope, own: &Labels) -> Option<Labels> {
    let id = own.get("resource_id").filter(|_| scope.is_all())?;
    if shards.rules_version() < model::inheritance::INHERITANCE_RULES {
        return None;
    }
    let resource = shards.local_resource(&model::ResourceId::new(id).ok()?)?;
    Some(alerts::inherited_by_rule_alert(own, &resource))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alerts_outlast_a_gap_in_the_evaluations_by_as_long_again() {
        let after = |seconds: i64| {
            refill_time(WallTime(0), WallTime(seconds * 1_000), Millis::from_secs(5)).0 / 1_000
        };
        assert_eq!([5, 20, 30, 3_600].map(after), [0, 0, 25, 180]);
    }

    #[test]
    fn only_rules_on_absence_or_low_counts_wait_after_a_gap_and_not_for_long() {
        for (expr, seconds) in [
            ("up == 0", 0),
            ("vector(1)", 0),
            ("rate(errors[10m]) > 1", 0),
            ("sum(rate(requests[10m])) < 2", 600),
            ("increase(runs[1m]) == 0", 180),
            ("absent(up)", 180),
            ("rate(errors[1h]) > 0 unless quiet", 180),
            ("absent_over_time(up[1m])", 180),
            ("absent_over_time(up[10m])", 600),
            ("absent_over_time(up[1d])", 900),
        ] {
            let rules = serde_json::json!([{"alert": "Gone", "expr": expr}]);
            let spec = serde_json::json!({"groups": [{"name": "jobs", "rules": rules}]});
            let groups = stored_rules::decode_rule_object("jobs", &spec).unwrap();
            let rule = &groups[0].rules[0];
            let waits = (0..3_600).find(|at| !could_fire_for_gap(rule, Millis::from_secs(*at)));
            assert_eq!(waits, Some(seconds), "{expr}");
        }
    }
}
