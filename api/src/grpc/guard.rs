//! Converts panics to errors, and rejects large calls under memory pressure. Authorization and timeouts are handled by
//! the middleware.

use std::panic::AssertUnwindSafe;

use futures_util::{FutureExt, future::BoxFuture};
use tonic::{Request, Response, Status};

use crate::{
    access::Caller,
    error::{ApiError, Kind},
    layer::{AT_ONCE, spared},
    state::ApiState,
};

/// Returns the API state bound to the request's caller.
pub(super) fn by<T>(api: &ApiState, request: &Request<T>) -> ApiState {
    let caller = request.extensions().get::<Caller>().cloned();
    api.asked_by(caller.expect("the middleware sets the caller or rejects the request"))
}

/// Runs a call whose memory use is bounded.
pub(super) async fn small<T>(
    work: BoxFuture<'_, Result<Response<T>, ApiError>>,
) -> Result<Response<T>, Status> {
    match AssertUnwindSafe(work).catch_unwind().await {
        Ok(answer) => answer.map_err(Status::from),
        // The panic hook has already logged it.
        Err(_) => {
            let detail = "internal error; see the node's log";
            Err(ApiError::new(Kind::Internal, detail).into())
        }
    }
}

/// Runs a call whose memory use grows with the number of resources. Rejected under memory pressure.
pub(super) async fn large<T>(
    api: &ApiState,
    work: BoxFuture<'_, Result<Response<T>, ApiError>>,
) -> Result<Response<T>, Status> {
    let _under_way = spared(api, AT_ONCE)?;
    small(work).await
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[tokio::test]
    async fn a_panic_is_an_answer() {
        let fails = Box::pin(async { panic!("deliberate panic") });
        let failed = small::<()>(fails).await.unwrap_err();
        assert_eq!(failed.code(), Code::Internal, "{failed}");
    }
}
