//! Administration of the history: compaction, deletion of series, and the export of blocks for a backup.

use axum::{
    Json,
    body::Body,
    extract::Path,
    http::{StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use futures_util::stream;
use history::{BlockListing, QUERY_TIMEOUT, Unavailable};
use raft::Consistency;
use serde_json::{Value, json};

use super::{Params, PrometheusError, history};
use crate::{
    access::{Object, RequestContext},
    error::{ApiError, Kind},
    query::Query,
};

/// Maximum total length of the selectors of a deletion, which every node retains.
const MAX_SELECTOR_BYTES: usize = 8 << 10;

pub(super) async fn compact(
    RequestContext(api): RequestContext,
) -> Result<StatusCode, PrometheusError> {
    history(&api)?.compact().await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn delete_series(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<StatusCode, PrometheusError> {
    let (history, range, matches) = (history(&api)?, params.range()?, params.matches()?);
    if matches.is_empty() {
        return Err(PrometheusError::bad("no match[] parameter provided"));
    }
    if matches.iter().map(|text| text.len()).sum::<usize>() > MAX_SELECTOR_BYTES {
        let reason = "the selectors are longer than 8 KiB; split the request";
        return Err(PrometheusError::parameter("match[]", reason));
    }
    if range.is_empty() {
        return Err(PrometheusError::parameter("end", "it must not be before start"));
    }
    let is_local_only = params.flag("local_only")?;
    let before =
        json!({"match": matches, "start": params.text("start"), "end": params.text("end")});
    let selectors =
        history.query(QUERY_TIMEOUT, move |context| params.selectors(&context)).await??;
    api.write_audit_record(Object { name: "series", before, after: Value::Null }).await?;
    history.delete_series(selectors.clone(), range.clone()).await?;
    if is_local_only {
        return Ok(StatusCode::NO_CONTENT);
    }
    // Without a start, VictoriaMetrics would only look at recent series.
    let range = (*range.start()).max(1)..=*range.end();
    let remains = history
        .query(QUERY_TIMEOUT, move |context| context.is_in_external_store(&selectors, &range));
    match remains.await? {
        Ok(false) => Ok(StatusCode::NO_CONTENT),
        Ok(true) => Err(PrometheusError::conflict(
            "the series are deleted on the nodes, but the external store still has them, and queries return them; delete them with the store's own tools, or pass local_only=true to leave them there",
        )),
        Err(reason) => Err(PrometheusError::unavailable(format!(
            "the series are deleted on the nodes, but the external store may still have them: {reason}"
        ))),
    }
}

pub(super) async fn clean_tombstones(
    RequestContext(api): RequestContext,
) -> Result<StatusCode, PrometheusError> {
    history(&api)?.clean_tombstones().await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Lists the blocks of this node. Unless the read is stale, they contain every acknowledged sample.
pub(super) async fn list_blocks(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Json<BlockListing>, ApiError> {
    let consistency = query.consistency();
    query.finish()?;
    if consistency == Consistency::Linearizable {
        api.shards().meta_barrier().await?;
        api.shards().caught_up().await?;
    }
    let listing = history(&api)?.list_blocks().await;
    listing.map(Json).map_err(|Unavailable(reason)| ApiError::new(Kind::Unavailable, reason))
}

/// Streams a block of a recent listing.
pub(super) async fn get_block(
    RequestContext(api): RequestContext,
    Path(id): Path<String>,
) -> Result<Response, ApiError> {
    let history = history(&api)?.clone();
    let block = history.listed_block(&id).ok_or_else(|| {
        let detail = "this node has not listed that block recently; send all requests of a backup to the same node";
        ApiError::new(Kind::NotFound, detail)
    })?;
    let chunks = stream::try_unfold(0, move |offset: u64| {
        let (history, block) = (history.clone(), block.clone());
        async move {
            let chunk = history.read_block(block, offset).await?;
            let next = offset + chunk.len() as u64;
            Ok::<_, Unavailable>((next > offset).then_some((chunk, next)))
        }
    });
    Ok(([(CONTENT_TYPE, "application/octet-stream")], Body::from_stream(chunks)).into_response())
}
