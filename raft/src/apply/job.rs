//! `Job`: applies the pings and missed runs of a push check.
//!
//! Invariant: no schedule is evaluated here, so replicas agree whatever their time zone databases say.

use model::{
    Metrics, Millis, Outcome, Resource, ResourceId, WallTime, health::Input, heartbeat::Moment,
};

use super::{Context, events, push};
use crate::command::{JobEvent, Push, Rejection, Reply};

/// The metric for the time from the start of a run to its report.
const DURATION: &str = "run_duration_seconds";
/// The first rules version whose reasons have a readable time, instead of RFC 3339.
const READABLE_TIME_RULES: u32 = 9;

pub(super) fn apply(context: &mut Context<'_>, id: &ResourceId, event: &JobEvent) -> Reply {
    let Some(mut resource) = context.resource(id).map(|row| (**row).clone()) else {
        return Reply::Rejected(Rejection::NotFound);
    };
    if resource.spec.check.ttl().is_none() {
        return Reply::Rejected(Rejection::NotPush);
    }
    match event {
        JobEvent::Finished(outcome) => return report(context, &resource, outcome.clone()),
        JobEvent::Late { at, outcome } => return replay(context, resource, *at, outcome.clone()),
        JobEvent::Started => {
            resource.state.job.get_or_insert_default().started = Some(now(context));
            context.update(resource);
        }
        JobEvent::KeyRotated => {
            let job = resource.state.job.get_or_insert_default();
            job.key_version = job.key_version.wrapping_add(1);
            context.update(resource);
        }
        JobEvent::Missed { .. } if model::pause::stops_check(&resource, context.rules()) => {
            restart(context, &mut resource);
            context.update(resource);
        }
        // The leader decided this before it recorded the full disk, and so without the time for retries.
        JobEvent::Missed { .. } if has_full_disk_just_ended(context) => {}
        JobEvent::Missed { generation, job, due, reason } => {
            if resource.identity.generation == *generation
                && resource.state.job.as_ref() == Some(job)
            {
                miss(context, resource, *due, reason);
            }
        }
    }
    Reply::Done
}

/// Expects only future runs of a new or rescheduled job.
pub(super) fn restart(context: &Context<'_>, resource: &mut Resource) {
    if resource.spec.check.heartbeat().is_some() {
        let job = resource.state.job.get_or_insert_default();
        (job.settled, job.started) = (now(context), None);
    }
}

/// Ends the current run, and adds its duration to the reported metrics.
pub(super) fn finish(resource: &mut Resource, metrics: Metrics, at: Moment) -> Metrics {
    let Some(job) = &mut resource.state.job else { return metrics };
    // A late report must not reopen the runs that were recorded as missed meanwhile.
    if at.shard >= job.settled.shard {
        job.settled = at;
    }
    job.before_miss = None;
    let started = job.started.take().filter(|started| started.shard <= at.shard);
    match started.filter(|_| metrics.get(DURATION).is_none()) {
        Some(started) => {
            metrics.with(DURATION, at.shard.since(started.shard).as_duration().as_secs_f64())
        }
        None => metrics,
    }
}

/// Applies a ping that a node received at `at`, unless the job has reported since.
fn replay(
    context: &mut Context<'_>,
    mut resource: Resource,
    at: WallTime,
    outcome: Option<Outcome>,
) -> Reply {
    let now = now(context);
    // The ping was acknowledged, so a node's wrong clock must not get it rejected.
    let at = if at > now.wall.plus(push::MAX_CLOCK_SKEW) { now.wall } else { at };
    let received = Moment { shard: now.shard.minus(now.wall.since(at)), wall: at };
    if let Some(outcome) = outcome {
        let resource = resource.id().clone();
        let push = Push { resource, outcome, metrics: Metrics::default(), observed_at: at };
        return push::apply_received_at(context, &push, received);
    }
    let pushed_at = resource.state.pushed_at;
    let job = resource.state.job.get_or_insert_default();
    let known = [pushed_at, job.started.map(|started| started.wall)];
    let latest = known.into_iter().flatten().fold(job.settled.wall, Ord::max);
    if at <= latest {
        return Reply::Rejected(Rejection::Older(latest));
    }
    job.started = Some(received);
    context.update(resource);
    Reply::Done
}

fn has_full_disk_just_ended(context: &Context<'_>) -> bool {
    let head = &context.state.head;
    head.writable_since() == head.time && head.time > head.term_began
}

fn report(context: &mut Context<'_>, resource: &Resource, outcome: Outcome) -> Reply {
    let wall = context.leader_clock();
    let previous = resource.state.pushed_at.filter(|at| *at < wall.plus(push::MAX_CLOCK_SKEW));
    let observed_at = previous.map_or(wall, |at| wall.max(at.plus(Millis(1))));
    let (resource, metrics) = (resource.id().clone(), Metrics::default());
    push::apply(context, &Push { resource, outcome, metrics, observed_at })
}

fn miss(context: &mut Context<'_>, mut resource: Resource, due: Moment, reason: &str) {
    let state = &mut resource.state;
    let (Some(heartbeat), Some(job)) = (resource.spec.check.heartbeat(), &mut state.job) else {
        return;
    };
    let (grace, now) = (heartbeat.grace.unwrap_or_default(), now(context));
    // A `ttl` includes a margin, so its report normally arrives before it is due.
    let margin = Millis(if heartbeat.calendar.is_some() { 0 } else { heartbeat.period.0 / 10 });
    let overlaps = |(from, to)| due.shard.plus(grace) >= from && due.shard.minus(margin) <= to;
    // The monitor's own outage is not held against a job that was reporting until then (SEMANTICS 4).
    let may_be_lost =
        job.before_miss.is_none() && context.state.head.last_outage.is_some_and(overlaps);
    // All runs whose deadlines have passed count as one.
    job.settled =
        Moment { shard: now.shard.minus(grace), wall: now.wall.minus(grace).max(due.wall) };
    job.started = None;
    let last = job.before_miss.get_or_insert_with(|| {
        describe_last_report(state.pushed_at, state.health.last_result(), context.rules())
    });
    let note = if may_be_lost { ", but the monitor was unavailable then" } else { "" };
    let reason = model::outcome::sanitize(&format!("{reason}{note}; {last}"));
    // The run is settled, even if its fault is turned off.
    let Some(severity) = resource.overdue_severity() else {
        context.update(resource);
        return;
    };
    let input = if heartbeat.is_critical && !may_be_lost {
        Input::Observed(Outcome::Failed { severity, reason }, Metrics::default())
    } else {
        Input::Silent(reason)
    };
    events::evaluate(context, resource, input);
}

/// Reasons are replicated state: changing these texts requires a new rules version.
fn describe_last_report(at: Option<WallTime>, result: Option<String>, rules: u32) -> String {
    match (at, result) {
        (Some(_), Some(last)) => format!("the last report was {last}"),
        (Some(at), None) if rules >= READABLE_TIME_RULES => {
            format!("the last report was at {}", at.readable())
        }
        (Some(at), None) => format!("the last report was at {at}"),
        (None, _) => "this check has never reported".to_owned(),
    }
}

pub(super) fn now(context: &Context<'_>) -> Moment {
    Moment { shard: context.now(), wall: context.leader_clock() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_the_last_report_is_readable_once_all_nodes_are_upgraded() {
        let describe = |rules| describe_last_report(Some(WallTime(0)), None, rules);
        assert_eq!(describe(8), "the last report was at 1970-01-01T00:00:00.000Z");
        assert_eq!(describe(9), "the last report was at 1970-01-01 00:00:00 UTC");
    }
}
