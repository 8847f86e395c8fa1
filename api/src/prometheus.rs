//! Prometheus's HTTP API, remote write, OTLP and Pushgateway's API, backed by the history.
//!
//! These follow their own specifications for parameters, responses and errors, and are therefore not part of the
//! OpenAPI document. Unknown parameters are ignored, as in Prometheus.

mod admin;
mod failure;
mod json;
mod labels;
mod params;
mod query;
mod rules;
mod status;
mod write;

use axum::{
    body::Body,
    http::header::CONTENT_TYPE,
    response::{IntoResponse, Response},
    routing::{MethodRouter, get, post, put},
};
use history::{History, QueryContext};

use crate::{
    access::Call,
    error::{ApiError, Kind},
    state::ApiState,
};
use failure::PrometheusError;
use params::Params;
pub(crate) use params::time;

/// Returns the routes, each with its call.
pub(crate) fn routes() -> Vec<(Call, &'static str, MethodRouter<ApiState>)> {
    let reads = [
        ("/api/v1/query", get(query::instant).post(query::instant)),
        ("/api/v1/query_range", get(query::range).post(query::range)),
        ("/api/v1/query_exemplars", get(query::exemplars).post(query::exemplars)),
        ("/api/v1/series", get(labels::series).post(labels::series)),
        ("/api/v1/labels", get(labels::names).post(labels::names)),
        ("/api/v1/label/{name}/values", get(labels::values)),
        ("/api/v1/metadata", get(labels::metadata)),
        ("/api/v1/rules", get(rules::rules)),
        ("/api/v1/alerts", get(rules::alerts)),
        ("/api/v1/targets", get(status::targets)),
        ("/api/v1/status/buildinfo", get(status::build)),
        ("/api/v1/status/tsdb", get(status::store)),
        ("/federate", get(query::federate)),
    ];
    let push = || put(write::push).post(write::push).delete(write::push);
    let others = [
        (Call::WriteSamples, "/api/v1/write", post(write::remote)),
        (Call::WriteSamples, "/api/v1/otlp/v1/metrics", post(write::otlp)),
        (Call::WriteSamples, "/metrics/job/{*group}", push()),
        (Call::WriteSamples, "/metrics/job@base64/{*group}", push()),
        // Clients append the path to an address that may end in a slash, which Pushgateway tolerates.
        (Call::WriteSamples, "//metrics/job/{*group}", push()),
        (Call::WriteSamples, "//metrics/job@base64/{*group}", push()),
        (Call::CompactHistory, "/api/v1/admin/tsdb/compact", post(admin::compact)),
        (
            Call::DeleteSeries,
            "/api/v1/admin/tsdb/delete_series",
            post(admin::delete_series).put(admin::delete_series),
        ),
        (
            Call::CompactHistory,
            "/api/v1/admin/tsdb/clean_tombstones",
            post(admin::clean_tombstones).put(admin::clean_tombstones),
        ),
        (Call::GetBackup, "/api/v1/admin/tsdb/blocks", get(admin::list_blocks)),
        (Call::GetBackup, "/api/v1/admin/tsdb/blocks/{id}", get(admin::get_block)),
    ];
    reads.map(|(path, route)| (Call::QuerySamples, path, route)).into_iter().chain(others).collect()
}

/// Returns the node's history service.
pub(crate) fn history(api: &ApiState) -> Result<&History, ApiError> {
    api.hooks()
        .history
        .as_ref()
        .ok_or_else(|| ApiError::new(Kind::NotFound, "history is not enabled on this node"))
}

/// Runs a query on the local store, or forwards it to `history.read_url` if that is set. The closure produces the JSON
/// for `data`.
async fn run_query(
    api: &ApiState,
    params: Params,
    execute: impl FnOnce(
        &Params,
        &QueryContext<'_>,
        &mut json::Annotations,
    ) -> Result<String, PrometheusError>
    + Send
    + 'static,
) -> Result<Response, PrometheusError> {
    let history = history(api)?;
    if let Some(engine) = &history.settings().read_url {
        let response =
            history.read_remote(engine, &params.path, params.form(), params.may_post()).await;
        let response = response.map_err(|reason| {
            PrometheusError::unavailable(format!("history.read_url: {reason}"))
        })?;
        return Ok(failure::keep_body((
            response.status(),
            [(CONTENT_TYPE, "application/json")],
            Body::from_stream(response.bytes_stream()),
        )));
    }
    run_local_query(api, params, execute).await
}

/// Runs a query on the local store, even if `history.read_url` is set.
async fn run_local_query(
    api: &ApiState,
    params: Params,
    execute: impl FnOnce(
        &Params,
        &QueryContext<'_>,
        &mut json::Annotations,
    ) -> Result<String, PrometheusError>
    + Send
    + 'static,
) -> Result<Response, PrometheusError> {
    let _memory_guard = crate::layer::reserve_memory(api, 0)?;
    let running = history(api)?.query(params.timeout()?, move |context| {
        let mut annotations =
            json::Annotations { warnings: context.warnings.clone(), infos: Vec::new() };
        execute(&params, &context, &mut annotations).map(|data| json::success(data, &annotations))
    });
    Ok(([(CONTENT_TYPE, "application/json")], running.await??).into_response())
}
