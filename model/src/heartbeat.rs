//! Heartbeats: the deadlines of a job that reports to a push check.
//!
//! Invariant: a deadline is an offset in shard time from the last report, so a later jump of the wall clock does not
//! move it.

use serde::{Deserialize, Serialize};

use crate::{Millis, ShardTime, WallTime, cron::Calendar, health::OVERDUE_PREFIX, spec::MAX_TTL};

/// First rules version whose nodes support heartbeats, pings and recurring maintenance.
pub const HEARTBEAT_RULES: u32 = 7;
/// A report this early still counts for a run, because the job's clock may be ahead. At most a 60th of the period.
const MAX_EARLY: Millis = Millis::from_secs(5);

/// The expectations of a push check that has more than a plain `ttl`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The `ttl`, or the longest time between two scheduled runs.
    pub period: Millis,
    /// The schedule, if any.
    pub calendar: Option<Calendar>,
    /// The time that a run has to report, once it is due or has started. Without it, a start sets no deadline.
    pub grace: Option<Millis>,
    /// True if a missed run counts as a failure, false if it makes the resource UNKNOWN.
    pub is_critical: bool,
}

/// A point in time by both of a shard's clocks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moment {
    /// The shard's own time.
    pub shard: ShardTime,
    /// The leader's wall clock.
    pub wall: WallTime,
}

/// The replicated state of a job.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// All runs up to this time have been reported or recorded as missed.
    pub settled: Moment,
    /// The start of the run in progress.
    pub started: Option<Moment>,
    /// Set while runs are being missed: a description of the last report.
    pub before_miss: Option<String>,
    /// The number of times that the ping URL was rotated.
    pub key_version: u32,
}

/// The run whose report is expected next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpectedRun {
    /// The time at which it is due, or has started.
    pub due: Moment,
    /// The time at which it counts as missed.
    pub deadline: Moment,
}

impl Moment {
    fn plus(self, span: Millis) -> Self {
        Self { shard: self.shard.plus(span), wall: self.wall.plus(span) }
    }
}

impl Heartbeat {
    /// Returns the longest acceptable time between two reports, up to [`MAX_TTL`].
    #[must_use]
    pub fn ttl(&self) -> Millis {
        Millis(self.period.0.saturating_add(self.grace.unwrap_or_default().0)).min(MAX_TTL)
    }

    /// Returns the next expected run. Apply must not call this: see [`crate::cron`].
    #[must_use]
    pub fn expected(&self, job: &Job) -> ExpectedRun {
        let early = if job.before_miss.is_none() {
            MAX_EARLY.min(Millis(self.period.0 / 60))
        } else {
            Millis(0)
        };
        let next = self
            .calendar
            .as_ref()
            .and_then(|calendar| calendar.after(job.settled.wall.plus(early)));
        // The period also stands in for a schedule whose time zone this build does not know.
        let due = job.settled.plus(next.map_or(self.period, |next| next.since(job.settled.wall)));
        let due =
            job.started.filter(|at| self.grace.is_some() && at.shard < due.shard).unwrap_or(due);
        ExpectedRun { due, deadline: due.plus(self.grace.unwrap_or_default()) }
    }

    /// Returns the deadline of the first run that is due, or has started, after `time`. Apply must not call this.
    #[must_use]
    pub fn first_deadline_after(&self, job: &Job, time: ShardTime) -> ShardTime {
        let settled = job.settled.plus(time.max(job.settled.shard).since(job.settled.shard));
        let started = job.started.filter(|at| at.shard >= time);
        self.expected(&Job { settled, started, ..Job::default() }).deadline.shard
    }

    /// Describes a missed run. Apply must not call this either.
    #[must_use]
    pub fn explain_miss(&self, job: &Job, run: ExpectedRun) -> String {
        let time = |at: Moment| match &self.calendar {
            Some(calendar) => calendar.format(at.wall),
            None => at.wall.readable(),
        };
        let run = match job.started {
            Some(started) => format!("that started at {}", time(started)),
            None if self.calendar.is_some() => format!("scheduled at {}", time(run.due)),
            None => format!("due at {}", time(run.due)),
        };
        let grace = self.grace.map(|grace| format!(" (grace {grace})")).unwrap_or_default();
        format!("{OVERDUE_PREFIX}the run {run}{grace}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_deadline_after_an_outage_ignores_earlier_runs() {
        const HOUR: u64 = 3_600_000;
        let (calendar, grace) = (Some(Calendar::new("0 3,15 * * *", None)), Some(Millis(HOUR)));
        let heartbeat = Heartbeat { period: Millis(12 * HOUR), calendar, grace, is_critical: true };
        for (started, deadline) in [(None, 16), (Some(3), 16), (Some(11), 12)] {
            let started = started.map(|hour: u64| Moment::default().plus(Millis(hour * HOUR)));
            let job = Job { started, ..Job::default() };
            assert_eq!(
                heartbeat.first_deadline_after(&job, ShardTime(10 * HOUR)),
                ShardTime(deadline * HOUR)
            );
        }
    }

    #[test]
    fn a_missed_run_has_a_readable_time_without_a_schedule_too() {
        let (period, grace) = (Millis::from_secs(60), Some(Millis::from_secs(5)));
        let heartbeat = Heartbeat { period, calendar: None, grace, is_critical: true };
        let started = Moment::default().plus(Millis(1_500));
        for (started, run) in [
            (None, "due at 1970-01-01 00:01:00 UTC"),
            (Some(started), "that started at 1970-01-01 00:00:01 UTC"),
        ] {
            let job = Job { started, ..Job::default() };
            let reason = heartbeat.explain_miss(&job, heartbeat.expected(&job));
            assert_eq!(reason, format!("no report for the run {run} (grace 5s)"));
        }
    }

    #[test]
    fn the_deadline_is_the_next_run_plus_the_grace() {
        let time = |text: &str| WallTime::parse_rfc3339(&format!("{text}Z")).unwrap();
        for (schedule, reported, deadline) in [
            ("0 3 * * *", "2027-01-05T02:10:00", "2027-01-06T03:00:00"),
            // The job's clock is two seconds ahead.
            ("0 3 * * *", "2027-01-05T01:59:58", "2027-01-06T03:00:00"),
            // A manual run does not replace the scheduled one.
            ("0 3 * * *", "2027-01-05T01:00:00", "2027-01-05T03:00:00"),
            ("0 3 1 * *", "2027-03-01T02:10:00", "2027-04-01T02:00:00"),
            ("0 3 1 1 *", "2028-01-01T02:10:00", "2029-01-01T03:00:00"),
        ] {
            let calendar = Calendar::new(schedule, Some("Europe/Berlin"));
            let (period, grace) = (calendar.gaps().unwrap().1, Some(Millis::from_secs(3_600)));
            let heartbeat =
                Heartbeat { period, calendar: Some(calendar), grace, is_critical: true };
            let settled = Moment { shard: ShardTime(7), wall: time(reported) };
            let run = heartbeat.expected(&Job { settled, ..Job::default() });
            assert_eq!(
                run.deadline,
                settled.plus(time(deadline).since(settled.wall)),
                "{reported}"
            );
        }
    }
}
