//! The runtime of services that run on the leader of `meta`: their loop, and how other nodes find them.

use std::time::Duration;

use futures_util::future::BoxFuture;
use model::NodeId;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::debug;

use super::Shards;
use crate::group::{Leadership, Role};

/// Time that a call waits for an election.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(5);

impl Shards {
    /// Runs `lead` as a supervised task whenever this node leads `meta`, until `stop` is cancelled.
    ///
    /// `lead` gets a token that is cancelled when the term ends or on `stop`, and must then return. It is not dropped,
    /// so that it can hand over its work. If it returns early, it runs again.
    pub fn while_leader<S, F>(
        &self,
        name: &'static str,
        stop: &CancellationToken,
        state: S,
        lead: fn(S, Leadership, CancellationToken) -> F,
    ) -> BoxFuture<'static, ()>
    where
        S: Clone + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let state = (self.clone(), stop.clone(), state);
        tasks::supervised(name, state, move |(shards, stop, state)| async move {
            while let Some(Some(leadership)) = stop.run_until_cancelled(shards.elected()).await {
                let ended = stop.child_token();
                let work = Box::pin(lead(state.clone(), leadership, ended.clone()));
                debug!(term = leadership.term.0, "leading");
                shards.run_term(leadership, ended, work).await;
                debug!(term = leadership.term.0, "no longer leading");
            }
        })
    }

    async fn elected(&self) -> Option<Leadership> {
        match *self.meta_role().wait_for(Role::is_leader).await.ok()? {
            Role::Leader(leadership) => Some(leadership),
            Role::Follower { .. } => None,
        }
    }

    async fn run_term(&self, term: Leadership, ended: CancellationToken, work: BoxFuture<'_, ()>) {
        let ending = ended.clone().drop_guard();
        let watching = async {
            let _ = self.meta_role().wait_for(|role| *role != Role::Leader(term)).await;
            drop(ending);
            std::future::pending::<()>().await;
        };
        let working = async {
            work.await;
            ended.run_until_cancelled(sleep(tasks::RESTART_DELAY)).await;
        };
        tokio::select! {
            biased;
            () = watching => {}
            () = working => {}
        }
    }

    /// Returns the leader of `meta`, after waiting briefly for an election.
    pub(super) async fn meta_leader(&self) -> Option<NodeId> {
        let leader = |role: &Role| match role {
            Role::Leader(_) => Some(self.node_id()),
            // This node has won an election, but cannot serve until it has opened its term.
            Role::Follower { leader } => leader.filter(|leader| *leader != self.node_id()),
        };
        let mut roles = self.meta_role();
        let elected = timeout(ELECTION_TIMEOUT, roles.wait_for(|role| leader(role).is_some()));
        leader(&*elected.await.ok()?.ok()?)
    }
}
