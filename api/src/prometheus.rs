//! Prometheus's HTTP API, remote write, OTLP and Pushgateway's API, backed by the history.
//!
//! These follow their own specifications for parameters, responses and errors, and are therefore not part of the
//! OpenAPI document. Unknown parameters are ignored, as in Prometheus.

mod admin;
mod failure;
mod import;
mod json;
mod labels;
mod params;
mod query;
mod rules;
mod server;
mod status;
mod target_metadata;
mod write;

use std::time::Duration;

use axum::{
    http::header::CONTENT_TYPE,
    response::{IntoResponse, Response},
    routing::{get, post, put},
};
use history::{History, QueryContext};
use model::access::AccessRight::{Manage, Read, Report, Write};

use crate::{
    access::Call,
    backup::GET_BACKUP,
    error::{ApiError, ErrorFormat, Kind},
    routes::{Class::SelfLimited, Routes},
    state::ApiState,
};
use failure::PrometheusError;
use params::Params;
pub(crate) use params::time;

const QUERY_SAMPLES: Call = Call::scoped("QuerySamples", Read);
pub(crate) const WRITE_SAMPLES: Call = Call::scoped("WriteSamples", Report);
/// A reporter may not, because this changes the past beyond `history.late`.
const IMPORT_HISTORY: Call = Call::scoped("ImportHistory", Write);
const COMPACT_HISTORY: Call = Call::unscoped("CompactHistory", Manage);
const DELETE_SERIES: Call = Call::unscoped("DeleteSeries", Manage);

pub(crate) fn routes(routes: &mut Routes) {
    // The history service limits the time and memory of all these routes.
    let mut add = |call, path, methods| {
        routes.add_foreign(ErrorFormat::Prometheus, SelfLimited, call, path, methods);
    };
    add(QUERY_SAMPLES, "/api/v1/query", get(query::instant).post(query::instant));
    add(QUERY_SAMPLES, "/api/v1/query_range", get(query::range).post(query::range));
    add(QUERY_SAMPLES, "/api/v1/query_exemplars", get(query::exemplars).post(query::exemplars));
    add(QUERY_SAMPLES, "/api/v1/format_query", get(query::format).post(query::format));
    add(QUERY_SAMPLES, "/api/v1/series", get(labels::series).post(labels::series));
    add(QUERY_SAMPLES, "/api/v1/labels", get(labels::names).post(labels::names));
    add(QUERY_SAMPLES, "/api/v1/label/{name}/values", get(labels::values));
    add(QUERY_SAMPLES, "/api/v1/metadata", get(labels::metadata));
    add(QUERY_SAMPLES, "/api/v1/rules", get(rules::rules));
    add(QUERY_SAMPLES, "/api/v1/alerts", get(rules::alerts));
    add(QUERY_SAMPLES, "/api/v1/targets", get(status::targets));
    add(QUERY_SAMPLES, "/api/v1/status/buildinfo", get(status::build));
    add(QUERY_SAMPLES, "/api/v1/status/tsdb", get(status::store));
    add(QUERY_SAMPLES, "/api/v1/status/config", get(server::config));
    add(QUERY_SAMPLES, "/api/v1/status/flags", get(server::flags));
    add(QUERY_SAMPLES, "/api/v1/status/runtimeinfo", get(server::runtime));
    add(QUERY_SAMPLES, "/api/v1/alertmanagers", get(server::alertmanagers));
    add(QUERY_SAMPLES, "/api/v1/targets/metadata", get(target_metadata::list));
    add(QUERY_SAMPLES, "/federate", get(query::federate));

    let delete_series = post(admin::delete_series).put(admin::delete_series);
    let clean_tombstones = post(admin::clean_tombstones).put(admin::clean_tombstones);
    add(COMPACT_HISTORY, "/api/v1/admin/tsdb/compact", post(admin::compact));
    add(DELETE_SERIES, "/api/v1/admin/tsdb/delete_series", delete_series);
    add(COMPACT_HISTORY, "/api/v1/admin/tsdb/clean_tombstones", clean_tombstones);

    let otlp = post(write::otlp);
    routes.add_foreign(
        ErrorFormat::Otlp,
        SelfLimited,
        WRITE_SAMPLES,
        "/api/v1/otlp/v1/metrics",
        otlp,
    );

    // Remote write and Pushgateway define no format for errors, and the remaining routes are our own.
    let mut add =
        |call, path, methods| routes.add_without_openapi(SelfLimited, call, path, methods);
    let push = || put(write::push).post(write::push).delete(write::push);
    add(WRITE_SAMPLES, "/api/v1/write", post(write::remote));
    add(WRITE_SAMPLES, "/metrics/job/{*group}", push());
    add(WRITE_SAMPLES, "/metrics/job@base64/{*group}", push());
    // Clients append the path to an address that may end in a slash, which Pushgateway tolerates.
    add(WRITE_SAMPLES, "//metrics/job/{*group}", push());
    add(WRITE_SAMPLES, "//metrics/job@base64/{*group}", push());
    add(IMPORT_HISTORY, "/api/v1/history/import", post(import::batch));
    add(GET_BACKUP, "/api/v1/admin/tsdb/blocks", get(admin::list_blocks));
    add(GET_BACKUP, "/api/v1/admin/tsdb/blocks/{id}", get(admin::get_block));
}

/// Returns the node's history service.
pub(crate) fn history(api: &ApiState) -> Result<&History, ApiError> {
    api.hooks()
        .history
        .as_ref()
        .ok_or_else(|| ApiError::new(Kind::NotFound, "history is not enabled on this node"))
}

/// Runs a query with the caller's scope in its context.
async fn query_as_caller<T: Send + 'static>(
    api: &ApiState,
    timeout: Duration,
    query: impl FnOnce(QueryContext<'_>) -> T + Send + 'static,
) -> Result<T, PrometheusError> {
    Ok(history(api)?.query_within(&api.caller().scope().team(), timeout, query).await?)
}

/// Runs a query for the caller. The closure produces the JSON for `data`.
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
    let _memory_guard = crate::layer::reserve_memory(api, 0)?;
    let running = query_as_caller(api, params.timeout()?, move |context| {
        let mut context = context.for_api(params.unknown());
        context.bounds.lookback = params.lookback()?.unwrap_or(context.bounds.lookback);
        let mut annotations =
            json::Annotations { warnings: context.warnings.clone(), infos: Vec::new() };
        let mut data = execute(&params, &context, &mut annotations)?;
        if let Some(stats) = context.take_store_stats().filter(|_| data.ends_with('}')) {
            data.insert_str(data.len() - 1, &format!(r#","stats":{stats}"#));
        }
        annotations.warnings.extend(context.store_warnings());
        Ok::<_, PrometheusError>(json::success(data, &annotations))
    });
    Ok(([(CONTENT_TYPE, "application/json")], running.await??).into_response())
}
