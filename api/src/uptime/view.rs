//! Uptime, as clients see it.

use std::{collections::BTreeMap, ops::Range};

use model::{
    HealthStatus, ResourceId, WallTime,
    uptime::{Span, Tally},
};
use pager::Summary;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::view::shown_health;

/// The most spans of a timeline: the latest.
const SPANS: usize = 5_000;

fn percent(ratio: Option<f64>) -> Option<f64> {
    ratio.map(|ratio| (ratio * 1e8).round() / 1e6)
}

/// Time by health, summed over resources.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Uptime)]
pub struct UptimeView {
    /// The share of the known time that was not down; null if nothing is known.
    #[schema(required)]
    pub uptime_percent: Option<f64>,
    /// The share of the time outside maintenance that is known; null if there was none.
    #[schema(required)]
    pub coverage_percent: Option<f64>,
    /// Seconds in each health. UNKNOWN has those without checks, too.
    pub seconds: BTreeMap<String, f64>,
}

impl UptimeView {
    fn of(tally: &Tally, degraded: f64) -> Self {
        let all = [
            ("HEALTHY", tally.up),
            ("WARNING", tally.degraded),
            ("CRITICAL", tally.down),
            ("UNKNOWN", tally.unknown),
            ("MAINTENANCE", tally.maintenance),
        ];
        let seconds = all
            .into_iter()
            .map(|(status, millis)| (status.to_owned(), millis as f64 / 1e3))
            .collect();
        Self {
            uptime_percent: percent(tally.availability(degraded)),
            coverage_percent: percent(tally.coverage()),
            seconds,
        }
    }
}

/// A stretch of time in which a resource had one health.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = HealthSpan)]
#[graphql(name = "HealthSpan")]
pub struct SpanView {
    /// The resource.
    pub resource_id: String,
    /// Its beginning.
    #[schema(format = DateTime)]
    pub from: String,
    /// The first moment after it.
    #[schema(format = DateTime)]
    pub to: String,
    /// How long that is.
    pub duration_seconds: f64,
    /// The health.
    #[schema(schema_with = shown_health)]
    pub health_status: String,
    /// Why, when it began.
    pub reason: String,
}

impl SpanView {
    fn of(id: &ResourceId, Span { time, status, reason }: &Span) -> Self {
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

/// An objective over the time that was asked about.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Objective)]
pub struct ObjectiveView {
    /// Its name.
    pub name: String,
    /// The uptime that it asks for.
    pub target_percent: f64,
    /// How many resources it covers.
    pub resources: usize,
    /// What they went through.
    pub uptime: UptimeView,
    /// How long they may be down together.
    pub budget_seconds: f64,
    /// How much of that is left; negative if the objective is missed.
    pub budget_left_seconds: f64,
}

/// The uptime of many resources.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = UptimeSummary)]
pub struct SummaryView {
    /// The beginning of the time.
    #[schema(format = DateTime)]
    pub from: String,
    /// Its end.
    #[schema(format = DateTime)]
    pub to: String,
    /// All resources together.
    pub overall: UptimeView,
    /// Those of each type.
    pub by_type: BTreeMap<String, UptimeView>,
    /// The share of the resources with any known time whose uptime is at least the target; null if there are none.
    #[schema(required)]
    pub sla_compliance_percent: Option<f64>,
    /// How often a resource was CRITICAL.
    pub incident_count: usize,
    /// The 100 longest of those times, the latest first.
    pub incidents: Vec<SpanView>,
    /// The objectives that cover any of the resources.
    pub objectives: Vec<ObjectiveView>,
}

impl SummaryView {
    pub(super) fn of(
        summary: &Summary,
        period: &Range<WallTime>,
        degraded: f64,
        target: f64,
    ) -> Self {
        let known: Vec<f64> = summary
            .resources
            .iter()
            .filter_map(|(_, _, tally)| percent(tally.availability(degraded)))
            .collect();
        let complying = known.iter().filter(|uptime| **uptime >= target).count();
        let objectives =
            summary.objectives.iter().map(|pager::Standing { objective, tally, resources }| {
                let budget = tally.budget(objective.target).round();
                ObjectiveView {
                    name: objective.name.clone(),
                    target_percent: percent(Some(objective.target)).unwrap_or_default(),
                    resources: *resources,
                    uptime: UptimeView::of(tally, objective.degraded),
                    budget_seconds: budget / 1e3,
                    budget_left_seconds: (budget - tally.lost(objective.degraded)).round() / 1e3,
                }
            });
        Self {
            from: period.start.to_string(),
            to: period.end.to_string(),
            overall: UptimeView::of(&summary.total(), degraded),
            by_type: summary
                .by_type()
                .iter()
                .map(|(kind, tally)| (kind.to_string(), UptimeView::of(tally, degraded)))
                .collect(),
            sla_compliance_percent: percent(
                (!known.is_empty()).then(|| complying as f64 / known.len() as f64),
            ),
            incident_count: summary.outage_count,
            incidents: summary
                .outages
                .iter()
                .map(|one| SpanView::of(&one.resource, &one.span))
                .collect(),
            objectives: objectives.collect(),
        }
    }
}

/// What one resource went through.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = UptimeTimeline)]
#[graphql(name = "UptimeTimeline")]
pub struct TimelineView {
    /// The resource.
    pub resource_id: String,
    /// The beginning of the time. What lies before the resource was declared does not count.
    #[schema(format = DateTime)]
    pub from: String,
    /// Its end.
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
    /// The last 5,000 spans, the oldest first. The sums have all.
    pub timeline: Vec<SpanView>,
    /// Those of them that are CRITICAL.
    pub incidents: Vec<SpanView>,
}

impl TimelineView {
    pub(super) fn of(
        id: &ResourceId,
        spans: &[Span],
        period: &Range<WallTime>,
        degraded: f64,
    ) -> Self {
        let UptimeView { uptime_percent, coverage_percent, seconds } =
            UptimeView::of(&Tally::of(spans, period.start), degraded);
        let shown = spans[spans.len().saturating_sub(SPANS)..].iter();
        Self {
            resource_id: id.to_string(),
            from: period.start.to_string(),
            to: period.end.to_string(),
            uptime_percent,
            coverage_percent,
            seconds,
            timeline: shown.clone().map(|span| SpanView::of(id, span)).collect(),
            incidents: shown
                .filter(|span| span.status == HealthStatus::Critical)
                .map(|span| SpanView::of(id, span))
                .collect(),
        }
    }
}

/// The first figures of a dashboard.
#[derive(Serialize, ToSchema)]
#[schema(as = Overview)]
pub(crate) struct OverviewView {
    /// How many resources there are of each type.
    infrastructures_by_type: BTreeMap<String, usize>,
    /// Of all resources over the last 30 days; null if nothing is known.
    #[schema(required)]
    overall_uptime_percent: Option<f64>,
    /// The share of that time that is known.
    #[schema(required)]
    overall_coverage_percent: Option<f64>,
    /// How many alerts fire, without those that follow from others or are in maintenance.
    active_alerts: usize,
}

impl OverviewView {
    pub(super) fn of(
        infrastructures_by_type: BTreeMap<String, usize>,
        total: &Tally,
        active_alerts: usize,
    ) -> Self {
        Self {
            infrastructures_by_type,
            overall_uptime_percent: percent(total.availability(0.0)),
            overall_coverage_percent: percent(total.coverage()),
            active_alerts,
        }
    }
}
