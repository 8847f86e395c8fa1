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
mod row;
mod select;

pub use dependence::Dependence;
pub use engine::{QueryLimits, QueryResult, QueryValue, Series, evaluate};
pub use histogram::{Bucket, buckets};
pub use number::format_value;
pub use parse::{Query, restrict, selector};
pub use row::Steps;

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
}

impl From<series::SelectionTooLarge> for Error {
    fn from(_: series::SelectionTooLarge) -> Self {
        Self::TooLarge
    }
}

type Result<T = ()> = std::result::Result<T, Error>;
