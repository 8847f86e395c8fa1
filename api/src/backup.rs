//! `GET /api/v1/backup`: exports the cluster's data, one Raft group per request, for `bellwether backup`.
//!
//! Invariant: only one part is in memory at a time, until its client has read it or is disconnected.

use std::{collections::BTreeSet, time::Duration};

use axum::{
    body::{Body, Bytes},
    http::{HeaderValue, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use model::{
    ShardId, WallTime, access::AccessRight::Manage, cost::Day, event::ClusterIdentity, hexadecimal,
};
use raft::{BackupSummary, Consistency, Shards};
use serde::Serialize;
use sha2::{Digest, Sha256};
use store::{Collection, Limits, Prefix};
use tokio::{sync::OwnedSemaphorePermit, time::timeout};
use utoipa_axum::routes;

use crate::{
    access::{Call, RequestContext},
    error::{ApiError, Kind},
    headers::Stamp,
    query::{Query, number},
    routes::{Class::Stream, Routes},
    state::ApiState,
};

// A partial backup could not restore a cluster, and a full one contains every secret.
pub(crate) const GET_BACKUP: Call = Call::unscoped("GetBackup", Manage);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Stream, GET_BACKUP, routes!(get_backup));
}

/// Response header that describes the backup part, as JSON.
const MANIFEST_HEADER: &str = "bellwether-backup";
/// Maximum time to wait for another part to be downloaded.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(30);
/// The time of the last backup, as RFC 3339 text.
static LAST_BACKUP: Collection<WallTime> = Collection::with_encoding(
    Prefix::LastBackup,
    Limits::NONE,
    |time| time.to_string().into_bytes(),
    |bytes| WallTime::parse_rfc3339(str::from_utf8(bytes).ok()?),
);
/// The days with a backup, by their date.
static BACKUP_DAYS: Collection<Day> = Collection::json(Prefix::BackupDay, Limits::NONE);
/// The longest period of an evidence report, and the week before it.
const BACKUP_DAYS_RETAINED: i32 = 407;
const RECORD_TIMEOUT: Duration = Duration::from_secs(1);

/// Content of the [`MANIFEST_HEADER`] header. Fields may be added, but never change their meaning.
#[derive(Serialize)]
struct PartManifest<'a> {
    cluster: &'a ClusterIdentity,
    shards: u32,
    version: &'static str,
    size: usize,
    sha256: String,
    #[serde(flatten)]
    contents: &'a BackupSummary,
}

/// A response body, with the permit that allows it to be in memory.
struct PermittedBytes {
    bytes: Vec<u8>,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for PermittedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Exports the data of one shard or of `meta`, in the format that `bellwether backup create` saves. It includes the
/// secrets in declarations. A response header has a summary of the content and its SHA-256.
#[utoipa::path(
    get, path = "/api/v1/backup", tag = "cluster", operation_id = "getBackup",
    params(
        ("shard" = Option<u32>, Query, description = "The shard to export. Default: the cluster-wide data (`meta`)", minimum = 0),
        ("consistency" = Option<String>, Query, pattern = "^(linearizable|stale)$",
            description = "`stale` also works without a quorum, but may miss the latest writes"),
    ),
    responses((status = 200, description = "The exported data", body = String,
        content_type = "application/octet-stream",
        headers(("Bellwether-Backup" = String, description = "Summary of the content, as JSON"))))
)]
pub(crate) async fn get_backup(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let shard = query.take("shard", number(0, u32::MAX.into()));
    let consistency = query.consistency();
    query.finish()?;
    let shards = api.shards();
    let shard = shard.map(|shard| ShardId(u32::try_from(shard).unwrap_or(u32::MAX)));
    if let Some(unknown) = shard.filter(|shard| shard.0 >= shards.shard_count()) {
        return Err(ApiError::new(Kind::NotFound, format!("there is no shard {unknown}")));
    }
    let permit = timeout(PERMIT_TIMEOUT, api.backups().clone().acquire_owned()).await;
    let Ok(Ok(permit)) = permit else {
        return Err(ApiError::new(
            Kind::TooManyRequests,
            "another backup is in progress; retry later",
        ));
    };
    let packed = shards.export_group(shard, consistency).await?;
    if shard.is_none() {
        record_backup(shards).await;
    }
    let manifest = PartManifest {
        cluster: shards.cluster(),
        shards: shards.shard_count(),
        version: env!("CARGO_PKG_VERSION"),
        size: packed.bytes.len(),
        sha256: hexadecimal(&Sha256::digest(&packed.bytes)),
        contents: &packed.contents,
    };
    let manifest = serde_json::to_vec(&manifest).ok();
    let manifest = manifest.and_then(|json| HeaderValue::from_bytes(&json).ok());
    let manifest = manifest.ok_or_else(|| {
        ApiError::new(Kind::Internal, "cannot encode the backup's manifest header")
    })?;
    let kind = HeaderValue::from_static("application/octet-stream");
    let headers = [(CONTENT_TYPE.as_str(), kind), (MANIFEST_HEADER, manifest)];
    let body =
        Body::from(Bytes::from_owner(PermittedBytes { bytes: packed.bytes, _permit: permit }));
    let stamp = match consistency {
        Consistency::Linearizable => Stamp::committed(api.local_revision()),
        Consistency::Stale => Stamp::replicated(api.local_revision(), shards),
    };
    Ok((stamp, headers, body).into_response())
}

/// Records that `meta` was exported, which is the last part of a backup. A failure is ignored, because a backup must
/// also work without a quorum or disk space.
async fn record_backup(shards: &Shards) {
    let today = Day::of(shards.now());
    let mut changes =
        vec![LAST_BACKUP.put("", &shards.now()), BACKUP_DAYS.put(&today.to_string(), &today)];
    // A wrong clock must not expire anything.
    if let Some(now) = shards.confirmed_now() {
        let first = Day::of(now).plus(-BACKUP_DAYS_RETAINED);
        changes.extend(BACKUP_DAYS.delete_before(shards, &first.to_string()));
    }
    let _ = timeout(RECORD_TIMEOUT, store::write(shards, changes)).await;
}

impl ApiState {
    /// Records that a scheduled backup has succeeded, for `bellwether doctor`.
    pub async fn record_backup(&self) {
        record_backup(self.shards()).await;
    }
}

/// Returns the days with a backup. Version 0.3.0 recorded only the last.
pub(crate) fn backup_days(shards: &Shards) -> BTreeSet<Day> {
    BACKUP_DAYS.values(shards, "").into_iter().chain(last_backup(shards).map(Day::of)).collect()
}

/// Returns the time at which the last part of a backup was last exported.
pub(crate) fn last_backup(shards: &Shards) -> Option<WallTime> {
    LAST_BACKUP.get(shards, "")
}
