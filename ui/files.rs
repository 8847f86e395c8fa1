//! The dashboard's static assets, built by `scripts/ui` and embedded in the binary.

/// Gzip-compressed assets by their path under `/ui/`. Empty if the dashboard was not built.
pub static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));
