//! Checkers for invariants that must hold after any crash. Each returns its violations as text.

mod coverage;
mod events;
mod probes;

pub use coverage::{Ledger, adds_up};
pub use events::{EventFile, ParsedEvent};
pub use probes::{Bounds, within_bounds};

use anyhow::{Result, bail};

/// Maximum number of violations included in one error.
const MAX_REPORTED: usize = 20;

/// Combines violations into one error that lists the first few.
///
/// # Errors
///
/// Fails if there are any violations.
pub fn none(what: &str, violations: &[String]) -> Result<()> {
    if violations.is_empty() {
        return Ok(());
    }
    let displayed = &violations[..violations.len().min(MAX_REPORTED)];
    bail!("{what}: {} violations:\n{}", violations.len(), displayed.join("\n"))
}
