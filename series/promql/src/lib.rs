//! PromQL of Prometheus 3, over the samples of a [`series::Store`]. No async and no clock but for the deadline.
//!
//! An expression is evaluated for all steps at once, one series after another. A series passes through selector,
//! functions and aggregation before the next is read, so that `sum(rate(…))` holds one of them and the sums.
//!
//! Invariant: whatever a query holds counts against its [`Bounds`].

mod aggregate;
mod binary;
mod engine;
mod functions;
mod histogram;
mod notes;
mod number;
mod parse;
mod row;
mod select;

pub use engine::{Answer, Bounds, Outcome, Series, evaluate};
pub use histogram::{Bucket, buckets};
pub use number::text;
pub use parse::{Query, selector};
pub use row::Steps;

/// The stack of a thread that parses: the parser's own functions recurse as deep as the text nests.
pub const STACK: usize = 64 << 20;

/// Why a query has no answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// It is no query.
    #[error("{0}")]
    Invalid(String),
    /// It cannot be answered over these samples.
    #[error("{0}")]
    Execution(String),
    /// It would hold more than it may.
    #[error(
        "query processing would load too many samples into memory: select fewer series, a shorter range or a wider step, \
        or raise history.memory"
    )]
    TooLarge,
    /// Its time is over, or nobody waits for it any more.
    #[error("query timed out in expression evaluation")]
    Timeout,
}

impl From<series::TooMany> for Error {
    fn from(_: series::TooMany) -> Self {
        Self::TooLarge
    }
}

type Result<T = ()> = std::result::Result<T, Error>;
