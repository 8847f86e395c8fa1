//! The versions of configurations and maintenance windows that a shard adopts from `meta`.
//!
//! The highest stored version wins and rejects lower ones. An impossible version from a faulty node would block all
//! later ones, so it counts as 0.

use super::State;

/// An impossible version. `meta` numbers documents sequentially and windows by log index, and neither gets this high.
pub(crate) const NEVER: u64 = 1 << 48;

impl State {
    /// Returns the shard's current configuration version, or 0 if there is none.
    pub(crate) fn config_version(&self) -> u64 {
        self.given(self.head.config_version)
    }

    /// The version of a maintenance window, deletions included.
    pub(crate) fn window_version(&self, name: &str) -> Option<u64> {
        self.maintenance.get(name).map(|held| self.given(held.version))
    }

    /// Returns true if `meta` could have assigned this version. Rules version 1 accepted every number except the
    /// maximum, which crashed the process.
    pub(crate) fn can_have(&self, version: u64) -> bool {
        version < if self.head.rules_version >= 2 { NEVER } else { u64::MAX }
    }

    fn given(&self, version: u64) -> u64 {
        if self.can_have(version) { version } else { 0 }
    }
}
