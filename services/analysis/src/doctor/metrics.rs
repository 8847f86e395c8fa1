//! Checks the resources' history for noisy checks and frozen metrics.

use std::{collections::HashMap, sync::Arc, time::Instant};

use alerts::human_duration;
use analysis::{DAY, HOUR, Point, doctor};
use history::{ITEM, PREFIX, QueryContext};
use model::{Millis, Resource};
use series::{Labels, Matcher, NAME, Samples};

use super::{
    Doctor,
    check::{Check, Outcome, TIMED_OUT, fix},
};

/// A check is noisy if it becomes WARNING or CRITICAL this often in a day.
const NOISY_EPISODES: usize = 6;
/// A metric must have varied within this time to count as frozen.
const FROZEN_HISTORY: i64 = 7 * DAY;
/// Holds enough samples of a metric that is measured every five minutes.
const RECENT: i64 = 3 * HOUR;

/// Exporters repeat a job's last values forever. These series have the time of its last update, and a label that names it.
const UPDATE_TIMES: [(&str, &str); 2] =
    [("node_textfile_mtime_seconds", "file"), ("push_time_seconds", "job")];
/// Allows for weekly jobs.
const MAX_UPDATE_AGE: i64 = 8 * DAY;

pub(super) const NOISY: Check = Check {
    name: "noisy_checks",
    title: "Noisy checks",
    weight: 5,
    problem: "resources that flap, or failed at least 6 times in a day",
};
pub(super) const FROZEN: Check = Check {
    name: "frozen_metrics",
    title: "Frozen metrics",
    weight: 5,
    problem: "resources and exporters with a metric that has stopped changing",
};

/// The reason why reading stopped.
struct Stopped(String);

impl From<promql::Error> for Stopped {
    fn from(error: promql::Error) -> Self {
        Self(match error {
            promql::Error::TooLarge => "the memory limit of a query was reached".to_owned(),
            promql::Error::Timeout => TIMED_OUT.to_owned(),
            error => error.to_string(),
        })
    }
}

pub(super) fn noisy(
    doctor: &Doctor,
    context: &QueryContext<'_>,
    resources: &[Arc<Resource>],
) -> Outcome {
    let mut episodes = HashMap::<String, usize>::new();
    let now = doctor.shards.now().0;
    let read = ["WARNING", "CRITICAL"].into_iter().try_for_each(|status| {
        let name = Matcher::equal(NAME, &format!("{PREFIX}health"));
        read(
            context,
            &[name, Matcher::equal("health_status", status)],
            (now, DAY),
            |labels, samples| {
                *episodes.entry(labels.get("resource_id").into()).or_default() +=
                    doctor::episodes(&samples.values);
            },
        )
    });
    let counted = resources
        .iter()
        .map(|one| (one, episodes.get(one.id().as_str()).copied().unwrap_or_default()));
    let mut found: Vec<_> = counted
        .filter(|(one, count)| *count >= NOISY_EPISODES || one.state.health.is_flapping())
        .collect();
    found.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let mut outcome = Outcome::of(resources.len(), "there are no resources");
    for (one, count) in found {
        let state = if one.state.health.is_flapping() { ", and is flapping now" } else { "" };
        let detail = format!("became WARNING or CRITICAL {count} times in 24 hours{state}");
        outcome.add(Some(one.id()), one.id().as_str(), detail);
    }
    outcome.gap = outcome.gap.or(read.err().map(|stopped| stopped.0));
    let text = "Read the reasons. If they are not real outages, add these keys to the resource, or relax its thresholds.";
    let yaml = "failures: 3\nsuccesses: 3\nflapping: { changes: 6, window: 30m }\n";
    outcome.with_fix(text, "bellwether event list", Some(yaml))
}

pub(super) fn frozen(
    doctor: &Doctor,
    context: &QueryContext<'_>,
    resources: &[Arc<Resource>],
) -> Outcome {
    let mut outcome = Outcome::default();
    let now = doctor.shards.now().0;
    let examine = |one: &Arc<Resource>| {
        let Some(found) = frozen_metrics(context, one.id().as_str(), now)? else { return Ok(()) };
        outcome.examined += 1;
        if !found.is_empty() {
            outcome.add(Some(one.id()), one.id().as_str(), found.join("; "));
        }
        Ok(())
    };
    let read = resources.iter().try_for_each(examine);
    let read = read.and_then(|()| abandoned_jobs(context, now, &mut outcome));
    outcome.gap = read.err().map(|stopped| stopped.0);
    let is_empty = outcome.examined == 0;
    outcome.gap =
        outcome.gap.or_else(|| is_empty.then(|| "no resource has an hour of metrics".to_owned()));
    let text = "Check that the script, exporter or device behind the metric still measures it.";
    if outcome.examples.first().is_some_and(|one| one.resource_id.is_none()) {
        return Outcome { fix: Some(fix(text, None, None)), ..outcome };
    }
    outcome.with_fix(text, "bellwether describe", None)
}

/// Adds the files of node_exporter's textfile collector, and the groups of a Pushgateway.
fn abandoned_jobs(
    context: &QueryContext<'_>,
    now: i64,
    outcome: &mut Outcome,
) -> Result<(), Stopped> {
    UPDATE_TIMES.into_iter().try_for_each(|(name, label)| {
        read(context, &[Matcher::equal(NAME, name)], (now, HOUR), |labels, samples| {
            let Some((_, seconds)) = samples.floats().next_back().filter(|last| last.1 > 0.0)
            else {
                return;
            };
            outcome.examined += 1;
            let age = now.saturating_sub((seconds * 1_000.0) as i64);
            if age > MAX_UPDATE_AGE {
                let subject = format!("{} on {}", labels.get(label), labels.get("instance"));
                let detail = format!("last updated {} ago", human_duration(Millis(age as u64)));
                outcome.add(None, subject.trim_end_matches(" on "), detail);
            }
        })
    })
}

/// Describes a resource's frozen metrics; `None` if it has too little history. Reads the long history only of those
/// that have been constant recently.
fn frozen_metrics(
    context: &QueryContext<'_>,
    id: &str,
    now: i64,
) -> Result<Option<Vec<String>>, Stopped> {
    let (mut constant, mut has_history) = (Vec::new(), false);
    // A selector without a metric name would also be sent to an external store, once for each resource.
    let recent = context.store.select(
        &[Matcher::equal("resource_id", id)],
        now - RECENT..=now,
        context.bounds.bytes / 2,
    );
    recent.map_err(promql::Error::from)?.read(
        context.bounds.bytes / 4 / size_of::<Point>(),
        |labels, samples| {
            let metric = labels.name().strip_prefix(PREFIX).filter(|name| *name != "health");
            if let Some((first, last)) = metric.and(samples.times.first().zip(samples.times.last()))
            {
                has_history |= last - first >= doctor::FROZEN_AFTER;
                constant.extend(doctor::constant_tail(&points(samples)).map(|_| labels.clone()));
            }
            in_time(context)
        },
    )?;
    let mut found = Vec::new();
    for wanted in constant {
        let matchers =
            [NAME, "resource_id", ITEM].map(|name| Matcher::equal(name, wanted.get(name)));
        read(context, &matchers, (now, FROZEN_HISTORY), |labels, samples| {
            let frozen = (*labels == wanted).then(|| doctor::frozen(&points(samples))).flatten();
            found.extend(frozen.map(|frozen| describe(labels, frozen, now)));
        })?;
    }
    Ok(has_history.then_some(found))
}

fn describe(labels: &Labels, (since, value): Point, now: i64) -> String {
    let metric = format!("{}:{}", labels.name().trim_start_matches(PREFIX), labels.get(ITEM));
    let time = human_duration(Millis(now.abs_diff(since)));
    format!("{} has been {value} for {time}", metric.trim_end_matches(':'))
}

fn points(samples: &Samples) -> Vec<Point> {
    samples.floats().collect()
}

fn in_time(context: &QueryContext<'_>) -> Result<(), promql::Error> {
    (Instant::now() < context.bounds.deadline).then_some(()).ok_or(promql::Error::Timeout)
}

/// Reads the `span` before `now`, within the limits of the query.
fn read(
    context: &QueryContext<'_>,
    matchers: &[Matcher],
    (now, span): (i64, i64),
    mut each: impl FnMut(&Labels, &Samples),
) -> Result<(), Stopped> {
    in_time(context)?;
    Ok(context.select(matchers, now - span..=now, |labels, samples| {
        each(labels, samples);
        in_time(context)
    })?)
}
