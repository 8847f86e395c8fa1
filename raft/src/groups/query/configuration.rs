//! Queries of the configuration versions retained in `meta`.

use std::ops::ControlFlow;

use model::WallTime;

use super::events::corrupt;
use crate::{
    base::error::ReadError,
    groups::Groups,
    state::StoredConfig,
    store::{
        disk::{Space, View},
        keys::Kind,
        record::decode,
    },
};

/// A version of the configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigVersion {
    /// The version number.
    pub version: u64,
    /// SHA-256 of the document, in hexadecimal.
    pub digest: String,
    /// The document, as JSON text; empty in a list.
    pub document: String,
    /// The file that it was read from, for display.
    pub file: String,
    /// The time at which it took effect.
    pub loaded_at: WallTime,
    /// The caller of `config apply`, or `None` for a configuration file.
    pub applied_by: Option<String>,
}

impl From<StoredConfig> for ConfigVersion {
    fn from(stored: StoredConfig) -> Self {
        let StoredConfig { version, loaded_at, document, applied_by } = stored;
        let (digest, file, document) = (document.digest, document.origin, document.document);
        Self { version, digest, document, file, loaded_at, applied_by }
    }
}

impl Groups {
    /// Returns all retained versions, newest first, without their documents.
    pub(crate) async fn config_history(&self) -> Result<Vec<ConfigVersion>, ReadError> {
        let mut retained = self.stored_configs(0, u64::MAX, false).await?;
        retained.reverse();
        Ok(retained)
    }

    /// Returns one version with its document.
    pub(crate) async fn stored_config(
        &self,
        version: u64,
    ) -> Result<Option<ConfigVersion>, ReadError> {
        let found = self.stored_configs(version, version.saturating_add(1), true).await?;
        Ok(found.into_iter().next())
    }

    async fn stored_configs(
        &self,
        from: u64,
        to: u64,
        with_documents: bool,
    ) -> Result<Vec<ConfigVersion>, ReadError> {
        self.meta().barrier().await?;
        let replica = &self.meta().replica;
        let key = |version| replica.keys.number(Kind::Config, version);
        let (mut found, mut outcome) = (Vec::new(), Ok(()));
        let scanned = replica.store.scan(Space::State, &key(from), &key(to), &mut |key, bytes| {
            match decode::<StoredConfig>(key, bytes) {
                Ok(stored) => {
                    let mut version = ConfigVersion::from(stored);
                    if !with_documents {
                        // Each document can be 64 MiB.
                        version.document = String::new();
                    }
                    found.push(version);
                    ControlFlow::Continue(())
                }
                Err(damaged) => {
                    outcome = Err(damaged);
                    ControlFlow::Break(())
                }
            }
        });
        scanned.and(outcome.map_err(Into::into)).map_err(corrupt)?;
        Ok(found)
    }
}
