//! `PUT …/resources`: declares resources in bulk, and optionally prunes the other resources of the same set.
//!
//! Invariant: if any declaration is invalid or has another owner, nothing is changed. A later failure leaves the
//! request partly applied, and a retry completes it, so no idempotency key is needed.

mod execute;
mod plan;

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::ResourceId;
use serde::Serialize;
use utoipa::ToSchema;

use super::declaration::Declaration;
use crate::{
    access::RequestContext,
    body::LargeJsonBody,
    error::ApiError,
    headers::Stamp,
    query::{Query, boolean, text},
    view::ResourceChange,
};
use plan::{MAX_SET, Plan};

/// Options from the query string.
struct BulkOptions {
    /// The set that the resources belong to.
    set: Option<String>,
    /// Remove the set's other resources.
    prune: bool,
    /// Report the changes without applying them.
    dry_run: bool,
}

/// Result of a bulk declaration.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = DeclaredResources)]
pub(crate) struct DeclaredView {
    /// The set that the resources belong to; null if none was given.
    #[schema(required)]
    set: Option<String>,
    /// True if nothing was changed and the other fields describe what would change.
    dry_run: bool,
    /// Number of created resources.
    created: usize,
    /// Number of changed resources.
    changed: usize,
    /// Number of unchanged resources.
    unchanged: usize,
    /// Number of removed resources.
    removed: usize,
    /// The result for each resource in request order, followed by the removed resources.
    resources: Vec<DeclaredOneView>,
}

/// The result for one resource of a bulk declaration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = DeclaredResource)]
pub(crate) struct DeclaredOneView {
    /// Resource id.
    #[schema(value_type = String)]
    resource_id: ResourceId,
    /// `created`, `changed`, `unchanged` or `removed`.
    #[schema(value_type = String)]
    change: ResourceChange,
}

/// Creates or replaces resources in bulk. Returns once all changes are durable on a majority of replicas. If the
/// request fails partway, retry it.
#[utoipa::path(
    put, path = "/api/v1/infrastructure/resources", tag = "resources",
    operation_id = "putResources", request_body = [Declaration],
    params(
        ("set" = Option<String>, Query, description = "Name of the set that the resources belong to. Each gets it as the label `bellwether.dev/set`", min_length = 1, max_length = 200),
        ("prune" = Option<bool>, Query, description = "`true`: remove the set's other resources"),
        ("dry_run" = Option<bool>, Query, description = "`true`: report the changes without applying them"),
    ),
    responses(
        (status = 200, description = "All resources are declared", body = DeclaredView),
        (status = 409, description = "Some resources have another owner or belong to another set; nothing was changed",
            body = crate::error::ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn put_resources(
    RequestContext(api): RequestContext,
    mut query: Query,
    body: LargeJsonBody,
) -> Result<Response, ApiError> {
    let options = parse_options(&mut query);
    query.finish()?;
    let options = options?;
    let plan = Plan::of(&api, &options, &body.document).await?;
    if !options.dry_run {
        execute::apply_plan(&api, &plan).await?;
    }
    let stamp = Stamp::committed(api.local_revision());
    Ok((stamp, Json(DeclaredView::of(options, &plan))).into_response())
}

fn parse_options(query: &mut Query) -> Result<BulkOptions, ApiError> {
    let set = query.take("set", text(MAX_SET));
    let prune = query.take("prune", boolean).unwrap_or_default();
    let dry_run = query.take("dry_run", boolean).unwrap_or_default();
    if prune && set.is_none() {
        let detail = "requires the set to prune; add `set=NAME`";
        return Err(ApiError::invalid_at("?prune", detail));
    }
    Ok(BulkOptions { set, prune, dry_run })
}

impl DeclaredView {
    fn of(options: BulkOptions, plan: &Plan) -> Self {
        let resources = plan.results();
        let count = |of| resources.iter().filter(|one| one.change == of).count();
        Self {
            set: options.set,
            dry_run: options.dry_run,
            created: count(ResourceChange::Created),
            changed: count(ResourceChange::Changed),
            unchanged: count(ResourceChange::Unchanged),
            removed: count(ResourceChange::Removed),
            resources,
        }
    }
}
