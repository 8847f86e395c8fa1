//! The agent's identity and the addresses of its cluster, as the arguments and earlier starts determine them.
//!
//! Invariant: a secret is on disk before it is sent, and is discarded only when another one has been accepted. A token
//! enrols an agent once, so a revoked agent does not return with the token that is still in its arguments.

#[cfg(test)]
mod tests;

use link::{
    KeyPin, Token,
    protocol::{Hello, Secret, VERSION},
};
use serde::{Deserialize, Serialize};

/// The name of the file in the data directory.
pub(crate) const FILE: &str = "identity.json";

/// The validated arguments of this start.
#[derive(Default)]
pub(crate) struct Given {
    pub(crate) servers: Vec<String>,
    pub(crate) proxy: Option<String>,
    pub(crate) name: Option<String>,
    pub(crate) token: Option<Token>,
}

/// The content of [`FILE`].
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) servers: Vec<String>,
    pub(crate) proxy: Option<String>,
    /// The credentials that the cluster has accepted.
    enrolled: Option<Credentials>,
    /// New credentials and the token that is to enrol them.
    pending: Option<(Credentials, Secret)>,
    /// The checksum of the last token. The token itself could enrol other agents, and is not retained.
    last_token: Option<u32>,
}

/// An agent in a cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Credentials {
    pub(crate) name: String,
    pub(crate) pin: KeyPin,
    secret: Secret,
}

impl Credentials {
    fn is_of(&self, name: &str, pin: KeyPin) -> bool {
        self.name == name && self.pin == pin
    }

    /// Returns the first message of a connection.
    pub(crate) fn hello(&self, token: Option<&Secret>, instance: u64) -> Hello {
        let (name, secret, token) = (self.name.clone(), self.secret.clone(), token.cloned());
        let version = env!("CARGO_PKG_VERSION").to_owned();
        Hello {
            protocol: VERSION,
            version,
            name,
            secret,
            token,
            instance,
            can_scrape: true,
            can_assess: true,
            rules: model::health::RULES,
        }
    }
}

impl Identity {
    pub(crate) fn is_enrolled(&self) -> bool {
        self.enrolled.is_some()
    }

    /// Applies the arguments. Servers replace the stored ones together with their proxy.
    pub(crate) fn apply(&mut self, given: Given, host_name: &str) -> Result<(), String> {
        if !given.servers.is_empty() {
            (self.servers, self.proxy) = (given.servers, None);
        }
        self.proxy = given.proxy.or(self.proxy.take());
        let stored = self.credentials(false).map(|(credentials, _)| credentials.name.clone());
        let name = given.name.or(stored.clone()).unwrap_or_else(|| host_name.to_owned());
        match (given.token, stored) {
            (Some(token), _) => self.prepare_enrolment(name, token)?,
            (None, Some(stored)) if stored == name => {}
            (None, Some(stored)) => {
                return Err(format!(
                    "this data directory belongs to the agent {stored}; to enrol as {name}, add --token"
                ));
            }
            (None, None) => {
                return Err(
                    "this agent is not enrolled; run `bellwether agent token create`, and \
                            start it with --server URL --token TOKEN"
                        .to_owned(),
                );
            }
        }
        let missing = || "--server is missing; give the API address of a node".to_owned();
        if self.servers.is_empty() { Err(missing()) } else { Ok(()) }
    }

    fn prepare_enrolment(&mut self, name: String, token: Token) -> Result<(), String> {
        model::agent::validate_name(&name).map_err(|rule| {
            format!("the host name {name:?} cannot be used, because {rule}; set --name")
        })?;
        let is_same = |credentials: &Credentials| credentials.is_of(&name, token.pin);
        let earlier = self.pending.take().map(|(credentials, _)| credentials).filter(is_same);
        let is_used = self.last_token == Some(checksum(&token.secret));
        if !(is_used && self.enrolled.as_ref().is_some_and(is_same)) {
            // The response to an earlier attempt may have been lost, so its secret is retained.
            let new = || Credentials { name, pin: token.pin, secret: Secret::generate() };
            self.pending = Some((earlier.unwrap_or_else(new), token.secret));
        }
        Ok(())
    }

    /// Returns the credentials to send, with a token if they are new. A token for the enrolled name and cluster is
    /// used only once the enrolled credentials have been rejected.
    pub(crate) fn credentials(&self, is_rejected: bool) -> Option<(&Credentials, Option<&Secret>)> {
        let is_needed = |new: &Credentials| {
            is_rejected || !self.enrolled.as_ref().is_some_and(|old| old.is_of(&new.name, new.pin))
        };
        let pending = self.pending.as_ref().filter(|(new, _)| is_needed(new));
        let pending = pending.map(|(credentials, token)| (credentials, Some(token)));
        pending.or(self.enrolled.as_ref().map(|credentials| (credentials, None)))
    }

    /// Notes that the cluster has accepted a `Hello`. Returns true if the identity has changed.
    pub(crate) fn accept(&mut self, had_token: bool) -> bool {
        let Some((credentials, token)) = self.pending.take() else { return false };
        self.last_token = Some(checksum(&token));
        if had_token {
            self.enrolled = Some(credentials);
        }
        true
    }

    /// Returns to the enrolled credentials, if there are any, after a token was rejected.
    pub(crate) fn abandon_enrolment(&mut self) {
        if self.is_enrolled() {
            self.pending = None;
        }
    }
}

fn checksum(token: &Secret) -> u32 {
    crc32c::crc32c(token.0.as_bytes())
}
