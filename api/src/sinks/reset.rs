//! `POST /api/v1/sinks/{sink}/reset`: moves a sink's position.

use api_types::{problem::ProblemView, sinks::SinkResetView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use futures_util::future::join_all;
use model::{
    ShardId,
    decode::nearest,
    delivery::{Change, ResetTo},
};
use raft::{Reply, SinkChange};
use serde_json::json;

use crate::{
    access::{Object, RequestContext},
    error::{ApiError, Kind, rejection_error},
    headers::{IdempotencyKey, Stamp, join_shard_ids},
    path::NamePath,
    query::Query,
    state::ApiState,
};

/// Moves a sink's position, to replay or skip events. Replayed events keep their ids.
#[utoipa::path(
    post, path = "/api/v1/sinks/{sink}/reset", tag = "events", operation_id = "resetSink",
    params(
        ("sink" = String, Path, description = "Sink name",
            pattern = r"^[^\u0000-\u001f\u007f-\u009f]{1,200}$"),
        ("to" = String, Query, description = "`oldest`: replay all retained events. `latest`: skip all unacknowledged events. `SHARD:OFFSET`: \
         continue one shard at this event",
            pattern = "^(oldest|latest|[0-9]{1,10}:[0-9]{1,20})$"),
        ("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key within 10 minutes returns the original response", pattern = "^[!-~]{1,200}$"),
    ),
    responses(
        (status = 200, description = "The shards that changed", body = [SinkResetView]),
        (status = 404, description = "There is no such sink or shard",
            body = ProblemView, content_type = "application/problem+json"),
        (status = 409, description = "A sink of this kind cannot be reset",
            body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn reset_sink(
    RequestContext(api): RequestContext,
    NamePath(sink): NamePath,
    key: IdempotencyKey,
    query: Query,
) -> Result<Response, ApiError> {
    let to = parse_target(query)?;
    check_resettable(&api, &sink).await?;
    check_offset(&api, to)?;
    let changes: Vec<_> = api
        .shards()
        .shard_ids()
        .filter_map(|shard| Some((shard, to.change(shard)?)))
        .map(|(shard, change)| reset(&api, &sink, (shard, change), &key, to))
        .collect();
    if changes.is_empty() {
        let last = api.shards().shard_count().saturating_sub(1);
        let detail = format!("{to}: there is no such shard; the shards are 0 to {last}");
        return Err(ApiError::new(Kind::NotFound, detail));
    }
    let (done, failed): (Vec<_>, Vec<_>) =
        join_all(changes).await.into_iter().partition(Result::is_ok);
    let done: Vec<SinkResetView> = done.into_iter().filter_map(Result::ok).collect();
    let mut headers = key.header();
    headers.extend(Stamp::local(api.local_revision()).headers());
    match failed.into_iter().find_map(Result::err) {
        None => Ok((headers, Json(done)).into_response()),
        Some(error) => Err(partial_reset_error(&done, error).with_headers(headers)),
    }
}

/// Builds the error for a partial reset. A retry with the same key does not reset any shard twice.
fn partial_reset_error(done: &[SinkResetView], error: ApiError) -> ApiError {
    if done.is_empty() {
        return error;
    }
    let changed: Vec<ShardId> = done.iter().map(|view| view.shard).collect();
    let detail = format!(
        "shards {} were reset, but others were not: {}; retry with the Idempotency-Key of this response to reset \
         only the others",
        join_shard_ids(&changed),
        error.detail()
    );
    ApiError::new(error.kind(), detail)
}

fn parse_target(mut query: Query) -> Result<ResetTo, ApiError> {
    let to = query.take("to", str::parse::<ResetTo>);
    query.finish()?;
    to.ok_or_else(|| ApiError::invalid_at("?to", "is missing: `oldest`, `latest` or SHARD:OFFSET"))
}

/// Checks that the sink exists and supports resets.
async fn check_resettable(api: &ApiState, name: &str) -> Result<(), ApiError> {
    let nodes = api.shards().survey_sinks().await.nodes;
    let sinks: Vec<_> = nodes.values().flatten().collect();
    let Some(sink) = sinks.iter().find(|sink| sink.name == name) else {
        let names: Vec<&str> = sinks.iter().map(|sink| sink.name.as_str()).collect();
        let hint = nearest(name, &names);
        let detail = format!("no node runs a sink {name:?}{hint}; see `bellwether sink list`");
        return Err(ApiError::new(Kind::NotFound, detail));
    };
    if sink.can_be_reset {
        return Ok(());
    }
    let detail = format!(
        "{name} cannot be reset, because a sink of kind {} always resumes after its last acknowledged event; \
         `bellwether event list` shows the retained events",
        sink.kind
    );
    Err(ApiError::new(Kind::Conflict, detail))
}

/// Rejects an offset beyond the end of the outbox, so that a typo does not skip all events.
fn check_offset(api: &ApiState, to: ResetTo) -> Result<(), ApiError> {
    let ResetTo::Next(shard, next) = to else { return Ok(()) };
    let shards = api.shards().status();
    let Some(found) = shards.iter().find(|found| found.shard == shard) else { return Ok(()) };
    let (floor, head) = (found.outbox_floor, found.outbox_head);
    if next.0 <= head.saturating_add(1) {
        return Ok(());
    }
    let detail = format!(
        "{to}: shard {shard} has events {floor} to {head}; use one of these offsets, or `latest`"
    );
    Err(ApiError::new(Kind::Conflict, detail))
}

async fn reset(
    api: &ApiState,
    sink: &str,
    (shard, change): (ShardId, Change<String>),
    key: &IdempotencyKey,
    to: ResetTo,
) -> Result<SinkResetView, ApiError> {
    let change = SinkChange { sink: sink.to_owned(), from: model::Offset(0), change };
    let request = key.request("reset-sink", sink, &json!(to.to_string()));
    let audit_record =
        api.audit_record(Object { name: sink, after: json!(to.to_string()), ..Object::default() });
    let write = api.shards().with_audit(audit_record).change_sink(shard, change, request);
    let response = key.await_write(api.limits(), write).await?;
    match response.reply {
        Reply::Sink(cursor) => Ok(SinkResetView { shard, cursor_offset: cursor.offset.0 }),
        Reply::Rejected(found) => Err(rejection_error(&found, &sink)),
        _ => Err(ApiError::new(Kind::Internal, "unexpected reply from the shard")),
    }
}
