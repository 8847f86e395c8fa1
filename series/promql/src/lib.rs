//! PromQL engine compatible with Prometheus 3, over a [`series::Store`]. It is synchronous, and uses the clock only for
//! the deadline.
//!
//! An expression is evaluated for all steps at once, one series at a time. Each series passes through the selector,
//! functions and aggregation before the next is read, so `sum(rate(…))` holds only one series and the sums.
//!
//! Invariant: all memory that a query holds counts against its [`QueryLimits`].

mod aggregate;
mod annotations;
mod ast;
mod binary;
mod dependence;
mod engine;
mod functions;
mod histogram;
mod number;
mod parse;
pub mod response;
mod row;
mod select;
mod store_labels;

pub use dependence::Dependence;
pub use engine::{
    QueryLimits, QueryResult, QueryValue, Queryable, Select, Series, evaluate, evaluate_with,
};
pub use histogram::{Bucket, buckets};
pub use number::format_value;
pub use parse::{Query, format_selector, restrict, selector};
pub use row::Steps;
pub use select::Read;
pub use store_labels::StoreLabels;

/// Stack size for threads that parse or evaluate queries. Both recurse as deeply as the query nests.
pub const STACK_SIZE: usize = 64 << 20;

/// Error of a query.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The query is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The query cannot be evaluated on these samples.
    #[error("{0}")]
    Execution(String),
    /// The query would exceed its memory limit.
    #[error(
        "query processing would load too many samples into memory: select fewer series, a shorter range or a wider step, \
        or raise history.memory"
    )]
    TooLarge,
    /// The query timed out or was cancelled.
    #[error("query timed out in expression evaluation")]
    Timeout,
    /// An external store is unreachable, behind or incomplete. A retry may succeed.
    #[error("{0}")]
    Unavailable(String),
}

impl Error {
    /// True if a retry may succeed.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Timeout | Self::Unavailable(_))
    }
}

impl From<series::SelectionTooLarge> for Error {
    fn from(_: series::SelectionTooLarge) -> Self {
        Self::TooLarge
    }
}

type Result<T = ()> = std::result::Result<T, Error>;
