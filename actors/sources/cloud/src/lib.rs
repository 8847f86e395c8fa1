//! Code shared by the cloud sources. A [`Provider`] implements one cloud's API calls and states. This crate does the
//! rest: polling, rate limiting, failure handling, the metrics budget and billing exports.
//!
//! Invariant: a failed call implies nothing about the resources that it requested. It never makes one CRITICAL or
//! removes it.

pub mod cost;
pub mod declared;
pub mod json;
#[cfg(any(test, feature = "testing"))]
pub mod testing;

mod calls;
mod clock;
mod http;
mod inventory;
mod kept;
mod metrics;
mod probe;
mod provider;
mod source;
mod state;
#[cfg(test)]
mod tests;
mod thing;
mod trouble;
mod watch;

pub use self::{
    calls::{Caller, Pages, Service},
    clock::Clock,
    http::{Http, Reply},
    kept::Kept,
    metrics::{Asked, Gauge, Meter, Points, Quote, Series, names},
    probe::{METRICS, probe},
    provider::{Listing, Provider, Scope},
    state::State,
    thing::{Kind, Thing, Usage},
    trouble::{Cause, Trouble},
};
