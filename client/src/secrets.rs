//! The node's secrets, and the destinations that each may be sent to.
//!
//! Invariant: a secret leaves its file only once every recipient is among its origins. A check from the
//! configuration file may send a secret without origins anywhere: both have the same author.

use std::{
    collections::BTreeMap,
    fmt::Debug,
    path::{Path, PathBuf},
    pin::Pin,
    sync::Arc,
};

use model::{
    Miss,
    origins::{AllowedOrigin, SecretDestination},
    spec::Origin,
};
use serde::Deserialize;

use crate::{budget::Budget, error::ProbeError, files};

const MAX_SECRET_BYTES: u64 = 64 * 1024;

/// An entry of the node's `secrets:` map.
#[derive(Debug, Clone)]
pub struct Secret {
    /// The file that holds it.
    pub file: PathBuf,
    /// Allowed destinations. If empty, only checks from the configuration file may use it.
    pub origins: Vec<AllowedOrigin>,
}

/// Secrets that belong to the author of a check, who may therefore send them anywhere.
pub trait SecretStore: Debug + Send + Sync {
    /// Returns the value of a secret, or the reason why it is unavailable.
    fn read<'a>(
        &'a self,
        name: &'a str,
    ) -> Pin<Box<dyn Future<Output = Result<String, String>> + Send + 'a>>;
}

/// The node's `secrets:` map, or a store that replaces it.
#[derive(Debug, Clone, Default)]
pub struct Secrets(BTreeMap<String, Secret>, Option<Arc<dyn SecretStore>>);

impl FromIterator<(String, Secret)> for Secrets {
    fn from_iter<I: IntoIterator<Item = (String, Secret)>>(entries: I) -> Self {
        Self(entries.into_iter().collect(), None)
    }
}

impl Secrets {
    /// Looks up all names in `store`, and has none of the node's secrets.
    #[must_use]
    pub fn of_store(store: Arc<dyn SecretStore>) -> Self {
        Self(BTreeMap::new(), Some(store))
    }

    /// Reads a password or token that will be sent to all of `to`, without its final line break.
    ///
    /// # Errors
    /// The secret may not be sent there, or its file cannot be read within the budget.
    pub async fn read(
        &self,
        secret: &SecretRef,
        declared: Origin,
        to: &[SecretDestination],
        budget: Budget,
    ) -> Result<Vec<u8>, ProbeError> {
        self.authorize_all(secret, declared, to)?;
        let (_, text) = self.read_unchecked(secret, budget).await?;
        Ok(without_line_break(&text).to_vec())
    }

    /// Returns the file of a named secret that will be sent to all of `to`, for libraries that read it themselves.
    ///
    /// # Errors
    /// The secret is unknown or may not be sent there.
    pub fn file(
        &self,
        name: &str,
        declared: Origin,
        to: &[SecretDestination],
    ) -> Result<&Path, String> {
        self.authorize_all(&SecretRef::Named(name.to_owned()), declared, to)
            .and_then(|()| self.entry(name))
            .map(|secret| secret.file.as_path())
            .map_err(ProbeError::into_detail)
    }

    /// Verifies that a check declared at `declared` may send the secret to `to`.
    ///
    /// # Errors
    /// The secret is unknown or may not be sent there.
    pub fn authorize(
        &self,
        secret: &SecretRef,
        declared: Origin,
        to: &SecretDestination,
    ) -> Result<(), ProbeError> {
        let name = match (secret, declared) {
            (SecretRef::Named(_), _) if self.1.is_some() => return Ok(()),
            (SecretRef::Named(name), _) => name,
            (SecretRef::File(_), Origin::Config) => return Ok(()),
            (SecretRef::File(_), Origin::Api) => {
                let detail = "only the configuration file may name files of the node";
                return Err(ProbeError::missed(Miss::Secret, detail));
            }
        };
        let origins = &self.entry(name)?.origins;
        let is_free = origins.is_empty() && declared == Origin::Config;
        if is_free || origins.iter().any(|origin| origin.allows(to)) {
            return Ok(());
        }
        let detail = format!(
            "`secrets.{name}.origins` in the node's configuration does not let this secret go to {to}"
        );
        Err(ProbeError::missed(Miss::Secret, detail))
    }

    /// Returns the path and contents of a secret, less a byte order mark. The caller must [`Self::authorize`] each
    /// recipient itself; prefer [`Self::read`].
    ///
    /// # Errors
    /// The secret is unknown, or its file cannot be read within the budget.
    pub async fn read_unchecked(
        &self,
        secret: &SecretRef,
        budget: Budget,
    ) -> Result<(PathBuf, Vec<u8>), ProbeError> {
        if let (SecretRef::Named(name), Some(store)) = (secret, &self.1) {
            let value = tokio::time::timeout_at(budget.end(), store.read(name)).await;
            let value =
                value.unwrap_or_else(|_| Err(format!("reading the secret {name} timed out")));
            let value = value.map_err(|detail| ProbeError::missed(Miss::Secret, detail))?;
            return Ok((name.into(), value.into_bytes()));
        }
        let path = match secret {
            SecretRef::File(path) => PathBuf::from(path),
            SecretRef::Named(name) => self.entry(name)?.file.clone(),
        };
        let text = files::with_timeout(files::read(&path, MAX_SECRET_BYTES), budget).await?;
        let text = text.strip_prefix("\u{feff}".as_bytes()).map(<[u8]>::to_vec).unwrap_or(text);
        Ok((path, text))
    }

    /// An empty list is rejected, because it would skip the authorization.
    fn authorize_all(
        &self,
        secret: &SecretRef,
        declared: Origin,
        to: &[SecretDestination],
    ) -> Result<(), ProbeError> {
        if to.is_empty() {
            let (SecretRef::Named(name) | SecretRef::File(name)) = secret;
            return Err(ProbeError::missed(
                Miss::Secret,
                format!("the secret `{name}` has no destination"),
            ));
        }
        to.iter().try_for_each(|destination| self.authorize(secret, declared, destination))
    }

    fn entry(&self, name: &str) -> Result<&Secret, ProbeError> {
        self.0.get(name).ok_or_else(|| {
            ProbeError::missed(Miss::Secret, format!("the node's `secrets:` map has no `{name}`"))
        })
    }
}

/// Strips the line break that editors add to a file. Spaces stay: they may be part of a password.
#[must_use]
pub fn without_line_break(text: &[u8]) -> &[u8] {
    let text = text.strip_suffix(b"\n").unwrap_or(text);
    text.strip_suffix(b"\r").unwrap_or(text)
}

/// The source of a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SecretRef {
    /// A file of the node.
    File(String),
    /// An entry of the node's `secrets:` map.
    Named(String),
}

impl SecretRef {
    /// Builds a reference from two mutually exclusive keys: a file or a secret's name.
    pub fn of(file: Option<String>, name: Option<String>) -> Option<Self> {
        name.map(Self::Named).or(file.map(Self::File))
    }

    /// The name in the `secrets:` map, unless it is a file.
    pub fn name(&self) -> Option<&str> {
        if let Self::Named(name) = self { Some(name) } else { None }
    }
}

/// A user name and the source of its password.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "BTreeMap<String, String>")]
pub struct BasicAuth {
    /// The user name; it contains no colon.
    pub username: String,
    /// The password.
    pub password: SecretRef,
}

impl TryFrom<BTreeMap<String, String>> for BasicAuth {
    type Error = &'static str;

    fn try_from(mut keys: BTreeMap<String, String>) -> Result<Self, Self::Error> {
        let username =
            keys.remove("username").ok_or("a user name and a password are both required")?;
        let password = SecretRef::of(keys.remove("password_file"), keys.remove("password_secret"));
        Ok(Self {
            username,
            password: password.ok_or("a user name and a password are both required")?,
        })
    }
}
