//! What the sources of clouds share. A [`Provider`] knows one cloud's calls and states; everything else is here: when
//! to ask, how fast, what follows from no answer, what metrics may cost, and what the bill says.
//!
//! Invariant: a call that fails says nothing about what it asked for. Nothing becomes CRITICAL or is removed by it.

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
