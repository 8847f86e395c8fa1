//! The references from and to resources: short names in a declaration, warnings, and the preview of a deletion.

use std::time::Duration;

use api_types::{
    config::{DeletionPreview, DeletionRequest},
    problem::FieldView,
};
use axum::Json;
use model::{Resource, ResourceId, ResourceSpec, decode::resource_id, short_name};
use tokio::time::timeout;

use crate::{
    access::{HIDDEN_PARENTS, RequestContext},
    body::{JsonBody, decode_object},
    config::service,
    error::ApiError,
    query::NoQuery,
    state::ApiState,
};

/// A shard without a leader must not delay a write to another one for long.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// Lists what refers to resources, without deleting them.
#[utoipa::path(
    post, path = "/api/v1/checks/preview-deletion", tag = "resources", operation_id = "previewDeletion",
    request_body = DeletionRequest,
    responses((status = 200, description = "The consequences of the deletion", body = DeletionPreview))
)]
pub(crate) async fn preview_deletion(
    RequestContext(api): RequestContext,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Json<DeletionPreview>, ApiError> {
    let ids = decode_object(&body, |fields, problems| {
        fields.required("resource_ids", |_| Ok::<(), String>(()));
        let mut ids = Vec::new();
        for (pointer, value) in fields.list("resource_ids", DeletionRequest::MAX_IDS) {
            match resource_id(value) {
                Ok(id) => ids.push(id),
                Err(detail) => problems.report(pointer, detail),
            }
        }
        ids
    })?;
    catch_up(&api).await;
    Ok(Json(service(&api)?.preview_deletion(ids, api.caller().scope().team()).await?))
}

/// Replaces the short names among the parents of a declaration.
pub(super) async fn resolve_parents(api: &ApiState, spec: &mut ResourceSpec) {
    if spec.parents().any(|id| api.shards().local_resource(id).is_none()) {
        catch_up(api).await;
        short_name::resolve_parents(spec, |id| is_candidate(api, id));
    }
}

/// Returns true if a short name may stand for this id. A short name that is an id itself keeps its meaning in any scope,
/// because a resource may depend on one of another team.
pub(super) fn is_candidate(api: &ApiState, id: &ResourceId) -> bool {
    api.shards()
        .local_resource(id)
        .is_some_and(|row| !id.as_str().contains(':') || api.caller().scope().contains(&row.spec))
}

/// Describes the references of a resource that lead nowhere. The resource must be redacted for the caller.
pub(super) fn problems(api: &ApiState, resource: &Resource) -> Vec<FieldView> {
    let Some(configuration) = &api.hooks().configuration else { return Vec::new() };
    let mut broken = configuration.broken_references_of(resource, &api.caller().scope().team());
    broken.retain(|one| one.target != HIDDEN_PARENTS);
    let views = broken.into_iter().map(|one| FieldView {
        pointer: format!("/{}", one.key),
        detail: one.detail,
        code: None,
    });
    views.collect()
}

/// Warns if the caller can see a resource whose id differs from this one only in letter case.
pub(super) fn similar_id(api: &ApiState, id: &ResourceId) -> Option<FieldView> {
    let all = api.shards().local_ignoring_case(id);
    let other =
        all.iter().find(|row| row.id() != id && api.caller().scope().contains(&row.spec))?;
    let detail = format!(
        "{} already exists, and differs only in letter case; delete one if they are the same",
        other.id()
    );
    Some(FieldView { pointer: "/name".to_owned(), detail, code: None })
}

/// Waits for what other nodes have acknowledged. Without a quorum, the local replicas decide.
async fn catch_up(api: &ApiState) {
    let _ = timeout(CATCH_UP_TIMEOUT, api.shards().caught_up()).await;
}
