//! Converts panics to errors, and rejects large calls under memory pressure. Authorization and timeouts are handled by
//! the middleware.

use std::panic::AssertUnwindSafe;

use futures_util::{FutureExt, future::BoxFuture};
use tonic::{Request, Response, Status};

use crate::{
    access::Caller,
    error::{ApiError, Kind},
    layer::{BUFFERED_READ_BYTES, reserve_memory},
    state::ApiState,
};

/// Returns the API state bound to the request's caller.
pub(super) fn for_caller<T>(api: &ApiState, request: &Request<T>) -> ApiState {
    let caller = request.extensions().get::<Caller>().cloned();
    api.with_caller(caller.expect("the middleware sets the caller or rejects the request"))
}

/// Runs a call whose memory use is bounded.
pub(super) async fn run_bounded<T>(
    work: BoxFuture<'_, Result<Response<T>, ApiError>>,
) -> Result<Response<T>, Status> {
    match AssertUnwindSafe(work).catch_unwind().await {
        Ok(response) => response.map_err(Status::from),
        // The panic hook has already logged it.
        Err(_) => {
            let detail = "internal error; see the node's log";
            Err(ApiError::new(Kind::Internal, detail).into())
        }
    }
}

/// Runs a call whose memory use grows with the number of resources. Rejected under memory pressure.
pub(super) async fn run_memory_intensive<T>(
    api: &ApiState,
    work: BoxFuture<'_, Result<Response<T>, ApiError>>,
) -> Result<Response<T>, Status> {
    let _memory_guard = reserve_memory(api, BUFFERED_READ_BYTES)?;
    run_bounded(work).await
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[tokio::test]
    async fn panic_becomes_an_internal_error() {
        let fails = Box::pin(async { panic!("deliberate panic") });
        let failed = run_bounded::<()>(fails).await.unwrap_err();
        assert_eq!(failed.code(), Code::Internal, "{failed}");
    }
}
