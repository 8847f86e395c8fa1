//! Checks that somebody who acted as an admin still is one, without a request of theirs.

use model::{WallTime, access::Role};
use raft::Shards;
use serde::{Deserialize, Serialize};

use super::{
    Caller, Principal, token,
    user::{self, USERS},
};

/// The source of an admin's role. It is stored with approvals.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AdminProof {
    /// The token or OpenID Connect session with this id.
    Token(String),
    /// The record of the local user with this name, which outlasts a session.
    User {
        name: String,
        /// Tells the user from a later one of the same name.
        session: String,
    },
    /// Groups from the OpenID Connect provider, which are trusted until this time.
    Provider(WallTime),
    /// Groups from the proxy, which are trusted until a time.
    Proxy { name: String, until: WallTime },
    /// The node's Unix socket, or a node without authentication.
    Node,
}

impl AdminProof {
    /// Returns the proof for a caller who is an admin.
    pub(crate) fn of(caller: &Caller) -> Self {
        match caller.principal() {
            Some(Principal::Token { id, .. }) => Self::Token(id.clone()),
            Some(Principal::User { name, session }) => {
                Self::User { name: name.clone(), session: session.clone() }
            }
            Some(Principal::OidcUser { until, .. }) => Self::Provider(*until),
            Some(Principal::ProxyUser { name, until }) => {
                Self::Proxy { name: name.clone(), until: *until }
            }
            Some(Principal::Anonymous) => Self::Provider(WallTime(0)),
            Some(Principal::Local(_)) | None => Self::Node,
        }
    }

    /// Returns false for a local user who has been deleted or disabled, whatever the role.
    pub(crate) fn has_same_holder(&self, shards: &Shards) -> bool {
        let Self::User { name, session } = self else { return true };
        let user = USERS.get(shards, name);
        user.is_some_and(|it| !it.is_disabled && session.starts_with(&it.generation))
    }

    /// Returns true if its holder is still an admin without a selector.
    pub(crate) fn holds(&self, shards: &Shards) -> bool {
        match self {
            Self::Token(id) => shards.token(id).is_some_and(|it| {
                it.role == Role::Admin && it.within.is_empty() && token::is_valid(shards, &it)
            }),
            Self::User { name, session } => USERS.get(shards, name).is_some_and(|it| {
                it.role == Role::Admin
                    && it.within.is_empty()
                    && !it.is_disabled
                    && session.starts_with(&it.generation)
            }),
            Self::Provider(until) => *until > shards.now(),
            Self::Proxy { name, until } => {
                *until > shards.now() && !user::is_disabled(shards, name)
            }
            Self::Node => true,
        }
    }
}
