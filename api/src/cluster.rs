//! Endpoints for the cluster's state and membership, and for the health of monitored clusters.

mod health;
mod members;
pub(crate) mod restart_lock;
pub(crate) mod state;

pub(crate) use health::*;
pub(crate) use members::*;
pub(crate) use restart_lock::*;
pub(crate) use state::*;
