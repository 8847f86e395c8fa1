//! `GET /api/v1/dashboard/situation` and its stream: a summary of current problems, with their location, start and
//! owner.
//!
//! Invariants:
//! - it is read from this node only, so it is available without a quorum, and it reports its age;
//! - its size does not grow with the number of resources;
//! - it is computed once per scope, however many clients watch it.

mod causes;
mod map;
mod room;
mod slow;
mod view;

use std::{convert::Infallible, sync::Arc};

use axum::{
    Json,
    body::Bytes,
    response::{IntoResponse, Response},
};
use futures_util::{Stream, StreamExt, stream};
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use crate::{access::Asked, error::ApiError, query::NoQuery, state::ApiState, watch};
use room::BEAT;
pub(crate) use room::{Picture, Rooms};
pub(crate) use view::SituationView;

/// Returns a summary of current problems, grouped by root cause, from this node's replicas.
#[utoipa::path(
    get, path = "/api/v1/dashboard/situation", tag = "dashboards", operation_id = "getSituation",
    responses((status = 200, description = "The situation", body = SituationView))
)]
pub(crate) async fn get_situation(Asked(api): Asked, _: NoQuery) -> Result<Response, ApiError> {
    Ok(Json(room::picture(&api).await?.shown(&api)).into_response())
}

/// Streams the situation. A `situation` event is sent at the start and after each change. Otherwise a `beat` event with
/// `at` and `age_ms` is sent once a second.
#[utoipa::path(
    get, path = "/api/v1/dashboard/situation/watch", tag = "dashboards", operation_id = "watchSituation",
    responses((status = 200, description = "Server-sent events", body = Object, content_type = "text/event-stream"))
)]
pub(crate) async fn watch_situation(Asked(api): Asked, _: NoQuery) -> Result<Response, ApiError> {
    let pictures = pictures(api.clone())?;
    let mut told = None::<Bytes>;
    let frames = pictures.map(move |picture| {
        let age = json!({"at": api.shards().now(), "age_ms": picture.age().0}).to_string();
        if told.replace(picture.text.clone()).is_some_and(|told| told == picture.text) {
            return Bytes::from(format!("event: beat\ndata: {age}\n\n"));
        }
        // Merge the two JSON objects.
        let (head, rest) = (age.trim_end_matches('}').as_bytes(), &picture.text[1..]);
        [b"event: situation\ndata: ", head, b",", rest, b"\n\n"].concat().into()
    });
    Ok(watch::events(frames.map(Ok::<_, Infallible>)))
}

/// Returns the current situation.
pub(crate) async fn now(api: &ApiState) -> Result<SituationView, ApiError> {
    Ok(room::picture(api).await?.shown(api))
}

/// Streams the situation about once a second, until the node stops or the caller's credentials expire.
pub(crate) fn pictures(
    api: ApiState,
) -> Result<impl Stream<Item = Arc<Picture>> + Send + use<>, ApiError> {
    let (permit, stops) = (watch::admit(&api)?, api.shutdown().child_token());
    let all = stream::unfold((api, permit, None), |(api, permit, due)| async move {
        if let Some(due) = due {
            sleep_until(due).await;
        }
        api.caller().still_counts(api.shards()).then_some(())?;
        let picture = room::picture(&api).await.ok()?;
        let due = picture.good_until.min(Instant::now() + BEAT);
        Some((picture, (api, permit, Some(due))))
    });
    Ok(all.take_until(stops.cancelled_owned()))
}
