//! Records the health changes that a watch reports for a cluster, with their times.

use std::{
    collections::BTreeMap,
    fmt::Write,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use bellwether_tests::watch::{Change, Watch};
use tokio::task::JoinHandle;

/// How long a page is delayed for a root cause to be identified. Causes may be in other shards, which exchange state
/// twice per second.
const PAGE_DELAY: Duration = Duration::from_secs(2);
/// Idle timeout for the watch, which sends bookmarks more often than this.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// A change of a resource's health.
#[derive(Debug, Clone)]
struct Report {
    at: Instant,
    id: String,
    status: String,
    reason: String,
    /// The resource that suppresses this one as its root cause.
    cause: Option<String>,
}

impl Report {
    fn of(change: &Change) -> Option<Self> {
        let text = |value: &serde_json::Value| value.as_str().map(str::to_owned);
        let is_gone = change.kind == "removed";
        Some(Self {
            at: Instant::now(),
            id: change.resource_id()?.to_owned(),
            status: if is_gone { "gone" } else { change.status()? }.to_owned(),
            reason: change.reason().unwrap_or_default().to_owned(),
            cause: text(&change.data["suppressed_by"]["resource_id"]),
        })
    }

    /// Returns true if this state would page on its own: unhealthy and not suppressed.
    fn pages(&self) -> bool {
        let is_ok = matches!(self.status.as_str(), "HEALTHY" | "MAINTENANCE" | "gone");
        !is_ok && self.cause.is_none()
    }
}

/// The recorded changes and the task that reads them.
pub(crate) struct Reports {
    began: Instant,
    all: Arc<Mutex<Vec<Report>>>,
    reader: JoinHandle<()>,
}

impl Reports {
    /// Starts recording the changes from a watch.
    pub(crate) fn of(watch: Watch) -> Self {
        let all = Arc::default();
        let reader = tokio::spawn(read(watch, Arc::clone(&all)));
        Self { began: Instant::now(), all, reader }
    }

    fn all(&self) -> Vec<Report> {
        self.all.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The time since the last change.
    pub(crate) fn quiet(&self) -> Duration {
        self.all().last().map_or(self.began, |last| last.at).elapsed()
    }

    /// The distinct resources that would have paged.
    pub(crate) fn pages(&self) -> Vec<String> {
        let mut since: BTreeMap<String, Instant> = BTreeMap::new();
        let mut pages = Vec::new();
        let mut page = |id: &String, from: Instant, to: Instant| {
            if to - from >= PAGE_DELAY && !pages.contains(id) {
                pages.push(id.clone());
            }
        };
        for report in self.all() {
            if report.pages() {
                since.entry(report.id).or_insert(report.at);
            } else if let Some(from) = since.remove(&report.id) {
                page(&report.id, from, report.at);
            }
        }
        since.iter().for_each(|(id, from)| page(id, *from, Instant::now()));
        pages
    }

    /// Formats all changes as a table.
    pub(crate) fn table(&self) -> String {
        let mut table = String::new();
        for Report { at, id, status, reason, cause } in self.all() {
            let after = (at - self.began).as_secs_f64();
            let cause = cause.map(|cause| format!(", because of {cause}")).unwrap_or_default();
            let _ = writeln!(table, "  {after:5.1} s  {status:11}  {id}  {reason}{cause}");
        }
        table
    }
}

impl Drop for Reports {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

async fn read(mut watch: Watch, all: Arc<Mutex<Vec<Report>>>) {
    let mut last: BTreeMap<String, (String, Option<String>)> = BTreeMap::new();
    while let Ok(change) = watch.next(IDLE_TIMEOUT).await {
        let Some(report) = Report::of(&change) else { continue };
        let now = (report.status.clone(), report.cause.clone());
        let has_changed = last.insert(report.id.clone(), now.clone()) != Some(now);
        if has_changed && change.kind != "snapshot" {
            all.lock().unwrap_or_else(PoisonError::into_inner).push(report);
        }
    }
}
