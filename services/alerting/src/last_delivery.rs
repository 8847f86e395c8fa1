//! The latest outcome of each integration, stored so that every node can show whether a receiver works.

use std::{collections::BTreeMap, time::Duration};

use alerts::{Channel, Receipt};
use model::WallTime;
use raft::Shards;
use serde::{Deserialize, Serialize};
use store::{Change, Collection, Limits, Prefix};
use tokio::time::timeout;

use crate::Settings;

const SAVE_TIMEOUT: Duration = Duration::from_secs(3);

/// One record for each integration.
static DELIVERIES: Collection<LastDelivery> = Collection::json(Prefix::Delivery, Limits::NONE);

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LastDelivery {
    /// A success says nothing about a later destination of the same integration.
    destination: String,
    pub(crate) success: Option<WallTime>,
    /// Set if the latest attempt failed.
    pub(crate) error: Option<String>,
}

impl LastDelivery {
    pub(crate) fn of(shards: &Shards, channel: &Channel) -> Self {
        DELIVERIES
            .get(shards, &channel.name)
            .filter(|found| found.destination == channel.destination)
            .unwrap_or_else(|| Self { destination: channel.destination.clone(), ..Self::default() })
    }
}

/// Stores outcomes that do not pass through the leader's main loop. A failure only leaves an older one on display.
pub(crate) async fn save(shards: &Shards, settings: &Settings, receipts: &[Receipt]) {
    let changes = records(shards, settings, receipts);
    let _ = timeout(SAVE_TIMEOUT, store::write(shards, changes)).await;
}

/// Returns the records that store these outcomes.
pub(crate) fn records(shards: &Shards, settings: &Settings, receipts: &[Receipt]) -> Vec<Change> {
    let mut changed = BTreeMap::new();
    for Receipt { channel, outcome, .. } in receipts {
        let Some(integration) = settings.integrations.get(channel) else { continue };
        let last = changed
            .entry(channel)
            .or_insert_with(|| LastDelivery::of(shards, &integration.channel));
        last.error = outcome.error().map(str::to_owned);
        if last.error.is_some() {
            continue;
        }
        last.success = Some(shards.now());
        // A carrier does not get the errors, which can quote a person's address.
        if let Some(carrier) = &integration.carried_by {
            let last =
                changed.entry(&carrier.name).or_insert_with(|| LastDelivery::of(shards, carrier));
            last.success = Some(shards.now());
        }
    }
    changed.iter().map(|(name, last)| DELIVERIES.put(name, last)).collect()
}

/// Returns deletions for the records of removed integrations.
pub(crate) fn obsolete(shards: &Shards, settings: &Settings) -> Vec<Change> {
    let all = DELIVERIES.records(shards, "");
    let exists = |name: &str| {
        settings.integrations.contains_key(name)
            || settings.carriers.values().any(|carrier| carrier.channel.name == name)
    };
    let removed = all.iter().filter(|record| !exists(record.name()));
    removed.map(|record| DELIVERIES.delete(record.name())).collect()
}
