//! Endpoints for event sinks: status and lag, position resets and subscriptions.

mod hook;
pub(crate) mod list;
pub(crate) mod reset;
pub(crate) mod subscriptions;

pub use hook::{
    SubscriptionAction, SubscriptionCall, SubscriptionFault, SubscriptionHook, SubscriptionStatus,
};
pub(crate) use list::*;
pub(crate) use reset::*;
pub(crate) use subscriptions::*;
