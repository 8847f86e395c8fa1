//! The reasons why an action is not run. They are defined here because timelines show them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Reader;

/// The reason why the run of an action was rejected or cancelled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Obstacle {
    /// Its alert is muted. The text quotes silences and alerts of any team.
    Muted(String),
    /// The resource with this id is the cause of the target's problem.
    CausedBy(String),
    /// Too many resources are unhealthy. The text counts those of all teams.
    MassFailure(String),
    /// Too many resources were targets in the last hour. The text counts those of all teams.
    ShareExceeded(String),
    /// A reason that concerns only the action and its target.
    Other(String),
    /// A variant of a later version.
    #[serde(untagged)]
    Unknown(serde_json::Value),
}

impl Obstacle {
    /// Describes the reason.
    #[must_use]
    pub fn render(&self, reader: Reader<'_>) -> String {
        let details =
            |text: &str| if reader.sees_all() { format!(": {text}") } else { String::new() };
        match self {
            Self::Muted(reasons) => format!("the alert is muted{}", details(reasons)),
            Self::CausedBy(id) => {
                format!("the target's problem is caused by {}", reader.resource(id))
            }
            Self::MassFailure(counts) if reader.sees_all() => format!("mass failure: {counts}"),
            Self::MassFailure(_) => "mass failure: too many resources are unhealthy".to_owned(),
            Self::ShareExceeded(counts) => {
                format!("it would exceed `max_share`{}", details(counts))
            }
            Self::Other(text) => reader.quote(text),
            Self::Unknown(_) => "only a newer node can show the reason".to_owned(),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render(Reader::UNRESTRICTED))
    }
}

impl From<String> for Obstacle {
    fn from(text: String) -> Self {
        Self::Other(text)
    }
}

impl From<&str> for Obstacle {
    fn from(text: &str) -> Self {
        Self::Other(text.to_owned())
    }
}
