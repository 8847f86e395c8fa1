//! Converts the checks of Gatus, blackbox exporter and Uptime Kuma to a configuration. It never connects to a target.
//!
//! Invariant: the output is a valid configuration, and every setting of a check is either converted or reported.

mod assertion;
pub mod blackbox;
mod draft;
#[doc(hidden)]
pub mod fuzzing;
pub mod gatus;
mod input;
pub mod kuma;
mod output;

pub use draft::Conversion;
pub use input::parse;
pub use output::{Item, Outcome, Report, StoreSecret};
