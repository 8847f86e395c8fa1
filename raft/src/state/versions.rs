//! The versions of configurations and maintenance windows that a shard adopts from `meta`.
//!
//! The highest stored version wins and rejects lower ones. An impossible version from a faulty node would block all
//! later ones, so it counts as 0.

use super::State;

/// An impossible version. `meta` numbers documents sequentially and windows by log index, and neither gets this high.
pub(crate) const IMPOSSIBLE_VERSION: u64 = 1 << 48;

impl State {
    /// Returns the shard's current configuration version, or 0 if there is none.
    pub(crate) fn config_version(&self) -> u64 {
        self.version_or_zero(self.head.config_version)
    }

    /// The version of a maintenance window, deletions included.
    pub(crate) fn window_version(&self, name: &str) -> Option<u64> {
        self.maintenance.get(name).map(|held| self.version_or_zero(held.version))
    }

    /// Returns true if `meta` could have assigned this version. Rules version 1 accepted every number except the
    /// maximum, which crashed the process.
    pub(crate) fn is_possible_version(&self, version: u64) -> bool {
        version < if self.head.rules_version >= 2 { IMPOSSIBLE_VERSION } else { u64::MAX }
    }

    fn version_or_zero(&self, version: u64) -> u64 {
        if self.is_possible_version(version) { version } else { 0 }
    }
}
