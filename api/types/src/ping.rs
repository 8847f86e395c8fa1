//! The URL to which the job of a `push` check reports.

use model::WallTime;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The ping URL of a `push` check, and the state of its job.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Ping)]
pub struct PingView {
    /// Secret URL that takes a GET, HEAD or POST, optionally followed by `/start`, `/fail` or an exit code.
    pub ping_url: String,
    /// Start of the run in progress.
    #[schema(value_type = Option<String>, format = DateTime, required)]
    pub started_at: Option<WallTime>,
    /// Time of the last report.
    #[schema(value_type = Option<String>, format = DateTime, required)]
    pub reported_at: Option<WallTime>,
    /// Time by which the next report must arrive.
    #[schema(value_type = String, format = DateTime)]
    pub deadline: WallTime,
}
