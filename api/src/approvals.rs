//! `auth.require_approval`: some changes wait for a second admin.
//!
//! The first request stores an approval and is rejected. Once another admin has approved it, the requester repeats the
//! request, which uses the approval up.
//!
//! Invariants: the change is stored only as a digest and a description without credentials.
//! An approval admits one request, on whichever node.

mod decide;
mod record;

use api_types::approvals::APPROVAL_HEADER;
use axum::http::{HeaderMap, HeaderValue};
use model::{Millis, access::AccessRight::Manage, hexadecimal};
use serde_json::Value;
use sha2::{Digest, Sha256};
use utoipa_axum::routes;
use uuid::Uuid;

use crate::{
    access::{Call, Principal},
    error::{ApiError, Kind},
    routes::{Class::Standard, Routes},
    state::ApiState,
};
use record::{APPROVALS, Admin, Approval, save};

const LIST_APPROVALS: Call = Call::unscoped("ListApprovals", Manage);
const APPROVE_CHANGE: Call = Call::unscoped("ApproveChange", Manage);
const REJECT_CHANGE: Call = Call::unscoped("RejectChange", Manage);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, LIST_APPROVALS, routes!(decide::list_approvals));
    routes.add(Standard, APPROVE_CHANGE, routes!(decide::approve_change));
    routes.add(Standard, REJECT_CHANGE, routes!(decide::reject_change));
}

const LIFETIME: Millis = Millis::from_secs(86_400);
const ID_BYTES: usize = 6;
const MAX_DETAILS: usize = 200;
const MAX_LINE_CHARS: usize = 300;

/// A change that needs approval.
pub(crate) struct Change {
    /// The change in one line, without secrets.
    pub(crate) summary: String,
    /// Its effects, without secrets.
    pub(crate) details: Vec<String>,
    /// Identifies the change. It must be equal when the request is repeated.
    pub(crate) content: Value,
}

/// Returns `Ok` if the caller may make the change now, and uses up its approval.
///
/// # Errors
/// [`Kind::ApprovalRequired`] until another admin has approved it.
pub(crate) async fn require(api: &ApiState, change: Change) -> Result<(), ApiError> {
    require_at_version(api, change, None).await
}

/// Like [`require`], for an approval that lapses once `config_version` is no longer active.
pub(crate) async fn require_at_version(
    api: &ApiState,
    change: Change,
    config_version: Option<u64>,
) -> Result<(), ApiError> {
    let is_required = api.hooks().access.as_ref().is_some_and(|access| access.require_approval);
    // The socket creates the first admins, and recovers from a lockout.
    if !is_required || matches!(api.caller().principal(), Some(Principal::Local(_))) {
        return Ok(());
    }
    Box::pin(request_or_use(api, change, config_version)).await
}

/// Returns true if `auth.require_approval_for` lists a kind of object.
pub(crate) fn covers(api: &ApiState, kind: &'static configuration::kind::Kind) -> bool {
    api.hooks().access.as_ref().is_some_and(|access| access.require_approval_for.contains(&kind))
}

async fn request_or_use(
    api: &ApiState,
    change: Change,
    config_version: Option<u64>,
) -> Result<(), ApiError> {
    api.shards().meta_barrier().await?;
    let requester = Admin::of(api.caller());
    let digest = hexadecimal(&Sha256::digest(change.content.to_string()));
    let mut requested = record::open(api);
    requested.retain(|approval| {
        approval.digest == digest
            && approval.config_version == config_version
            && approval.requester.person == requester.person
    });
    // Concurrent requests can have stored several.
    if let Some(approved) = requested.iter().find(|approval| approval.approver(api).is_some()) {
        return use_up(api, &approved.id).await;
    }
    if let Some(pending) = requested.first() {
        return Err(approval_required(pending));
    }

    delete_obsolete(api).await?;
    let now = api.shards().now();
    let approval = Approval {
        id: hexadecimal(&Uuid::new_v4().as_bytes()[..ID_BYTES]),
        digest,
        config_version,
        summary: truncate(&change.summary),
        details: truncate_details(&change.details),
        requester,
        is_from_operator: api.caller().authorize(APPROVE_CHANGE).is_err(),
        requested_at: now,
        expires_at: now.plus(LIFETIME),
        approved_by: None,
        used_by: None,
    };
    let edit = APPROVALS.edit(api.shards(), &approval.id).await?;
    save(api, edit, &approval, "approval requested").await?;
    Err(approval_required(&approval))
}

async fn use_up(api: &ApiState, id: &str) -> Result<(), ApiError> {
    let edit = APPROVALS.edit(api.shards(), id).await?;
    let approval = record::open_in(api, &edit).filter(|approval| approval.approver(api).is_some());
    let approval = approval.ok_or_else(|| record::modified(id))?;
    // Not a deletion: a swap succeeds if it finds its own result, so two nodes could both delete the record.
    let used = Approval { used_by: Some(Uuid::new_v4()), ..approval };
    save(api, edit, &used, "approval used").await
}

/// Deletes the approvals that have expired, lapsed or been used.
pub(crate) async fn delete_obsolete(api: &ApiState) -> Result<(), ApiError> {
    let stored = APPROVALS.values(api.shards(), "");
    let obsolete = stored.iter().filter(|approval| !approval.is_open(api));
    let deletions: Vec<_> = obsolete.map(|approval| APPROVALS.delete(&approval.id)).collect();
    if !deletions.is_empty() {
        store::write(api.shards(), deletions).await?;
    }
    Ok(())
}

fn approval_required(approval: &Approval) -> ApiError {
    let Approval { id, summary, expires_at, .. } = approval;
    let expires_at = expires_at.readable();
    let detail = format!(
        "approval {id} is pending, so nothing was changed: {summary}; ask another admin to run `bellwether approval \
         approve {id}`, then repeat this request before {expires_at}"
    );
    let mut headers = HeaderMap::new();
    if let Ok(id) = HeaderValue::from_str(id) {
        headers.insert(APPROVAL_HEADER, id);
    }
    ApiError::new(Kind::ApprovalRequired, detail).with_headers(headers)
}

fn truncate(line: &str) -> String {
    match line.char_indices().nth(MAX_LINE_CHARS) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}

fn truncate_details(details: &[String]) -> Vec<String> {
    let mut lines: Vec<_> = details.iter().take(MAX_DETAILS).map(|line| truncate(line)).collect();
    if details.len() > MAX_DETAILS {
        lines.push("more changes follow, which are not shown".to_owned());
    }
    lines
}
