//! The work of the leader of `meta`: it writes the series and the daily summaries, and deletes obsolete records.

use std::{collections::BTreeMap, time::Duration};

use history::History;
use model::{HealthStatus, WallTime};
use raft::Leadership;
use series::{Batch, DAY, STALE};
use store::Change;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use crate::{
    Findings, SubmitError,
    stored::{Origin, PARTS, RESULTS},
    summary::{MAX_TEAMS, Summary},
};

/// The delay with which the series follow new results.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Prometheus's default scrape interval.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(60);
/// A source that is declared again within this time retains the ages of its findings.
pub(crate) const DELETION_DELAY: Duration = Duration::from_secs(900);

#[derive(Default)]
pub(crate) struct Upkeep {
    previous: Summary,
    previous_error: Option<String>,
    pruned_day: i64,
    obsolete_since: BTreeMap<String, Instant>,
}

pub(crate) async fn lead(
    (findings, history): (Findings, History),
    _: Leadership,
    ended: CancellationToken,
) {
    ended.run_until_cancelled(Box::pin(Upkeep::default().run(&findings, &history))).await;
}

impl Upkeep {
    async fn run(mut self, findings: &Findings, history: &History) {
        let mut settings = findings.settings.subscribe();
        loop {
            // One more round ends the series after findings are disabled.
            if self.previous.series.is_empty() {
                findings.wait_until_enabled().await;
            }
            let version = RESULTS.version(&findings.shards);
            if let Err(error) = self.round(findings, history).await {
                debug!(%error, "cannot store the summary; retrying");
            }
            let due = Instant::now() + SAMPLE_INTERVAL;
            while timeout(POLL_INTERVAL, settings.changed()).await.is_err() {
                if Instant::now() >= due || RESULTS.version(&findings.shards) != version {
                    break;
                }
            }
        }
    }

    async fn round(&mut self, findings: &Findings, history: &History) -> Result<(), SubmitError> {
        findings.shards.meta_barrier().await?;
        let now = findings.shards.now();
        let gaps = std::mem::take(&mut self.previous.gaps);
        let mut summary = findings.blocking(move |this| this.summarize(now, &gaps)).await;
        if summary.teams > MAX_TEAMS && self.previous.teams <= MAX_TEAMS {
            warn!("only {MAX_TEAMS} teams get daily summaries of their findings");
        }
        let mut changes = std::mem::take(&mut summary.changes);
        self.write_series(history, summary, now).await;
        let obsolete = findings.blocking(move |this| obsolete_parts(this, now)).await;
        changes.extend(self.deletions(findings, obsolete, Instant::now()));
        let today = now.0 / DAY;
        if self.pruned_day != today {
            changes.extend(findings.blocking(move |this| this.expired_days(today)).await);
        }
        findings.write(changes).await?;
        self.pruned_day = today;
        Ok(())
    }

    async fn write_series(&mut self, history: &History, summary: Summary, now: WallTime) {
        let mut batch = Batch::default();
        for (labels, count) in &summary.series {
            batch.push_float(labels, now.0, *count as f64);
        }
        for ended in self.previous.series.keys().filter(|old| !summary.series.contains_key(*old)) {
            batch.push_float(ended, now.0, STALE);
        }
        self.previous = summary;
        if batch.is_empty() {
            return;
        }
        let error = match history.record(batch, POLL_INTERVAL).await {
            Ok(admission) => admission.rejection_message(),
            Err(error) => Some(error.to_string()),
        };
        if let Some(reason) = error.as_ref().filter(|_| self.previous_error.is_none()) {
            warn!(reason, "the counts of findings were not stored as series");
        }
        self.previous_error = error;
    }

    pub(crate) fn deletions(
        &mut self,
        findings: &Findings,
        obsolete: Vec<String>,
        now: Instant,
    ) -> Vec<Change> {
        let known = std::mem::take(&mut self.obsolete_since);
        let mut changes = Vec::new();
        for name in obsolete {
            let since = known.get(&name).copied().unwrap_or(now);
            if now - since >= DELETION_DELAY {
                debug!(part = name, "deleting obsolete results");
                changes.extend(findings.deletions(&name));
            }
            self.obsolete_since.insert(name, since);
        }
        changes
    }
}

/// Returns the parts whose reporter is gone, or works with a declaration that no longer has them, such as a region.
pub(crate) fn obsolete_parts(findings: &Findings, now: WallTime) -> Vec<String> {
    let mut names = Vec::new();
    for record in PARTS.records(&findings.shards, "") {
        let Ok(part) = record.decode() else { continue };
        let is_obsolete = findings.shards.local_resource(&part.reporter).is_none_or(|row| {
            part.origin != Origin::of(&row)
                && row.status() == HealthStatus::Healthy
                // A rare check may not have run since it was changed.
                && now.since(part.assessed_at) >= row.spec.interval.times(4)
        });
        if is_obsolete && matches!(part.origin, Origin::Declaration(..)) {
            names.push(record.name().to_owned());
        }
    }
    names
}
