//! Who asks.

use std::{fmt, net::IpAddr, sync::Arc};

use model::{WallTime, access::Role};
use raft::Shards;
use serde_json::{Value, json};

use super::{Call, Reach, admit};
use crate::error::ApiError;

/// Where a request comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Peer {
    /// Another machine, a proxy, or this one.
    Address(IpAddr),
    /// A user of this machine, by the node's own socket.
    Local(u32),
}

/// Somebody who has made a call. Where access is not limited, that may be anybody.
#[derive(Debug, Clone, Default)]
pub(crate) struct Caller(Option<Arc<Known>>);

/// What is known of a caller.
#[derive(Debug)]
struct Known {
    who: Who,
    /// None of a stranger, who may make few calls.
    role: Option<Role>,
    reach: Reach,
    from: Option<Peer>,
    call: Call,
}

/// By what somebody is known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Who {
    /// Nothing.
    Stranger,
    /// A token.
    Token {
        /// Its public part.
        id: String,
        /// Whom it is for.
        name: String,
        /// Whether that is somebody who has signed in, maybe more than once.
        is_session: bool,
    },
    /// A provider, for as long as its word counts.
    Person {
        /// The provider and the person's number there: names and addresses change hands.
        id: String,
        /// The name, for people.
        name: String,
        /// Until then.
        until: WallTime,
    },
    /// The socket in the node's data directory.
    Local(u32),
}

impl Caller {
    pub(super) fn new(
        who: Who,
        (role, reach): (Option<Role>, Reach),
        (from, call): (Option<Peer>, Call),
    ) -> Self {
        Self(Some(Arc::new(Known { who, role, reach, from, call })))
    }

    /// The resources that are there for it.
    pub(crate) fn reach(&self) -> &Reach {
        self.0.as_ref().map_or(Reach::ALL, |known| &known.reach)
    }

    /// Whether it may be told more than whether the node is well.
    pub(crate) fn is_known(&self) -> bool {
        self.0.as_ref().is_none_or(|known| known.who != Who::Stranger)
    }

    /// Refuses another call than the one that it was let in for, unless it may make that, too.
    pub(crate) fn may(&self, call: Call) -> Result<(), ApiError> {
        match self.0.as_ref().map(|known| known.role) {
            None => Ok(()),
            Some(Some(role)) => admit::allow(call, role, self.reach()),
            Some(None) => Err(admit::unknown("this needs a token")),
        }
    }

    /// Whether its credentials still count: streams outlast them.
    pub(crate) fn still_counts(&self, shards: &Shards) -> bool {
        match self.0.as_ref().map(|known| &known.who) {
            Some(Who::Token { id, .. }) => {
                let over = |at: Option<WallTime>| at.is_some_and(|at| at <= shards.now());
                shards.token(id).is_some_and(|token| !over(token.expires_at))
            }
            Some(Who::Person { until, .. }) => *until > shards.now(),
            None | Some(Who::Stranger | Who::Local(_)) => true,
        }
    }

    /// How people call it; empty where access is not limited.
    pub(crate) fn name(&self) -> String {
        let known = self.0.as_ref();
        known.map_or_else(String::new, |known| match known.who.name() {
            "" => known.who.id(known.from),
            name => name.to_owned(),
        })
    }

    /// Who is counted together with it; nobody where access is not limited.
    pub(crate) fn payer(&self) -> Option<String> {
        self.0.as_ref().map(|known| match &known.who {
            Who::Token { name, is_session: true, .. } => name.clone(),
            who => who.id(known.from),
        })
    }

    /// Where it asks from, as far as that is known.
    pub(super) fn from(&self) -> Option<Peer> {
        self.0.as_ref()?.from
    }

    pub(super) fn who(&self) -> Option<&Who> {
        self.0.as_ref().map(|known| &known.who)
    }

    /// What is remembered of it, if anything is.
    pub(super) fn remembered(&self) -> Option<Value> {
        let Known { who, role, reach, from, call } = &**self.0.as_ref()?;
        Some(json!({
            "who": who.id(None),
            "name": who.name(),
            "role": role,
            "selector": reach.selector(),
            "from": from.map(|from| from.to_string()),
            "call": call.name(),
        }))
    }

    /// For the caller itself.
    pub(super) fn shown(&self) -> Option<(String, &str, Option<Role>)> {
        let known = self.0.as_ref()?;
        Some((known.who.id(known.from), known.who.name(), known.role))
    }
}

impl Who {
    /// What tells it from all others; of a stranger the address.
    fn id(&self, from: Option<Peer>) -> String {
        match self {
            Self::Stranger => from.map_or_else(|| "stranger".to_owned(), |from| from.to_string()),
            Self::Token { id, .. } => format!("token:{id}"),
            Self::Person { id, .. } => id.clone(),
            Self::Local(uid) => format!("local:{uid}"),
        }
    }

    fn name(&self) -> &str {
        match self {
            Self::Token { name, .. } | Self::Person { name, .. } => name,
            Self::Stranger | Self::Local(_) => "",
        }
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.to_canonical().fmt(f),
            Self::Local(uid) => write!(f, "local:{uid}"),
        }
    }
}
