//! Uptime, timelines and objectives.

use std::{collections::BTreeMap, ops::Range};

use model::{
    HealthStatus, ResourceId, WallTime,
    uptime::{Span, UptimeTotals},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::schema::health_status_schema;

/// Maximum number of spans in a timeline. The latest are returned.
const MAX_SPANS: usize = 5_000;

/// Converts a ratio to a percentage with six decimals.
pub fn percent(ratio: Option<f64>) -> Option<f64> {
    ratio.map(|ratio| (ratio * 1e8).round() / 1e6)
}

/// Time spent in each health status, summed over resources.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Uptime)]
pub struct UptimeView {
    /// Percentage of the known time without downtime; null if no time is known.
    #[schema(required)]
    pub uptime_percent: Option<f64>,
    /// Percentage of the time outside maintenance for which the health is known; null if there was no such time.
    #[schema(required)]
    pub coverage_percent: Option<f64>,
    /// Seconds in each health status. UNKNOWN includes time without checks.
    pub seconds: BTreeMap<String, f64>,
}

impl UptimeView {
    /// Converts the time spent in each health status.
    pub fn of(uptime_totals: &UptimeTotals, degraded: f64) -> Self {
        let all = [
            ("HEALTHY", uptime_totals.up),
            ("WARNING", uptime_totals.degraded),
            ("CRITICAL", uptime_totals.down),
            ("UNKNOWN", uptime_totals.unknown),
            ("MAINTENANCE", uptime_totals.maintenance),
        ];
        let seconds = all
            .into_iter()
            .map(|(status, millis)| (status.to_owned(), millis as f64 / 1e3))
            .collect();
        Self {
            uptime_percent: percent(uptime_totals.availability(degraded)),
            coverage_percent: percent(uptime_totals.coverage()),
            seconds,
        }
    }
}

/// A period in which a resource had one health status.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = HealthSpan)]
#[graphql(name = "HealthSpan")]
pub struct SpanView {
    /// Resource id.
    pub resource_id: String,
    /// Start of the span.
    #[schema(format = DateTime)]
    pub from: String,
    /// End of the span (exclusive).
    #[schema(format = DateTime)]
    pub to: String,
    /// Length of the span.
    pub duration_seconds: f64,
    /// Health status.
    #[schema(schema_with = health_status_schema)]
    pub health_status: String,
    /// Reason for the status at the start of the span.
    pub reason: String,
}

impl SpanView {
    /// Converts one span of a resource's timeline.
    pub fn of(id: &ResourceId, Span { time, status, reason }: &Span) -> Self {
        let (from, to, duration_seconds) = (
            time.start.to_string(),
            time.end.to_string(),
            time.end.since(time.start).0 as f64 / 1e3,
        );
        Self {
            resource_id: id.to_string(),
            from,
            to,
            duration_seconds,
            health_status: status.to_string(),
            reason: reason.clone(),
        }
    }
}

/// Results of an objective for the requested period.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Objective)]
pub struct ObjectiveView {
    /// Objective name.
    pub name: String,
    /// Uptime target.
    pub target_percent: f64,
    /// Number of resources that the objective covers.
    pub resources: usize,
    /// Uptime of those resources.
    pub uptime: UptimeView,
    /// Error budget: the total downtime allowed for those resources.
    pub budget_seconds: f64,
    /// Remaining error budget; negative if the objective is missed.
    pub budget_left_seconds: f64,
    /// True if it measures a ratio of events. Its seconds then divide the time with events in that ratio, and time
    /// without events is UNKNOWN.
    pub is_ratio: bool,
    /// The reason why its queries failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The uptime of many resources.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = UptimeSummary)]
pub struct SummaryView {
    /// Start of the period.
    #[schema(format = DateTime)]
    pub from: String,
    /// End of the period.
    #[schema(format = DateTime)]
    pub to: String,
    /// Uptime of all resources together.
    pub overall: UptimeView,
    /// Uptime by resource type.
    pub by_type: BTreeMap<String, UptimeView>,
    /// Percentage of the resources with known uptime that meet the target; null if there are none.
    #[schema(required)]
    pub sla_compliance_percent: Option<f64>,
    /// Uptime by the label `infrastructure_type`. Resources that share an `infrastructure_id` are one infrastructure.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub by_infrastructure_type: BTreeMap<String, UptimeView>,
    /// Percentage of the infrastructures with known uptime that meet the target; absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub infrastructure_sla_compliance_percent: Option<f64>,
    /// Number of times that a resource was CRITICAL.
    pub incident_count: usize,
    /// The 100 longest CRITICAL spans, newest first.
    pub incidents: Vec<SpanView>,
    /// The objectives that cover any of the resources, and those that measure a ratio.
    pub objectives: Vec<ObjectiveView>,
    /// Display names of the resources in `incidents`, by id. Where one is missing, show the id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub names: BTreeMap<String, String>,
    /// Says what is left out, if the requested period begins before the retention.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The uptime and health timeline of one resource.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = UptimeTimeline)]
#[graphql(name = "UptimeTimeline")]
pub struct TimelineView {
    /// Resource id.
    pub resource_id: String,
    /// Start of the period. Time before the resource was declared does not count.
    #[schema(format = DateTime)]
    pub from: String,
    /// End of the period.
    #[schema(format = DateTime)]
    pub to: String,
    /// As in `Uptime`.
    #[schema(required)]
    pub uptime_percent: Option<f64>,
    /// As in `Uptime`.
    #[schema(required)]
    pub coverage_percent: Option<f64>,
    /// As in `Uptime`.
    pub seconds: BTreeMap<String, f64>,
    /// The last 5,000 spans, oldest first. The totals include all spans.
    pub timeline: Vec<SpanView>,
    /// The CRITICAL spans of `timeline`.
    pub incidents: Vec<SpanView>,
    /// Says what is left out, if the requested period begins before the retention.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

impl TimelineView {
    /// Builds a resource's timeline and its uptime during `period`.
    pub fn of(id: &ResourceId, spans: &[Span], period: &Range<WallTime>, degraded: f64) -> Self {
        let UptimeView { uptime_percent, coverage_percent, seconds } =
            UptimeView::of(&UptimeTotals::of(spans, period.start), degraded);
        let displayed = spans[spans.len().saturating_sub(MAX_SPANS)..].iter();
        Self {
            resource_id: id.to_string(),
            from: period.start.to_string(),
            to: period.end.to_string(),
            uptime_percent,
            coverage_percent,
            seconds,
            timeline: displayed.clone().map(|span| SpanView::of(id, span)).collect(),
            incidents: displayed
                .filter(|span| span.status == HealthStatus::Critical)
                .map(|span| SpanView::of(id, span))
                .collect(),
            warning: None,
        }
    }
}

/// Headline numbers for a dashboard.
#[derive(Serialize, ToSchema)]
#[schema(as = Overview)]
pub struct OverviewView {
    /// Number of resources by type.
    pub infrastructures_by_type: BTreeMap<String, usize>,
    /// Number of infrastructures by the label `infrastructure_type`. Resources that share an `infrastructure_id` are one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub by_infrastructure_type: BTreeMap<String, usize>,
    /// Uptime of all resources over the last 30 days; null if unknown.
    #[schema(required)]
    pub overall_uptime_percent: Option<f64>,
    /// Percentage of that time for which the health is known.
    #[schema(required)]
    pub overall_coverage_percent: Option<f64>,
    /// Number of firing alerts, excluding those suppressed by a root cause or by maintenance.
    pub active_alerts: usize,
}

impl OverviewView {
    /// Builds the overview from the totals of all resources.
    pub fn of(
        infrastructures_by_type: BTreeMap<String, usize>,
        by_infrastructure_type: BTreeMap<String, usize>,
        total: &UptimeTotals,
        active_alerts: usize,
    ) -> Self {
        Self {
            infrastructures_by_type,
            by_infrastructure_type,
            overall_uptime_percent: percent(total.availability(0.0)),
            overall_coverage_percent: percent(total.coverage()),
            active_alerts,
        }
    }
}
