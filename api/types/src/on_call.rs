//! The shifts and overrides of on-call schedules.

use std::ops::Range;

use model::WallTime;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A period in which no one is on call, or only a receiver without integrations.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = UncoveredPeriod)]
pub struct UncoveredView {
    /// Start.
    #[schema(format = DateTime)]
    pub from: String,
    /// End, exclusive.
    #[schema(format = DateTime)]
    pub to: String,
}

impl From<Range<WallTime>> for UncoveredView {
    fn from(time: Range<WallTime>) -> Self {
        Self { from: time.start.to_string(), to: time.end.to_string() }
    }
}

/// A period in which one receiver, or no one, is on call.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ScheduleShift)]
pub struct ScheduleShiftView {
    /// Start.
    #[schema(format = DateTime)]
    pub from: String,
    /// End, exclusive.
    #[schema(format = DateTime)]
    pub to: String,
    /// The receiver that is on call; null outside the schedule's `time_intervals`.
    #[schema(required)]
    pub receiver: Option<String>,
    /// True if an override replaces the rotation.
    pub is_override: bool,
}

/// The current and coming shifts of a schedule.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ScheduleShifts)]
pub struct ScheduleShiftsView {
    /// The shifts in order, starting with the current one.
    pub items: Vec<ScheduleShiftView>,
    /// The uncovered hours in the requested period.
    pub uncovered: Vec<UncoveredView>,
    /// The receivers that are on call in turn.
    pub rotation: Vec<String>,
    /// An iCalendar feed that needs no token. Append `&receiver=NAME` for the shifts of one receiver. Null if the
    /// cluster has no secret for such URLs yet, and no quorum to create one.
    #[schema(required)]
    pub calendar_url: Option<String>,
}

/// A request to put another receiver on call.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OverrideRequest {
    /// Start. If it is absent or in the past, the override starts now.
    #[schema(format = DateTime)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// End, exclusive, within the next 400 days.
    #[schema(format = DateTime)]
    pub to: String,
    /// The receiver that is on call instead.
    #[schema(min_length = 1, max_length = 200)]
    pub receiver: String,
}

/// A period in which another receiver is on call.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ScheduleOverride)]
pub struct OverrideView {
    /// Override id.
    pub id: String,
    /// Start.
    #[schema(format = DateTime)]
    pub from: String,
    /// End, exclusive.
    #[schema(format = DateTime)]
    pub to: String,
    /// The receiver that is on call instead.
    pub receiver: String,
    /// The user who made it. Empty for a caller who only takes part in the schedule.
    pub by: String,
}

/// The overrides of a schedule that have not ended, without those in its declaration.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ScheduleOverrides)]
pub struct OverridesView {
    /// The overrides, oldest first. Of those that overlap, the last one applies.
    pub items: Vec<OverrideView>,
}
