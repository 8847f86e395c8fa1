//! The identity of a caller.

use std::{fmt, net::IpAddr, sync::Arc};

use model::{WallTime, access::Role};
use raft::Shards;
use serde_json::{Value, json};

use super::{Call, Reach, admit};
use crate::error::ApiError;

/// The origin of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Peer {
    /// A TCP client or proxy.
    Address(IpAddr),
    /// A local user (by uid) on the node's Unix socket.
    Local(u32),
}

/// The caller of a request. Holds `None` if authentication is disabled.
#[derive(Debug, Clone, Default)]
pub(crate) struct Caller(Option<Arc<Known>>);

/// Identity and permissions of a caller.
#[derive(Debug)]
struct Known {
    who: Who,
    /// `None` for an anonymous caller, who may only make public calls.
    role: Option<Role>,
    reach: Reach,
    from: Option<Peer>,
    call: Call,
}

/// The authenticated principal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Who {
    /// No credentials.
    Stranger,
    /// A cluster token.
    Token {
        /// Public id of the token.
        id: String,
        /// Name of the token's holder.
        name: String,
        /// True for a sign-in session. One user can have several.
        is_session: bool,
    },
    /// A user with a token from the OpenID Connect provider.
    Person {
        /// Subject and issuer. Names and email addresses are not used, because they can be reassigned.
        id: String,
        /// Display name.
        name: String,
        /// Expiry time of the token.
        until: WallTime,
    },
    /// A user of the Unix socket in the node's data directory.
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

    /// Returns the set of resources that the caller can access.
    pub(crate) fn reach(&self) -> &Reach {
        self.0.as_ref().map_or(Reach::ALL, |known| &known.reach)
    }

    /// Returns true unless the caller is anonymous and thus limited to basic health information.
    pub(crate) fn is_known(&self) -> bool {
        self.0.as_ref().is_none_or(|known| known.who != Who::Stranger)
    }

    /// Authorizes an additional call, other than the one that the request was admitted for.
    pub(crate) fn may(&self, call: Call) -> Result<(), ApiError> {
        match self.0.as_ref().map(|known| known.role) {
            None => Ok(()),
            Some(Some(role)) => admit::allow(call, role, self.reach()),
            Some(None) => Err(admit::unknown("this needs a token")),
        }
    }

    /// Returns true if the credentials are still valid. Streams can outlive them.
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

    /// Returns the display name; empty if authentication is disabled.
    pub(crate) fn name(&self) -> String {
        let known = self.0.as_ref();
        known.map_or_else(String::new, |known| match known.who.name() {
            "" => known.who.id(known.from),
            name => name.to_owned(),
        })
    }

    /// Returns the key under which the caller is rate-limited; `None` if authentication is disabled.
    pub(crate) fn payer(&self) -> Option<String> {
        self.0.as_ref().map(|known| match &known.who {
            Who::Token { name, is_session: true, .. } => name.clone(),
            who => who.id(known.from),
        })
    }

    /// Returns the origin of the request, if known.
    pub(super) fn from(&self) -> Option<Peer> {
        self.0.as_ref()?.from
    }

    pub(super) fn who(&self) -> Option<&Who> {
        self.0.as_ref().map(|known| &known.who)
    }

    /// Returns the caller's fields for an audit record; `None` if authentication is disabled.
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

    /// Returns the id, name and role, for showing to the caller.
    pub(super) fn shown(&self) -> Option<(String, &str, Option<Role>)> {
        let known = self.0.as_ref()?;
        Some((known.who.id(known.from), known.who.name(), known.role))
    }
}

impl Who {
    /// Returns a unique id. For an anonymous caller this is its address.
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
