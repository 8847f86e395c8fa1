//! Finds out how far the store is complete. Each node's queue and the forwarded journal write a watermark series, which
//! is read back through the query API. That detects a delay, an empty result, endpoints of different tenants, and
//! another cluster whose series this one reads.
//!
//! Invariant: a watermark is written only after everything that its sender had at that time.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use series::{Datum, Labels, NAME};
use tokio::time::{Instant, timeout};
use wire::remote_write::Message;

use crate::{
    External, History, Shared, Unavailable, forward::RemoteWriter, settings::RemoteWriteTarget,
};

/// Without the prefix of local metrics, because only the store has it.
const METRIC: &str = "bellwether:watermark";
const CLUSTER: &str = "bellwether_cluster";
/// A node's id, or [`JOURNAL`].
const SENDER: &str = "bellwether_sender";
const JOURNAL: &str = "journal";
/// A little less than the interval at which queues are sent.
const MIN_STEP_MS: i64 = 900;
const MONITOR_INTERVAL: Duration = Duration::from_secs(5);
/// Twice the time after which a query moves to another node.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// The series of one sender. Its value is its timestamp, in milliseconds.
pub(crate) struct Watermark {
    labels: Labels,
    written: i64,
}

impl Watermark {
    pub(crate) fn of_journal(shared: &Shared, receiver: &RemoteWriteTarget) -> Self {
        Self::new(shared, receiver, JOURNAL)
    }

    pub(super) fn of_queue(shared: &Shared, receiver: &RemoteWriteTarget) -> Self {
        Self::new(shared, receiver, &shared.shards.node_id().to_string())
    }

    fn new(shared: &Shared, receiver: &RemoteWriteTarget, sender: &str) -> Self {
        let labels = selector(shared, &receiver.external_labels).with(SENDER, sender);
        Self { labels, written: 0 }
    }

    /// Records that everything up to `time` has been sent. The current time as a timestamp would make the store reject
    /// the rest of an old queue.
    pub(crate) async fn advance(&mut self, writer: &mut RemoteWriter<'_>, time: i64) {
        // A clock that was corrected backwards must not stop the series.
        if time > 0 && !(0..MIN_STEP_MS).contains(&(time - self.written)) {
            let mut message = Message::default();
            message.push(self.labels.view(), time, &Datum::Float(time as f64));
            writer.deliver_repetition(message.body()).await;
            self.written = time;
        }
    }
}

/// Returns the labels of one watermark series, without the external ones.
pub(crate) fn journal_watermark(shared: &Shared) -> Labels {
    selector(shared, &Labels::default()).with(SENDER, JOURNAL)
}

fn selector(shared: &Shared, external_labels: &Labels) -> Labels {
    external_labels.with(NAME, METRIC).with(CLUSTER, &shared.shards.cluster().id.to_string())
}

/// The watermarks of one cluster, by sender.
pub(super) type Watermarks = BTreeMap<String, i64>;

/// The outcome of the last query.
pub(super) struct Confirmation {
    began: Instant,
    result: Result<i64, Unavailable>,
}

impl History {
    /// Returns the time in milliseconds up to which queries of the external store see the samples of all live nodes.
    /// It asks the store after this call began.
    ///
    /// # Errors
    ///
    /// The store is unavailable, incomplete, or more than `max_delay` behind. An alert reports that.
    pub async fn confirm_external(&self) -> Result<i64, Unavailable> {
        let called = Instant::now();
        let shared = &self.0;
        let Some((external, since)) = shared.external().zip(shared.external_since()) else {
            return Ok(shared.now());
        };
        // A store without replicas may have lost a part, and respond from the rest as if that were all.
        if let Some(reason) = shared.problems.failing_store_write() {
            return shared.external.observed.lock().record(Err(reason));
        }
        let mut last = shared.external.confirmation.lock().await;
        if let Some(concurrent) = last.as_ref().filter(|last| last.began > called) {
            return concurrent.result.clone();
        }
        let began = Instant::now();
        let found = timeout(QUERY_TIMEOUT, Box::pin(self.read_watermarks(&external))).await;
        let found = found.unwrap_or_else(|_| Err("the store does not respond".to_owned()));
        let found = found.map_err(|reason| format!("queries fail: {reason}"));
        let result = found.and_then(|mut clusters| {
            let own = clusters.remove(&shared.shards.cluster().id.to_string()).unwrap_or_default();
            shared.external.observed.lock().record_other_clusters(&clusters);
            let oldest = shared.now() - external.max_delay.0.cast_signed();
            complete_until(&own, &live_senders(shared), since, oldest)
        });
        let result = shared.external.observed.lock().record(result);
        last.insert(Confirmation { began, result }).result.clone()
    }

    /// Returns the watermarks of every cluster whose series this one reads, by cluster id.
    async fn read_watermarks(
        &self,
        external: &External,
    ) -> Result<BTreeMap<String, Watermarks>, String> {
        // A watermark replaces a configured label of this name, so it would match the filter of any cluster.
        let series = if external.labels.get(CLUSTER).is_empty() {
            external.labels.with(NAME, METRIC)
        } else {
            selector(&self.0, &external.labels)
        };
        let window = external.max_delay.as_duration().as_secs();
        let query = format!("max by ({CLUSTER}, {SENDER}) (max_over_time({series}[{window}s]))");
        let found = self.query_store(&external.read, &query, self.0.now(), QUERY_TIMEOUT).await;
        let mut clusters = BTreeMap::<String, Watermarks>::new();
        for series in found.map_err(|error| error.0)? {
            let Some(time) = series.samples.values.first() else { continue };
            let cluster = clusters.entry(series.labels.get(CLUSTER).to_owned()).or_default();
            cluster.insert(series.labels.get(SENDER).to_owned(), *time as i64);
        }
        Ok(clusters)
    }
}

/// Returns the name of each sender by its label. Other nodes have taken over the targets of a dead one.
fn live_senders(shared: &Shared) -> BTreeMap<String, String> {
    let mut live = shared.peers();
    live.retain(|node| !shared.external.observed.lock().unreachable.contains(node));
    live.push(shared.shards.node_id());
    let nodes = shared.shards.nodes().into_iter().filter(|(node, _)| live.contains(node));
    let queues =
        nodes.map(|(node, record)| (node.to_string(), format!("node {}", record.facts.name)));
    queues.chain([(JOURNAL.to_owned(), "resources and rules".to_owned())]).collect()
}

/// Returns the lowest watermark, unless it is before `oldest`. Nothing is due from before the switch at `since`.
fn complete_until(
    found: &Watermarks,
    senders: &BTreeMap<String, String>,
    since: i64,
    oldest: i64,
) -> Result<i64, String> {
    let watermark = |sender: &String| found.get(sender).map_or(since, |time| since.max(*time));
    let late = senders.iter().filter(|(sender, _)| watermark(sender) < oldest);
    let late: Vec<_> = late.map(|(_, name)| name.as_str()).collect();
    match late.len() {
        0 => Ok(senders.keys().map(watermark).min().unwrap_or(since)),
        count if count == senders.len() => {
            Err("queries return no recent samples; if writes succeed, check \
            that `read` and `write` use the same store and tenant"
                .to_owned())
        }
        _ => Err(format!("queries return no recent samples of {}", late.join(", "))),
    }
}

/// Checks the store even if no rule does, and finds the dead nodes.
pub(super) async fn monitor(shared: &Arc<Shared>) {
    let history = History(Arc::clone(shared));
    let started = shared.now();
    shared.external.observed.lock().monitored_since = Some(started);
    loop {
        let peers = shared.peers();
        let pings: Vec<_> = peers.iter().map(|node| shared.shards.is_reachable(*node)).collect();
        let responses = join_all(pings).await;
        let dead = peers.into_iter().zip(responses).filter(|(_, is_reachable)| !is_reachable);
        shared.external.observed.lock().unreachable = dead.map(|(node, _)| node).collect();
        // The outcome is recorded for the alert.
        let _ = history.confirm_external().await;
        raft::next_poll(MONITOR_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The nodes 1 and 2 are alive, and a watermark must have reached 100.
    fn check(found: &[(&str, i64)], since: i64) -> Result<i64, String> {
        let found = found.iter().map(|(sender, time)| (sender.to_string(), *time)).collect();
        let senders = ["1", "2"].map(|id| (id.to_owned(), format!("node n{id}"))).into();
        complete_until(&found, &senders, since, 100)
    }

    #[test]
    fn the_slowest_live_sender_decides() {
        assert_eq!(check(&[("1", 150), ("2", 120), ("3", 7)], 0), Ok(120));
        assert!(check(&[("1", 150), ("2", 99)], 0).unwrap_err().ends_with("of node n2"));
    }

    #[test]
    fn an_empty_result_is_a_failure_except_just_after_the_switch() {
        assert!(check(&[], 0).unwrap_err().contains("same store and tenant"));
        assert_eq!(check(&[], 130), Ok(130));
    }
}
