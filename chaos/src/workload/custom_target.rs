//! A target that a scenario provides. It is checked like all other targets.

use std::time::Instant;

use serde_json::Value;

use crate::history::{Moment, TargetLog};

/// A target with a known actual state and a log of the probes that it received.
pub trait CustomTarget: Send + Sync {
    /// The resource's id.
    fn id(&self) -> String;

    /// Returns the check to put in its declaration.
    fn check(&self) -> Value;

    /// Returns every probe: its arrival time, and true if the target responded as healthy.
    fn probes(&self, started_at: Instant) -> Vec<(Moment, bool)>;

    /// Returns true if the target is currently healthy.
    fn is_up(&self) -> bool;

    /// Returns true if the fault affects the path to the target.
    fn is_affected(&self) -> bool {
        true
    }

    /// Returns the target's entry for the history.
    fn log(&self, started_at: Instant) -> TargetLog {
        TargetLog {
            id: self.id(),
            always: None,
            probes: self.probes(started_at),
            up: self.is_up(),
            hit: self.is_affected(),
        }
    }
}
