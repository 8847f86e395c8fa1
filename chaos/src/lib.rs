//! Chaos tests: inject faults into the real binary with real targets, and check invariants from outside.
//!
//! A **scenario** (`scenarios/`, one short file each) defines a fault, its duration and the invariants that must hold.
//! A **mechanism** (`mechanism/`) is one way to inject a fault, and detects whether this machine supports it.
//! The **test bed** holds the nodes, targets and clients, and records everything in a **history**. An **invariant**
//! checker (`invariants/`) reads only the history, so a recorded run can be checked again.
//!
//! Invariant: a verdict depends only on the history, and a scenario that this machine cannot run is reported as "not
//! run", never as passed.

pub mod cli;
pub mod history;
pub mod invariants;
mod lag;
pub mod mechanism;
pub mod mutants;
pub mod progress;
pub mod report;
pub mod runner;
pub mod scenario;
pub mod scenarios;
pub mod soak;
pub mod testbed;
pub mod workload;
