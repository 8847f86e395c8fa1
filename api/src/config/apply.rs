//! `PUT /api/v1/config`: applies a cluster-wide configuration through any node (SEMANTICS 19).

use api_types::{config::AppliedView, problem::ProblemView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use configuration::{ApplyOptions, Change};
use serde_json::json;

use super::service;
use crate::{
    access::{Object, RequestContext},
    approvals,
    body::ConfigBody,
    error::ApiError,
    headers::Stamp,
    query::{Query, boolean, number, text},
    state::ApiState,
};

/// Maximum length of the file name, in bytes.
const MAX_FILE_NAME_BYTES: usize = 300;

/// Applies a configuration to the whole cluster. The document has the shared sections of a configuration file except
/// `actions`, and cannot refer to files on a node. Whatever it no longer declares is removed. Returns once every shard and
/// every reachable node runs it. Applying the same document again changes nothing.
#[utoipa::path(
    put, path = "/api/v1/config", tag = "cluster", operation_id = "applyConfiguration",
    request_body = Object,
    params(
        ("dry_run" = Option<bool>, Query, description = "`true`: report the changes without applying them"),
        ("allow_removals" = Option<bool>, Query, description = "`true`: allow removing more than 10% of the configured resources, all of them, or all receivers"),
        ("replace_file" = Option<bool>, Query, description = "`true`: allow replacing resources and objects that the nodes' files declare"),
        ("if_version" = Option<u64>, Query, description = "Apply only if this version is active"),
        ("file" = Option<String>, Query, description = "Name of the source file, for display", max_length = 300),
    ),
    responses(
        (status = 200, description = "The configuration is active", body = AppliedView),
        (status = 409, description = "Nothing was changed: the version does not match, the active configuration is from a node's file, too \
         many resources would be removed, or the change waits for a second admin", body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "Nothing was changed: a reachable node cannot run the result", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn put_config(
    RequestContext(api): RequestContext,
    mut query: Query,
    body: ConfigBody,
) -> Result<Response, ApiError> {
    let mut options = parse_options(&api, &mut query);
    options.file = query.take("file", text(MAX_FILE_NAME_BYTES)).unwrap_or_default();
    query.finish()?;
    let action = match options.file.as_str() {
        "" => "apply a configuration".to_owned(),
        file => format!("apply the configuration {file}"),
    };
    let ConfigBody { document, _permit: _place } = body;
    let change = Box::pin(service(&api)?.prepare_apply(document, options)).await?;
    commit(&api, change, &action).await
}

pub(super) fn parse_options(api: &ApiState, query: &mut Query) -> ApplyOptions {
    ApplyOptions {
        dry_run: query.take("dry_run", boolean).unwrap_or_default(),
        allow_removals: query.take("allow_removals", boolean).unwrap_or_default(),
        replace_file: query.take("replace_file", boolean).unwrap_or_default(),
        if_version: query.take("if_version", number(0, u64::MAX)),
        file: String::new(),
        by: api.caller().name(),
    }
}

/// Commits a change once it is approved and audited. `action` describes the request to the approver.
pub(super) async fn commit(
    api: &ApiState,
    change: Change,
    action: &str,
) -> Result<Response, ApiError> {
    if let Some([before, after]) = change.digests() {
        // With equal digests, the change only completes the rollout of the active configuration.
        if before != after {
            let base = change.base_version();
            let request = approvals::Change {
                summary: format!("replace version {base}: {action}"),
                details: change.describe(),
                content: json!({"configuration": [before, after]}),
            };
            approvals::require_at_version(api, request, Some(base)).await?;
        }
        let object = Object { name: "configuration", before: json!(before), after: json!(after) };
        api.write_audit_record(object).await?;
    }
    let view = Box::pin(service(api)?.commit_change(change)).await?;
    Ok((Stamp::committed(api.local_revision()), Json(view)).into_response())
}
