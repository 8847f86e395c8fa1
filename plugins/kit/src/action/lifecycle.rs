//! The operations that containers and cloud instances have in common.

use model::kind::{Key, ValueType};
use serde::Deserialize;

use super::Effect;

/// The names, in the order of the variants.
const NAMES: &[&str] = &["start", "stop", "restart", "create", "delete", "resize"];

/// An operation on a container or an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Operation {
    /// Starts a stopped target.
    Start,
    /// Stops a target.
    Stop,
    /// Restarts a target.
    Restart,
    /// Creates an object from the template, and starts it.
    Create,
    /// Deletes a target that this cluster created.
    Delete,
    /// Sets a container's limits to the recommended values.
    Resize,
}

impl Operation {
    /// The configuration key for instances, which cannot be resized while they run.
    pub const KEY: Key = Self::key(NAMES.split_at(Self::Resize as usize).0);
    /// The configuration key for containers.
    pub const CONTAINER_KEY: Key = Self::key(NAMES);

    const fn key(names: &'static [&'static str]) -> Key {
        Key::new("operation", ValueType::OneOf("operation", names), "The operation to perform.")
            .required()
    }

    /// Returns the name in the configuration.
    #[must_use]
    pub fn name(self) -> &'static str {
        NAMES[self as usize]
    }

    /// Returns the purpose.
    #[must_use]
    pub fn effect(self) -> Effect {
        match self {
            Self::Start | Self::Restart | Self::Resize => Effect::Repair,
            Self::Stop | Self::Delete => Effect::Change,
            Self::Create => Effect::Create,
        }
    }
}
