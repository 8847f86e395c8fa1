//! Gives openraft version 0.1 of base2histogram, which has all that it uses.
//!
//! Versions 0.2.3 and 0.2.4 build lookup tables for all 16 precisions in `LogScale::get`. They take 25 MiB, although
//! openraft needs one of 6 KiB. Delete this crate once a release builds them on demand.

pub use previous::{AsciiChart, Histogram, PercentileStats};
