//! The cluster's last instructions on disk, so that the agent checks after a restart without a connection.
//!
//! Invariant: the connection never waits for the disk, and a lost or damaged file only delays checks until it is up.

use std::collections::BTreeMap;

use endpoint::scrape::AgentJob;
use link::protocol::Assignment;
use model::{ResourceId, diagnosis::Diagnosis};
use serde::{Deserialize, Serialize};
use tokio::{sync::watch, task::JoinHandle};
use tracing::warn;

use crate::{clock::Reading, data_dir::DataDir, identity::Credentials};

const FILE: &str = "cache.json";

/// The content of the file.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Cached {
    /// The agent and cluster that the rest belongs to.
    owner: String,
    /// The addresses that the cluster has announced.
    pub(crate) servers: Vec<String>,
    pub(crate) clock: Option<Reading>,
    pub(crate) assignments: Vec<Assignment>,
    pub(crate) scrapes: Vec<AgentJob>,
    /// The state of the checks, such as the mounts that a host had before its reboot.
    pub(crate) diagnoses: BTreeMap<ResourceId, Diagnosis>,
}

/// The content in memory, which a task writes after each change.
pub(crate) struct Cache(watch::Sender<Cached>);

impl Cache {
    /// Reads the file. The returned task ends once the cache is dropped and its last change is written.
    pub(crate) fn open(directory: &DataDir, owner: &Credentials) -> (Self, JoinHandle<()>) {
        let owner = format!("{} {}", owner.name, owner.pin);
        let read = directory.read::<Cached>(FILE).inspect_err(|reason| {
            warn!("{reason}; checks start when the agent is connected");
        });
        let cached = read.ok().filter(|cached| cached.owner == owner);
        let (sender, changes) = watch::channel(Cached { owner, ..cached.unwrap_or_default() });
        let write = move |directory| write_changes(directory, changes.clone());
        (Self(sender), tokio::spawn(tasks::supervised("agent-cache", directory.clone(), write)))
    }

    pub(crate) fn get(&self) -> watch::Ref<'_, Cached> {
        self.0.borrow()
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut Cached)) {
        self.0.send_if_modified(|cached| {
            let before = cached.clone();
            change(cached);
            *cached != before
        });
    }
}

async fn write_changes(directory: DataDir, mut changes: watch::Receiver<Cached>) {
    let mut last_error = None;
    while changes.changed().await.is_ok() {
        let cached = changes.borrow_and_update().clone();
        let error = directory.write(FILE, &cached).await.err();
        if let Some(reason) = error.as_ref().filter(|_| error != last_error) {
            warn!("{reason}; after a restart without a connection, checks may be outdated");
        }
        last_error = error;
    }
}
