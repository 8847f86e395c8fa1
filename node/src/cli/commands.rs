//! The commands that need the node's own code: its configuration, kinds, store, services or cargo features. The others
//! are in the crate `cli`.

pub(crate) mod analysis;
pub(crate) mod backup;
pub(crate) mod bench;
pub(crate) mod check;
pub(crate) mod config;
pub(crate) mod import;
pub(crate) mod rules;
pub(crate) mod sources;
pub(crate) mod version;
