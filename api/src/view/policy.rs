//! The rules by which a resource is judged, as the contract shows them.

use model::{Millis, spec::Flapping, threshold::Threshold};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::name_of;

/// Limits on one metric: `warning`, `critical` or both.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Threshold)]
pub struct ThresholdView {
    /// Beyond this the resource is WARNING.
    pub warning: Option<f64>,
    /// Beyond this the resource is CRITICAL.
    pub critical: Option<f64>,
    /// Which side is bad: `above` or `below`; above where absent.
    #[schema(value_type = Option<String>, pattern = "^(above|below)$")]
    pub direction: String,
    /// How far a value must come back before a level is left.
    #[schema(value_type = Option<f64>, minimum = 0)]
    pub hysteresis: f64,
    /// How long a value must violate before a level is entered.
    #[schema(value_type = Option<String>, pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    pub r#for: Millis,
}

/// So many changes of health within a window are one condition, and hold the worst of them until it is calm.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Flapping)]
pub struct FlappingView {
    /// How many changes.
    #[schema(minimum = 2, maximum = 100)]
    pub changes: u32,
    /// The window that they fall in.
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
