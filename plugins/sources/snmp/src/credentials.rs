//! A source's credentials, which its sessions, its sweep and its trap listener share.
//!
//! Invariant: a secret is used for a device only if its origins allow that device, and a changed file takes effect
//! within [`SECRET_TTL`].

mod keys;

use std::{sync::Arc, time::Duration};

pub(crate) use async_snmp::{AuthProtocol, PrivProtocol};
use client::{
    Budget, Client, ProbeError,
    dial::{Dialer, Endpoint},
    secrets::{SecretRef, SecretWatch},
};
use model::spec::Origin;
use tokio::{sync::Mutex, time::Instant};

pub(crate) use self::keys::{Keys, Protocols, des_salt};

/// The names of the authentication protocols, in the order in which they are tried.
pub(crate) const AUTH_PROTOCOLS: &[&str] = &["sha256", "sha", "sha512", "md5", "sha384", "sha224"];
/// The names of the privacy protocols, in the order in which they are tried.
pub(crate) const PRIVACY_PROTOCOLS: &[&str] =
    &["aes", "aes256", "aes256c", "des", "aes192", "aes192c", "3des"];

const SECRET_TTL: Duration = Duration::from_secs(10);
const SECRET_TIMEOUT: Duration = Duration::from_secs(5);
/// RFC 3414, section 11.2.
const MIN_PASSWORD_BYTES: usize = 8;

/// The declared credentials.
#[derive(Debug, Clone)]
pub(crate) enum Credentials {
    /// Version 1 or 2c.
    Community { is_v1: bool, community: SecretRef },
    /// Version 3. A protocol that is `None` is detected for each device.
    User {
        name: String,
        auth_password: Option<SecretRef>,
        privacy_password: Option<SecretRef>,
        auth_protocol: Option<AuthProtocol>,
        privacy_protocol: Option<PrivProtocol>,
        context: String,
    },
}

/// Parses one of [`AUTH_PROTOCOLS`].
pub(crate) fn auth_protocol(name: &str) -> Option<AuthProtocol> {
    name.parse().ok()
}

/// Parses one of [`PRIVACY_PROTOCOLS`]. As in net-snmp, a final `c` selects Cisco's key extension.
pub(crate) fn privacy_protocol(name: &str) -> Option<PrivProtocol> {
    match name {
        "aes192" => Some(PrivProtocol::Aes192Blumenthal),
        "aes256" => Some(PrivProtocol::Aes256Blumenthal),
        "aes192c" => Some(PrivProtocol::Aes192Reeder),
        "aes256c" => Some(PrivProtocol::Aes256Reeder),
        _ => name.parse().ok(),
    }
}

impl Credentials {
    /// Returns the community or the authentication password, then the privacy password.
    fn secrets(&self) -> impl Iterator<Item = &SecretRef> {
        let secrets = match self {
            Self::Community { community, .. } => [Some(community), None],
            Self::User { auth_password, privacy_password, .. } => {
                [auth_password.as_ref(), privacy_password.as_ref()]
            }
        };
        secrets.into_iter().map_while(|secret| secret)
    }

    /// Returns every combination of protocols that a device may use, likeliest first; none without a password.
    pub(crate) fn candidates(&self) -> Vec<Protocols> {
        let Self::User { auth_protocol: auth, privacy_protocol: privacy, .. } = self else {
            return Vec::new();
        };
        let privacies: Vec<_> = match self.secrets().count() {
            0 => return Vec::new(),
            1 => vec![None],
            _ if privacy.is_some() => vec![*privacy],
            _ => PRIVACY_PROTOCOLS.iter().map(|name| privacy_protocol(name)).collect(),
        };
        (AUTH_PROTOCOLS.iter().filter_map(|name| auth_protocol(name)))
            .filter(|candidate| auth.is_none_or(|declared| declared == *candidate))
            .flat_map(|auth| privacies.iter().map(move |&privacy| Protocols { auth, privacy }))
            .collect()
    }
}

/// The credentials of a source, and the client through which it reaches its devices.
pub(crate) struct Access {
    client: Arc<Client>,
    origin: Origin,
    pub(crate) credentials: Credentials,
    secret_watch: SecretWatch,
    cached: Mutex<Option<(Instant, Arc<Keys>)>>,
}

impl Access {
    pub(crate) fn new(client: Arc<Client>, origin: Origin, credentials: Credentials) -> Arc<Self> {
        let secret_watch = client.secrets.watch(credentials.secrets().filter_map(SecretRef::name));
        Arc::new(Self { client, origin, credentials, secret_watch, cached: Mutex::new(None) })
    }

    pub(crate) fn dialer(&self) -> Dialer<'_> {
        self.client.dialer(self.origin)
    }

    /// Returns the keys for requests to a device.
    pub(crate) async fn keys_for(&self, device: &Endpoint) -> Result<Arc<Keys>, String> {
        self.authorize(device)?;
        self.keys().await
    }

    /// Returns the keys for verifying what devices send: the same `Arc` for as long as the secrets stay the same.
    pub(crate) async fn keys(&self) -> Result<Arc<Keys>, String> {
        let mut cached = self.cached.lock().await;
        // A replaced value must not be sent to the origins of its successor.
        if self.secret_watch.take_change() {
            *cached = None;
        }
        let previous = match &*cached {
            Some((read_at, keys)) if read_at.elapsed() < SECRET_TTL => return Ok(Arc::clone(keys)),
            expired => expired.as_ref().map(|(_, keys)| Arc::clone(keys)),
        };
        let mut secrets = Vec::new();
        for secret in self.credentials.secrets() {
            secrets.push(self.read(secret).await?);
        }
        let unchanged = previous.filter(|keys| keys.secrets() == secrets);
        let keys = unchanged.unwrap_or_else(|| Arc::new(Keys::new(secrets)));
        *cached = Some((Instant::now(), Arc::clone(&keys)));
        Ok(keys)
    }

    fn authorize(&self, device: &Endpoint) -> Result<(), String> {
        let destinations = device.destinations();
        for secret in self.credentials.secrets() {
            // An address with a zone has no destination, which only a file of the configuration can do without.
            if destinations.is_empty() && secret.name().is_some() {
                return Err(format!("no secret's `origins` can name {}", device.host));
            }
            (destinations.iter())
                .try_for_each(|to| self.client.secrets.authorize(secret, self.origin, to))
                .map_err(ProbeError::into_detail)?;
        }
        Ok(())
    }

    async fn read(&self, secret: &SecretRef) -> Result<Vec<u8>, String> {
        if self.origin != Origin::Config && secret.name().is_none() {
            return Err("only the configuration file may name files of the node".to_owned());
        }
        let budget = Budget::until(Instant::now() + SECRET_TIMEOUT);
        let read = self.client.secrets.read_unchecked(secret, budget).await;
        let (path, text) = read.map_err(ProbeError::into_detail)?;
        // A device ignores a wrong community, so a stray space would be hard to find.
        let (path, text) = (path.display(), text.trim_ascii_end());
        match self.credentials {
            Credentials::Community { .. } if text.is_empty() => {
                Err(format!("{path} is empty; write the community into it"))
            }
            Credentials::User { .. } if text.len() < MIN_PASSWORD_BYTES => Err(format!(
                "the password in {path} is too short; SNMPv3 requires {MIN_PASSWORD_BYTES} characters"
            )),
            _ => Ok(text.to_vec()),
        }
    }
}
