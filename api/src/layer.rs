//! HTTP middleware: request ids, metrics, limits and security checks.

mod concurrency;
mod csrf;
mod deadline;
mod error_format;
mod finalize;
mod host;
mod instrument;
mod panics;
mod prefix;
mod shed;
pub(crate) mod spans;

pub(crate) use concurrency::{acquire_request_permit, limit_concurrency};
pub(crate) use csrf::{check_site, reject_cross_site};
pub(crate) use deadline::deadline;
pub(crate) use error_format::mark_error_format;
pub(crate) use finalize::finalize_response;
pub(crate) use host::{check_host, reject_unknown_hosts};
pub(crate) use instrument::record_metrics;
pub(crate) use panics::catch_panics;
pub(crate) use prefix::with_external_prefix;
pub(crate) use shed::{BUFFERED_READ_BYTES, LargeReads, reserve_memory, shed};
