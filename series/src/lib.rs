//! Samples: how they are stored, indexed and found. No async and no clock: callers bring threads and the time.
//!
//! A [`Store`] keeps new samples in memory, seals them into immutable files, and merges those.
//!
//! Invariants:
//! - a store is a set: samples may come twice and in any order, and two stores with the same samples answer alike;
//! - values are kept bit for bit;
//! - bytes whose checksum fails are reported and never served.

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
