//! Proposes one command with reports, retrying until its outcome is known.

use std::time::Duration;

use model::{Miss, ShardId};
use raft::{Command, ProposeError, Reply, Report, ReportReply, Shards, failpoint};
use tokio::time::{Instant, sleep};
use tracing::{debug, warn};

use super::collector::PendingReport;
use crate::metrics::{Metrics, ReasonLabel};

/// Retry limit. If reports cannot be committed for this long, the shard has a new leader.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Commits reports to the shards.
#[derive(Clone)]
pub(super) struct Committer {
    pub(super) shards: Shards,
    pub(super) metrics: Metrics,
}

/// Commits reports and notifies the waiting callers. Idempotent: a slot accepts only one result.
pub(super) async fn commit_batch(committer: &Committer, shard: ShardId, batch: Vec<PendingReport>) {
    let (reports, callers): (Vec<_>, Vec<_>) = batch
        .into_iter()
        .map(|pending_report| (pending_report.report, pending_report.committed))
        .unzip();
    committer.commit(shard, &reports).await;
    for caller in callers {
        // The probe may have been dropped in the meantime.
        let _ = caller.send(());
    }
}

impl Committer {
    async fn commit(&self, shard: ShardId, reports: &[Report]) {
        let (until, mut repeated) = (Instant::now() + COMMIT_TIMEOUT, false);
        while Instant::now() < until {
            let command = Command::Observe(reports.to_vec());
            match self.shards.propose(shard, command).await {
                Ok(_) if failpoint!("report-repeats").is_some() && !repeated => repeated = true,
                Ok(response) => return self.count_stale(reports, &response.reply),
                Err(
                    ProposeError::Unknown(_)
                    | ProposeError::Overloaded(_)
                    | ProposeError::OlderNodes(_),
                ) => sleep(RETRY_DELAY).await,
                // The next reports account for the slots.
                Err(ProposeError::DiskFull { .. }) => return self.count_unrecorded(reports),
                // The next leader accounts for the slots.
                Err(ProposeError::NotLeader { .. } | ProposeError::Stopping(_)) => return,
            }
        }
        warn!(%shard, reports = reports.len(), "cannot store check results");
    }

    fn count_stale(&self, reports: &[Report], reply: &Reply) {
        let Reply::Observed(replies) = reply else { return };
        for (report, reply) in reports.iter().zip(replies) {
            if let ReportReply::Stale(reason) = reply {
                self.metrics.stale.inc();
                let (resource, slot) = (&report.resource, report.slot);
                debug!(%resource, slot, reason, "report rejected as stale");
            }
        }
    }

    fn count_unrecorded(&self, reports: &[Report]) {
        let reason = ReasonLabel { reason: Miss::Overload.as_str() };
        for report in reports {
            self.metrics.missed.get_or_create(&reason).inc();
            debug!(resource = %report.resource, slot = report.slot, "cannot record a scheduled check: the disk is full");
        }
    }
}
