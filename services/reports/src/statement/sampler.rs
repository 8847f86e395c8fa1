//! Sums samples of each cluster's requests by day, on the leader of `meta`. The history cannot serve for that: by
//! default, it has deleted the start of a month before the month is invoiced.
//!
//! Invariant: a sample that fails leaves its hour unmarked, which the statement reports.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use model::{
    Millis, ResourceId, ResourceSpec, Term, WallTime,
    cost::{Consumer, CostQuery, CostReport, Day, RETENTION_DAYS, Requests},
};
use raft::{Consistency, Filter, ListQuery, ReadError, Shards};
use serde::{Deserialize, Serialize};
use store::{Collection, Limits, Prefix};
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use super::{has_bill, is_cluster, owner_tag};

/// Each sample rewrites the day's record. At this interval, a pod that runs for an hour is off by at most a twelfth.
const SAMPLE_INTERVAL: Millis = Millis::from_secs(300);
/// The delay of a new cluster's first sample, and of a retry.
const POLL_INTERVAL: Duration = Duration::from_secs(20);
/// As in the API's list of sources.
const MAX_SOURCES: usize = 1_000;
const HOUR_MILLIS: i64 = 3_600_000;
/// A machine with ten consumers takes about 80 bytes, so a record fits twice the 5,000 nodes that Kubernetes supports.
const LIMITS: Limits = Limits { record_bytes: 1 << 20, total_bytes: 64 << 20, ..Limits::NONE };

/// The records, by `DAY/SOURCE`.
pub(super) static DAYS: Collection<ClusterDay> = Collection::postcard(Prefix::RequestDay, LIMITS);

/// Sends a cost query to a source. The error explains why there was no response.
pub type CostHook = Arc<
    dyn Fn(ResourceId, CostQuery) -> BoxFuture<'static, Result<CostReport, String>> + Send + Sync,
>;

/// The sum of a cluster's samples on one day (UTC).
#[derive(Default, Serialize, Deserialize)]
pub(super) struct ClusterDay {
    pub(super) cluster: String,
    sampled_at: WallTime,
    /// The hours that have a sample.
    hours: [bool; 24],
    pub(super) requests: Requests,
}

impl ClusterDay {
    pub(super) fn is_partial(&self) -> bool {
        self.hours.contains(&false)
    }

    pub(super) fn add_sample(&mut self, sample: Requests, now: WallTime) {
        self.sampled_at = now;
        self.hours[(now.0 / HOUR_MILLIS).rem_euclid(24) as usize] = true;
        let Requests { consumers, machines, is_filtered } = &mut self.requests;
        *is_filtered |= sample.is_filtered;
        let mut indexes: BTreeMap<Consumer, usize> = consumers.iter().cloned().zip(0..).collect();
        for (id, machine) in sample.machines {
            let sum = machines.entry(id).or_default();
            sum.capacity += machine.capacity;
            for (index, share) in machine.shares {
                let Some(consumer) = sample.consumers.get(index) else { continue };
                let index = indexes.entry(consumer.clone()).or_insert_with(|| {
                    consumers.push(consumer.clone());
                    consumers.len() - 1
                });
                *sum.shares.entry(*index).or_default() += share;
            }
        }
    }
}

/// Records requests whenever this node leads `meta` and a source reads a bill, until `stop` is cancelled.
pub fn record_requests(
    shards: &Shards,
    query: CostHook,
    stop: &CancellationToken,
) -> BoxFuture<'static, ()> {
    let sampler = Sampler { shards: shards.clone(), query };
    shards.while_leader("cost-requests", stop, sampler, |sampler, leadership, ended| async move {
        ended.run_until_cancelled(sampler.lead(leadership.term)).await;
    })
}

#[derive(Clone)]
struct Sampler {
    shards: Shards,
    query: CostHook,
}

impl Sampler {
    async fn lead(&self, term: Term) {
        let mut failing = BTreeSet::new();
        loop {
            raft::next_poll(POLL_INTERVAL).await;
            self.expire(term).await;
            let Ok(sources) = self.sources().await else { continue };
            let labels: BTreeSet<String> =
                sources.iter().filter(|one| has_bill(one)).map(|one| owner_tag(one)).collect();
            let was_failing = std::mem::take(&mut failing);
            for source in &sources {
                if !labels.is_empty()
                    && is_cluster(source)
                    && let Err(error) = self.sample(term, source, &labels).await
                {
                    if !was_failing.contains(&source.id) {
                        warn!(source = %source.id, %error, "cannot record requests for the cost statement; retrying");
                    }
                    failing.insert(source.id.clone());
                }
            }
        }
    }

    async fn sources(&self) -> Result<Vec<Arc<ResourceSpec>>, ReadError> {
        let query = ListQuery {
            after: Some(ResourceId::of_source("")),
            limit: MAX_SOURCES,
            consistency: Consistency::Stale,
            partial: true,
            filter: Filter::default(),
        };
        let rows = self.shards.list(&query).await?.value.rows;
        let specs = rows.iter().map(|row| Arc::clone(&row.resource.spec));
        Ok(specs.take_while(|spec| spec.id.as_str().starts_with("source:")).collect())
    }

    async fn sample(
        &self,
        term: Term,
        source: &ResourceSpec,
        labels: &BTreeSet<String>,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        let now = self.shards.now();
        let name = format!("{}/{}", Day::of(now), source.name);
        let mut day = DAYS.try_get(&self.shards, &name)?.unwrap_or_default();
        if now.since(day.sampled_at) < SAMPLE_INTERVAL {
            return Ok(());
        }
        let query = CostQuery::Requests { owner_labels: labels.clone() };
        let report = (self.query)(source.id.clone(), query).await?;
        let mut sample = report.requests.ok_or("its nodes, pods or namespaces are not listed")?;
        for label in labels {
            let Some(owner) = source.labels.get(label) else { continue };
            for consumer in &mut sample.consumers {
                consumer.owners.entry(label.clone()).or_insert_with(|| owner.to_string());
            }
        }
        day.cluster.clone_from(&source.name);
        day.add_sample(sample, now);
        let record = DAYS.encode(&name, &day);
        record.check_limits(&DAYS.records(&self.shards, ""))?;
        store::write_in_term(&self.shards, term, vec![record.into_change()]).await?;
        debug!(source = %source.id, "recorded requests");
        Ok(())
    }

    async fn expire(&self, term: Term) {
        // A wrong clock must not expire anything.
        let Some(now) = self.shards.confirmed_now() else { return };
        let expired =
            DAYS.delete_before(&self.shards, &Day::of(now).plus(-RETENTION_DAYS).to_string());
        if !expired.is_empty()
            && let Err(error) = store::write_in_term(&self.shards, term, expired).await
        {
            debug!(%error, "cannot delete old requests; retrying");
        }
    }
}
