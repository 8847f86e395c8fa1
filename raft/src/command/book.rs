//! The book: what alerting keeps in `meta`. Only alerting reads the values.

use std::sync::Arc;

use model::Term;
use serde::{Deserialize, Serialize};

/// A change of the book. Applying it twice does no harm.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BookChange {
    /// It counts only in this term of `meta`: a deposed leader decides nothing.
    pub term: Option<Term>,
    /// Pages that every node holds in memory; without a value a page is deleted.
    pub open: Vec<(String, Option<Arc<[u8]>>)>,
    /// Pages that are kept on disk only.
    pub filed: Vec<(String, Arc<[u8]>)>,
    /// Filed pages before this key are deleted.
    pub forget_before: Option<String>,
}
