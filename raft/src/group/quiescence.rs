//! Lets the timers of consensus sleep on a standalone node, which needs neither heartbeats nor elections.

use futures_util::{FutureExt, future::select_all};
use openraft::{ServerState, type_config::async_runtime::watch::WatchReceiver};

use super::Group;
use crate::store::types::ServerMetrics;

/// Follows the role and the members of all groups.
#[derive(Clone)]
pub(super) struct Quiescence(Vec<ServerMetrics>);

impl Quiescence {
    pub(super) fn of(groups: &[Group]) -> Self {
        Self(groups.iter().map(|group| group.raft.server_metrics()).collect())
    }

    /// Returns true if this node leads every group, and no group has another replica.
    pub(super) fn is_standalone(&mut self) -> bool {
        self.0.iter_mut().all(|group| {
            let seen = group.borrow_and_update();
            seen.state == ServerState::Leader && seen.membership_config.nodes().count() == 1
        })
    }

    /// Waits for a change after [`Self::is_standalone`] has returned true.
    pub(super) async fn changed(&mut self) {
        let (changed, ..) =
            select_all(self.0.iter_mut().map(|group| group.changed().boxed())).await;
        // A group stops only when the node does.
        if changed.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
