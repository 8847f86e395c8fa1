//! `/api/v1/dashboards`: user-defined dashboards, stored in the kv store of `meta`.

pub(crate) mod document;
mod variable;

use std::sync::Arc;

use api_types::{
    dashboards::{Dashboard, Listed},
    problem::ProblemView,
};
use axum::{
    Json,
    http::{
        HeaderMap, StatusCode,
        header::{ETAG, IF_MATCH},
    },
    response::{IntoResponse, Response},
};
use raft::KvSwap;
use serde_json::Value;

use crate::{
    access::{Object, RequestContext},
    body::JsonBody,
    error::{ApiError, Kind},
    path::WindowPath as Name,
    query::NoQuery,
    state::ApiState,
};
use document::read_dashboard;

const PREFIX: &str = history::DASHBOARD_PREFIX;
/// The number and size of dashboards are limited because every node holds them in memory.
const MAX_DASHBOARDS: usize = 200;
const MAX_DASHBOARD_BYTES: usize = 256 * 1024;

/// Lists the saved dashboards, sorted by name.
#[utoipa::path(
    get, path = "/api/v1/dashboards", tag = "dashboards", operation_id = "listDashboards",
    responses((status = 200, description = "The dashboards", body = Vec<Listed>))
)]
pub(crate) async fn list_dashboards(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Json<Vec<Listed>> {
    let all = api.shards().active_records(PREFIX).into_iter().map(|(key, record)| {
        let title = document(&record)["title"].as_str().unwrap_or_default().to_owned();
        Listed { name: key[PREFIX.len()..].to_owned(), title }
    });
    Json(all.collect())
}

/// Returns a dashboard. It is read from this node's replica, so that it is also available without a quorum.
#[utoipa::path(
    get, path = "/api/v1/dashboards/{name}", tag = "dashboards", operation_id = "getDashboard",
    params(("name" = String, Path, description = "Dashboard name", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$")),
    responses((status = 200, description = "The dashboard", body = Dashboard,
        headers(("ETag" = String, description = "For `If-Match`"))))
)]
pub(crate) async fn get_dashboard(
    RequestContext(api): RequestContext,
    Name(name): Name,
    _: NoQuery,
) -> Result<Response, ApiError> {
    Ok(to_response(&load_record(&api, &name).ok_or_else(|| not_found(&name))?))
}

/// Saves a dashboard.
#[utoipa::path(
    put, path = "/api/v1/dashboards/{name}", tag = "dashboards", operation_id = "putDashboard",
    params(
        ("name" = String, Path, description = "Dashboard name", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("If-Match" = Option<String>, Header, description = "The ETag from the last read, or `\"none\"` if the dashboard did not exist. Without it, the save \
         overwrites any version"),
    ),
    request_body = Dashboard,
    responses(
        (status = 200, description = "The dashboard", body = Dashboard),
        (status = 412, description = "The dashboard was modified since it was read", body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "The dashboard is too large, or there are too many dashboards", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn put_dashboard(
    RequestContext(api): RequestContext,
    Name(name): Name,
    headers: HeaderMap,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Response, ApiError> {
    let new = serde_json::to_vec(&read_dashboard(&body)?).expect("a dashboard is plain data");
    if new.len() > MAX_DASHBOARD_BYTES {
        let detail = format!("a dashboard may have at most {MAX_DASHBOARD_BYTES} bytes; split it");
        return Err(ApiError::new(Kind::Unprocessable, detail));
    }
    let _permit = api.dashboards().acquire().await;
    api.shards().meta_barrier().await?;
    let before = load_record(&api, &name);
    if headers.get(IF_MATCH).is_some_and(|wanted| *wanted != etag_of(before.as_deref())) {
        return Err(modified(&name));
    }
    if before.is_none() && api.shards().active_record_count(PREFIX) >= MAX_DASHBOARDS {
        let detail = format!("the limit of {MAX_DASHBOARDS} dashboards is reached; delete one");
        return Err(ApiError::new(Kind::Unprocessable, detail));
    }
    write(&api, &name, before.as_deref(), Some(&new), headers.contains_key(IF_MATCH)).await?;
    Ok(to_response(&new))
}

/// Deletes a dashboard.
#[utoipa::path(
    delete, path = "/api/v1/dashboards/{name}", tag = "dashboards", operation_id = "deleteDashboard",
    params(("name" = String, Path, description = "Dashboard name", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$")),
    responses((status = 204, description = "The dashboard is deleted"))
)]
pub(crate) async fn delete_dashboard(
    RequestContext(api): RequestContext,
    Name(name): Name,
    _: NoQuery,
) -> Result<StatusCode, ApiError> {
    api.shards().meta_barrier().await?;
    let before = load_record(&api, &name).ok_or_else(|| not_found(&name))?;
    write(&api, &name, Some(&before), None, false).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn write(
    api: &ApiState,
    name: &str,
    before: Option<&[u8]>,
    after: Option<&[u8]>,
    is_conditional: bool,
) -> Result<(), ApiError> {
    let swap = KvSwap {
        key: format!("{PREFIX}{name}"),
        before: before.map(Arc::from),
        after: after.map(Arc::from),
    };
    let [before, after] = [before, after].map(|record| record.map_or(Value::Null, document));
    api.write_audit_record(Object { name, before, after }).await?;
    if !is_conditional {
        api.shards().write_kv(swap.into()).await?;
    } else if !api.shards().swap_kv(swap).await? {
        return Err(modified(name));
    }
    // Wait for the write to be applied locally, so that the caller can read it back from this node.
    let _ = api.shards().meta_barrier().await;
    Ok(())
}

fn modified(name: &str) -> ApiError {
    let detail = format!("the dashboard {name} was modified since it was read; reload it");
    ApiError::new(Kind::Precondition, detail)
}

fn load_record(api: &ApiState, name: &str) -> Option<Arc<[u8]>> {
    api.shards().active_record(&format!("{PREFIX}{name}"))
}

fn document(record: &[u8]) -> Value {
    serde_json::from_slice(record).unwrap_or_default()
}

fn etag_of(record: Option<&[u8]>) -> String {
    record.map_or_else(
        || "\"none\"".to_owned(),
        |record| format!("\"{:08x}\"", crc32c::crc32c(record)),
    )
}

fn to_response(record: &[u8]) -> Response {
    ([(ETAG, etag_of(Some(record)))], Json(document(record))).into_response()
}

fn not_found(name: &str) -> ApiError {
    ApiError::new(Kind::NotFound, format!("there is no dashboard {name}"))
}
