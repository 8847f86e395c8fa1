//! Code shared by the cloud sources. A [`Provider`] implements one cloud's API calls and states. This crate does the
//! rest: polling, rate limiting, failure handling, the metrics budget and billing exports.
//!
//! Invariant: a failed call implies nothing about the resources that it requested. It never makes one CRITICAL or
//! removes it.

pub mod cost;
pub mod declared;
pub mod findings;
pub mod firewall;
pub mod json;
pub mod services;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod xml;

mod call_error;
mod calls;
mod clock;
mod http;
mod inventory;
mod metrics;
mod networks;
mod probe;
mod provider;
mod resource;
mod responses;
mod source;
mod state;
#[cfg(test)]
mod tests;
mod token_cache;
mod watch;

pub use client::secrets::{Credential, SecretValue, SecretWatch};

pub use self::{
    call_error::{CallError, ErrorClass},
    calls::{Caller, Paginator, Service},
    clock::Clock,
    http::{Http, Reply},
    metrics::{
        CostEstimate, MetricMapping, MetricQuery, MetricTarget, PartialPoints, Points, Series,
        names,
    },
    probe::{METRICS, probe},
    provider::{Listing, Provider, Scope},
    resource::{CloudResource, Kind, SharedCost, Usage},
    state::{State, is_local_traffic_check},
    token_cache::TokenCache,
};
