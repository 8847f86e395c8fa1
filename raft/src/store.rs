//! On-disk storage of groups: keys, records, the log, snapshots, the writer threads, and the data directory's identity.

pub(crate) mod disk;
pub(crate) mod identity;
pub(crate) mod keys;
pub(crate) mod log;
pub(crate) mod marks;
pub(crate) mod privacy;
pub(crate) mod record;
pub(crate) mod room;
pub(crate) mod shorten;
pub(crate) mod snapshot;
pub(crate) mod sync;
pub(crate) mod types;
pub(crate) mod watermark;
