//! A slot in flight: the probe, followed by its report.

use std::time::Duration;

use tokio::time::timeout;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

/// Time that a probe gets to finish when its actor stops. Otherwise an unresponsive target would leave the whole shard
/// without checks until its timeout.
const GRACE: Duration = Duration::from_millis(250);
/// Time that the report gets to commit.
const LANDING: Duration = Duration::from_secs(5);

/// The task of a slot in flight. Aborted when its actor is dropped.
pub(super) struct Flight {
    task: AbortOnDropHandle<()>,
    /// Cancels the probe, but not a report that is already being committed.
    given_up: CancellationToken,
}

impl Flight {
    /// Spawns `work`, which must stop probing when the token is cancelled.
    pub(super) fn begin(
        given_up: CancellationToken,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> Self {
        Self { task: AbortOnDropHandle::new(tokio::spawn(work)), given_up }
    }

    /// Waits until the slot is reported or its probe is cancelled. A cancelled slot has no report, so the next leader
    /// runs it late (SEMANTICS 23).
    pub(super) async fn end(mut self) {
        if timeout(GRACE, &mut self.task).await.is_err() {
            self.given_up.cancel();
            let _ = timeout(LANDING, self.task).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::{sync::oneshot, time::sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_report_that_takes_longer_than_a_probe_may_is_waited_for() {
        let (landed, mut landing) = oneshot::channel();
        let flight = Flight::begin(CancellationToken::new(), async move {
            sleep(4 * GRACE).await;
            let _ = landed.send(());
        });
        flight.end().await;
        assert_eq!(landing.try_recv(), Ok(()));
    }
}
