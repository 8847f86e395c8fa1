//! Placement tests: examples, and random clusters under faults.

mod builder;
mod drains;
mod end_state;
mod examples;
mod fitness;
mod growth;
mod rng;
mod simulation;
mod world;
