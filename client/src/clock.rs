//! The wall clock of checks, sources and sinks. It is not in `model`, whose types never read a clock.

use std::{
    sync::OnceLock,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use model::{Millis, WallTime};

/// Above the time between two readings, and below any skew that a cluster corrects.
const MAX_AGREEMENT_MS: u64 = 1_000;

static CLUSTER: OnceLock<Box<dyn Fn() -> WallTime + Send + Sync>> = OnceLock::new();

/// Makes this process use the cluster's time, so that a node or agent whose clock is off does not blame its targets. Only the
/// first call has an effect.
pub fn follow(cluster: impl Fn() -> WallTime + Send + Sync + 'static) {
    CLUSTER.get_or_init(|| Box::new(cluster));
}

/// Returns the cluster's time on a node or an agent, and otherwise the local time.
#[must_use]
pub fn now() -> WallTime {
    CLUSTER.get().map_or_else(local_now, |cluster| cluster())
}

/// Like [`now`], but with the full resolution of the local clock while that is right.
#[must_use]
pub fn precise_now() -> SystemTime {
    let cluster = now();
    if cluster.0.abs_diff(local_now().0) <= MAX_AGREEMENT_MS {
        return SystemTime::now();
    }
    UNIX_EPOCH + Duration::from_millis(cluster.0.unsigned_abs())
}

/// Returns the time that the other programs on this machine see. A clock that is set before 1970 reads as 1970.
#[must_use]
pub fn local_now() -> WallTime {
    WallTime(0).plus(Millis::of(UNIX_EPOCH.elapsed().unwrap_or_default()))
}
