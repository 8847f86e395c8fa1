//! Endpoints for event sinks: status and lag, position resets and subscriptions.

mod hook;
pub(crate) mod list;
pub(crate) mod reset;
pub(crate) mod subscriptions;

pub use hook::{
    SubscriptionAction, SubscriptionCall, SubscriptionHook, SubscriptionHookError,
    SubscriptionStatus,
};
pub(crate) use list::*;
pub(crate) use reset::*;
pub(crate) use subscriptions::*;
