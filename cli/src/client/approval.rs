//! `--wait-for-approval`: waits until a second admin has approved a request.

use std::time::Duration;

use api_types::approvals::{APPROVAL_HEADER, ApprovalListView, ApprovalState};
use reqwest::{Method, RequestBuilder, Response, StatusCode};
use tokio::time::{Instant, sleep};

use super::{Client, Query, REQUEST_TIMEOUT};
use crate::{error::CliError, output::note, rows::decode, text::printable};

/// The path of the approvals.
pub(crate) const APPROVALS: [&str; 3] = ["api", "v1", "approvals"];
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The time for which the node may be unavailable, which covers a restart.
const UNAVAILABLE_TIMEOUT: Duration = Duration::from_secs(300);

impl Client {
    /// Sets whether a request that needs approval waits for it, and is then repeated.
    #[must_use]
    pub fn wait_for_approvals(mut self, waits: bool) -> Self {
        self.waits_for_approval = waits;
        self
    }

    /// Returns the id of the approval that a response asks for, if this client waits for approvals.
    pub(super) fn awaited_approval(&self, response: &Response) -> Option<String> {
        let id = response.headers().get(APPROVAL_HEADER).filter(|_| self.waits_for_approval)?;
        id.to_str().ok().map(printable)
    }

    /// Returns once the change is approved. The wait ends at the latest when the approval expires.
    pub(super) async fn until_approved(&self, id: &str) -> Result<(), CliError> {
        note(&format!("waiting for another admin to run `bellwether approval approve {id}`"));
        let mut responded_at = Instant::now();
        loop {
            sleep(POLL_INTERVAL).await;
            match self.approval_state(id).await {
                Ok(Some(ApprovalState::Approved)) => return Ok(()),
                Ok(Some(ApprovalState::Pending)) => responded_at = Instant::now(),
                Ok(None) => {
                    return Err(CliError::Failed(format!(
                        "nothing was changed: approval {id} was rejected, has expired, or is for a configuration \
                         that has changed since; run the command again to request another"
                    )));
                }
                Err(error)
                    if is_temporary(&error) && responded_at.elapsed() < UNAVAILABLE_TIMEOUT => {}
                Err(CliError::Api(response)) if response.status == StatusCode::FORBIDDEN => {
                    return Err(CliError::Failed(format!(
                        "nothing was changed: only admins can wait for an approval; run the command again once \
                         approval {id} is approved"
                    )));
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn approval_state(&self, id: &str) -> Result<Option<ApprovalState>, CliError> {
        let url = self.url(&APPROVALS, &[], &Query::new());
        let complete = |request: RequestBuilder| request.timeout(REQUEST_TIMEOUT);
        let response = self.exchange(&self.http, &Method::GET, url, complete).await?;
        let ApprovalListView { items } = decode(&self.read(response).await?.body)?;
        Ok(items.iter().find(|approval| approval.id == id).map(|approval| approval.state))
    }
}

fn is_temporary(error: &CliError) -> bool {
    matches!(error, CliError::Unreachable(_))
        || matches!(error, CliError::Api(response) if response.status.is_server_error())
}
