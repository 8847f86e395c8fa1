//! `PUT …/resources`: declares resources in bulk, and optionally prunes the other resources of the same set.
//!
//! Invariant: if any declaration is invalid or has another owner, nothing is changed. A later failure leaves the
//! request partly applied, and a retry completes it, so no idempotency key is needed.

mod plan;
mod work;

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::ResourceId;
use serde::Serialize;
use utoipa::ToSchema;

use super::declaration::Declaration;
use crate::{
    access::Asked,
    body::LargeJsonBody,
    error::ApiError,
    headers::Stamp,
    query::{Query, text, truth},
    view::Done,
};
use plan::{MAX_SET, Plan};

/// Options from the query string.
struct Wish {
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
    change: Done,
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
    Asked(api): Asked,
    mut query: Query,
    body: LargeJsonBody,
) -> Result<Response, ApiError> {
    let wish = wish(&mut query);
    query.finish()?;
    let wish = wish?;
    let plan = Plan::of(&api, &wish, &body.document).await?;
    if !wish.dry_run {
        work::through(&api, &plan).await?;
    }
    let stamp = Stamp::committed(api.own_revision());
    Ok((stamp, Json(DeclaredView::of(wish, &plan))).into_response())
}

fn wish(query: &mut Query) -> Result<Wish, ApiError> {
    let set = query.take("set", text(MAX_SET));
    let prune = query.take("prune", truth).unwrap_or_default();
    let dry_run = query.take("dry_run", truth).unwrap_or_default();
    if prune && set.is_none() {
        let detail = "requires the set to prune; add `set=NAME`";
        return Err(ApiError::invalid_at("?prune", detail));
    }
    Ok(Wish { set, prune, dry_run })
}

impl DeclaredView {
    fn of(wish: Wish, plan: &Plan) -> Self {
        let resources = plan.told();
        let count = |of| resources.iter().filter(|one| one.change == of).count();
        Self {
            set: wish.set,
            dry_run: wish.dry_run,
            created: count(Done::Created),
            changed: count(Done::Changed),
            unchanged: count(Done::Unchanged),
            removed: count(Done::Removed),
            resources,
        }
    }
}
