//! The one read path: [`QueryContext`] reads the local store, the external store, or both.
//!
//! | samples | evaluated by |
//! |---|---|
//! | All are local | Our engine, without a request |
//! | All are in the external store | The store, which gets the whole expression |
//! | Each side has some, as around the switch to it | Our engine, with raw samples from the store |
//!
//! Invariant: a result that may lack samples of the external store is an error. Only a context for display gets it, with
//! a warning.

mod cardinality;
mod coverage;
mod evaluate;
mod labels;
mod metadata;
mod remote;
mod select;

use std::{
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use model::WallTime;
use promql::{Error, Query, Steps};
use series::{Matcher, Store};

use crate::{History, QueryContext, Unavailable};
pub(crate) use evaluate::merge;
use remote::Purpose;
pub(crate) use remote::{MAX_THREADS, Remote, State};

type Result<T = (), E = Error> = std::result::Result<T, E>;
/// Unix milliseconds.
type Times = RangeInclusive<i64>;

impl History {
    /// True if some of the history may be only in an external store.
    #[must_use]
    pub fn has_external_store(&self) -> bool {
        self.0.external().is_some() || self.0.settings.read_url.is_some()
    }

    /// Returns the time up to which queries find all samples.
    ///
    /// # Errors
    ///
    /// Fails if the external store is unreachable, incomplete or too far behind.
    pub async fn complete_until(&self) -> Result<WallTime, Unavailable> {
        if self.0.external().is_some() {
            return self.confirm_external().await.map(WallTime);
        }
        // With `read_url`, the newest samples are local, so it suffices that the store responds.
        self.learn_added_labels(None).await.map(|_| self.now())
    }
}

impl QueryContext<'_> {
    /// Accepts results that lack the newest samples, or those before the local retention. The caller must show
    /// [`Self::store_warnings`].
    #[must_use]
    pub fn for_display(mut self) -> Self {
        if let Some(remote) = &mut self.remote {
            remote.purpose = Purpose::Display;
        }
        self
    }

    /// Like [`Self::for_display`], for the Prometheus API. With `read_url`, that shows the store's series as they are,
    /// including those of other writers. `parameters` are the store's own, such as `dedup`.
    #[must_use]
    pub fn for_api(mut self, parameters: Vec<(String, String)>) -> Self {
        if let Some(remote) = &mut self.remote {
            remote.purpose =
                if remote.external.is_some() { Purpose::Display } else { Purpose::Browse };
            // Some select series, such as `extra_filters[]`.
            if self.bounds.scope.is_all() {
                remote.parameters = parameters;
                // It would also truncate the raw samples from which a result is computed.
                remote
                    .parameters
                    .retain(|(name, _)| name != "limit" || remote.purpose == Purpose::Browse);
            }
        }
        self
    }

    /// Fails the requests to the external store after this time, while local reads continue.
    #[must_use]
    pub fn with_store_timeout(mut self, timeout: Duration) -> Self {
        if let Some(remote) = &mut self.remote {
            remote.deadline = Some(Instant::now() + timeout);
        }
        self
    }

    /// Returns the reasons why the results so far may lack samples of the external store.
    #[must_use]
    pub fn store_warnings(&self) -> Vec<String> {
        self.remote.iter().flat_map(|remote| remote.warnings.borrow().clone()).collect()
    }

    /// Returns the statistics of the last query, if the caller has asked the store of `read_url` for them.
    pub fn take_store_stats(&self) -> Option<serde_json::Value> {
        self.remote.as_ref()?.stats.take()
    }

    /// Returns true if a read has failed with [`Error::Unavailable`] since the last call.
    pub fn take_store_failure(&self) -> bool {
        self.remote.as_ref().is_some_and(|remote| remote.has_failed.take())
    }

    /// True if [`Self::store`] has all of these samples.
    #[must_use]
    pub fn is_local(&self, matchers: &[Matcher], range: &Times) -> bool {
        self.remote.as_ref().is_none_or(|remote| remote.is_local(matchers, range))
    }

    /// True if [`Self::store`] has all samples that a query reads. An invalid query reads none.
    #[must_use]
    pub fn is_local_query(&self, query: &Query, steps: Steps) -> bool {
        let reads = query.reads(self.store, steps, &self.bounds).unwrap_or_default();
        reads.iter().all(|read| self.is_local(&read.matchers, &read.range))
    }
}

/// Returns the times from the first to the last sample of the matching local series, within a range.
fn local_extent(store: &Store, matchers: &[Matcher], range: &Times) -> Option<Times> {
    let spans = store.series_spans(matchers.to_vec(), range);
    let all = hull(spans.into_iter().map(|(_, span)| span))?;
    Some(*all.start().max(range.start())..=*all.end().min(range.end()))
}

/// Returns the shortest range that contains all others.
fn hull(ranges: impl Iterator<Item = Times>) -> Option<Times> {
    ranges.reduce(|one, other| *one.start().min(other.start())..=*one.end().max(other.end()))
}
