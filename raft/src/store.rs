//! On-disk storage of groups: keys, records, the log, snapshots, the writer threads, and the data directory's identity.

pub(crate) mod disk;
pub(crate) mod disk_space;
pub(crate) mod identity;
pub(crate) mod keys;
pub(crate) mod log;
pub(crate) mod log_purge;
pub(crate) mod permissions;
pub(crate) mod ranges;
pub(crate) mod record;
pub(crate) mod snapshot;
pub(crate) mod sync;
pub(crate) mod types;
pub(crate) mod watermark;
pub(crate) mod watermark_writer;
pub(crate) mod write_buffer;
