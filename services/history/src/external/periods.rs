//! Records in `meta` when the cluster switched to the external store and back.
//!
//! Invariant: a period starts only once every node can read from the store.

use std::{sync::Arc, time::Duration};

use model::Term;
use raft::{Leadership, ProposeError};
use serde::{Deserialize, Serialize};
use store::{Collection, Limits, Prefix};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::{debug, info};

use crate::{History, Shared};

static PERIODS: Collection<Vec<ExternalPeriod>> =
    Collection::json(Prefix::ExternalHistory, Limits::NONE);
/// The first version of the health rules whose nodes know `history.external`.
const EXTERNAL_RULES: u32 = 8;
/// Bounds the record. Each period takes two changes of the configuration.
const MAX_PERIODS: usize = 100;
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time for a new leader to load the configuration that it has just caught up with.
const RELOAD_TIME: Duration = Duration::from_secs(2);

/// A time in which scraped and pushed samples went only to the external store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalPeriod {
    /// The start, in milliseconds since 1970.
    pub from: i64,
    /// The end; `None` for the current period.
    pub until: Option<i64>,
}

impl History {
    /// Returns the periods, oldest first.
    #[must_use]
    pub fn external_periods(&self) -> Vec<ExternalPeriod> {
        self.0.external_periods()
    }
}

impl Shared {
    pub(crate) fn external_periods(&self) -> Vec<ExternalPeriod> {
        PERIODS.get(&self.shards, "").unwrap_or_default()
    }

    pub(super) fn supports_external(&self) -> bool {
        self.shards.rules_version() >= EXTERNAL_RULES
    }
}

pub(super) async fn lead(shared: Arc<Shared>, leadership: Leadership, ended: CancellationToken) {
    let follow_settings = async {
        if !shared.external_periods().is_empty() {
            sleep(RELOAD_TIME).await;
        }
        let mut changes = shared.reloaded.subscribe();
        loop {
            match switch(&shared, leadership.term).await {
                Ok(true) => drop(changes.changed().await),
                Ok(false) => sleep(POLL_INTERVAL).await,
                Err(error) => {
                    debug!(%error, "the switch was not recorded; retrying");
                    sleep(POLL_INTERVAL).await;
                }
            }
        }
    };
    ended.run_until_cancelled(follow_settings).await;
}

/// Starts or ends a period, as the settings require. Returns false if that must wait for an upgrade.
async fn switch(shared: &Shared, term: Term) -> Result<bool, ProposeError> {
    let settings = shared.current_settings();
    let mut periods = shared.external_periods();
    let current = periods.last_mut().filter(|last| last.until.is_none());
    match (settings.external_receiver(), current) {
        (Some(_), Some(_)) | (None, None) => return Ok(true),
        (Some(_), None) if !shared.supports_external() => return Ok(false),
        (Some(receiver), None) => {
            // Earlier scrapes in the journal would arrive after those of the queues, out of order.
            shared.shards.record_forwarded(&receiver.name, shared.shards.applied_indexes()).await?;
            let earliest = periods.last().and_then(|last| last.until).unwrap_or(i64::MIN);
            periods.push(ExternalPeriod { from: shared.now().max(earliest), until: None });
        }
        (None, Some(current)) => current.until = Some(shared.now().max(current.from)),
    }
    periods.drain(..periods.len().saturating_sub(MAX_PERIODS));
    store::write_in_term(&shared.shards, term, vec![PERIODS.put("", &periods)]).await?;
    let place = if settings.external_receiver().is_some() { "external" } else { "embedded" };
    info!("new samples now go to the {place} store");
    Ok(true)
}
