//! Endpoints for the cluster's state and membership, and for the health of monitored clusters.

mod health;
mod members;
pub(crate) mod state;
pub(crate) mod turn;

pub(crate) use health::*;
pub(crate) use members::*;
pub(crate) use state::*;
pub(crate) use turn::*;
