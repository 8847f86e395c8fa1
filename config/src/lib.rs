//! Loads strict YAML configuration files. The result is a decoded value, or every problem with its file and line.
//!
//! A binary reads a [`Document`], applies its overrides and calls [`Document::decode`] with a function that decodes the
//! top-level keys. That function uses the [`Context`] for the shared sections and decodes its own sections directly.
//! `tests.rs` has a complete example.

mod actions;
pub mod applied;
pub mod canonical;
mod context;
mod cycles;
mod dashboard_files;
mod database_url;
mod document;
mod files;
#[doc(hidden)]
pub mod fuzzing;
pub mod grafana;
pub mod guess;
mod home;
pub mod links;
mod lints;
mod location;
mod location_map;
mod merge;
pub mod message_templates;
mod omitted;
pub mod overrides;
mod problem;
pub mod prometheus;
pub mod reserved;
mod resources;
pub mod schema;
pub mod secrets;
mod service_url;
mod sinks;
mod sources;
mod spelling;
pub mod targets;
mod templates;
#[cfg(test)]
mod tests;
mod text;
mod thresholds;
pub mod yaml;

pub use context::{Context, NAME, Resources, Scope, Sections, name};
pub use document::{Decoded, Document, Loaded, decode_expanded};
pub use home::expand_home;
pub use omitted::Omitted;
pub use problem::{ConfigProblem, InvalidConfig};
pub use resources::declared_id;
pub use secrets::Secret;
pub use sinks::Sink;
pub use sources::declared_source_id;
pub use text::decode as decode_text;
pub use thresholds::load_thresholds;

/// The maximum number of values in a configuration, after aliases and templates are expanded.
const MAX_VALUES: usize = 8_000_000;
