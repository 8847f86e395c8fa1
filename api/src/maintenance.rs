//! Endpoints to create, read and delete maintenance windows (SEMANTICS 18).

mod end;
mod reach;
mod set;
mod show;
pub(crate) mod view;
mod within;

pub(crate) use end::*;
pub(crate) use reach::Window;
pub(crate) use set::*;
pub(crate) use show::*;
pub(crate) use view::WindowView;

use axum::http::HeaderMap;
use model::{ShardId, maintenance::Maintenance};
use raft::MaintenanceOutcome;
use serde_json::Value;

use crate::{
    access::Object,
    error::{ApiError, Kind, refusal},
    headers::{IdempotencyKey, Stamp, joined},
    state::ApiState,
};

/// Sets or deletes a window in every shard. Returns the outcome and the response headers.
async fn settle(
    api: &ApiState,
    key: &IdempotencyKey,
    name: &str,
    window: Option<Maintenance>,
    asked: &Value,
) -> Result<(MaintenanceOutcome, HeaderMap), ApiError> {
    let request = key.request(if window.is_some() { "window" } else { "no-window" }, name, asked);
    within::check(api, name).await?;
    let before = within::present(api, name).await;
    let after = window.as_ref().map_or(Value::Null, within::written);
    let deed = api.deed(Object { name, before, after });
    let write = api.shards().by(deed).set_maintenance(name, window, request);
    let outcome = key.within(api.limits(), write).await?;
    let mut headers = key.header();
    headers.extend(Stamp::committed(api.own_revision()).headers());
    match outcome {
        Ok(outcome) if outcome.missing.is_empty() => Ok((outcome, headers)),
        Ok(outcome) => Err(not_everywhere(name, &outcome.missing).with_headers(headers)),
        Err(found) => Err(refusal(&found, &name).with_headers(headers)),
    }
}

fn not_everywhere(name: &str, missing: &[ShardId]) -> ApiError {
    let detail = format!(
        "{name} is recorded, but shards {} have not applied it yet; they will do so automatically. To wait for \
         that, retry the request with the Idempotency-Key of this response",
        joined(missing)
    );
    ApiError::new(Kind::OutcomeUnknown, detail)
}

fn not_found(name: &str) -> ApiError {
    ApiError::new(Kind::NotFound, format!("there is no maintenance window {name}"))
}
