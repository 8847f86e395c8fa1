//! One workload client: node selection, timeouts, retries and the shared operation log.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use harness::{Client, Method};
use parking_lot::Mutex;
use rand::{SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::Value;

use crate::history::{Moment, Operation, ReadRecord, WriteRecord};

/// Pause between attempts of a write.
const RETRY_INTERVAL: Duration = Duration::from_millis(25);
/// Timeout of a write to one cluster node, before another is tried.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// Read timeouts in a cluster, chosen at random. Some reads move on to another node quickly; others wait for the
/// response of a node that was paused or partitioned.
const READ_TIMEOUTS: [Duration; 2] = [Duration::from_millis(700), Duration::from_secs(10)];

/// The operations recorded by all clients.
#[derive(Debug, Clone, Default)]
pub(crate) struct ClientLog {
    /// Writes to single-writer resources.
    pub(crate) writes: Vec<WriteRecord>,
    /// Reads of single-writer resources.
    pub(crate) reads: Vec<ReadRecord>,
    /// Operations on shared registers.
    pub(crate) operations: Vec<Operation>,
    /// Errors of writes that must always succeed.
    pub(crate) rejected: Vec<String>,
}

/// State shared by all clients.
#[derive(Debug, Default)]
pub(super) struct Shared {
    pub(super) nodes: Mutex<Vec<Client>>,
    pub(super) log: Mutex<ClientLog>,
    pub(super) paused: AtomicBool,
    /// Number of writes in flight.
    pub(super) writing: AtomicUsize,
    /// Number of times that writes were resumed, once per round.
    pub(super) epoch: AtomicU64,
}

/// A write that can be retried safely, because it has an idempotency key.
pub(super) struct Write {
    pub(super) method: Method,
    pub(super) path: String,
    pub(super) key: String,
    pub(super) body: Option<Value>,
}

/// The outcome of a write.
pub(super) enum Outcome {
    /// The write was acknowledged.
    Done,
    /// The write was rejected permanently.
    Rejected(String),
    /// The write timed out. It may have taken effect, or may do so later.
    Unknown(String),
}

/// A workload client.
pub(super) struct Caller {
    pub(super) shared: Arc<Shared>,
    pub(super) random: StdRng,
    pub(super) number: u64,
    began: Instant,
}

impl Caller {
    /// Creates a client with its own random number generator.
    pub(super) fn new(shared: &Arc<Shared>, number: u64, seed: u64, started_at: Instant) -> Self {
        let random = StdRng::seed_from_u64(seed);
        Self { shared: Arc::clone(shared), random, number, began: started_at }
    }

    pub(super) fn now(&self) -> Moment {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    pub(super) fn micros(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Runs a write, unless writes are paused.
    pub(super) async fn unless_paused(&mut self, write: impl AsyncFnOnce(&mut Self)) {
        // Increment before checking the flag, so that either the pauser waits for this write or this write sees the
        // flag.
        self.shared.writing.fetch_add(1, Ordering::SeqCst);
        if !self.shared.paused.load(Ordering::SeqCst) {
            write(self).await;
        }
        self.shared.writing.fetch_sub(1, Ordering::SeqCst);
    }

    /// Retries a write on random nodes until it succeeds, is rejected, or `limit` passes.
    pub(super) async fn send_with_retries(&mut self, write: &Write, limit: Duration) -> Outcome {
        let started = Instant::now();
        loop {
            let reason = match self.send(write).await {
                Ok(response) if response.status.is_success() => return Outcome::Done,
                Ok(response) if response.is_retryable() => response.text,
                // Another client deleted it first.
                Ok(response) if write.method == Method::DELETE && response.status == 404 => {
                    return Outcome::Done;
                }
                Ok(response) => {
                    let (status, text) = (response.status, response.text);
                    return Outcome::Rejected(format!(
                        "{} was rejected: {status} {text}",
                        write.path
                    ));
                }
                Err(lost) => lost.to_string(),
            };
            let took = started.elapsed();
            if took >= limit {
                let path = &write.path;
                return Outcome::Unknown(format!(
                    "{path} is not acknowledged in {took:?}: {reason}"
                ));
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn send(&mut self, write: &Write) -> Result<harness::HttpResponse> {
        let headers = [("idempotency-key", write.key.as_str())];
        let body = write.body.as_ref().map(Value::to_string);
        self.node(&[ATTEMPT_TIMEOUT])?.send(write.method.clone(), &write.path, &headers, body).await
    }

    /// Sends a GET to a random node.
    ///
    /// # Errors
    ///
    /// Fails without a response, which gives no information about the stored value.
    pub(super) async fn get_from_any_node(&mut self, path: &str) -> Result<harness::HttpResponse> {
        self.node(&READ_TIMEOUTS)?.get(path).await
    }

    /// Picks a random node and, in a cluster, one of the timeouts at random.
    fn node(&mut self, timeouts: &[Duration]) -> Result<Client> {
        let nodes = self.shared.nodes.lock();
        let node = nodes.choose(&mut self.random).context("there is no node")?;
        match timeouts.choose(&mut self.random) {
            Some(timeout) if nodes.len() > 1 => Ok(node.with_timeout(*timeout)),
            _ => Ok(node.clone()),
        }
    }
}
