//! Lists receivers and the outcome of their latest notifications.
//!
//! Invariant: no method returns a receiver's settings, which contain its secrets.

use std::sync::Arc;

use alerts::Channel;
use model::{WallTime, decode::nearest};
use tokio::time::timeout;

use crate::{AlertingError, Pager, Settings, last_delivery::LastDelivery, query::BARRIER_TIMEOUT};

/// Error of a test of one receiver.
#[derive(Debug, thiserror::Error)]
pub enum ReceiverError {
    /// No receiver has this name.
    #[error("{0}")]
    NotFound(String),
    /// The current state does not allow the operation.
    #[error("{0}")]
    Conflict(String),
    /// A retry may succeed.
    #[error(transparent)]
    Alerting(#[from] AlertingError),
}

impl ReceiverError {
    pub(crate) fn not_found(name: &str, settings: &Settings) -> Self {
        let known: Vec<_> = settings.dispatch.receivers.keys().map(String::as_str).collect();
        let hint = if known.is_empty() {
            "; add one with `bellwether receiver create NAME URL`".to_owned()
        } else {
            nearest(name, &known)
        };
        Self::NotFound(format!("there is no receiver {name:?}{hint}"))
    }
}

/// A receiver without its settings.
#[derive(Debug)]
pub struct ReceiverStatus {
    /// Name of the receiver.
    pub name: String,
    /// The kind of each integration.
    pub kinds: Vec<String>,
    /// The matchers of its own route.
    pub matchers: Vec<String>,
    /// True if a route leads to it.
    pub is_routed: bool,
    /// True if it carries only contact methods.
    pub is_contacts_only: bool,
    /// Time of the latest delivery, including tests.
    pub last_success: Option<WallTime>,
    /// Error of an integration whose latest attempt failed.
    pub last_error: Option<String>,
}

impl Pager {
    /// Returns settings that include every acknowledged change, if a leader is reachable.
    ///
    /// # Errors
    ///
    /// Fails if the node is shutting down.
    pub async fn latest_settings(&self) -> Result<Arc<Settings>, AlertingError> {
        let _ = timeout(BARRIER_TIMEOUT, self.0.shards.meta_barrier()).await;
        let shared = Arc::clone(&self.0);
        self.run_blocking(move || shared.refresh()).await?;
        Ok(self.settings())
    }

    /// Returns the receivers of `settings`, sorted by name.
    #[must_use]
    pub fn receivers(&self, settings: &Settings) -> Vec<ReceiverStatus> {
        let routed = settings.dispatch.routed();
        let status = |(name, channels): (&String, &Vec<Channel>)| {
            let is_contacts_only = settings.dispatch.contacts_only.contains(name);
            let carrier = settings.carriers.get(name).filter(|_| is_contacts_only);
            let shown = channels.iter().chain(carrier.map(|carrier| &carrier.channel));
            let last: Vec<_> =
                shown.clone().map(|one| LastDelivery::of(&self.0.shards, one)).collect();
            ReceiverStatus {
                name: name.clone(),
                kinds: shown.map(|channel| channel.kind().to_owned()).collect(),
                is_contacts_only,
                matchers: settings.matchers.get(name).cloned().unwrap_or_default(),
                is_routed: routed.contains(name.as_str()),
                last_success: last.iter().filter_map(|one| one.success).max(),
                last_error: last.into_iter().find_map(|one| one.error),
            }
        };
        let declared = settings.dispatch.receivers.iter();
        declared.filter(|(name, _)| !settings.is_person(name)).map(status).collect()
    }
}
