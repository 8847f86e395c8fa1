//! Writes that are recorded in the audit log with their caller.

use futures_util::future::BoxFuture;
use model::{NodeId, ShardId, maintenance::Maintenance};

use super::Shards;
use crate::{
    base::error::ProposeError,
    command::{
        Asked, Deed, Envelope, NodeStanding, Refusal, Registration, Removal, Reply, SinkChange,
        Token,
    },
    fleet::turns::TurnAnswer,
    group::batcher::Answer,
    node::maintain::MaintenanceOutcome,
};

/// Performs a write on behalf of a caller. Without an audit record the write is not audited. Each method behaves like
/// the method of [`Shards`] with the same name.
pub struct Author<'a> {
    shards: &'a Shards,
    deed: Option<Deed>,
}

impl Shards {
    /// Returns a writer that attaches this audit record; see [`Author`].
    #[must_use]
    pub fn by(&self, deed: Option<Deed>) -> Author<'_> {
        Author { shards: self, deed }
    }
}

type Outcome<T> = Result<Result<T, Refusal>, ProposeError>;

impl<'a> Author<'a> {
    /// Declares a resource.
    pub fn declare(
        self,
        registration: Registration,
        request: Option<String>,
    ) -> BoxFuture<'a, Result<Answer, ProposeError>> {
        Box::pin(self.shards.groups().declare(registration, request, self.deed))
    }

    /// Removes a resource.
    pub fn remove(
        self,
        removal: Removal,
        request: Option<String>,
    ) -> BoxFuture<'a, Result<Answer, ProposeError>> {
        Box::pin(self.shards.groups().remove(removal, request, self.deed))
    }

    /// Sets or, with `None`, deletes a maintenance window.
    pub fn set_maintenance(
        self,
        name: &'a str,
        window: Option<Maintenance>,
        request: Option<String>,
    ) -> BoxFuture<'a, Outcome<MaintenanceOutcome>> {
        Box::pin(self.shards.groups().set_maintenance(name, window, request, self.deed))
    }

    /// Allows a removed node to join again.
    pub fn allow_node(self, node: NodeId) -> BoxFuture<'a, Outcome<()>> {
        Box::pin(self.shards.fleet.allow_node(node, self.deed))
    }

    /// Sets a node's membership state.
    pub fn set_standing(
        self,
        node: NodeId,
        standing: NodeStanding,
        left: usize,
    ) -> BoxFuture<'a, Outcome<()>> {
        Box::pin(self.shards.fleet.set_standing(node, standing, left, self.deed))
    }

    /// Removes a lost node and allows its replacement to join.
    pub fn replace_lost(self, node: NodeId) -> BoxFuture<'a, Outcome<()>> {
        Box::pin(self.shards.fleet.replace_lost(node, self.deed))
    }

    /// Requests the restart lock for a node. A waiting node retains its queue position if it polls again within
    /// seconds.
    pub fn ask_for_turn(self, node: NodeId) -> BoxFuture<'a, Outcome<TurnAnswer>> {
        Box::pin(self.shards.fleet.ask_for_turn(node, self.deed))
    }

    /// Releases a node's restart lock or withdraws its request.
    pub fn end_turn(self, node: NodeId) -> BoxFuture<'a, Outcome<()>> {
        Box::pin(self.shards.fleet.end_turn(node, self.deed))
    }

    /// Changes the cursor of a sink in a shard.
    pub fn change_sink(
        self,
        shard: ShardId,
        change: SinkChange,
        request: Option<String>,
    ) -> BoxFuture<'a, Result<Answer, ProposeError>> {
        Box::pin(async move {
            let groups = self.shards.groups();
            let command =
                groups.asked(groups.group(shard), Asked::ChangeSink(change), self.deed)?;
            groups.propose(shard, Envelope { request, command }).await
        })
    }

    /// Adds a token.
    pub fn add_token(self, token: Token) -> BoxFuture<'a, Outcome<()>> {
        self.ask_meta(Asked::AddToken(Box::new(token)))
    }

    /// Revokes a token.
    pub fn revoke_token(self, id: &str) -> BoxFuture<'a, Outcome<()>> {
        self.ask_meta(Asked::RevokeToken(id.to_owned()))
    }

    /// Writes an audit entry for an action outside the replicated state.
    pub fn remember(self) -> BoxFuture<'a, Outcome<()>> {
        self.ask_meta(Asked::Elsewhere)
    }

    fn ask_meta(self, asked: Asked) -> BoxFuture<'a, Outcome<()>> {
        Box::pin(async move {
            let groups = self.shards.groups();
            // These actions are always audited.
            let deed = Some(self.deed.unwrap_or_default());
            let command = groups.asked(groups.meta(), asked, deed)?;
            let answer = groups.meta().propose_anywhere(command.into()).await?;
            match answer.reply {
                Reply::Done => Ok(Ok(())),
                Reply::Refused(refusal) => Ok(Err(refusal)),
                _ => Err(ProposeError::Unknown(answer.shard)),
            }
        })
    }
}
