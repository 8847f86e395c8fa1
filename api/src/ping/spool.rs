//! Stores the pings that cannot be committed, and replays them once their shard commits again.
//!
//! Each shard has its own queue, so that one without a quorum does not delay the others.
//!
//! Invariant: an acknowledged ping leaves the disk only after its shard has decided on it. A repeated one has no effect,
//! because it has the request id of the first attempt and is not newer than the job's last report.

use std::{path::Path, sync::Arc, time::Duration};

use futures_util::future::try_join_all;
use link::spool::{Spool, Spooled};
use model::{Incarnation, Millis, Outcome, ResourceId, ShardId, WallTime, fault::FAULT_RULES};
use raft::{JobEvent, ProposeError, Reply, Shards};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::{Mutex, watch},
    task::spawn_blocking,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};
use uuid::Uuid;

use crate::error::{ApiError, Kind};

/// The limit of one shard's queue: about 20,000 pings without output.
const MAX_QUEUE_BYTES: u64 = 4 << 20;
/// Fits into the request timeout, after the body and the attempt to commit.
const APPEND_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Far below the minute that a shard allows for late reports after an outage.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// A job's report. It is part of the data format: give each later field a default.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Ping {
    pub(super) resource: ResourceId,
    /// Tells the resource from a later one with the same id.
    incarnation: Option<Incarnation>,
    /// The id of all attempts to commit this ping.
    pub(super) request: String,
    at: WallTime,
    /// `None` for the start of a run.
    outcome: Option<Outcome>,
}

impl Spooled for Ping {}

impl Ping {
    pub(super) fn new(shards: &Shards, resource: ResourceId, outcome: Option<Outcome>) -> Self {
        let incarnation = incarnation_of(shards, &resource);
        let request = format!("ping {}", Uuid::new_v4().simple());
        Self { resource, incarnation, request, at: shards.now(), outcome }
    }

    /// Returns the event for a ping that is committed as it arrives.
    pub(super) fn event(&self) -> JobEvent {
        self.outcome.clone().map_or(JobEvent::Started, JobEvent::Finished)
    }
}

/// The queues of all shards.
pub(crate) struct PingSpool(Vec<Queue>);

impl PingSpool {
    /// Opens the queues, and replays them until `stop` is cancelled. Without a directory there are none.
    pub(crate) fn start(
        shards: &Shards,
        directory: Option<&Path>,
        stop: &CancellationToken,
    ) -> Self {
        let Some(directory) = directory else { return Self(Vec::new()) };
        let queues: Vec<_> =
            shards.shard_ids().map(|shard| Queue::open(shards, shard, directory)).collect();
        for queue in &queues {
            tasks::spawn_supervised("ping-replay", stop, queue.clone(), Queue::replay);
        }
        Self(queues)
    }

    /// Returns a shard's queue, unless some node is too old to apply a late ping.
    pub(super) fn queue(&self, shards: &Shards, shard: ShardId) -> Option<&Queue> {
        let queue = self.0.iter().find(|queue| queue.shard == shard)?;
        (shards.rules_version() >= FAULT_RULES).then_some(queue)
    }
}

/// The spooled pings of one shard.
#[derive(Clone)]
pub(super) struct Queue {
    shards: Shards,
    shard: ShardId,
    spool: Arc<Mutex<Spool<Ping>>>,
    /// Readable without the lock, which a hung disk would hold.
    has_backlog: watch::Sender<bool>,
}

impl Queue {
    fn open(shards: &Shards, shard: ShardId, directory: &Path) -> Self {
        // At its own limit a spool drops old records, but these were acknowledged. `store` rejects new ones instead.
        let spool = Spool::<Ping>::open(directory.join(shard.to_string()), u64::MAX);
        let has_backlog = watch::Sender::new(spool.status().spool_bytes > 0);
        Self { shards: shards.clone(), shard, spool: Arc::new(Mutex::new(spool)), has_backlog }
    }

    pub(super) fn has_backlog(&self) -> bool {
        *self.has_backlog.borrow()
    }

    /// Returns once the ping is on disk.
    pub(super) async fn append(&self, ping: Ping) -> Result<(), ApiError> {
        debug!(resource = %ping.resource, "spooling a ping");
        let stored = if self.shards.disk_usage().is_some_and(|space| space.full) {
            Err("its disk is full".to_owned())
        } else {
            let write = self.with_spool(move |spool| store(spool, ping, MAX_QUEUE_BYTES));
            let stored = timeout(APPEND_TIMEOUT, write).await.ok().flatten();
            stored.unwrap_or_else(|| Err("its disk does not respond".to_owned()))
        };
        stored.map_err(|reason| {
            let detail = format!(
                "the ping cannot be committed, and this node cannot store it for later: {reason}; retry, or use \
                 another node"
            );
            ApiError::new(Kind::Unavailable, detail)
        })
    }

    async fn replay(self) {
        let mut has_backlog = self.has_backlog.subscribe();
        while has_backlog.wait_for(|has_backlog| *has_backlog).await.is_ok() {
            if self.replay_batch().await.is_none() {
                sleep(RETRY_DELAY).await;
            }
        }
    }

    /// Commits and deletes the oldest pings. Returns `None` if that has to be retried.
    async fn replay_batch(&self) -> Option<()> {
        // Waits for a leader with one request instead of one per job, and brings the incarnations up to date.
        self.shards.barrier(self.shard).await.ok()?;
        let batch = self.with_spool(|spool| {
            if spool.has_failed() {
                spool.retry();
            }
            spool.read()
        });
        let batch = batch.await??;
        let pings = in_replay_order(batch.records);
        let jobs: Vec<_> =
            pings.chunk_by(|a, b| a.resource == b.resource).map(|job| self.commit(job)).collect();
        if let Err(error) = try_join_all(jobs).await {
            debug!(shard = %self.shard, %error, "cannot replay the spooled pings; retrying");
            return None;
        }
        info!(shard = %self.shard, pings = pings.len(), "replayed spooled pings");
        let end = batch.end;
        self.with_spool(move |spool| spool.acknowledge(end)).await
    }

    /// Commits the pings of one job, in order.
    async fn commit(&self, pings: &[Ping]) -> Result<(), ProposeError> {
        for Ping { resource, incarnation, request, at, outcome } in pings {
            if incarnation_of(&self.shards, resource) != *incarnation {
                debug!(%resource, "dropping a spooled ping, because its resource was deleted");
                continue;
            }
            let event = JobEvent::Late { at: *at, outcome: outcome.clone() };
            let proposal =
                self.shards.record_job_event(resource.clone(), event, Some(request.clone()));
            if let Reply::Rejected(rejection) = proposal.await?.reply {
                info!(%resource, %at, %rejection, "a spooled ping is obsolete");
            }
        }
        Ok(())
    }

    /// Runs `work` on a blocking thread. Returns `None` if it panics or the node is stopping.
    async fn with_spool<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Spool<Ping>) -> T + Send + 'static,
    ) -> Option<T> {
        let mut spool = Arc::clone(&self.spool).lock_owned().await;
        let has_backlog = self.has_backlog.clone();
        let task = spawn_blocking(move || {
            let dropped = spool.status().dropped_records;
            let result = work(&mut spool);
            let status = spool.status();
            if status.dropped_records > dropped {
                warn!(
                    "spooled pings are lost, because their file is damaged; check the disk of data_dir"
                );
            }
            has_backlog.send_replace(status.spool_bytes > 0);
            result
        });
        task.await.ok()
    }
}

/// Writes and syncs a ping, or returns the reason why it is not durable.
fn store(spool: &mut Spool<Ping>, ping: Ping, max_bytes: u64) -> Result<(), String> {
    if spool.status().spool_bytes >= max_bytes {
        return Err("its spool of pings is full".to_owned());
    }
    if spool.has_failed() {
        spool.retry();
    }
    // Unwritten pings would pile up in memory, where the spool's limit drops them together with acknowledged ones.
    if !spool.has_failed() {
        spool.append(&[ping]);
    }
    let Some(error) = spool.status().spool_error else { return Ok(()) };
    // The error names a path, which is not for callers without a token.
    warn!("cannot spool a ping: {error}");
    Err("its disk has failed".to_owned())
}

/// Sorts by job and time, because a ping that waited for a commit is spooled after later ones that did not. Makes each
/// job's times strictly increasing, as its shard requires.
fn in_replay_order(mut pings: Vec<Ping>) -> Vec<Ping> {
    pings.sort_by(|a, b| (&a.resource, a.at).cmp(&(&b.resource, b.at)));
    for job in pings.chunk_by_mut(|a, b| a.resource == b.resource) {
        let mut earliest = WallTime(0);
        for ping in job {
            ping.at = ping.at.max(earliest);
            earliest = ping.at.plus(Millis(1));
        }
    }
    pings
}

fn incarnation_of(shards: &Shards, id: &ResourceId) -> Option<Incarnation> {
    shards.local_resource(id).map(|row| row.identity.incarnation)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ping(resource: &str, at: i64, request: &str) -> Ping {
        Ping {
            resource: resource.parse().unwrap(),
            incarnation: Some(Incarnation::default()),
            request: request.to_owned(),
            at: WallTime(at),
            outcome: Some(Outcome::critical("no tape")),
        }
    }

    #[test]
    fn a_full_spool_rejects_new_pings_and_retains_the_others_across_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let open = || Spool::<Ping>::open(directory.path().into(), u64::MAX);
        assert_eq!(store(&mut open(), ping("job", 1_001, "first"), 1), Ok(()));
        assert!(store(&mut open(), ping("job", 2_002, "second"), 1).unwrap_err().contains("full"));
        let pings = open().read().unwrap().records;
        assert_eq!(Vec::from_iter(pings.iter().map(|ping| ping.at)), [WallTime(1_001)]);
    }

    #[test]
    fn a_ping_that_cannot_be_written_is_rejected() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut spool = Spool::<Ping>::open(file.path().into(), u64::MAX);
        assert!(store(&mut spool, ping("job", 1, "first"), MAX_QUEUE_BYTES).is_err());
        assert_eq!(spool.status().spool_bytes, 0);
    }

    #[test]
    fn the_pings_of_a_job_are_replayed_with_increasing_times() {
        let spooled = vec![
            ping("a", 9, "second"),
            ping("b", 1, "other"),
            ping("a", 9, "third"),
            ping("a", 5, "first"),
        ];
        let ordered = in_replay_order(spooled);
        let found: Vec<_> = ordered.iter().map(|ping| (ping.request.as_str(), ping.at.0)).collect();
        assert_eq!(found, [("first", 5), ("second", 9), ("third", 10), ("other", 1)]);
    }
}
