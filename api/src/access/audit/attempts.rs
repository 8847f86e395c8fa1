//! Writes sign-ins and rejected calls to the audit log, in the background and within a rate limit.
//!
//! Invariants: no response waits for an entry. An attempt that gets no entry is counted in a later one.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    mem,
    time::Duration,
};

use serde_json::{Value, json};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tracing::{debug, warn};
use uuid::Uuid;

use crate::state::ApiState;

/// The period of the rate limit.
const WINDOW: Duration = Duration::from_secs(600);
/// Maximum number of entries of one category in a window, and of those from one caller or address.
const MAX_PER_CATEGORY: usize = 200;
const MAX_PER_SOURCE: usize = 30;
/// Maximum number of entries that wait for a quorum.
const MAX_QUEUED: usize = 1_000;
/// The period in which suppressed attempts are counted for one entry.
const SUMMARY_DELAY: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_secs(1);
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Each category has its own limit, so that anonymous clients cannot suppress the entries of authenticated ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Category {
    RejectedCalls,
    AcceptedSignIns,
    FailedSignIns,
}

/// The attempts that this node has not written yet.
pub(crate) struct AttemptQueue(watch::Sender<Backlog>);

/// A writer task runs while `entries` is not empty, and a summary task while `suppressed` is not.
#[derive(Default)]
struct Backlog {
    /// An entry stays here until it is durable.
    entries: VecDeque<String>,
    suppressed: BTreeMap<Category, u64>,
    window_start: Option<Instant>,
    /// The number of entries in this window, by source.
    admitted: BTreeMap<Category, HashMap<String, usize>>,
}

/// The task that a change of the backlog makes necessary.
#[derive(Debug, PartialEq, Eq)]
enum Task {
    Writer,
    Summary,
}

impl Default for AttemptQueue {
    fn default() -> Self {
        Self(watch::Sender::new(Backlog::default()))
    }
}

impl AttemptQueue {
    /// Waits briefly for the queued entries, so that a reader of this node sees the attempts that it has responded to.
    pub(crate) async fn flush(&self) {
        let mut backlog = self.0.subscribe();
        let _ = timeout(FLUSH_TIMEOUT, backlog.wait_for(|now| now.entries.is_empty())).await;
    }

    fn update<T>(&self, change: impl FnOnce(&mut Backlog) -> T) -> T {
        let mut result = None;
        self.0.send_modify(|backlog| result = Some(change(backlog)));
        result.expect("`send_modify` calls its argument")
    }
}

impl Backlog {
    fn add(&mut self, category: Category, source: String, entry: String) -> Option<Task> {
        if self.entries.len() < MAX_QUEUED && self.admit(category, source) {
            return self.push(entry);
        }
        let is_first = self.suppressed.is_empty();
        *self.suppressed.entry(category).or_default() += 1;
        is_first.then_some(Task::Summary)
    }

    fn admit(&mut self, category: Category, source: String) -> bool {
        if self.window_start.is_none_or(|start| start.elapsed() >= WINDOW) {
            self.window_start = Some(Instant::now());
            self.admitted.clear();
        }
        let sources = self.admitted.entry(category).or_default();
        if sources.values().sum::<usize>() >= MAX_PER_CATEGORY {
            return false;
        }
        let count = sources.entry(source).or_default();
        if *count >= MAX_PER_SOURCE {
            return false;
        }
        *count += 1;
        true
    }

    fn push(&mut self, entry: String) -> Option<Task> {
        self.entries.push_back(entry);
        (self.entries.len() == 1).then_some(Task::Writer)
    }

    /// Removes the entry that has been written, and returns the next.
    fn advance(&mut self) -> Option<String> {
        self.entries.pop_front();
        self.entries.front().cloned()
    }

    /// Replaces the counts of suppressed attempts with an entry.
    fn summarize(&mut self) -> Option<Task> {
        let counts = mem::take(&mut self.suppressed);
        warn!(?counts, "the rate limit of the audit log suppressed entries");
        let entry = json!({
            "who": "bellwether",
            "call": "SuppressAuditEntries",
            "object": format!("{} attempts", counts.values().sum::<u64>()),
            "outcome": "suppressed",
            "before": null,
            "after": counts,
        });
        self.push(entry.to_string())
    }
}

/// Queues an entry, or counts it if `source` or the category has reached its limit.
pub(super) fn record(api: &ApiState, category: Category, source: String, mut entry: Value) {
    // The entry's own time is that of the write, which waits for a quorum.
    entry["attempted_at"] = json!(api.shards().now());
    let entry = entry.to_string();
    match api.audit_queue().update(|backlog| backlog.add(category, source, entry)) {
        Some(Task::Writer) => drop(tokio::spawn(write_queued(api.clone()))),
        Some(Task::Summary) => drop(tokio::spawn(summarize_later(api.clone()))),
        None => {}
    }
}

async fn write_queued(api: ApiState) {
    let mut next = api.audit_queue().update(|backlog| backlog.entries.front().cloned());
    while let Some(entry) = next {
        let request = Uuid::new_v4().to_string();
        while let Err(error) = api.shards().record_attempt(request.clone(), entry.clone()).await {
            if api.shutdown().is_cancelled() {
                let entries = api.audit_queue().update(|backlog| backlog.entries.len());
                warn!(%error, entries, "stopping without having audited some attempts");
                return;
            }
            debug!(%error, "cannot audit an attempt; retrying");
            sleep(RETRY_DELAY).await;
        }
        next = api.audit_queue().update(Backlog::advance);
    }
}

async fn summarize_later(api: ApiState) {
    let mut backlog = api.audit_queue().0.subscribe();
    let due = async {
        sleep(SUMMARY_DELAY).await;
        let _ = backlog.wait_for(|now| now.entries.len() < MAX_QUEUED).await;
    };
    api.shutdown().run_until_cancelled(due).await;
    if api.audit_queue().update(Backlog::summarize) == Some(Task::Writer) {
        write_queued(api).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fail_sign_ins(backlog: &mut Backlog, source: &str, count: usize) -> Vec<Task> {
        let add = |_| backlog.add(Category::FailedSignIns, source.to_owned(), String::new());
        (0..count).filter_map(add).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn flood_is_counted_and_does_not_suppress_other_categories() {
        let mut backlog = Backlog::default();
        assert_eq!(fail_sign_ins(&mut backlog, "a", 100), [Task::Writer, Task::Summary]);
        assert_eq!(backlog.entries.len(), MAX_PER_SOURCE);
        for source in 0..900 {
            fail_sign_ins(&mut backlog, &source.to_string(), 1);
        }
        backlog.add(Category::RejectedCalls, "a".to_owned(), String::new());
        assert_eq!(backlog.entries.len(), MAX_PER_CATEGORY + 1);
        backlog.summarize();
        let summary: Value = serde_json::from_str(backlog.entries.back().unwrap()).unwrap();
        assert_eq!(summary["after"], json!({"failed_sign_ins": 1_000 - MAX_PER_CATEGORY}));
    }

    #[tokio::test(start_paused = true)]
    async fn limit_is_renewed_but_the_queue_is_bounded_without_a_quorum() {
        let mut backlog = Backlog::default();
        for _ in 0..50 {
            fail_sign_ins(&mut backlog, "a", MAX_PER_SOURCE);
            tokio::time::advance(WINDOW).await;
        }
        assert_eq!(backlog.entries.len(), MAX_QUEUED);
        assert_eq!(backlog.suppressed[&Category::FailedSignIns], 500);
    }
}
