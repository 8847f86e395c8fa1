//! `GET /api/v1/config/history` and `POST /api/v1/config/rollback`: previous configurations.

use api_types::{
    config::{AppliedView, VersionView},
    problem::ProblemView,
};
use axum::{
    Json,
    response::{IntoResponse, Response},
};

use super::{
    apply::{commit, parse_options},
    service,
};
use crate::{
    access::RequestContext,
    error::ApiError,
    headers::Stamp,
    query::{NoQuery, Query, number},
};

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
    let retained: Vec<_> = retained.into_iter().map(configuration::describe_version).collect();
    Ok((Stamp::local(api.local_revision()), Json(retained)).into_response())
}

/// Applies a previous configuration again, as a new version. Actions, and the keys and paths in the nodes' files, stay as
/// they are.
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
    let options = parse_options(&api, &mut query);
    let wanted = query.take("version", number(1, u64::MAX));
    query.finish()?;
    let change = Box::pin(service(&api)?.prepare_rollback(wanted, options)).await?;
    let action = match wanted {
        Some(version) => format!("roll the configuration back to version {version}"),
        None => "roll back to the previous configuration".to_owned(),
    };
    commit(&api, change, &action).await
}
