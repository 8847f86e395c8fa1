//! `GET /api/v1/config/history` and `POST /api/v1/config/rollback`: previous configurations.

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::WallTime;
use raft::ConfigVersion;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::apply::{apply, wish};
use crate::{
    access::Asked,
    error::{ApiError, Kind},
    headers::Stamp,
    query::{NoQuery, Query, number},
};

/// A version of the configuration.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ConfigurationVersion)]
pub struct VersionView {
    /// Version number.
    pub version: u64,
    /// SHA-256 of the document, in hexadecimal.
    pub digest: String,
    /// Time at which this version became active.
    #[schema(value_type = String, format = DateTime)]
    pub loaded_at: WallTime,
    /// The file that it was loaded from.
    pub file: String,
    /// The caller who applied it; empty if authentication is disabled. Null if it was loaded from a node's file.
    #[schema(required)]
    pub applied_by: Option<String>,
}

impl From<ConfigVersion> for VersionView {
    fn from(kept: ConfigVersion) -> Self {
        let ConfigVersion { version, digest, document: _, file, loaded_at, applied_by } = kept;
        Self { version, digest, loaded_at, file, applied_by }
    }
}

/// Lists the retained configuration versions, newest first. The first one is active.
#[utoipa::path(
    get, path = "/api/v1/config/history", tag = "cluster", operation_id = "listConfigurations",
    responses((status = 200, description = "At most 20 versions", body = [VersionView]))
)]
pub(crate) async fn list_configs(Asked(api): Asked, _: NoQuery) -> Result<Response, ApiError> {
    let kept = api.shards().config_history().await?;
    let kept: Vec<_> = kept.into_iter().map(VersionView::from).collect();
    Ok((Stamp::own(api.own_revision()), Json(kept)).into_response())
}

/// Applies a previous configuration again, as a new version.
#[utoipa::path(
    post, path = "/api/v1/config/rollback", tag = "cluster", operation_id = "rollBackConfiguration",
    params(
        ("version" = Option<u64>, Query, description = "The version to restore. Default: the newest one that differs from the active one", minimum = 1),
        ("dry_run" = Option<bool>, Query, description = "`true`: report the changes without applying them"),
        ("allow_removals" = Option<bool>, Query, description = "As for `PUT /api/v1/config`"),
        ("replace_file" = Option<bool>, Query, description = "As for `PUT /api/v1/config`"),
        ("if_version" = Option<u64>, Query, description = "Roll back only if this version is active"),
    ),
    responses(
        (status = 200, description = "The configuration is active again", body = super::apply::AppliedView),
        (status = 404, description = "There is no such version",
            body = crate::error::ProblemView, content_type = "application/problem+json"),
        (status = 409, description = "Nothing was changed: as for `PUT /api/v1/config`",
            body = crate::error::ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn roll_back(Asked(api): Asked, mut query: Query) -> Result<Response, ApiError> {
    let mut wish = wish(&mut query);
    let wanted = query.take("version", number(1, u64::MAX));
    query.finish()?;
    let kept = api.shards().config_history().await?;
    let found = match (wanted, kept.first()) {
        (Some(wanted), _) => kept.iter().find(|kept| kept.version == wanted),
        (None, Some(present)) => {
            let differs = |former: &&ConfigVersion| former.digest != present.digest;
            kept.iter().filter(differs).find(|former| former.applied_by.is_some())
        }
        (None, None) => None,
    };
    let gone = || {
        let versions: Vec<String> = kept.iter().map(|kept| kept.version.to_string()).collect();
        let kept = if versions.is_empty() { "none".to_owned() } else { versions.join(", ") };
        let wanted = wanted.map_or_else(|| "previous version".to_owned(), |n| format!("version {n}"));
        let detail = format!("the history has no applied {wanted}; retained versions: {kept}");
        ApiError::new(Kind::NotFound, detail)
    };
    let version = found.ok_or_else(gone)?.version;
    let former = api.shards().config_version(version).await?.ok_or_else(gone)?;
    if former.applied_by.is_none() {
        let detail = format!(
            "version {version} was loaded from a node's file, {}: to return to it, apply `resources: []`, then \
             reload that node",
            former.file
        );
        return Err(ApiError::new(Kind::Conflict, detail));
    }
    let document = serde_json::from_str(&former.document)
        .map_err(|error| ApiError::new(Kind::Internal, error.to_string()))?;
    wish.file = former.file;
    apply(&api, wish, document).await
}
