//! Remembers whose series were recently dropped, so that their owners can be notified.
//!
//! Invariant: a writer has one entry, however many of its series are dropped.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::{Labels, LabelsRef, Scope};

/// Milliseconds for which a drop is reported. Prometheus's lookback delta, so longer than a scrape interval.
const RETENTION_MS: u64 = 300_000;
const MAX_WRITERS: usize = 1_000;
/// Longer names and values are left out of an example. They may be the reason for the drop.
const MAX_LABEL_BYTES: usize = 256;
const MAX_EXAMPLE_LABELS: usize = 128;

/// The dropped series of one writer.
#[derive(Debug, Clone)]
pub struct Dropped {
    /// Describes the writer, such as `job node`.
    pub writer: String,
    /// The scope that has rejected them. It includes everything if a limit of the node has.
    pub scope: Scope,
    /// The labels of the first of them.
    pub example: Labels,
    /// The reason for the first of them.
    pub reason: String,
    last_at: i64,
}

/// The recent drops of one node.
#[derive(Debug, Default)]
pub struct DroppedSeries(Mutex<BTreeMap<String, Dropped>>);

impl DroppedSeries {
    /// Records that a series was not stored.
    pub fn record(&self, scope: &Scope, series: LabelsRef<'_>, reason: &str, now: i64) {
        let writer = describe_writer(scope, series);
        let mut all = self.0.lock();
        if let Some(known) = all.get_mut(&writer).filter(|known| known.is_recent(now)) {
            known.last_at = now;
        } else if all.len() < MAX_WRITERS {
            let short = series.iter().filter(|(name, value)| {
                name.len() <= MAX_LABEL_BYTES && value.len() <= MAX_LABEL_BYTES
            });
            let dropped = Dropped {
                writer: writer.clone(),
                scope: scope.clone(),
                example: Labels::of(short.take(MAX_EXAMPLE_LABELS)),
                reason: reason.to_owned(),
                last_at: now,
            };
            all.insert(writer, dropped);
        }
    }

    /// Returns the writers with a recent drop, and deletes the others.
    #[must_use]
    pub fn recent(&self, now: i64) -> Vec<Dropped> {
        let mut all = self.0.lock();
        all.retain(|_, dropped| dropped.is_recent(now));
        all.values().cloned().collect()
    }
}

impl Dropped {
    fn is_recent(&self, now: i64) -> bool {
        now.abs_diff(self.last_at) < RETENTION_MS
    }
}

fn describe_writer(scope: &Scope, series: LabelsRef<'_>) -> String {
    if !scope.is_all() {
        return format!("scope {scope}");
    }
    let job = match series.get("job") {
        "" => "no job".to_owned(),
        job => format!("job {job:.100}"),
    };
    // Teams often use the same job names.
    match series.get("team") {
        "" => job,
        team => format!("{job} of team {team:.100}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_writer_is_listed_once_until_five_minutes_after_its_last_drop() {
        let dropped = DroppedSeries::default();
        for (team, id, at) in [("shop", "1", 0), ("bank", "2", 0), ("shop", "3", 200_000)] {
            let series = Labels::of([("job", "api"), ("team", team), ("id", id)]);
            dropped.record(&Scope::ALL, series.view(), "no memory", at);
        }
        let listed = |now| -> Vec<String> {
            let describe = |one: Dropped| format!("{}: {}", one.writer, one.example.get("id"));
            dropped.recent(now).into_iter().map(describe).collect()
        };
        assert_eq!(listed(200_000), ["job api of team bank: 2", "job api of team shop: 1"]);
        assert_eq!(listed(499_999), ["job api of team shop: 1"]);
        assert!(listed(500_000).is_empty());
    }
}
