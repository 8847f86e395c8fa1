//! `GET /metrics`: the node's own metrics.

use axum::{
    http::HeaderMap,
    response::{IntoResponse, Response},
};
use prometheus_client::encoding::text::encode_registry;

use super::{
    OPENMETRICS, PLAIN, gauges,
    plain::{self, Plain},
    text::EOF,
};
use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    headers::Stamp,
    query::NoQuery,
};

/// Exports the node's own metrics in OpenMetrics text format, or in Prometheus text format 0.0.4 if `Accept` prefers
/// `text/plain`.
#[utoipa::path(
    get, path = "/metrics", tag = "operations", operation_id = "getMetrics",
    responses((status = 200, description = "The metrics", content(
        (String = "text/plain"),
        (String = "application/openmetrics-text"),
    )))
)]
pub(crate) async fn get_metrics(
    RequestContext(api): RequestContext,
    headers: HeaderMap,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let counts = api.resource_counts().counts(api.shards()).await;
    let mut out = String::new();
    encode_registry(&mut out, &api.hooks().registry).map_err(unwritable)?;
    encode_registry(&mut out, api.http().registry()).map_err(unwritable)?;
    encode_registry(&mut out, api.grpc().registry()).map_err(unwritable)?;
    gauges::resources(&mut out, &counts);
    gauges::shards(&mut out, &api.shards().status(), api.shards().node_id());
    let open = api.limits().watches.saturating_sub(api.watches().available_permits());
    gauges::watches(&mut out, open);
    out.push_str(EOF);
    let stamp = Stamp::local(api.local_revision());
    if plain::is_preferred(&headers) {
        return Ok((stamp, [PLAIN], Plain::default().write(&out)).into_response());
    }
    Ok((stamp, [OPENMETRICS], out).into_response())
}

fn unwritable(_: std::fmt::Error) -> ApiError {
    ApiError::new(Kind::Internal, "cannot encode a metric; see the node's log")
}
