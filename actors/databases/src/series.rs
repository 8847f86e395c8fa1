//! Writes a check's series in the background, so that a slow history never delays a health decision.

use kit::series::{Report, SeriesStore, SeriesWriter};
use model::WallTime;
use tokio::sync::watch;

type Latest = Option<(WallTime, Report)>;

/// The queue of one check's reports. It holds only the latest; the task ends when this is dropped.
pub(crate) struct SeriesQueue {
    reports: watch::Sender<Latest>,
    error: watch::Receiver<Option<String>>,
}

impl SeriesQueue {
    pub(crate) fn start(store: &dyn SeriesStore, labels: &[(&str, &str)]) -> Self {
        let ((reports, queued), (failures, error)) = (watch::channel(None), watch::channel(None));
        tokio::spawn(write_all(store.writer(labels), queued, failures));
        Self { reports, error }
    }

    pub(crate) fn submit(&self, time: WallTime, report: Report) {
        self.reports.send_replace(Some((time, report)));
    }

    /// Returns the error of the last write.
    pub(crate) fn error(&self) -> Option<String> {
        self.error.borrow().clone()
    }
}

async fn write_all(
    mut writer: Box<dyn SeriesWriter>,
    mut queued: watch::Receiver<Latest>,
    failures: watch::Sender<Option<String>>,
) {
    while queued.changed().await.is_ok() {
        let latest = queued.borrow_and_update().clone();
        if let Some((time, report)) = latest {
            failures.send_replace(writer.write(time, report).await.err());
        }
    }
}
