//! `/api/v1/audit`: the audit log.
//!
//! Each shard and `meta` has its own hash-chained log of changes, and one more has the sign-ins and rejected calls. The
//! list endpoint merges them by time. The export endpoint returns one log as stored, so that it can be verified
//! independently.

mod access_log;
mod attempts;
mod rejections;
mod retention;

use api_types::audit_chain::format_line;
use axum::{
    Json,
    http::{HeaderValue, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use futures_util::future::try_join_all;
use model::{Millis, ShardId, WallTime};
use raft::{AuditLog, AuditPage, ReadError, Shards};
use serde_json::Value;

use super::RequestContext;
use crate::{
    error::{ApiError, Kind},
    headers::Stamp,
    query::{Query, boolean, number},
};
pub(crate) use access_log::log_access;
pub(crate) use attempts::AttemptQueue;
pub(crate) use rejections::{AUDITED_ERRORS, AuditedCall, audited_guard};

const DEFAULT_ROWS: u64 = 100;
const MAX_ROWS: u64 = 1_000;
/// Default and maximum number of entries in an export.
const DEFAULT_LINES: u64 = 1_000;
const MAX_LINES: u64 = 5_000;
const LAST_ENTRY_HEADER: &str = "bellwether-audit-last";

/// Lists audit log entries, newest first: the caller, the call, the client address, and the state before and after.
/// Entries for sign-ins, rejected calls and approvals have an `outcome`.
#[utoipa::path(
    get, path = "/api/v1/audit", tag = "access", operation_id = "listAudit",
    params(
        ("since" = Option<String>, Query, description = "How far back to list, such as `24h`. Default: all retained entries", format = "bellwether-span"),
        ("limit" = Option<u64>, Query, description = "Maximum number of entries. Default: 100", minimum = 1, maximum = 1000),
        ("attempts" = Option<bool>, Query, description = "`false`: leave out the log of sign-ins and rejected calls"),
    ),
    responses((status = 200, description = "The audit log entries", body = Vec<Object>))
)]
pub(crate) async fn list_audit(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let since = query.take("since", str::parse::<Millis>);
    let limit = query.take("limit", number(1, MAX_ROWS)).unwrap_or(DEFAULT_ROWS);
    let has_attempts = query.take("attempts", boolean).unwrap_or(true);
    query.finish()?;
    api.audit_queue().flush().await;
    let since = since.map_or(WallTime(0), |since| api.shards().now().minus(since)).to_string();
    let logs = api.shards().audit_logs().filter(|log| has_attempts || *log != AuditLog::Attempts);
    let newest = logs.map(|log| newest(api.shards(), log, limit));
    let pages = try_join_all(newest).await?;
    let lines = pages.iter().flat_map(|page| &page.lines);
    let entries = lines.filter_map(|(_, line)| serde_json::from_str::<Value>(&line.entry).ok());
    let time = |entry: &Value| entry["at"].as_str().unwrap_or_default().to_owned();
    let mut entries: Vec<Value> = entries.filter(|entry| time(entry) >= since).collect();
    entries.sort_by_key(|entry| std::cmp::Reverse(time(entry)));
    entries.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
    Ok((Stamp::local(api.local_revision()), Json(entries)).into_response())
}

async fn newest(shards: &Shards, log: AuditLog, limit: u64) -> Result<AuditPage, ReadError> {
    let last = shards.audit_log(log, u64::MAX, 0).await?.last;
    let max = usize::try_from(limit).unwrap_or(usize::MAX);
    shards.audit_log(log, last.saturating_sub(limit), max).await
}

/// Exports one audit log as stored, one entry per line: `{"sha256":"…","entry":{…}}`. The digest covers the entry's
/// text, and each entry has the digest of its predecessor in `previous`.
#[utoipa::path(
    get, path = "/api/v1/audit/export", tag = "access", operation_id = "exportAudit",
    params(
        ("shard" = Option<u32>, Query, description = "The shard whose log to export. Default: the cluster-wide log", minimum = 0),
        ("attempts" = Option<bool>, Query, description = "`true`: export the log of sign-ins and rejected calls. `shard` takes precedence"),
        ("after" = Option<u64>, Query, description = "Return only entries with a greater number", minimum = 0),
        ("limit" = Option<u64>, Query, description = "Maximum number of entries. Default: 1000", minimum = 1, maximum = 5000),
    ),
    responses((status = 200, description = "The entries", body = String, content_type = "text/plain",
        headers(("Bellwether-Audit-Last" = u64, description = "Number of the last entry in the log"))))
)]
pub(crate) async fn export_audit(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let shard = query.take("shard", number(0, u32::MAX.into()));
    let is_attempts = query.take("attempts", boolean).unwrap_or_default();
    let after = query.take("after", number(0, i64::MAX.unsigned_abs())).unwrap_or(0);
    let limit = query.take("limit", number(1, MAX_LINES)).unwrap_or(DEFAULT_LINES);
    query.finish()?;
    let shard = shard.map(|shard| ShardId(u32::try_from(shard).unwrap_or(u32::MAX)));
    if let Some(unknown) = shard.filter(|shard| shard.0 >= api.shards().shard_count()) {
        return Err(ApiError::new(Kind::NotFound, format!("there is no shard {unknown}")));
    }
    let max = usize::try_from(limit).unwrap_or(usize::MAX);
    let cluster_log = if is_attempts { AuditLog::Attempts } else { AuditLog::Meta };
    let log = shard.map_or(cluster_log, AuditLog::Shard);
    if log == AuditLog::Attempts {
        api.audit_queue().flush().await;
    }
    let page = api.shards().audit_log(log, after, max).await?;
    let text: String =
        page.lines.iter().map(|(_, line)| format_line(&line.digest, &line.entry)).collect();
    let kind = (CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    let last = [(LAST_ENTRY_HEADER, HeaderValue::from(page.last))];
    Ok((Stamp::local(api.local_revision()), [kind], last, text).into_response())
}
