//! `POST /api/v1/checks/guess`: proposes a declaration for a pasted URL or address.

use api_types::resources::editor::{CheckGuess, GuessRequest};
use axum::Json;
use serde_json::{Value, json};

use super::scope_labels;
use crate::{
    access::RequestContext,
    body::{JsonBody, decode_object},
    error::ApiError,
    query::NoQuery,
};

/// Guesses the check for a URL or address, without connecting to it.
#[utoipa::path(
    post, path = "/api/v1/checks/guess", tag = "resources", operation_id = "guessCheck",
    request_body = GuessRequest,
    responses((status = 200, description = "The proposed resource", body = CheckGuess))
)]
pub(crate) async fn guess_check(
    RequestContext(api): RequestContext,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Json<CheckGuess>, ApiError> {
    let found = ::config::guess::guess(api.kinds(), &read(&body)?.target)
        .map_err(|detail| ApiError::invalid_at("/target", detail))?;
    let mut declaration = found.declaration;
    declaration["labels"] = json!(scope_labels(&api));
    let (host, port, password_removed) = (found.host, found.port, found.had_password);
    let url = declaration["check"]["http"]["url"].as_str();
    // Until all nodes are upgraded, the API cannot save a job.
    let is_exporter = api.shards().rules_version() >= raft::CONFIG_RULES
        && url.is_some_and(super::exporter::has_metrics_path);
    Ok(Json(CheckGuess { declaration, is_exporter, host, port, password_removed }))
}

fn read(body: &Value) -> Result<GuessRequest, ApiError> {
    let text = |value: &Value| {
        value.as_str().map(str::to_owned).ok_or_else(|| "expected a string".to_owned())
    };
    decode_object(body, |fields, _| GuessRequest {
        target: fields.required("target", text).unwrap_or_default(),
    })
}
