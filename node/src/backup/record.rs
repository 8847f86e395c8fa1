//! The replicated state of scheduled backups, and the decisions that follow from it. No I/O and no clock.

use model::{Millis, WallTime, cron::Calendar};
use pager::NodeProblem;
use serde::{Deserialize, Serialize};

use crate::cli::scheduled_backup::Saved;

/// A backup without progress for this long hangs. One request to S3 may take half of it.
pub(super) const STALL_TIMEOUT: Millis = Millis::from_secs(1_800);
const FIRST_BACKOFF: Millis = Millis::from_secs(5);
const MAX_BACKOFF: Millis = Millis::from_secs(1_800);
/// A recorded time that is further ahead comes from a wrong clock, and must not postpone backups.
const MAX_CLOCK_SKEW: Millis = Millis::from_secs(3_600);
/// One failover during a backup is normal. This many in a row suggest that the backup causes them.
const MAX_INTERRUPTIONS: u32 = 2;
const AT_ONCE: WallTime = WallTime(0);

/// The last attempt and the last success.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    /// The number of attempts since the last success.
    attempts: u32,
    /// The node of the last attempt.
    node: String,
    started_at: WallTime,
    /// The time at which the last attempt started, advanced or failed.
    pub(super) active_at: WallTime,
    /// The last failure, until the next success.
    failure: Option<String>,
    last_success: Option<Success>,
    /// The target of the last attempt.
    pub(super) target: Option<Target>,
}

/// The settings that decide where a backup is, and who can read it.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Target {
    pub(super) destination: String,
    pub(super) recipients: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Success {
    node: String,
    started_at: WallTime,
    backup: String,
}

impl Record {
    /// Returns the first scheduled time that has no backup. The very first backup is due at once, which tests the
    /// destination while its author is watching.
    fn due(&self, calendar: &Calendar, now: WallTime) -> Option<WallTime> {
        match &self.last_success {
            Some(last) if last.started_at.since(now) <= MAX_CLOCK_SKEW => {
                calendar.after(last.started_at)
            }
            _ => Some(AT_ONCE),
        }
    }

    /// Like [`Self::due`], with the backoff after a failed or interrupted attempt.
    pub(super) fn next_attempt(&self, calendar: &Calendar, now: WallTime) -> Option<WallTime> {
        if self.attempts == 0 || self.active_at.since(now) > MAX_CLOCK_SKEW {
            return self.due(calendar, now);
        }
        let backoff = FIRST_BACKOFF.times(1 << (self.attempts - 1).min(16)).min(MAX_BACKOFF);
        let retry = self.active_at.plus(backoff);
        Some(calendar.after(self.active_at).map_or(retry, |next| next.min(retry)))
    }

    pub(super) fn is_failing(&self) -> bool {
        self.failure.is_some()
    }

    pub(super) fn begin(&mut self, node: String, now: WallTime) {
        if self.attempts >= MAX_INTERRUPTIONS && self.failure.is_none() {
            self.fail("restarts or failovers keep interrupting it; see the node's log", now);
        }
        self.attempts = self.attempts.saturating_add(1);
        self.node = node;
        self.started_at = now;
        self.active_at = now;
    }

    pub(super) fn fail(&mut self, reason: &str, now: WallTime) {
        self.failure = Some(format!(
            "the scheduled backup failed on node {}: {}",
            self.node,
            one_line(reason)
        ));
        self.active_at = now;
    }

    /// Covers every scheduled time up to the start of the attempt, so that missed ones cause only one backup.
    pub(super) fn succeed(&mut self, saved: Saved) {
        let Saved { backup, retention_error } = saved;
        self.attempts = 0;
        self.failure = retention_error.map(|reason| {
            format!("node {} cannot delete old backups: {}", self.node, one_line(&reason))
        });
        self.last_success =
            Some(Success { node: self.node.clone(), started_at: self.started_at, backup });
    }

    /// Returns the alert for a failure, or for a backup that is due and makes no progress.
    pub(super) fn problem(&self, calendar: &Calendar, now: WallTime) -> Option<NodeProblem> {
        let is_overdue = |due: WallTime| now.since(due.max(self.active_at)) > STALL_TIMEOUT;
        let reason = match &self.failure {
            Some(failure) => failure.as_str(),
            None if self.due(calendar, now).is_some_and(is_overdue) => {
                "the scheduled backup hangs or has not started; check the destination, and that every node has the \
                 `backup` section"
            }
            None => return None,
        };
        let last = self.last_success.as_ref().map_or_else(
            || "there is no scheduled backup yet".to_owned(),
            |last| format!("the last good one is {}, made by node {}", last.backup, last.node),
        );
        Some(NodeProblem::new(alerts::OwnProblem::BackupFailing, format!("{reason}; {last}")))
    }
}

fn one_line(reason: &str) -> String {
    format!("{:.700}", Vec::from_iter(reason.lines().map(str::trim)).join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> WallTime {
        WallTime::parse_rfc3339(&format!("2026-{text}:00Z")).unwrap()
    }

    fn daily() -> Calendar {
        Calendar::new("0 3 * * *", None)
    }

    fn saved() -> Saved {
        Saved { backup: "/b/one".to_owned(), retention_error: None }
    }

    fn succeeded(time: &str) -> Record {
        let mut record = Record::default();
        record.begin("n1".to_owned(), at(time));
        record.succeed(saved());
        // Another leader knows only the stored form.
        serde_json::from_value(serde_json::to_value(record).unwrap()).unwrap()
    }

    #[test]
    fn missed_times_are_made_up_once() {
        let now = at("03-10T12:00");
        let mut record = succeeded("03-01T03:00");
        assert_eq!(record.next_attempt(&daily(), now), Some(at("03-02T03:00")));
        record.begin("n2".to_owned(), now);
        record.succeed(saved());
        assert_eq!(record.next_attempt(&daily(), now), Some(at("03-11T03:00")));
    }

    #[test]
    fn a_clock_change_neither_skips_nor_repeats_a_backup() {
        let berlin = Calendar::new("30 2 * * *", Some("Europe/Berlin"));
        let after = |time| succeeded(time).due(&berlin, at(time));
        assert_eq!(after("03-28T01:30"), Some(at("03-29T01:00")));
        assert_eq!(after("10-25T00:30"), Some(at("10-26T01:30")));
    }

    #[test]
    fn only_a_clock_that_was_far_ahead_is_distrusted() {
        let record = succeeded("06-01T03:00");
        assert_eq!(record.due(&daily(), at("06-01T02:59")), Some(at("06-02T03:00")));
        assert_eq!(record.due(&daily(), at("03-01T00:00")), Some(AT_ONCE));
    }

    #[test]
    fn failures_back_off_and_alert_until_a_success() {
        let now = at("03-02T03:00");
        let mut record = succeeded("03-01T03:00");
        let mut waits = Vec::new();
        for _ in 0..70 {
            record.begin("n2".to_owned(), now);
            record.fail("disk full", now);
            waits.push(record.next_attempt(&daily(), now).unwrap().since(now));
        }
        assert_eq!(
            [waits[0], waits[1], waits[69]],
            [FIRST_BACKOFF, FIRST_BACKOFF.times(2), MAX_BACKOFF]
        );
        record.begin("n3".to_owned(), now);
        let summary = record.problem(&daily(), now).unwrap().summary;
        assert!(
            summary.contains("n2: disk full") && summary.contains("/b/one, made by node n1"),
            "{summary}"
        );
        record.succeed(saved());
        assert_eq!(record.problem(&daily(), now), None);
    }

    #[test]
    fn a_backup_that_hangs_or_never_starts_alerts_but_a_slow_one_does_not() {
        let mut record = succeeded("03-01T03:00");
        assert_eq!(record.problem(&daily(), at("03-02T03:29")), None);
        assert!(record.problem(&daily(), at("03-02T03:31")).is_some());
        record.begin("n1".to_owned(), at("03-02T03:00"));
        record.active_at = at("03-02T09:00");
        assert_eq!(record.problem(&daily(), at("03-02T09:01")), None);
        assert!(record.problem(&daily(), at("03-02T09:31")).is_some());
    }

    #[test]
    fn repeated_interruptions_alert() {
        let now = at("03-02T03:00");
        let mut record = succeeded("03-01T03:00");
        let alerts = [(); 3].map(|()| {
            record.begin("n1".to_owned(), now);
            record.problem(&daily(), now).is_some()
        });
        assert_eq!(alerts, [false, false, true]);
    }
}
