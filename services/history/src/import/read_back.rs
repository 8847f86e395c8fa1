//! Looks for an imported sample in the external store, because VictoriaMetrics acknowledges what it discards.

use std::time::Duration;

use series::{Labels, Matcher};
use tokio::time::{Instant, sleep};

use crate::{History, Unavailable, write::RETRY_INTERVAL};

/// VictoriaMetrics takes up to about 10 s to show a new series.
const READ_BACK_TIMEOUT: Duration = Duration::from_secs(20);
/// A store that deduplicates keeps the last sample of each scrape interval, which is rarely longer than this.
const READ_BACK_RANGE_MS: i64 = 60_000;

/// A sample that the external store must return.
pub(super) struct Probe {
    /// As the store has them.
    pub(super) labels: Labels,
    pub(super) time: i64,
    /// The reason to report if it is missing.
    pub(super) failure: &'static str,
}

pub(super) enum Presence {
    Visible,
    /// Only a range up to the present finds it. Thanos skips a receiver for ranges before its first block or in-order
    /// sample.
    Hidden,
    Missing,
}

impl History {
    pub(super) async fn read_back(&self, probe: &Probe) -> Result<Presence, Unavailable> {
        let removed = || Unavailable("history.external has been removed; try again".to_owned());
        let external = self.external().ok_or_else(removed)?;
        let matchers: Vec<_> =
            probe.labels.iter().map(|(name, value)| Matcher::equal(name, value)).collect();
        let selector = promql::format_selector(&matchers);
        // A range excludes its start, so it begins a second before the sample.
        let start = probe.time - 1_000;
        let end = probe.time + READ_BACK_RANGE_MS;
        let narrow = format!("{selector}[{}ms]", end - start);
        let now = self.0.now().max(end + 1);
        let [with, without] =
            [start, end].map(|from| format!("count_over_time({selector}[{}ms])", now - from));
        let wide = format!("{with} unless {with} == {without}");

        let deadline = Instant::now() + READ_BACK_TIMEOUT;
        let mut is_stored = false;
        while self.query_store(&external.read, &narrow, end, READ_BACK_TIMEOUT).await?.is_empty() {
            if is_stored {
                return Ok(Presence::Hidden);
            }
            if Instant::now() >= deadline {
                return Ok(Presence::Missing);
            }
            // A store may reject so long a range.
            let found = self.query_store(&external.read, &wide, now, READ_BACK_TIMEOUT).await;
            is_stored = found.is_ok_and(|series| !series.is_empty());
            sleep(RETRY_INTERVAL).await;
        }
        Ok(Presence::Visible)
    }
}
