//! Subscriptions: the positions that a sink stores for its consumers.

use futures_util::future::BoxFuture;
use model::{WallTime, delivery::SubscribeFrom};

use super::SinkError;

/// A group of consumers and its progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// Its name.
    pub name: String,
    /// The subscription type, as the sink names it. `None` until a consumer has connected.
    pub kind: Option<String>,
    /// The number of connected consumers.
    pub consumers: u64,
    /// The number of unacknowledged messages.
    pub backlog: u64,
    /// The time of the last acknowledgement.
    pub last_acknowledged: Option<WallTime>,
}

/// An operation on a subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SubscriptionChange {
    /// Creates the subscription; messages are retained for it from this position.
    Create(SubscribeFrom),
    /// Moves the subscription to this position. Connected consumers are disconnected and reconnect.
    Reset(SubscribeFrom),
    /// Deletes the subscription; messages are no longer retained for it.
    Delete,
}

/// The reason that a subscription operation failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SubscriptionError {
    /// No subscription has this name.
    #[error("there is no subscription {0}; see `bellwether subscription list`")]
    NotFound(String),
    /// The operation conflicts with the subscription's current state.
    #[error("{name}: {problem}; {remedy}")]
    Conflict {
        /// The subscription.
        name: String,
        /// The conflict.
        problem: String,
        /// The fix, for the operator.
        remedy: &'static str,
    },
    /// The sink did not perform the operation, and it is not retried.
    #[error("{location}: {problem}; {remedy}, and run this again")]
    Unavailable {
        /// The address.
        location: String,
        /// The problem.
        problem: String,
        /// The fix, for the operator.
        remedy: &'static str,
    },
    /// The sink cannot perform the operation.
    #[error(transparent)]
    Sink(SinkError),
}

impl From<SinkError> for SubscriptionError {
    fn from(error: SinkError) -> Self {
        match error {
            SinkError::Unavailable { location, problem, remedy } => {
                let remedy = remedy.trim_end_matches("; retrying automatically");
                Self::Unavailable { location, problem, remedy }
            }
            error => Self::Sink(error),
        }
    }
}

/// A sink that supports subscriptions.
pub trait Subscriptions: Send + Sync {
    /// Lists all subscriptions, sorted by name.
    fn list(&self) -> BoxFuture<'_, Result<Vec<Subscription>, SubscriptionError>>;

    /// Creates, resets or deletes a subscription.
    fn change<'a>(
        &'a self,
        name: &'a str,
        change: SubscriptionChange,
    ) -> BoxFuture<'a, Result<(), SubscriptionError>>;
}
