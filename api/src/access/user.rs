//! The stored form of a local user, and its invitation and reset links.
//!
//! Invariant: a session is valid only while its id starts with its user's `generation`. Replacing that value therefore
//! ends all of the user's sessions in the same write, on every node that applies it.

use api_types::access::UserView;
use model::{Millis, WallTime, access::Role, hexadecimal, selector::Selector};
use raft::Shards;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store::{Collection, Edit, EditError, Limits, Prefix, Record};

use super::{
    Object,
    password::PasswordHash,
    token::{digest, random},
};
use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// With all of their sessions, the users stay below the cluster's limit of 50,000 tokens.
const MAX_USERS: usize = 2_000;
pub(super) const MAX_NAME_BYTES: usize = 100;
const INVITATION_LIFETIME: Millis = Millis::from_secs(7 * 86_400);
const RESET_LIFETIME: Millis = Millis::from_secs(86_400);

pub(super) static USERS: Collection<User> =
    Collection::json(Prefix::User, Limits::records(MAX_USERS));

/// A local user. The checksum of its record can serve as its version: the random salt prevents testing a guess with it.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct User {
    pub(super) role: Role,
    pub(super) within: Selector,
    pub(super) is_disabled: bool,
    created_at: WallTime,
    /// Random, so that a user who is created again does not inherit sessions.
    pub(super) generation: String,
    /// `None` until the invitation is accepted.
    pub(super) password: Option<PasswordHash>,
    pub(super) link: Option<Link>,
    /// The admin who made the last link, and who can therefore know the password.
    #[serde(default)]
    pub(super) linked_by: String,
}

/// The only link with which a user's password can be set.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Link {
    digest: [u8; 32],
    expires_at: WallTime,
}

impl User {
    pub(super) fn new(role: Role, within: Selector, now: WallTime) -> Result<Self, ApiError> {
        Ok(Self {
            role,
            within,
            is_disabled: false,
            created_at: now,
            generation: new_generation()?,
            password: None,
            link: None,
            linked_by: String::new(),
        })
    }

    pub(super) fn end_sessions(&mut self) -> Result<(), ApiError> {
        self.generation = new_generation()?;
        Ok(())
    }

    /// Replaces the password, which also ends the sessions and the link.
    pub(super) fn set_password(&mut self, hash: PasswordHash) -> Result<(), ApiError> {
        self.password = Some(hash);
        self.link = None;
        self.end_sessions()
    }

    /// Replaces the link. Returns its key, which is not stored, and its expiry time.
    pub(super) fn renew_link(
        &mut self,
        by: String,
        now: WallTime,
    ) -> Result<(String, WallTime), ApiError> {
        let key = hexadecimal(&random::<32>()?);
        let lifetime = if self.password.is_some() { RESET_LIFETIME } else { INVITATION_LIFETIME };
        let expires_at = now.plus(lifetime);
        self.linked_by = by;
        self.link = Some(Link { digest: digest(&key), expires_at });
        Ok((key, expires_at))
    }

    pub(super) fn accepts_link(&self, key: &str, now: WallTime) -> bool {
        let matches = |link: &Link| now < link.expires_at && link.digest == digest(key);
        !self.is_disabled && self.link.as_ref().is_some_and(matches)
    }

    pub(super) fn view(&self, record: &Record<Self>) -> UserView {
        UserView {
            name: record.name().to_owned(),
            role: self.role.to_string(),
            selector: self.within.to_string(),
            disabled: self.is_disabled,
            state: self.state().to_owned(),
            created_at: self.created_at,
            version: record.version(),
            link: None,
            link_expires_at: None,
        }
    }

    fn state(&self) -> &'static str {
        match (self.is_disabled, &self.password) {
            (true, _) => "disabled",
            (false, None) => "invited",
            (false, Some(_)) => "active",
        }
    }

    fn audited(&self) -> Value {
        json!({
            "role": self.role.as_str(),
            "selector": self.within.to_string(),
            "state": self.state(),
            "link_expires_at": self.link.as_ref().map(|link| link.expires_at),
        })
    }
}

/// Returns true if a user with this name is disabled, or cannot be decoded and so may be.
pub(super) fn is_disabled(shards: &Shards, name: &str) -> bool {
    let record = USERS.record(shards, &name.to_lowercase());
    record.is_some_and(|record| !record.decode().is_ok_and(|user| !user.is_disabled))
}

/// Audits a change and stores it, unless another node has changed the user. `None` deletes the user.
pub(super) async fn save(
    api: &ApiState,
    edit: Edit<User>,
    name: &str,
    after: Option<&User>,
) -> Result<(), ApiError> {
    let before = edit.before().and_then(|record| record.decode().ok());
    let audit = api.audit_record(Object {
        name,
        before: before.as_ref().map_or(Value::Null, User::audited),
        after: after.map_or(Value::Null, User::audited),
    });
    let record = after.map(|user| USERS.encode(name, user));
    edit.swap(record.as_ref(), audit).await.map_err(|error| match error {
        EditError::Modified => ApiError::new(
            Kind::Conflict,
            format!("the user {name} was modified by another request; retry"),
        ),
        EditError::Limit(_) => ApiError::new(
            Kind::Unprocessable,
            format!("the limit of {MAX_USERS} users is reached; delete one"),
        ),
        EditError::Audit(error) => error.into(),
        EditError::Propose(error) => error.into(),
    })
}

fn new_generation() -> Result<String, ApiError> {
    Ok(hexadecimal(&random::<6>()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_link_of_an_enabled_user_is_accepted_until_it_expires() {
        let now = WallTime(0);
        let mut user = User::new(Role::Viewer, Selector::default(), now).unwrap();
        let (replaced, _) = user.renew_link(String::new(), now).unwrap();
        let (key, expires_at) = user.renew_link(String::new(), now).unwrap();

        assert!(user.accepts_link(&key, expires_at.minus(Millis(1))));
        assert!(!user.accepts_link(&key, expires_at));
        assert!(!user.accepts_link(&replaced, now));
        user.is_disabled = true;
        assert!(!user.accepts_link(&key, now));
    }
}
