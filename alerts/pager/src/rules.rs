//! Evaluates a group of rules at multiples of its interval, so that a successor writes the same samples, not others
//! beside them.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use alerts::{
    Changes, Now,
    rules::{Asking, Evaluation, Rule, Written},
};
use model::{Millis, ShardTime, WallTime};
use serde::{Deserialize, Serialize};
use series::Batch;
use tokio::time::{Instant, sleep};
use tracing::warn;

use crate::{Settings, Shared, leader_state::LeaderState};

/// The page from which other nodes know how rules fare.
const PAGE: &str = "rules";
/// The most rules that are evaluated in one turn at the history, which others wait for.
const AT_ONCE: usize = 100;

/// After so long without an evaluation queries find no samples, which says nothing of the targets.
const GAP: Millis = Millis::from_secs(240);
/// For so long after that no alert ends: two scrapes, and one to spare.
const REFILL: Millis = Millis::from_secs(180);

/// How rules have fared last.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Evaluations {
    /// For when each group was evaluated, and in how many seconds, by its place.
    pub groups: BTreeMap<usize, (WallTime, f64)>,
    /// Why rules have failed, by their origins.
    pub errors: BTreeMap<String, String>,
}

impl Evaluations {
    pub(crate) fn stored(shared: &Shared) -> Self {
        shared
            .shards
            .open_pages(PAGE)
            .first()
            .and_then(|(_, bytes)| serde_json::from_slice(bytes).ok())
            .unwrap_or_default()
    }
}

pub(crate) async fn publish((leader, _): (Arc<LeaderState>, Arc<Settings>)) {
    loop {
        sleep(Duration::from_secs(10)).await;
        let all = leader.shared.evaluations.lock().clone().unwrap_or_default();
        let page =
            serde_json::to_vec(&all).ok().filter(|_| all != Evaluations::stored(&leader.shared));
        leader
            .store(Changes {
                open: Vec::from_iter(page.map(|page| (PAGE.to_owned(), Some(page.into())))),
                ..Changes::default()
            })
            .await;
    }
}

/// Stretches of rules of which none reads what another writes.
fn stretches(rules: &[Rule]) -> Vec<Range<usize>> {
    let mut all: Vec<Range<usize>> = Vec::new();
    for (place, rule) in rules.iter().enumerate() {
        match all.last_mut() {
            Some(last)
                if last.len() < AT_ONCE
                    && !rules[last.clone()].iter().any(|earlier| rule.needs(earlier)) =>
            {
                last.end += 1;
            }
            _ => all.push(place..place + 1),
        }
    }
    all
}

pub(crate) async fn run((leader, settings): (Arc<LeaderState>, Arc<Settings>), number: usize) {
    let group = &settings.rules[number];
    let (interval, stretches) =
        (group.interval.unwrap_or(settings.evaluation_interval), stretches(&group.rules));
    let mut written: Vec<Written> = group.rules.iter().map(|_| Written::default()).collect();
    let mut refilled = ShardTime(0);
    loop {
        let now = leader.now();
        let wait = Millis(interval.0 - now.wall.0.cast_unsigned() % interval.0);
        // The millisecond more keeps a slot from coming twice.
        sleep(wait.as_duration() + Duration::from_millis(1)).await;
        // No samples are stored either, and their absence would resolve alerts.
        if leader.shared.is_stalled() {
            continue;
        }
        let (slot, began, mut errors) = (now.at(now.wall.plus(wait)), Instant::now(), Vec::new());
        let last = leader
            .shared
            .evaluations
            .lock()
            .as_ref()
            .and_then(|all| all.groups.get(&number).copied());
        if last.is_some_and(|(last, _)| last.0.abs_diff(slot.wall.0) > interval.0 + GAP.0) {
            refilled = slot.time.plus(REFILL);
        }
        for stretch in &stretches {
            errors.extend(
                evaluate(
                    (&leader, &settings),
                    (number, stretch.clone()),
                    (slot, interval, refilled.since(slot.time)),
                    &mut written[stretch.clone()],
                )
                .await,
            );
        }
        leader.shared.counts.evaluations.fetch_add(errors.len() as u64, Relaxed);
        leader
            .shared
            .counts
            .failed_evaluations
            .fetch_add(errors.iter().flatten().count() as u64, Relaxed);
        let mut all = leader.shared.evaluations.lock();
        let Some(all) = all.as_mut() else { return };
        all.groups.insert(number, (slot.wall, began.elapsed().as_secs_f64()));
        for (rule, error) in group.rules.iter().zip(errors) {
            let former = all.errors.remove(&rule.origin);
            if let Some(why) = error {
                if former.is_none() {
                    warn!(
                        group = group.name,
                        rule = rule.name,
                        why,
                        "a rule has failed; its alerts stay as they are"
                    );
                }
                all.errors.insert(rule.origin.clone(), format!("{why:.300}"));
            }
        }
    }
}

/// Says of each rule why it has failed, if it has.
async fn evaluate(
    (leader, settings): (&LeaderState, &Arc<Settings>),
    (number, stretch): (usize, Range<usize>),
    (slot, interval, keep): (Now, Millis, Millis),
    written: &mut [Written],
) -> Vec<Option<String>> {
    let (history, patience) =
        (&leader.shared.history, interval.as_duration().max(Duration::from_secs(10)));
    let (rules, at) = (
        &settings.rules[number].rules[stretch.clone()],
        slot.wall.minus(settings.rules[number].query_offset),
    );
    let theirs = Arc::clone(settings);
    let question = move |asked: history::Asking<'_>| {
        let asking = Asking {
            store: asked.store,
            bounds: &asked.bounds,
            at,
            external_labels: &theirs.external_labels,
            external_url: &theirs.external_url,
        };
        // Without all samples an alert would be resolved, and a wrong sum would stay for good.
        let one = |rule: &Rule| {
            asked
                .warnings
                .first()
                .map_or_else(|| rule.evaluate(&asking), |doubt| Err(doubt.clone()))
        };
        theirs.rules[number].rules[stretch].iter().map(one).collect::<Vec<_>>()
    };
    let results = history
        .ask(patience, question)
        .await
        .unwrap_or_else(|why| rules.iter().map(|_| Err(why.0.clone())).collect());
    let (mut batch, mut errors) = (Batch::default(), Vec::new());
    for ((rule, result), written) in rules.iter().zip(results).zip(written) {
        let series = result.map(|evaluation| match evaluation {
            Evaluation::Recorded(series) => series,
            Evaluation::Wanted(mut wanted) => {
                // Routes that were written for an Alertmanager count on them.
                for one in wanted.iter_mut().filter(|_| !settings.external_labels.is_empty()) {
                    one.labels = settings
                        .external_labels
                        .clone()
                        .into_iter()
                        .chain(std::mem::take(&mut one.labels))
                        .collect();
                }
                let mut desk = leader.desk.lock();
                desk.raise(&rule.origin, wanted, rule.keep.max(keep), slot);
                Written::states(desk.alerts_of(&rule.origin))
            }
        });
        errors.push(series.map(|series| written.record(series, at, &mut batch)).err());
    }
    if !batch.is_empty() {
        let stored = history.record(batch, interval.as_duration() / 2).await;
        let complaint =
            stored.map_or_else(|why| Some(why.to_string()), |admission| admission.complaint());
        for (_, error) in
            rules.iter().zip(&mut errors).filter(|(rule, error)| !rule.is_alert && error.is_none())
        {
            error.clone_from(&complaint);
        }
    }
    errors
}
