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
const STREAMED_READ_BYTES: u64 = 2 << 20;
/// Bytes reserved for a response that is fully encoded before its first byte is sent.
pub(crate) const BUFFERED_READ_BYTES: u64 = 8 << 20;

/// Rejects the read under memory pressure.
pub(crate) async fn shed(State(api): State<ApiState>, request: Request, next: Next) -> Response {
    match reserve_memory(&api, STREAMED_READ_BYTES) {
        Ok(_memory_guard) => next.run(request).await,
        Err(error) => error.into_response(),
    }
}

/// Reserves the maximum number of bytes that a read may need, or fails under memory pressure.
pub(crate) fn reserve_memory(api: &ApiState, max: u64) -> Result<MemoryReservation<'_>, ApiError> {
    let (reservation, expected) = api.large_reads().reserve(max);
    match (api.hooks().memory_pressure)(expected) {
        None => Ok(reservation),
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
pub(crate) struct MemoryReservation<'a> {
    reads: &'a LargeReads,
    bytes: u64,
}

impl LargeReads {
    /// Adds a reservation and returns it with the new total.
    fn reserve(&self, max: u64) -> (MemoryReservation<'_>, u64) {
        let before = self.0.fetch_add(max, SeqCst);
        (MemoryReservation { reads: self, bytes: max }, before.saturating_add(max))
    }
}

impl Drop for MemoryReservation<'_> {
    fn drop(&mut self) {
        self.reads.0.fetch_sub(self.bytes, SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reservations_are_released_on_drop() {
        let reads = LargeReads::default();
        let (one, first) = reads.reserve(STREAMED_READ_BYTES);
        let (_two, node) = reads.reserve(BUFFERED_READ_BYTES);
        assert_eq!((first, node), (STREAMED_READ_BYTES, STREAMED_READ_BYTES + BUFFERED_READ_BYTES));
        drop(one);
        assert_eq!(reads.reserve(STREAMED_READ_BYTES).1, BUFFERED_READ_BYTES + STREAMED_READ_BYTES);
    }
}
