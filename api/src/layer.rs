//! HTTP middleware: request ids, metrics, limits and security checks.

mod accompany;
mod admit;
mod count;
mod deadline;
mod foreign;
mod host;
mod panics;
mod prefix;
mod shed;

pub(crate) use accompany::accompany;
pub(crate) use admit::{admit, admitted};
pub(crate) use count::count;
pub(crate) use deadline::deadline;
pub(crate) use foreign::{check_site, refuse_foreign_pages};
pub(crate) use host::{check_host, refuse_unknown_hosts};
pub(crate) use panics::catch_panics;
pub(crate) use prefix::with_external_prefix;
pub(crate) use shed::{AT_ONCE, LargeReads, shed, spared};
