//! Delays responses to rate-limited callers by 0.5 to 1.5 s. This limits the request rate of each connection even if
//! the client ignores `Retry-After`.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::time::sleep;

/// Minimum delay and maximum jitter, in milliseconds; roughly the value of `Retry-After`.
const PAUSE: [u64; 2] = [500, 1_000];
/// Golden-ratio steps spread the jitter evenly, so that callers rejected together do not retry together.
const STEP: u64 = 618;
static REFUSED: AtomicU64 = AtomicU64::new(0);

/// Request extension that marks the response as one to delay.
#[derive(Debug, Clone, Default)]
pub(crate) struct Brake(Arc<AtomicBool>);

impl Brake {
    pub(super) fn pull(&self) {
        self.0.store(true, Relaxed);
    }

    /// Sleeps if the request was rate-limited.
    pub(crate) async fn hold(&self) {
        if self.0.load(Relaxed) {
            let [least, more] = PAUSE;
            let later = REFUSED.fetch_add(STEP, Relaxed) % more;
            sleep(Duration::from_millis(least + later)).await;
        }
    }
}
