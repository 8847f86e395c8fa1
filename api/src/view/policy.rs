//! The rules by which a resource is judged, as the contract shows them.

use model::{
    Millis,
    spec::Flapping,
    threshold::{Direction, Threshold},
};
use serde::Serialize;
use utoipa::ToSchema;

/// Limits on one metric: `warning`, `critical` or both.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Threshold)]
pub(crate) struct ThresholdView {
    /// Beyond this the resource is WARNING.
    warning: Option<f64>,
    /// Beyond this the resource is CRITICAL.
    critical: Option<f64>,
    /// Which side is bad: `above` or `below`; above where absent.
    #[schema(value_type = Option<String>, pattern = "^(above|below)$")]
    direction: Direction,
    /// How far a value must come back before a level is left.
    #[schema(value_type = Option<f64>, minimum = 0)]
    hysteresis: f64,
    /// How long a value must violate before a level is entered.
    #[schema(value_type = Option<String>, pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    r#for: Millis,
}

/// So many changes of health within a window are one condition, and hold the worst of them until it is calm.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Flapping)]
pub(crate) struct FlappingView {
    /// How many changes.
    #[schema(minimum = 2, maximum = 100)]
    changes: u32,
    /// The window that they fall in.
    #[schema(value_type = String, pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    window: Millis,
}

impl From<&Threshold> for ThresholdView {
    fn from(limits: &Threshold) -> Self {
        let Threshold { warning, critical, direction, hysteresis, hold } = *limits;
        Self { warning, critical, direction, hysteresis, r#for: hold }
    }
}

impl From<Flapping> for FlappingView {
    fn from(Flapping { changes, window }: Flapping) -> Self {
        Self { changes, window }
    }
}
