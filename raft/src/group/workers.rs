//! The threads that access the store, shared by all groups of a node.

use std::{io, sync::Arc};

#[cfg(test)]
use super::PurgePolicy;
use super::applier::Applier;
use crate::{
    base::error::OpenError,
    store::{
        disk::{Disk, Fatal},
        log_purge::LogPurger,
        sync::SyncQueue,
    },
};

/// Handles of the apply, sync and log purge threads. Clones share them.
#[derive(Clone)]
pub(crate) struct Workers {
    pub(crate) applier: Applier,
    pub(crate) sync: SyncQueue,
    pub(crate) purger: LogPurger,
}

/// Parameters of a simulation, which has no threads.
#[cfg(test)]
pub(crate) struct Simulated {
    /// How long an fsync takes.
    pub(crate) fsync: Arc<dyn Fn() -> std::time::Duration + Send + Sync>,
    /// How long applying entries takes.
    pub(crate) apply: fn() -> std::time::Duration,
    pub(crate) purge_policy: PurgePolicy,
}

impl Workers {
    pub(crate) fn start(disk: &Arc<dyn Disk>, fatal: Fatal) -> Result<Self, OpenError> {
        let no_thread = |e: io::Error| {
            let detail = format!("cannot start a storage thread: {e}");
            OpenError::Consensus { group: 0, detail }
        };
        let applier = Applier::start().map_err(no_thread)?;
        let sync = SyncQueue::start(Arc::clone(disk), fatal).inspect_err(|_| applier.close());
        let sync = sync.map_err(no_thread)?;
        let purger = LogPurger::start(Arc::clone(disk), sync.clone()).inspect_err(|_| {
            applier.close();
            sync.close();
        });
        Ok(Self { applier, sync, purger: purger.map_err(no_thread)? })
    }

    /// Creates workers without threads, for a simulation.
    #[cfg(test)]
    pub(crate) fn simulated(disk: &Arc<dyn Disk>, fatal: Fatal, simulated: &Simulated) -> Self {
        let fsync = Arc::clone(&simulated.fsync);
        let sync = SyncQueue::simulated(Arc::clone(disk), fatal, move || fsync());
        let (disk, after) = (Arc::clone(disk), sync.clone());
        let purger = LogPurger::simulated(disk, after, simulated.apply);
        Self { applier: Applier::simulated(simulated.apply), sync, purger }
    }

    /// Finishes the queued work and joins the threads. Exiting while a thread still uses the store would crash the
    /// process.
    pub(crate) fn close(&self) {
        self.applier.close();
        self.purger.close();
        self.sync.close();
    }
}
