//! Load shedding: rejects memory-intensive reads under memory pressure, so that writes, single-resource reads and
//! health checks keep working.
//!
//! Invariant: concurrent reads are not all admitted against the same free memory. Until its response starts, each read
//! reserves the maximum that it may need. After that, it is included in the process's memory usage.

use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use axum::{
    extract::{Request, State},
    middleware::Next,
    response::{IntoResponse, Response},
};

use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// Bytes reserved for a streamed response: a page of rows or events, one chunk of text and the compressor.
const PIECEWISE: u64 = 2 << 20;
/// Bytes reserved for a response that is fully encoded before its first byte is sent.
pub(crate) const AT_ONCE: u64 = 8 << 20;

/// Rejects the read under memory pressure.
pub(crate) async fn shed(State(api): State<ApiState>, request: Request, next: Next) -> Response {
    match spared(&api, PIECEWISE) {
        Ok(_under_way) => next.run(request).await,
        Err(error) => error.into_response(),
    }
}

/// Reserves the maximum number of bytes that a read may need, or fails under memory pressure.
pub(crate) fn spared(api: &ApiState, most: u64) -> Result<UnderWay<'_>, ApiError> {
    let (under_way, expected) = api.large_reads().begin(most);
    match (api.hooks().short_of_memory)(expected) {
        None => Ok(under_way),
        Some(found) => {
            let detail = format!(
                "{found}; lists, watches, histories, coverage and the configuration are unavailable until memory \
                 is freed; single resources and writes still work"
            );
            Err(ApiError::new(Kind::ShortOfMemory, detail))
        }
    }
}

/// Total bytes reserved by reads whose response has not started yet.
#[derive(Debug, Default)]
pub(crate) struct LargeReads(AtomicU64);

/// The reservation of one read, released on drop.
pub(crate) struct UnderWay<'a> {
    reads: &'a LargeReads,
    most: u64,
}

impl LargeReads {
    /// Adds a reservation and returns it with the new total.
    fn begin(&self, most: u64) -> (UnderWay<'_>, u64) {
        let before = self.0.fetch_add(most, SeqCst);
        (UnderWay { reads: self, most }, before.saturating_add(most))
    }
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.reads.0.fetch_sub(self.most, SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_count_until_they_are_over() {
        let reads = LargeReads::default();
        let (one, first) = reads.begin(PIECEWISE);
        let (_two, both) = reads.begin(AT_ONCE);
        assert_eq!((first, both), (PIECEWISE, PIECEWISE + AT_ONCE));
        drop(one);
        assert_eq!(reads.begin(PIECEWISE).1, AT_ONCE + PIECEWISE);
    }
}
