//! The request of one scrape, which any node that has discovered the target can send.

use std::time::Duration;

use endpoint::scrape::{Fetched, MAX_RESPONSE_BYTES, PageRequest};
use serde::{Deserialize, Serialize};

use super::{Place, Plan, Target, discovery::LabelPairs};
use crate::{
    Shared,
    failover::{Failure, Outbound, Overlap, shared_address},
};

#[derive(Clone)]
pub(crate) struct ScrapeRequest {
    pub(super) target: Target,
    pub(super) plan: Plan,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Reference {
    job: String,
    labels: LabelPairs,
    url: String,
}

pub(super) fn max_bytes(plan: &Plan) -> usize {
    plan.job.limits.body_bytes.min(MAX_RESPONSE_BYTES)
}

impl Outbound for ScrapeRequest {
    const CALL: &'static str = "history-scrape";
    const OVERLAP: Overlap = Overlap::AfterFailure;
    type Reference = Reference;
    type Response = Fetched;

    fn reference(&self) -> Reference {
        Reference {
            job: self.plan.job.name.clone(),
            labels: LabelPairs(self.target.labels.clone()),
            url: self.target.url.clone(),
        }
    }

    fn resolve(shared: &Shared, Reference { job, labels, url }: Reference) -> Option<Self> {
        let target = Target { labels: labels.0, url };
        let plan = shared.targets.all.lock().get(&(job, target.clone()))?.plan.clone();
        Some(Self { target, plan })
    }

    fn server(&self) -> Option<String> {
        shared_address(&self.target.url.parse().ok()?).filter(|_| self.plan.place == Place::Leader)
    }

    fn timeout(&self) -> Duration {
        self.plan.timeout.as_duration()
    }

    async fn send(&self, shared: &Shared) -> Result<Fetched, Failure> {
        if let Some(error) = &self.plan.error {
            return Err(Failure::Final(error.clone()));
        }
        let stalls = shared.shards.stalls();
        let stalled = stalls.start_timer();
        let body_reads = &shared.targets.body_reads;
        self.page().send(&self.plan.job.access, body_reads, || stalled.elapsed()).await
    }
}

impl ScrapeRequest {
    pub(super) fn page(&self) -> PageRequest {
        let protocols = &self.plan.job.protocols;
        PageRequest {
            url: self.target.url.clone(),
            accept: protocols.accept.clone(),
            wants_gzip: protocols.wants_gzip,
            timeout: self.plan.timeout,
            max_bytes: max_bytes(&self.plan),
        }
    }
}
