//! Actions: named operations that a person, an alert or a schedule triggers.
//!
//! Invariant: a call is made only by the leader of `meta` that stored its intent in its own term, and only once.

mod action;
mod failover;
mod freshness;
mod leader;
mod ledger;
mod notify;
mod perform;
mod publish;
mod recommendation;
mod request;
mod run;
mod service;
mod settings;
mod shutdown;
mod snapshot;

pub use action::{Action, Mode, Trigger};
pub use request::{Author, MAX_TARGETS, Request, RequestError, RunRequest, Stop};
pub use run::{Cause, Run, State};
pub use service::Actions;
pub use settings::{decode, keys, section};
