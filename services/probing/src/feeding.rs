//! A source that this node runs for a leader on another node. It writes to the shards itself.
//!
//! Invariant: only a check that the leader requests starts a run. A run that another node has replaced therefore stays
//! stopped, instead of replacing that one in turn.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use kit::{Probe, ProbeResult};
use model::{ResourceId, details::Details};
use parking_lot::Mutex;
use raft::Shards;
use tokio::{task::JoinSet, time::Instant};

/// The probe of a source. Dropping it stops the source.
pub(crate) struct FeedingProbe {
    shards: Shards,
    id: ResourceId,
    probe: Arc<dyn Probe>,
    run: Mutex<JoinSet<()>>,
}

impl FeedingProbe {
    pub(crate) fn new(shards: Shards, id: ResourceId, probe: Arc<dyn Probe>) -> Self {
        Self { shards, id, probe, run: Mutex::default() }
    }
}

impl Probe for FeedingProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        let mut run = self.run.lock();
        run.try_join_next();
        if let Some(source) = self.probe.source().filter(|_| run.is_empty()) {
            let (shards, id) = (self.shards.clone(), self.id.clone());
            run.spawn(async move { actors::feed(&shards, &id, &source).await });
        }
        self.probe.run(deadline)
    }

    fn object_details(&self, id: &ResourceId) -> Option<Details> {
        self.probe.object_details(id)
    }
}
