//! Time series storage and index. It is synchronous and uses no clock: callers provide the threads and the time.
//!
//! A [`Store`] buffers new samples in memory (the head), flushes them to immutable files (blocks), and compacts those.
//!
//! Invariants:
//! - a store is a set: samples may arrive twice and in any order, and two stores with the same samples return the same
//!   results;
//! - values are stored bit for bit;
//! - data with a bad checksum is reported and never served.

mod batch;
mod codec;
mod gate;
mod head;
mod histogram;
mod index;
mod labels;
mod matcher;
mod part;
mod sample;
mod store;

pub use batch::{Batch, Datum, Entry, Exemplar, Metadata};
pub use codec::Damaged;
pub use gate::{Admission, Gate, Limits};
pub use histogram::{Buckets, CUSTOM_SCHEMA, Histogram, Reset};
pub use labels::{Labels, LabelsRef, NAME, Packer};
pub use matcher::{Matcher, Operator, pattern};
pub use part::Part;
pub use sample::{DAY, STALE, Samples, is_stale};
pub use store::{Policy, Rollup, Selection, Store, TooMany, Top, Usage};
