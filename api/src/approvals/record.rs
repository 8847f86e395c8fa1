//! The stored form of an approval, and its audited changes.

use api_types::approvals::{ApprovalState, ApprovalView};
use model::WallTime;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store::{Collection, Edit, EditError, Limits, Prefix, Record};
use uuid::Uuid;

use crate::{
    access::{AdminProof, Caller, Object},
    error::{ApiError, Kind},
    state::ApiState,
};

const MAX_APPROVALS: usize = 100;

pub(super) static APPROVALS: Collection<Approval> =
    Collection::json(Prefix::Approval, Limits::records(MAX_APPROVALS));

#[derive(Serialize, Deserialize)]
pub(super) struct Approval {
    pub(super) id: String,
    /// SHA-256 of the change's content.
    pub(super) digest: String,
    /// The version of the configuration that the change replaces, if it does.
    pub(super) config_version: Option<u64>,
    pub(super) summary: String,
    pub(super) details: Vec<String>,
    pub(super) requester: Admin,
    /// True if the requester was no admin, which is possible for objects. Version 0.4.0 does not store this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_from_operator: bool,
    pub(super) requested_at: WallTime,
    pub(super) expires_at: WallTime,
    pub(super) approved_by: Option<Admin>,
    /// A random id of the request that has used the approval.
    pub(super) used_by: Option<Uuid>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Admin {
    /// The same for all sessions of one person.
    pub(super) person: String,
    name: String,
    proof: AdminProof,
}

impl Admin {
    pub(super) fn of(caller: &Caller) -> Self {
        let person = caller.person().unwrap_or_default();
        Self { person, name: caller.name(), proof: AdminProof::of(caller) }
    }

    /// Returns true if both may be one person. A token is tied to its holder only by its name.
    pub(super) fn may_be(&self, other: &Self) -> bool {
        self.person == other.person || self.name.to_lowercase() == other.name.to_lowercase()
    }
}

impl Approval {
    /// Returns true unless the approval has been used, has expired or has lapsed.
    pub(super) fn is_open(&self, api: &ApiState) -> bool {
        let shards = api.shards();
        // Not `==`: a replica that has not applied that version yet must not delete the approval.
        let has_lapsed = self.config_version.is_some_and(|base| base < shards.config_number());
        // Only a local user's name can pass to someone else.
        let proof = &self.requester.proof;
        let has_requester = if self.is_from_operator {
            proof.has_same_holder(shards)
        } else {
            !matches!(proof, AdminProof::User { .. }) || proof.holds(shards)
        };
        has_requester && self.used_by.is_none() && shards.now() < self.expires_at && !has_lapsed
    }

    /// Returns the approver, unless that person is no longer an admin.
    pub(super) fn approver(&self, api: &ApiState) -> Option<&Admin> {
        self.approved_by.as_ref().filter(|admin| admin.proof.holds(api.shards()))
    }

    pub(super) fn view(&self, api: &ApiState) -> ApprovalView {
        let approved_by = self.approver(api).map(|admin| admin.name.clone());
        let state =
            if approved_by.is_some() { ApprovalState::Approved } else { ApprovalState::Pending };
        ApprovalView {
            id: self.id.clone(),
            summary: self.summary.clone(),
            details: self.details.clone(),
            requested_by: self.requester.name.clone(),
            requested_at: self.requested_at,
            expires_at: self.expires_at,
            state,
            approved_by,
        }
    }
}

/// Returns the open approvals in the local replica, oldest first.
pub(super) fn open(api: &ApiState) -> Vec<Approval> {
    let mut all = APPROVALS.values(api.shards(), "");
    all.retain(|approval| approval.is_open(api));
    all.sort_by_key(|approval| approval.requested_at);
    all
}

/// Returns the approval of an edit, if it is open.
pub(super) fn open_in(api: &ApiState, edit: &Edit<Approval>) -> Option<Approval> {
    edit.before()?.decode().ok().filter(|approval| approval.is_open(api))
}

/// Audits and stores an approval, unless another node has changed it.
pub(super) async fn save(
    api: &ApiState,
    edit: Edit<Approval>,
    approval: &Approval,
    outcome: &str,
) -> Result<(), ApiError> {
    let record = APPROVALS.encode(&approval.id, approval);
    swap(api, edit, approval, Some(&record), outcome).await
}

/// Like [`save`], but deletes the approval.
pub(super) async fn delete(
    api: &ApiState,
    edit: Edit<Approval>,
    approval: &Approval,
    outcome: &str,
) -> Result<(), ApiError> {
    swap(api, edit, approval, None, outcome).await
}

async fn swap(
    api: &ApiState,
    edit: Edit<Approval>,
    approval: &Approval,
    after: Option<&Record<Approval>>,
    outcome: &str,
) -> Result<(), ApiError> {
    let name = format!("approval {}", approval.id);
    let object = Object { name: &name, before: Value::Null, after: json!(approval.view(api)) };
    let audit = api.audit_record_with_outcome(object, Some(outcome));
    edit.swap(after, audit).await.map_err(|error| match error {
        EditError::Modified => modified(&approval.id),
        EditError::Limit(_) => ApiError::new(
            Kind::Unprocessable,
            format!(
                "the limit of {MAX_APPROVALS} open approvals is reached; remove some with `bellwether approval reject`"
            ),
        ),
        EditError::Audit(error) => error.into(),
        EditError::Propose(error) => error.into(),
    })
}

pub(super) fn modified(id: &str) -> ApiError {
    let detail = format!("another request has just used or changed approval {id}; retry");
    ApiError::new(Kind::Conflict, detail)
}
