//! End-to-end tests of containers, units and GPUs, against real engines.

mod actions;
mod containers;
mod dependencies;
mod gpus;
mod sources;
mod units;
