//! The policy that decides a resource's health.

use model::{Millis, spec::Flapping, threshold::Threshold};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::schema::name_of;

/// The effective policy that determines a resource's health status, with all defaults applied, in the format of a
/// declaration.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ResourcePolicy)]
pub struct PolicyView {
    /// Generation of the declaration.
    pub generation: u64,
    /// Number of consecutive failed checks before the health status worsens.
    pub failures: u32,
    /// Number of consecutive passed checks before it recovers.
    pub successes: u32,
    /// The resource becomes UNKNOWN after this long without an observation.
    #[schema(value_type = String, examples("30s"))]
    pub stale_after: Millis,
    /// Thresholds by metric name.
    #[schema(value_type = std::collections::BTreeMap<String, ThresholdView>)]
    pub thresholds: serde_json::Value,
    /// Flap detection settings; null if it is disabled.
    #[schema(value_type = Option<FlappingView>, required)]
    pub flapping: serde_json::Value,
    /// Warnings about settings that have no effect, such as a threshold on a metric that the check does not report.
    pub concerns: Vec<String>,
}

/// Thresholds for one metric: at least one of `warning`, `critical` and `exhausted_within`.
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
    /// The resource is WARNING if the metric is forecast to reach its capacity within this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    pub exhausted_within: Option<Millis>,
    /// The resource is WARNING outside the metric's usual range. Needs `critical` and `for`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adaptive: Option<AdaptiveView>,
}

/// The settings of an adaptive threshold.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AdaptiveThreshold)]
pub struct AdaptiveView {
    /// Minimum distance between the expected value and the limit, in the metric's unit.
    #[schema(minimum = 0)]
    pub floor: f64,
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
        let Threshold {
            warning,
            critical,
            direction,
            hysteresis,
            hold,
            exhausted_within,
            adaptive,
        } = *limits;
        let adaptive = adaptive.map(|adaptive| AdaptiveView { floor: adaptive.floor });
        let direction = name_of(direction);
        Self { warning, critical, direction, hysteresis, r#for: hold, exhausted_within, adaptive }
    }
}

impl From<Flapping> for FlappingView {
    fn from(Flapping { changes, window }: Flapping) -> Self {
        Self { changes, window }
    }
}
