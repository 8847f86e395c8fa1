//! Tells somebody outside that alerting works, so that they page if it does not.

use std::{sync::Arc, time::Duration};

use serde_json::json;
use tokio::time::sleep;

use crate::{Settings, lead::Office};

/// Alerting that has stored nothing for so long does not work, whoever leads.
const STUCK: Duration = Duration::from_secs(30);

pub(crate) async fn run((office, settings): (Arc<Office>, Arc<Settings>)) {
    let Some((peer, interval)) = &settings.heartbeat else { return };
    let shards = &office.shared.shards;
    loop {
        // An entry, since a majority that answers may still be unable to store an alert.
        let is_well = office.probe().await && office.stored.lock().elapsed() < STUCK;
        let body = json!({"cluster": shards.cluster().name, "status": "alive"});
        let is_sent = is_well && peer.post(&office.shared, "", body).await;
        sleep(if is_sent { interval.as_duration() } else { interval.as_duration() / 4 }).await;
    }
}
