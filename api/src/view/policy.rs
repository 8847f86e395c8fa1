//! API representations of thresholds and flap detection.

use model::{Millis, spec::Flapping, threshold::Threshold};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::name_of;

/// Thresholds for one metric: `warning`, `critical` or both.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Threshold)]
pub struct ThresholdView {
    /// Beyond this value the resource is WARNING.
    pub warning: Option<f64>,
    /// Beyond this value the resource is CRITICAL.
    pub critical: Option<f64>,
    /// The side on which values violate the thresholds: `above` (the default) or `below`.
    #[schema(value_type = Option<String>, pattern = "^(above|below)$")]
    pub direction: String,
    /// Margin by which a value must recover before the level is cleared.
    #[schema(value_type = Option<f64>, minimum = 0)]
    pub hysteresis: f64,
    /// Time for which a value must violate a threshold before the level is entered.
    #[schema(value_type = Option<String>, pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    pub r#for: Millis,
}

/// Flap detection. After `changes` health changes within `window`, the resource stays at the worst of those statuses
/// until it is stable.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Flapping)]
pub struct FlappingView {
    /// Number of health changes.
    #[schema(minimum = 2, maximum = 100)]
    pub changes: u32,
    /// Period in which the changes are counted.
    #[schema(value_type = String, pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    pub window: Millis,
}

impl From<&Threshold> for ThresholdView {
    fn from(limits: &Threshold) -> Self {
        let Threshold { warning, critical, direction, hysteresis, hold } = *limits;
        Self { warning, critical, direction: name_of(direction), hysteresis, r#for: hold }
    }
}

impl From<Flapping> for FlappingView {
    fn from(Flapping { changes, window }: Flapping) -> Self {
        Self { changes, window }
    }
}
