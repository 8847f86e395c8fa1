//! The JSON form of an input: an object tagged by `kind`.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Metrics, Millis, Outcome, health::Input, sighting::Sighting};

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
enum Shown {
    Observed {
        outcome: Outcome,
        metrics: Metrics,
        /// The check interval; absent for a pushed result.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        interval: Option<Millis>,
    },
    Silent {
        reason: String,
    },
    Parked {
        reason: String,
    },
    MaintenanceBegan {
        window: String,
    },
    MaintenanceEnded {},
    Redeclared {},
    MaintenanceOver {},
    Troubled {
        reason: String,
    },
    Seen {
        sighting: Sighting,
    },
    Still {},
    Alone {},
}

pub(super) fn serialize<S: Serializer>(input: &Input, serializer: S) -> Result<S::Ok, S::Error> {
    Shown::from(input.clone()).serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Input, D::Error> {
    Shown::deserialize(deserializer).map(Input::from)
}

impl From<Input> for Shown {
    fn from(input: Input) -> Self {
        match input {
            Input::Observed(outcome, metrics) => {
                Self::Observed { outcome, metrics, interval: None }
            }
            Input::Checked(outcome, metrics, interval) => {
                Self::Observed { outcome, metrics, interval: Some(interval) }
            }
            Input::MaintenanceOver => Self::MaintenanceOver {},
            Input::Troubled(reason) => Self::Troubled { reason },
            Input::Silent(reason) => Self::Silent { reason },
            Input::Parked(reason) => Self::Parked { reason },
            Input::MaintenanceBegan(window) => Self::MaintenanceBegan { window },
            Input::MaintenanceEnded => Self::MaintenanceEnded {},
            Input::Redeclared => Self::Redeclared {},
            Input::Seen(sighting) => Self::Seen { sighting },
            Input::Still => Self::Still {},
            Input::Alone => Self::Alone {},
        }
    }
}

impl From<Shown> for Input {
    fn from(shown: Shown) -> Self {
        match shown {
            Shown::Observed { outcome, metrics, interval: None } => {
                Self::Observed(outcome, metrics)
            }
            Shown::Observed { outcome, metrics, interval: Some(interval) } => {
                Self::Checked(outcome, metrics, interval)
            }
            Shown::MaintenanceOver {} => Self::MaintenanceOver,
            Shown::Troubled { reason } => Self::Troubled(reason),
            Shown::Silent { reason } => Self::Silent(reason),
            Shown::Parked { reason } => Self::Parked(reason),
            Shown::MaintenanceBegan { window } => Self::MaintenanceBegan(window),
            Shown::MaintenanceEnded {} => Self::MaintenanceEnded,
            Shown::Redeclared {} => Self::Redeclared,
            Shown::Seen { sighting } => Self::Seen(sighting),
            Shown::Still {} => Self::Still,
            Shown::Alone {} => Self::Alone,
        }
    }
}
