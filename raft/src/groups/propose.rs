//! Proposals to shards, forwarded to their leaders if necessary.

use model::{ShardId, agent::AGENT_RULES};

use super::Groups;
use crate::{
    base::error::ProposeError,
    command::{
        AuditRecord, AuditedAction, Backfill, Command, Envelope, Push, Registration, Removal,
    },
    group::{Group, batcher::Committed},
};

impl Groups {
    /// Proposes a command to a shard's leader and waits until it is applied.
    pub(crate) async fn propose(
        &self,
        shard: ShardId,
        envelope: Envelope,
    ) -> Result<Committed, ProposeError> {
        self.group(shard).propose_or_forward(envelope).await
    }

    /// Builds the command for an action, audited if `by` is given.
    pub(crate) fn command_for(
        &self,
        group: &Group,
        action: AuditedAction,
        by: Option<AuditRecord>,
    ) -> Result<Command, ProposeError> {
        if by.is_some() {
            require_audit_rules(group)?;
        }
        Ok(action.into_command(by))
    }

    /// Declares a resource.
    pub(crate) async fn declare(
        &self,
        registration: Registration,
        request: Option<String>,
        by: Option<AuditRecord>,
    ) -> Result<Committed, ProposeError> {
        let shard = self.shard_of(&registration.spec.id);
        self.group(shard).require_rules(registration.spec.readable_since())?;
        let action = AuditedAction::Register(Box::new(registration));
        let command = self.command_for(self.group(shard), action, by)?;
        self.propose(shard, Envelope { request, command }).await
    }

    /// Proposes an agent's late results.
    pub(crate) async fn backfill(
        &self,
        shard: ShardId,
        backfill: Backfill,
    ) -> Result<Committed, ProposeError> {
        self.group(shard).require_rules(AGENT_RULES)?;
        self.propose(shard, Command::Backfill(Box::new(backfill)).into()).await
    }

    /// Removes a resource.
    pub(crate) async fn remove(
        &self,
        removal: Removal,
        request: Option<String>,
        by: Option<AuditRecord>,
    ) -> Result<Committed, ProposeError> {
        let shard = self.shard_of(&removal.id);
        let command = self.command_for(self.group(shard), AuditedAction::Remove(removal), by)?;
        self.propose(shard, Envelope { request, command }).await
    }

    /// Submits a report for a resource with a push check.
    pub(crate) async fn push(
        &self,
        push: Push,
        request: Option<String>,
    ) -> Result<Committed, ProposeError> {
        let shard = self.shard_of(&push.resource);
        self.propose(shard, Envelope { request, command: Command::Push(Box::new(push)) }).await
    }
}

/// First rules version that supports audited commands, the restart lock and sources.
const AUDIT_RULES: u32 = 4;

/// Checks that all nodes of a group support these commands.
pub(crate) fn require_audit_rules(group: &Group) -> Result<(), ProposeError> {
    // Not the current version: the restart lock must work during a rolling upgrade.
    group.require_rules(AUDIT_RULES)
}
