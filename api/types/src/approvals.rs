//! Changes that wait for a second admin.

use model::WallTime;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The response header that names the approval which a rejected request needs.
pub const APPROVAL_HEADER: &str = "bellwether-approval";

/// A change that an admin has requested, and that another admin must approve.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Approval)]
pub struct ApprovalView {
    /// The id of the approval.
    pub id: String,
    /// The change, in one line.
    pub summary: String,
    /// The effects of the change, without secrets.
    pub details: Vec<String>,
    /// The admin who requested the change.
    pub requested_by: String,
    /// Time of the request.
    #[schema(value_type = String, format = DateTime)]
    pub requested_at: WallTime,
    /// Time until which the change can be approved and made.
    #[schema(value_type = String, format = DateTime)]
    pub expires_at: WallTime,
    /// The state of the approval.
    pub state: ApprovalState,
    /// The admin who approved the change; null while it is pending.
    #[schema(required)]
    pub approved_by: Option<String>,
}

/// The state of an approval.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ApprovalState {
    /// The requester can repeat the request, once.
    Approved,
    /// The change waits for a second admin.
    #[default]
    #[serde(other)]
    Pending,
}

/// The approvals that are pending or not used yet.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Approvals)]
pub struct ApprovalListView {
    /// The approvals, oldest first.
    pub items: Vec<ApprovalView>,
}
