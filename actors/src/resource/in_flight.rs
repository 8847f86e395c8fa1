//! A slot in flight: the probe, followed by its report.

use std::time::Duration;

use tokio::time::timeout;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

/// Time that a probe gets to finish when its actor stops. Otherwise an unresponsive target would leave the whole shard
/// without checks until its timeout.
const STOP_GRACE_PERIOD: Duration = Duration::from_millis(250);
/// Time that the report gets to commit.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// The task of a slot in flight. Aborted when its actor is dropped.
pub(super) struct InFlight {
    task: AbortOnDropHandle<()>,
    /// Cancels the probe, but not a report that is already being committed.
    cancel: CancellationToken,
}

impl InFlight {
    /// Spawns `work`, which must stop probing when the token is cancelled.
    pub(super) fn begin(
        cancel: CancellationToken,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> Self {
        Self { task: AbortOnDropHandle::new(tokio::spawn(work)), cancel }
    }

    /// Waits until the slot is reported or its probe is cancelled. A cancelled slot has no report, so the next leader
    /// runs it late (SEMANTICS 23).
    pub(super) async fn end(mut self) {
        if timeout(STOP_GRACE_PERIOD, &mut self.task).await.is_err() {
            self.cancel.cancel();
            let _ = timeout(REPORT_TIMEOUT, self.task).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::{sync::oneshot, time::sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn stop_waits_for_a_report_beyond_the_probe_grace_period() {
        let (landed, mut landing) = oneshot::channel();
        let in_flight = InFlight::begin(CancellationToken::new(), async move {
            sleep(4 * STOP_GRACE_PERIOD).await;
            let _ = landed.send(());
        });
        in_flight.end().await;
        assert_eq!(landing.try_recv(), Ok(()));
    }
}
