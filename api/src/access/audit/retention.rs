//! Deletes audit entries that are older than `auth.personal_data_retention`, and approvals that are no longer valid.

use std::time::Duration;

use model::{Millis, WallTime};
use tokio::time::sleep;
use tracing::debug;

use crate::{approvals, state::ApiState};

const INTERVAL: Duration = Duration::from_secs(60);
const DAY: Millis = Millis::from_secs(86_400);

impl ApiState {
    /// Deletes expired personal data whenever this node leads `meta`. Runs until shutdown.
    pub async fn expire_personal_data(self) {
        let Some(access) = &self.hooks().access else { return };
        let retention = access.personal_data_retention.map(Millis::of);
        let passes = async {
            loop {
                sleep(INTERVAL).await;
                let is_leader = self.shards().meta_role().borrow().is_leader();
                if is_leader {
                    Box::pin(expire(&self, retention)).await;
                }
            }
        };
        let _: Option<()> = self.shutdown().run_until_cancelled(passes).await;
    }
}

async fn expire(api: &ApiState, retention: Option<Millis>) {
    if let Err(error) = approvals::delete_obsolete(api).await {
        debug!(error = error.detail(), "cannot delete obsolete approvals; retrying later");
    }
    let Some((retention, now)) = retention.zip(api.shards().confirmed_now()) else { return };
    for log in api.shards().audit_logs() {
        if let Err(error) = api.shards().expire_audit_entries(log, cutoff(now, retention)).await {
            debug!(%error, ?log, "cannot delete old audit entries; retrying later");
        }
    }
}

/// Returns the time before which entries are deleted. It advances in steps, because each deletion adds an entry.
fn cutoff(now: WallTime, retention: Millis) -> WallTime {
    let step = (retention.0 / 10).clamp(1, DAY.0).cast_signed();
    WallTime(now.minus(retention).0 / step * step)
}
