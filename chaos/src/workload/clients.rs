//! Clients that declare resources, change them, and read them back.
//!
//! Invariant: a resource has either a single writer with increasing versions, so that the valid read results follow
//! from the sent and acknowledged writes, or several writers whose operations are all recorded ([`registers`]).

mod caller;
mod registers;

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use harness::{Client, Method, eventually};
use parking_lot::Mutex;
use rand::RngExt;
use serde_json::{Value, json};
use tokio::task::JoinHandle;

pub(crate) use self::caller::ClientLog;
use self::{
    caller::{Caller, Outcome, Shared, Write},
    registers::Kind,
};
use super::Workload;
use crate::history::{ReadRecord, WriteRecord};

/// Maximum resources per writer, to keep the final inspection short.
const RESOURCES: u64 = 50;
/// Time limit for retrying a write. Far longer than any fault lasts.
const WRITE_TIMEOUT: Duration = Duration::from_secs(180);

/// The clients of a run. They stop when this is dropped.
#[derive(Debug)]
pub struct Clients {
    shared: Arc<Shared>,
    tasks: Vec<JoinHandle<()>>,
}

impl Clients {
    /// Starts the writers, one reader per writer and node, and the clients that share registers.
    #[must_use]
    pub fn start(nodes: Vec<Client>, workload: Workload, seed: u64, started_at: Instant) -> Self {
        let Workload { writers, sharing, .. } = workload;
        let pause = Duration::from_millis(workload.pause);
        let readers = 1..=nodes.len() as u64;
        let shared = Arc::new(Shared { nodes: Mutex::new(nodes), ..Shared::default() });
        let mut tasks = Vec::new();
        for number in 0..writers {
            let one =
                |salt: u64| Caller::new(&shared, number, seed ^ (number << 4) ^ salt, started_at);
            tasks.push(tokio::spawn(one(0).write(seed, pause)));
            tasks.extend(readers.clone().map(|salt| tokio::spawn(one(salt).read(pause))));
        }
        let sharers = if sharing { registers::CLIENTS } else { 0 };
        for number in 0..sharers {
            for (kind, salt) in [(Kind::Resource, 1 << 32), (Kind::Window, 1 << 33)] {
                let one = Caller::new(&shared, number, seed ^ (number << 4) ^ salt, started_at);
                tasks.push(tokio::spawn(one.share(kind, seed)));
            }
        }
        Self { shared, tasks }
    }

    /// Adds a node to send requests to.
    pub fn add_node(&self, node: Client) {
        self.shared.nodes.lock().push(node);
    }

    /// Pauses new writes and waits until all in-flight writes are acknowledged.
    ///
    /// # Errors
    ///
    /// Fails if that takes longer than `limit`.
    pub async fn pause_writes(&self, limit: Duration) -> Result<()> {
        self.shared.paused.store(true, Ordering::SeqCst);
        eventually("all writes are acknowledged", limit, async || {
            let writing = self.shared.writing.load(Ordering::SeqCst);
            ensure!(writing == 0, "{writing} writes are in flight");
            Ok(())
        })
        .await
    }

    /// Resumes writes.
    pub fn resume_writes(&self) {
        self.shared.epoch.fetch_add(1, Ordering::SeqCst);
        self.shared.paused.store(false, Ordering::SeqCst);
    }

    /// Returns everything recorded so far.
    #[must_use]
    pub(crate) fn recorded(&self) -> ClientLog {
        self.shared.log.lock().clone()
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl Caller {
    fn resource(&mut self) -> String {
        format!("push:{}-{}", self.number, self.random.random_range(0..RESOURCES))
    }

    async fn write(mut self, seed: u64, pause: Duration) {
        for version in 1.. {
            tokio::time::sleep(pause).await;
            self.unless_paused(async |me| me.write_one(seed, version).await).await;
        }
    }

    async fn write_one(&mut self, seed: u64, version: u64) {
        let id = self.resource();
        let write = Write {
            method: Method::PUT,
            path: format!("/api/v1/infrastructure/resources/{id}"),
            key: format!("{seed}-{}-{version}", self.number),
            body: Some(declaration(&id, version)),
        };
        let index = {
            let requested = self.now();
            let mut log = self.shared.log.lock();
            log.writes.push(WriteRecord { id, version, asked: requested, acknowledged: None });
            log.writes.len() - 1
        };
        let outcome = self.send_with_retries(&write, WRITE_TIMEOUT).await;
        let now = self.now();
        let mut log = self.shared.log.lock();
        match outcome {
            Outcome::Done => log.writes[index].acknowledged = Some(now),
            Outcome::Rejected(reason) | Outcome::Unknown(reason) => log.rejected.push(reason),
        }
    }

    async fn read(mut self, pause: Duration) {
        loop {
            tokio::time::sleep(pause).await;
            let (id, requested) = (self.resource(), self.now());
            let path = format!("/api/v1/infrastructure/resources/{id}?consistency=linearizable");
            // An error gives no information about the stored value.
            let Ok(response) = self.get_from_any_node(&path).await else { continue };
            let version = match response.status.as_u16() {
                200 => version(&response.json()),
                404 => None,
                _ => continue,
            };
            let responded = self.now();
            self.shared.log.lock().reads.push(ReadRecord {
                id,
                asked: requested,
                answered: responded,
                version,
            });
        }
    }
}

/// Returns the version in the row of a written resource.
pub(crate) fn version(row: &Value) -> Option<u64> {
    row["labels"]["version"].as_str()?.parse().ok()
}

fn declaration(id: &str, version: u64) -> Value {
    json!({
        "type": "SERVICE", "name": id, "labels": {"version": version.to_string()},
        "check": {"push": {"ttl": "1h"}},
    })
}
