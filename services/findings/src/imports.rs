//! Imported vulnerability reports and states. The leader of `meta` compares them with the resources, repeatedly.
//!
//! Invariant: an import affects only the resources that its caller's selector matches.

mod drift;
mod index;
mod stored;
#[cfg(test)]
mod tests;
mod write;

use std::{sync::Arc, time::Duration};

use kit::findings::Assessment;
use model::{HealthStatus, Millis, Resource, ResourceId, Revision, selector::Selector};
use parking_lot::Mutex;
use raft::{Leadership, PeerCall, PeerCallError};
use tokio_util::sync::CancellationToken;
use tracing::debug;

use self::{
    drift::Clouds,
    stored::{IMPORTS, REPORTER_PREFIX},
};
pub use self::{index::Imports, stored::Import, write::ImportError};
use crate::{Findings, SubmitError};

/// A new resource is assessed within a minute, including its discovery.
const INTERVAL: Duration = Duration::from_secs(15);
/// As for the assessments of sources.
const VALID_FOR: Millis = Millis::from_secs(300);
/// Its timeout is that of a commit.
static COMPARE: PeerCall<(), ()> = PeerCall::json("findings/compare");
const COMPARE_CALL_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Importer {
    cache: Mutex<Option<(Revision, Arc<Imports>)>>,
    /// Held during a comparison, so that an older one cannot overwrite a newer one.
    comparing: tokio::sync::Mutex<()>,
}

struct Comparison {
    reporter: ResourceId,
    scope: Selector,
    assessment: Assessment,
}

pub(crate) fn start(findings: &Findings, stop: &CancellationToken) {
    COMPARE.register(&findings.shards, findings.clone(), |findings, (), _| serve(findings));
    tokio::spawn(findings.shards.while_leader("findings-imports", stop, findings.clone(), lead));
}

async fn serve(findings: Findings) -> Result<(), String> {
    Box::pin(findings.compare()).await.map_err(|error| error.to_string())
}

async fn lead(findings: Findings, _: Leadership, ended: CancellationToken) {
    let rounds = async {
        loop {
            findings.wait_until_enabled().await;
            if let Err(error) = findings.compare().await {
                debug!(%error, "cannot compare the imports; retrying");
            }
            raft::next_poll(INTERVAL).await;
        }
    };
    ended.run_until_cancelled(Box::pin(rounds)).await;
}

impl Findings {
    /// Returns the imports in this node's replica.
    #[must_use]
    pub fn imports(&self) -> Arc<Imports> {
        let version = IMPORTS.version(&self.shards);
        let mut cache = self.importer.cache.lock();
        cache.take_if(|(cached, _)| *cached != version);
        let decode = || (version, Arc::new(Imports::new(IMPORTS.values(&self.shards, ""))));
        Arc::clone(&cache.get_or_insert_with(decode).1)
    }

    /// Has the leader compare now, so that the next step of a pipeline sees the results.
    async fn compare_on_leader(&self) -> Result<(), PeerCallError> {
        COMPARE.call_leader(&self.shards, (), COMPARE_CALL_TIMEOUT, |()| serve(self.clone())).await
    }

    async fn compare(&self) -> Result<(), SubmitError> {
        let _comparing = self.importer.comparing.lock().await;
        self.shards.meta_barrier().await?;
        let mut obsolete = self.reporters(REPORTER_PREFIX);
        if IMPORTS.count(&self.shards) > 0 {
            // A resource that this replica has not received yet would be reported as missing.
            for shard in self.shards.shard_ids() {
                self.shards.barrier(shard).await?;
            }
            for Comparison { reporter, scope, assessment } in self.blocking(Self::comparisons).await
            {
                obsolete.remove(&reporter);
                match self.submit(&reporter, Some(scope), assessment).await {
                    // The findings show that it is full, and other teams are not affected.
                    Ok(()) | Err(SubmitError::Full(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        for reporter in obsolete {
            self.remove(&reporter).await?;
        }
        Ok(())
    }

    fn comparisons(&self) -> Vec<Comparison> {
        let imports = self.imports();
        let now = self.shards.now();
        let rows: Vec<_> =
            self.shards.shard_ids().flat_map(|shard| self.shards.resources(shard)).collect();
        let clouds = Clouds::new(&rows, now);
        let states = imports.all.iter().filter(|import| !import.resources().is_empty());
        let own = states.map(|state| Comparison {
            reporter: state.reporter(),
            scope: state.scope.clone(),
            assessment: clouds.compare(state),
        });
        let shared = [imports.assess_containers(&rows, now), clouds.unmanaged(&imports.all)];
        let shared = shared.into_iter().filter(|assessment| !assessment.results.is_empty());
        let shared = shared.map(|assessment| Comparison {
            reporter: ResourceId::from_natural(&format!("{REPORTER_PREFIX}{}", assessment.part)),
            scope: Selector::ALL,
            assessment,
        });
        own.chain(shared).collect()
    }
}

/// Returns the reason that a resource's labels and images may be outdated, if they may be.
fn unknown(row: &Resource) -> Option<String> {
    (row.state.health.beneath() == HealthStatus::Unknown)
        .then(|| "the resource's current state is unknown".to_owned())
}
