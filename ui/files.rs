//! The pages that people look at, as `scripts/ui` has built them.

/// Each file by its path below `/ui/`, compressed with gzip. There is none if the pages were not built.
pub static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));
