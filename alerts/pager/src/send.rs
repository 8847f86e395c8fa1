//! Makes one notification attempt.
//!
//! Invariant: each node's request ends within the integration's timeout of a time at which this node was still the
//! leader. A new leader waits that long before sending for the same group, so a resolve never overtakes its trigger.

use std::{sync::Arc, time::Duration};

use alerts::{Notification, Outcome, Receipt};
use model::Term;
use raft::KvChange;
use tokio::time::Instant;
use traces::{Span, SpanKind};
use tracing::{error, info, warn};

use crate::{
    Settings, Shared,
    senders::{Message, Skipped, deliver},
};

/// Proof of leadership: a write that began at `confirmed` was committed in `term`.
#[derive(Clone, Copy)]
pub(crate) struct Lease {
    pub(crate) term: Term,
    pub(crate) confirmed: Instant,
}

impl Shared {
    /// True if a majority stores an empty change in this term.
    pub(crate) async fn confirm(&self, term: Term) -> bool {
        self.shards.write_kv(KvChange { term: Some(term), ..KvChange::default() }).await.is_ok()
    }
}

/// `lease` is `None` for an unstored alert, which no other node sends.
pub(crate) async fn send(
    shared: Arc<Shared>,
    settings: Arc<Settings>,
    notification: Notification,
    lease: Option<Lease>,
) -> Receipt {
    let (receipt, alerts) = (notification.receipt.clone(), notification.alerts.len());
    let span = Span::start(SpanKind::Client, "notify", None);
    let outcome = span.scope(attempt(&shared, &settings, notification, lease)).await;
    span.in_scope(|| log(&receipt.channel, alerts, &outcome));
    let receipt = receipt.with_outcome(outcome);
    finish_span(span, &receipt, alerts);
    shared.counts.record_attempt(&receipt);
    receipt
}

fn log(channel: &str, alerts: usize, outcome: &Outcome) {
    match outcome {
        Outcome::Sent => info!(channel, alerts, "a notification was sent"),
        Outcome::NotSent(reason, _) => {
            warn!(channel, reason, "a notification was not sent, and is retried");
        }
        Outcome::Refused(reason) => {
            error!(channel, reason, "a notification was rejected; fix the receiver, and reload");
        }
        Outcome::Unknown(reason) => {
            warn!(channel, reason, "a notification may not have arrived, and is sent again");
        }
    }
}

/// Omits the reason for a failure, which may quote the receiver's response.
fn finish_span(mut span: Span, receipt: &Receipt, alerts: usize) {
    span.set("bellwether.integration", &receipt.channel);
    span.set_integer("bellwether.alerts", alerts);
    match receipt.outcome {
        Outcome::Sent => {}
        Outcome::NotSent(..) => span.fail("not_sent"),
        Outcome::Refused(_) => span.fail("rejected"),
        Outcome::Unknown(_) => span.fail("unknown"),
    }
}

pub(crate) async fn attempt(
    shared: &Shared,
    settings: &Arc<Settings>,
    notification: Notification,
    lease: Option<Lease>,
) -> Outcome {
    let Some(integration) = settings.integrations.get(&notification.receipt.channel) else {
        return Outcome::NotSent("the integration is no longer configured".to_owned(), None);
    };
    deliver(shared, settings, &Message::notification(&integration.channel, notification), lease)
        .await
}

/// Returns the deadline of one node's request. If storing, rendering or other nodes took long, leadership is confirmed
/// again, so that the receiver still gets nearly the full timeout.
pub(crate) async fn deadline(
    shared: &Shared,
    lease: Option<Lease>,
    timeout: Duration,
) -> Result<Instant, Skipped> {
    let now = Instant::now();
    match lease {
        Some(lease) if now - lease.confirmed < timeout / 10 => Ok(lease.confirmed + timeout),
        Some(lease) if !shared.confirm(lease.term).await => Err(Skipped::Deposed),
        Some(_) | None => Ok(now + timeout),
    }
}
