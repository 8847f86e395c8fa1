//! Replays a stored transition from its recorded inputs (SEMANTICS 3).
//!
//! Invariant: replaying with the original policy reproduces the stored transition.

mod input_format;

use serde::{Deserialize, Serialize};

use crate::{
    Generation, Health, HealthStatus, Policy, ShardTime, event::DecidedFrom, health::Input,
};

/// All inputs needed to replay a stored transition, except the policy. Its JSON form is part of the API, including the
/// names in [`Health`] and [`Input`], which stored records do not contain. Unknown fields are rejected, because
/// ignoring them could change the decision.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Inputs {
    /// The shard time of the decision, which hold times and flap detection use.
    pub at: ShardTime,
    /// The declaration that was in effect.
    pub generation: Generation,
    /// The configuration that was in effect.
    pub config_version: u64,
    /// The input to the state machine.
    #[serde(with = "input_format")]
    pub input: Input,
    /// The previous state.
    pub prior: Health,
}

/// The result of a replay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// The resulting status.
    pub status: HealthStatus,
    /// The reason for the status.
    pub reason: String,
}

impl Inputs {
    /// Builds the inputs of a transition that was decided at `at`.
    #[must_use]
    pub fn of(at: ShardTime, from: &DecidedFrom) -> Self {
        Self {
            at,
            generation: from.generation,
            config_version: from.config_version,
            input: from.input.clone(),
            prior: from.prior.clone(),
        }
    }

    /// Replays the decision as if `policy` had been declared just before. For the original policy that changes nothing;
    /// for another one, threshold state is dropped as on any redeclaration.
    #[must_use]
    pub fn decide(&self, policy: &Policy) -> Decision {
        let mut health = self.prior.clone();
        health.observe(policy, self.at, &Input::Redeclared);
        health.observe(policy, self.at, &self.input);
        Decision { status: health.status(), reason: health.reason() }
    }
}

#[cfg(test)]
mod tests;
