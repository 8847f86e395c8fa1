//! `/api/v1/approvals`: list, approve and reject the changes that wait for a second admin.

use api_types::{
    approvals::{ApprovalListView, ApprovalView},
    problem::ProblemView,
};
use axum::{Json, response::Response};

use super::record::{self, APPROVALS, Admin, Approval};
use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    headers::no_content,
    path::NamePath,
    query::NoQuery,
};

/// Lists the changes that wait for a second admin, and those that are approved but not made yet.
#[utoipa::path(
    get, path = "/api/v1/approvals", tag = "access", operation_id = "listApprovals",
    responses((status = 200, description = "The approvals", body = ApprovalListView))
)]
pub(crate) async fn list_approvals(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Json<ApprovalListView>, ApiError> {
    // A waiting client takes a missing approval for a rejected one, so a stale replica must not respond.
    api.shards().meta_barrier().await?;
    let items = record::open(&api).iter().map(|approval| approval.view(&api)).collect();
    Ok(Json(ApprovalListView { items }))
}

/// Approves another admin's change. It is made when that admin repeats the request.
#[utoipa::path(
    post, path = "/api/v1/approvals/{id}/approve", tag = "access", operation_id = "approveChange",
    params(("id" = String, Path, description = "The id of the approval", pattern = "^[0-9a-f]{1,64}$")),
    responses(
        (status = 200, description = "The change is approved", body = ApprovalView),
        (status = 403, description = "The caller requested the change",
            body = ProblemView, content_type = "application/problem+json"),
        (status = 404, description = "There is no such approval",
            body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn approve_change(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    _: NoQuery,
) -> Result<Json<ApprovalView>, ApiError> {
    let edit = APPROVALS.edit(api.shards(), &id).await?;
    let approval = record::open_in(&api, &edit).ok_or_else(|| not_found(&id))?;
    let approver = Admin::of(api.caller());
    if approver.may_be(&approval.requester) {
        let detail = "you requested this change, so another admin must approve it";
        return Err(ApiError::new(Kind::Forbidden, detail));
    }
    if approval.approver(&api).is_some() {
        return Ok(Json(approval.view(&api)));
    }
    let approved = Approval { approved_by: Some(approver), ..approval };
    record::save(&api, edit, &approved, "approved").await?;
    Ok(Json(approved.view(&api)))
}

/// Rejects a change, or withdraws the caller's own. An approved change can be rejected until it is made.
#[utoipa::path(
    delete, path = "/api/v1/approvals/{id}", tag = "access", operation_id = "rejectChange",
    params(("id" = String, Path, description = "The id of the approval", pattern = "^[0-9a-f]{1,64}$")),
    responses(
        (status = 204, description = "The approval is deleted"),
        (status = 404, description = "There is no such approval",
            body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn reject_change(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let edit = APPROVALS.edit(api.shards(), &id).await?;
    let approval = record::open_in(&api, &edit).ok_or_else(|| not_found(&id))?;
    let is_own = Admin::of(api.caller()).person == approval.requester.person;
    let outcome = if is_own { "approval withdrawn" } else { "approval rejected" };
    record::delete(&api, edit, &approval, outcome).await?;
    Ok(no_content(&api))
}

fn not_found(id: &str) -> ApiError {
    let detail = format!(
        "there is no approval {id}; it may have been used or rejected, have expired, or be for a configuration that \
         has changed since"
    );
    ApiError::new(Kind::NotFound, detail)
}
