//! Audited changes, their callers, and API tokens.

use model::{NodeId, WallTime, access::Role, maintenance::Maintenance, selector::Selector};
use serde::{Deserialize, Serialize};

use super::{
    Command, NodeStanding, RecurringWindow, Registration, Removal, RestartLockChange, SinkChange,
};

/// A change and its audit record. Both are stored atomically.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Audited {
    /// The audit record.
    pub record: AuditRecord,
    /// The requested change.
    pub action: AuditedAction,
}

/// The audit record of a request, and the caller's scope.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRecord {
    /// A single-line JSON object, written by the node that received the request.
    pub text: String,
    /// The caller's scope. Resources outside it cannot be changed.
    pub within: Selector,
}

/// An action that can be audited.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum AuditedAction {
    /// `meta`: an action outside the replicated state. It is audited before it is performed.
    External,
    /// See [`Command::Register`].
    Register(Box<Registration>),
    /// See [`Command::Remove`].
    Remove(Removal),
    /// See [`Command::SetMaintenance`].
    SetMaintenance {
        /// The window's name.
        name: String,
        /// The window; absent to delete.
        window: Option<Maintenance>,
    },
    /// See [`Command::SetNodeState`].
    SetNodeState {
        /// The node.
        node: NodeId,
        /// The new state.
        standing: NodeStanding,
        /// The number of removed nodes when the safety check ran.
        left: usize,
    },
    /// See [`Command::AllowNode`].
    AllowNode {
        /// Its old id.
        node: NodeId,
    },
    /// See [`Command::ChangeSink`].
    ChangeSink(SinkChange),
    /// `meta`: adds a token.
    AddToken(Box<Token>),
    /// `meta`: revokes the token with this id.
    RevokeToken(String),
    /// See [`Command::RestartLock`].
    RestartLock(RestartLockChange),
    /// See [`Command::ReplaceNode`].
    ReplaceNode {
        /// Its id.
        node: NodeId,
        /// The number of removed nodes when the safety check ran.
        left: usize,
    },
    /// See [`Command::SetRecurringMaintenance`].
    SetRecurringMaintenance(Box<RecurringWindow>),
    /// See [`Command::DismissFault`].
    DismissFault(Box<super::Dismissal>),
}

/// An API token as stored in `meta`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// The public id.
    pub id: String,
    /// The SHA-256 digest of the secret.
    pub digest: [u8; 32],
    /// The display name of its holder.
    pub name: String,
    /// The holder's role.
    pub role: Role,
    /// The holder's scope.
    pub within: Selector,
    /// The expiry time, if any.
    pub expires_at: Option<WallTime>,
    /// The creation time, assigned when the command is applied.
    pub created_at: WallTime,
    /// True for the login session of a user who signed in through an identity provider.
    pub is_session: bool,
}

impl AuditedAction {
    /// Returns true if the action is applied in `meta`.
    pub(crate) const fn is_for_meta(&self) -> bool {
        !matches!(
            self,
            Self::Register(_) | Self::Remove(_) | Self::ChangeSink(_) | Self::DismissFault(_)
        )
    }

    /// Converts the action to a command, which is audited if `audit` is given.
    pub(crate) fn into_command(self, audit: Option<AuditRecord>) -> Command {
        let Some(audit) = audit else { return self.unaudited() };
        Command::Audited(Box::new(Audited { record: audit, action: self }))
    }

    fn unaudited(self) -> Command {
        match self {
            Self::Register(registration) => Command::Register(registration),
            Self::Remove(removal) => Command::Remove(removal),
            Self::SetMaintenance { name, window } => Command::SetMaintenance { name, window },
            Self::SetNodeState { node, standing, left } => {
                Command::SetNodeState { node, standing, left }
            }
            Self::AllowNode { node } => Command::AllowNode { node },
            Self::ChangeSink(change) => Command::ChangeSink(change),
            Self::RestartLock(change) => Command::RestartLock(change),
            Self::ReplaceNode { node, left } => Command::ReplaceNode { node, left },
            Self::SetRecurringMaintenance(set) => Command::SetRecurringMaintenance(set),
            Self::DismissFault(dismissal) => Command::DismissFault(dismissal),
            // These actions are always audited.
            Self::External | Self::AddToken(_) | Self::RevokeToken(_) => {
                Self::into_command(self, Some(AuditRecord::default()))
            }
        }
    }
}
