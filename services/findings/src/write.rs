//! Stores assessments, within limits.
//!
//! Invariant: a part is renewed only after its results are stored. If they do not fit, it expires and shows why.

use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};

use futures_util::{StreamExt, stream};
use kit::findings::{Assessment, FindingStore, Verdict};
use model::{Millis, ResourceId, WallTime, selector::Selector};
use parking_lot::Mutex;
use raft::{ProposeError, ReadError};
use store::{Change, Record};
use tokio::{sync::Notify, time::Instant};
use tracing::{debug, warn};

use crate::{
    Findings,
    merge::Merge,
    rule,
    stored::{Origin, PARTS, Part, RESULTS, bounded, part_name, reporter_prefix},
};

/// Every node holds the results in memory. A workload takes about 500 bytes.
const MAX_BYTES: usize = 128 << 20;
/// One source or import may use a quarter, as a team may of other limits.
const MAX_SOURCE_BYTES: usize = MAX_BYTES / 4;
/// A check assesses only its own resource; this has space for 30 violations with the longest texts.
const MAX_CHECK_BYTES: usize = 64 << 10;
/// Ten inputs in each of 50 cloud regions.
const MAX_PARTS: usize = 500;
/// Half of what Raft sends in one message, so that a large assessment does not delay alerts.
const BATCH_BYTES: usize = 256 << 10;
/// Concurrent writes share a log entry.
const CONCURRENT_WRITES: usize = 8;
/// The time between two rounds of writes, and thus before a retry.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// Measuring the store reads all records, so a node counts only its own writes for this long.
const USAGE_TTL: Duration = Duration::from_secs(30);

/// The reason that an assessment was not stored.
#[derive(Debug, thiserror::Error)]
pub enum SubmitError {
    /// A limit is reached.
    #[error("{0}")]
    Full(String),
    /// There is no quorum. A retry is safe.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A write failed. A retry is safe.
    #[error(transparent)]
    Propose(#[from] ProposeError),
}

#[derive(Default)]
pub(crate) struct Writer {
    /// The latest report of each part that is not stored yet.
    queue: Mutex<BTreeMap<String, Arc<Report>>>,
    queued: Notify,
    usage: Mutex<Option<Usage>>,
}

struct Usage {
    bytes: usize,
    measured_at: Instant,
}

struct Report {
    name: String,
    part: Part,
    assessment: Assessment,
}

impl FindingStore for Findings {
    fn is_enabled(&self) -> bool {
        Self::is_enabled(self)
    }

    fn assess_image(
        &self,
        resource: &ResourceId,
        image: &str,
        digest: Option<&str>,
    ) -> Option<[Verdict; 2]> {
        let row = self.shards.local_resource(resource)?;
        self.imports().assess_image(&row, image, digest, self.shards.now())
    }

    fn report(&self, reporter: &ResourceId, assessment: Assessment) {
        let Some(report) = self.accept(reporter, None, assessment) else { return };
        let prefix = reporter_prefix(reporter);
        let mut queue = self.writer.queue.lock();
        let own = queue.range(prefix.clone()..).take_while(|(name, _)| name.starts_with(&prefix));
        if own.count() > MAX_PARTS {
            warn!(%reporter, "an assessment is discarded, because {MAX_PARTS} others are waiting");
            return;
        }
        queue.insert(report.name.clone(), report);
        self.writer.queued.notify_one();
    }
}

impl Findings {
    /// Stores an assessment durably. An import has its caller's `scope`, because its reporter is no resource.
    ///
    /// # Errors
    /// See [`SubmitError`].
    pub async fn submit(
        &self,
        reporter: &ResourceId,
        scope: Option<Selector>,
        assessment: Assessment,
    ) -> Result<(), SubmitError> {
        match self.accept(reporter, scope, assessment) {
            Some(report) => self.store_report(report).await,
            None => Ok(()),
        }
    }

    /// Deletes all results of a reporter.
    ///
    /// # Errors
    /// See [`SubmitError`].
    pub async fn remove(&self, reporter: &ResourceId) -> Result<(), SubmitError> {
        self.shards.meta_barrier().await?;
        Ok(self.write(self.deletions(&reporter_prefix(reporter))).await?)
    }

    pub(crate) fn deletions(&self, prefix: &str) -> Vec<Change> {
        let results = RESULTS.records(&self.shards, prefix);
        let parts = PARTS.records(&self.shards, prefix);
        let results = results.iter().map(|record| RESULTS.delete(record.name()));
        results.chain(parts.iter().map(|record| PARTS.delete(record.name()))).collect()
    }

    /// Writes changes in order, in batches.
    pub(crate) async fn write(&self, changes: Vec<Change>) -> Result<(), ProposeError> {
        let mut rest = changes.into_iter().peekable();
        while rest.peek().is_some() {
            let mut batch = Vec::new();
            let mut bytes = 0;
            while let Some((key, value)) = rest.next_if(|_| bytes < BATCH_BYTES) {
                bytes += key.len() + value.as_ref().map_or(0, |value| value.len());
                batch.push((key, value));
            }
            store::write(&self.shards, batch).await?;
        }
        Ok(())
    }

    pub(crate) async fn write_reports(self) {
        loop {
            self.writer.queued.notified().await;
            raft::next_poll(WRITE_INTERVAL).await;
            let queue = mem::take(&mut *self.writer.queue.lock());
            let changed = self.blocking(|this| {
                let reports = queue.into_values();
                reports.filter(|report| this.plan(report).is_some()).collect::<Vec<_>>()
            });
            stream::iter(changed.await)
                .for_each_concurrent(CONCURRENT_WRITES, |report| self.store_or_requeue(report))
                .await;
        }
    }

    /// Returns `None` if the reporter has been removed.
    fn accept(
        &self,
        reporter: &ResourceId,
        scope: Option<Selector>,
        mut assessment: Assessment,
    ) -> Option<Arc<Report>> {
        let origin = match scope {
            Some(scope) => Origin::Import(scope),
            None => Origin::of(&*self.shards.local_resource(reporter)?),
        };
        // A newer agent may have rules that this version cannot describe.
        assessment.results.retain(|result| rule(&result.rule).is_some());
        let known = crate::rules().iter().map(|rule| &rule.id);
        let now = self.shards.now();
        let part = Part {
            reporter: reporter.clone(),
            origin,
            rules: known.filter(|id| assessment.rules.contains(id)).cloned().collect(),
            problem: assessment.problem.as_deref().map(bounded),
            assessed_at: now,
            valid_until: now.plus(assessment.valid_for).min(WallTime::MAX),
        };
        Some(Arc::new(Report { name: part_name(reporter, &assessment.part), part, assessment }))
    }

    async fn store_or_requeue(&self, report: Arc<Report>) {
        let reporter = &report.part.reporter;
        match self.store_report(Arc::clone(&report)).await {
            Ok(()) => debug!(%reporter, "stored an assessment"),
            Err(SubmitError::Full(reason)) => warn!(%reporter, reason, "findings are not stored"),
            Err(error) => {
                debug!(%reporter, %error, "cannot store an assessment; retrying");
                self.writer.queue.lock().entry(report.name.clone()).or_insert(report);
                self.writer.queued.notify_one();
            }
        }
    }

    async fn store_report(&self, report: Arc<Report>) -> Result<(), SubmitError> {
        // Ages come from the stored results, which another node may have just written.
        self.shards.meta_barrier().await?;
        let previous = PARTS.get(&self.shards, &report.name);
        let siblings = PARTS.records(&self.shards, &reporter_prefix(&report.part.reporter)).len();
        if previous.is_none() && siblings >= MAX_PARTS {
            return Err(SubmitError::Full(format!("it has more than {MAX_PARTS} inputs")));
        }
        let planned = Arc::clone(&report);
        let changes = self.blocking(move |this| {
            let changes = this.plan(&planned).unwrap_or_default();
            this.reserve(&planned.part, &changes).map(|()| changes)
        });
        let reason = match changes.await {
            Ok(changes) => return Ok(self.write(changes).await?),
            Err(reason) => reason,
        };
        let mut part = previous.unwrap_or_else(|| report.part.clone());
        if part.problem.as_ref() != Some(&reason) {
            part.problem = Some(reason.clone());
            part.valid_until = WallTime(0);
            self.write(vec![PARTS.put(&report.name, &part)]).await?;
        }
        Err(SubmitError::Full(reason))
    }

    /// Returns the writes that a report needs, if any.
    fn plan(&self, report: &Report) -> Option<Vec<Change>> {
        let Report { name, part, assessment } = report;
        let previous = PARTS.get(&self.shards, name);
        let at = part.assessed_at;
        let previous_at = previous.as_ref().map_or(at, |previous| previous.assessed_at);
        // Another node has taken over while this report waited for a quorum.
        if at < previous_at && previous_at <= self.shards.now() {
            return None;
        }
        let stored = RESULTS.records(&self.shards, name);
        let mut changes = Merge { assessment, at, previous_at }.changes(name, &stored);
        // The next report comes within half of the validity, so renewing after a third leaves no gap.
        let earliest_end = part.valid_until.minus(Millis(assessment.valid_for.0 / 3));
        let reporter = self.shards.local_resource(&part.reporter);
        let is_current = previous.is_some_and(|previous| {
            (earliest_end..=part.valid_until).contains(&previous.valid_until)
                && !reporter.is_some_and(|row| previous.predates_failure(&row))
                && Part { assessed_at: at, valid_until: part.valid_until, ..previous } == *part
        });
        if is_current && changes.is_empty() {
            return None;
        }
        changes.push(PARTS.put(name, part));
        Some(changes)
    }

    /// Counts changes against the limits. Those that need no more space always fit.
    fn reserve(&self, part: &Part, changes: &[Change]) -> Result<(), String> {
        let mut added = 0;
        let mut freed = 0;
        for (key, value) in changes {
            added += value.as_ref().map_or(0, |value| key.len() + value.len());
            freed += self.shards.active_record(key).map_or(0, |value| key.len() + value.len());
        }
        if added <= freed {
            return Ok(());
        }
        let growth = added - freed;
        let is_check = matches!(part.origin, Origin::Declaration(..))
            && !part.reporter.as_str().starts_with("source:");
        let max = if is_check { MAX_CHECK_BYTES } else { MAX_SOURCE_BYTES };
        if self.stored_bytes(&reporter_prefix(&part.reporter)) + growth > max {
            return Err(format!("its results exceed the limit of {} KiB", max >> 10));
        }
        let mut usage = self.writer.usage.lock();
        usage.take_if(|usage| usage.measured_at.elapsed() > USAGE_TTL);
        let measure = || Usage { bytes: self.stored_bytes(""), measured_at: Instant::now() };
        let usage = usage.get_or_insert_with(measure);
        if usage.bytes + growth > MAX_BYTES {
            return Err(format!(
                "all results together exceed the limit of {} MiB",
                MAX_BYTES >> 20
            ));
        }
        usage.bytes += growth;
        Ok(())
    }

    fn stored_bytes(&self, prefix: &str) -> usize {
        size(&PARTS.records(&self.shards, prefix)) + size(&RESULTS.records(&self.shards, prefix))
    }
}

fn size<T>(records: &[Record<T>]) -> usize {
    records.iter().map(|record| record.key().len() + record.bytes().len()).sum()
}
