//! `GET /api/v1/config/history` and `POST /api/v1/config/rollback`: previous configurations.

use api_types::{
    config::{AppliedView, VersionView},
    problem::ProblemView,
};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use raft::ConfigVersion;

use super::apply::{apply, parse_options};
use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    headers::Stamp,
    query::{NoQuery, Query, number},
};

fn version_view(retained: ConfigVersion) -> VersionView {
    let ConfigVersion { version, digest, document: _, file, loaded_at, applied_by } = retained;
    VersionView { version, digest, loaded_at, file, applied_by }
}

/// Lists the retained configuration versions, newest first. The first one is active.
#[utoipa::path(
    get, path = "/api/v1/config/history", tag = "cluster", operation_id = "listConfigurations",
    responses((status = 200, description = "At most 20 versions", body = [VersionView]))
)]
pub(crate) async fn list_configs(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let retained = api.shards().config_history().await?;
    let retained: Vec<_> = retained.into_iter().map(version_view).collect();
    Ok((Stamp::local(api.local_revision()), Json(retained)).into_response())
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
        (status = 200, description = "The configuration is active again", body = AppliedView),
        (status = 404, description = "There is no such version",
            body = ProblemView, content_type = "application/problem+json"),
        (status = 409, description = "Nothing was changed: as for `PUT /api/v1/config`",
            body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn roll_back(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let mut options = parse_options(&mut query);
    let wanted = query.take("version", number(1, u64::MAX));
    query.finish()?;
    let retained = api.shards().config_history().await?;
    let found = match (wanted, retained.first()) {
        (Some(wanted), _) => retained.iter().find(|retained| retained.version == wanted),
        (None, Some(active)) => {
            let differs = |previous: &&ConfigVersion| previous.digest != active.digest;
            retained.iter().filter(differs).find(|previous| previous.applied_by.is_some())
        }
        (None, None) => None,
    };
    let gone = || {
        let versions: Vec<String> =
            retained.iter().map(|retained| retained.version.to_string()).collect();
        let retained = if versions.is_empty() { "none".to_owned() } else { versions.join(", ") };
        let wanted =
            wanted.map_or_else(|| "previous version".to_owned(), |n| format!("version {n}"));
        let detail = format!("the history has no applied {wanted}; retained versions: {retained}");
        ApiError::new(Kind::NotFound, detail)
    };
    let version = found.ok_or_else(gone)?.version;
    let previous = api.shards().config_version(version).await?.ok_or_else(gone)?;
    if previous.applied_by.is_none() {
        let detail = format!(
            "version {version} was loaded from a node's file, {}: to return to it, apply `resources: []`, then \
             reload that node",
            previous.file
        );
        return Err(ApiError::new(Kind::Conflict, detail));
    }
    let document = serde_json::from_str(&previous.document)
        .map_err(|error| ApiError::new(Kind::Internal, error.to_string()))?;
    options.file = previous.file;
    apply(&api, options, document).await
}
