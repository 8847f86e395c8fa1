//! The agent: runs the checks that the cluster assigns to it, and stores their results while it is disconnected.
//!
//! `connection` keeps one `session` with a node open. The session passes requests to the `assignments`, each a `check`
//! that may have a `source`. What the cluster may not have received goes through the `recorder` to the `outbox`.

mod actions;
mod allow;
mod args;
mod assignments;
mod cache;
mod check;
mod clock;
mod connection;
mod data_dir;
mod diagnoses;
mod error;
mod findings;
mod identity;
mod kinds;
mod outbox;
mod recorder;
mod reload;
mod run;
mod scrape;
mod series;
mod servers;
mod session;
mod settings;
mod source;
mod spool;

#[doc(hidden)]
pub use self::spool::fuzzing;
pub use self::{args::Args, error::Error, run::run};
