//! `POST /-/reload`: reloads the configuration.

use std::time::Duration;

use api_types::{config::Reloaded, problem::ProblemView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use tokio::time::timeout;

use crate::{
    access::{Object, RequestContext},
    config::service,
    error::{ApiError, Kind},
    headers::Stamp,
    query::NoQuery,
};

/// Long enough to stage a 64 MiB document in every shard before it is adopted.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(120);

/// Makes every reachable node read its files. They take effect if they are valid, and a majority of the nodes has them.
#[utoipa::path(
    post, path = "/-/reload", tag = "operations", operation_id = "reload",
    responses(
        (status = 200, description = "The configuration is active", body = Reloaded),
        (status = 422, description = "The files did not take effect, or a reachable node cannot run them; `errors` lists the problems",
            body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn reload(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    api.write_audit_record(Object::default()).await?;
    let outcome = timeout(RELOAD_TIMEOUT, service(&api)?.reload()).await;
    let outcome = outcome.map_err(|_| {
        ApiError::new(
            Kind::Unavailable,
            "the reload is still in progress; /api/v1/config shows its state",
        )
    })?;
    Ok((Stamp::local(api.local_revision()), Json(outcome?)).into_response())
}
