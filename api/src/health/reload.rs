//! `POST /-/reload`: reloads the configuration.

use std::time::Duration;

use api_types::{config::Reloaded, problem::ProblemView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::decode::Problem;
use tokio::time::timeout;

use crate::{
    access::{Object, RequestContext},
    error::{ApiError, Kind},
    headers::Stamp,
    query::NoQuery,
};

/// Long enough to stage a 64 MiB document in every shard before it is adopted.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(120);

/// Reloads the configuration. If it is invalid, nothing changes.
#[utoipa::path(
    post, path = "/-/reload", tag = "operations", operation_id = "reload",
    responses(
        (status = 200, description = "The configuration is active", body = Reloaded),
        (status = 422, description = "The configuration was not reloaded; `errors` lists the problems",
            body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn reload(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    api.write_audit_record(Object::default()).await?;
    let outcome = timeout(RELOAD_TIMEOUT, (api.hooks().reload)()).await;
    let outcome = outcome.map_err(|_| {
        ApiError::new(
            Kind::Unavailable,
            "the reload is still in progress; /api/v1/config shows its state",
        )
    })?;
    outcome.map_err(reload_error)?;
    let last_change = (api.hooks().config)().changes;
    let reloaded = Reloaded { reloaded: true, last_change };
    Ok((Stamp::local(api.local_revision()), Json(reloaded)).into_response())
}

fn reload_error(problems: Vec<String>) -> ApiError {
    let detail = "the configuration was not reloaded; `errors` lists the problems";
    let problem = |detail| Problem { pointer: String::new(), detail };
    ApiError::new(Kind::Unprocessable, detail)
        .with_errors(problems.into_iter().map(problem).collect())
}
