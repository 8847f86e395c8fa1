//! The hook through which the node manages the subscriptions of its sinks.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::{WallTime, delivery::SubscribeFrom};

/// Performs an action on a sink's subscriptions, and returns the status of those that were requested.
pub type SubscriptionHook = Arc<
    dyn Fn(
            SubscriptionCall,
        ) -> BoxFuture<'static, Result<Vec<SubscriptionStatus>, SubscriptionHookError>>
        + Send
        + Sync,
>;

/// A request about a sink's subscriptions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubscriptionCall {
    /// The sink's name.
    pub sink: String,
    /// The action to perform.
    pub action: SubscriptionAction,
}

/// An action on a sink's subscriptions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SubscriptionAction {
    /// List all subscriptions.
    List,
    /// Create a subscription that starts at the given position.
    Create(String, SubscribeFrom),
    /// Move a subscription to the given position.
    Reset(String, SubscribeFrom),
    /// Delete a subscription.
    Delete(String),
}

/// The status of a subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubscriptionStatus {
    /// Subscription name.
    pub name: String,
    /// Subscription type, as the sink names it.
    pub kind: Option<String>,
    /// Number of connected consumers.
    pub consumers: u64,
    /// Number of unacknowledged messages.
    pub backlog: u64,
    /// Time of the last acknowledgement.
    pub last_acknowledged: Option<WallTime>,
}

/// The reason why an action failed, with a human-readable message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SubscriptionHookError {
    /// The node runs no such sink, or the sink has no such subscription.
    NotFound(String),
    /// The action conflicts with the current state.
    Conflict(String),
    /// The sink is unavailable.
    Unavailable(String),
}
