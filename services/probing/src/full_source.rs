//! Makes a source WARNING while it has its `max_resources`, because the feeder then holds back what it discovers.

use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};
use kit::{
    Probe, ProbeResult,
    source::{Source, max_resources},
};
use model::{Outcome, ResourceId, ResourceSpec};
use raft::Shards;
use tokio::time::Instant;

use crate::{Probing, is_source};

impl Probing {
    /// Adds the rule to the probe of a source that has a limit, wherever it runs.
    pub(crate) fn warn_when_full(
        &self,
        spec: &ResourceSpec,
        check: Arc<dyn Probe>,
    ) -> Arc<dyn Probe> {
        // An inventory names the items that it leaves out.
        if !is_source(self.own.kinds, &spec.check) || spec.check.kind() == "inventory" {
            return check;
        }
        let Some(max) = max_resources(spec) else { return check };
        Arc::new(LimitedProbe { shards: self.shards.clone(), id: spec.id.clone(), max, check })
    }
}

struct LimitedProbe {
    shards: Shards,
    id: ResourceId,
    max: usize,
    check: Arc<dyn Probe>,
}

impl Probe for LimitedProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        self.check.run(deadline)
    }

    fn with_peers<'a>(&'a self, local: BoxFuture<'a, ProbeResult>) -> BoxFuture<'a, ProbeResult> {
        let Self { shards, id, max, check } = self;
        async move {
            let mut result = check.with_peers(local).await;
            let stored: usize = shards.shard_ids().map(|shard| shards.local_ids_of_source(shard, id).len()).sum();
            if let ProbeResult::Concluded { outcome, .. } | ProbeResult::Diagnosed { outcome, .. } = &mut result
                && outcome.is_passed()
                && stored >= *max
            {
                *outcome = Outcome::warning(format!(
                    "it has reached its `max_resources` of {max}, so further resources are not monitored; raise it"
                ));
            }
            result
        }
        .boxed()
    }

    fn source(&self) -> Option<Arc<dyn Source>> {
        self.check.source()
    }
}
