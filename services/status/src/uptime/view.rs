//! API representations of uptime.

use std::{collections::BTreeMap, ops::Range};

use api_types::uptime::{ObjectiveView, SpanView, SummaryView, UptimeView, percent};
use model::{WallTime, uptime::UptimeTotals};
use pager::Summary;

/// Summarizes a period. `degraded` is the share of the time in WARNING that counts as downtime, and `target` the uptime
/// in percent with which a resource complies.
#[must_use]
pub fn summary_view(
    summary: &Summary,
    period: &Range<WallTime>,
    degraded: f64,
    target: f64,
) -> SummaryView {
    let infrastructures = summary.infrastructures.totals();
    let mut by_infrastructure_type: BTreeMap<&str, UptimeTotals> = BTreeMap::new();
    for (name, totals) in &infrastructures {
        *by_infrastructure_type.entry(*name).or_default() += *totals;
    }
    let of_resources = summary.resources.iter().map(|(_, _, totals)| *totals);
    let of_infrastructures = infrastructures.iter().map(|(_, totals)| *totals);
    let objectives = summary.objectives.iter().map(
        |pager::ObjectiveStatus { objective, tally: uptime_totals, resources, error }| {
            let budget = uptime_totals.budget(objective.target).round();
            ObjectiveView {
                name: objective.name.clone(),
                target_percent: percent(Some(objective.target)).unwrap_or_default(),
                resources: resources.len(),
                is_ratio: objective.ratio.is_some(),
                error: error.clone(),
                uptime: UptimeView::of(uptime_totals, objective.degraded),
                budget_seconds: budget / 1e3,
                budget_left_seconds: (budget - uptime_totals.downtime(objective.degraded)).round()
                    / 1e3,
            }
        },
    );
    SummaryView {
        from: period.start.to_string(),
        to: period.end.to_string(),
        overall: UptimeView::of(&summary.total(), degraded),
        by_type: summary
            .by_type()
            .iter()
            .map(|(kind, uptime_totals)| {
                (kind.to_string(), UptimeView::of(uptime_totals, degraded))
            })
            .collect(),
        sla_compliance_percent: compliance_percent(of_resources, degraded, target),
        by_infrastructure_type: by_infrastructure_type
            .into_iter()
            .map(|(name, totals)| (name.to_owned(), UptimeView::of(&totals, degraded)))
            .collect(),
        infrastructure_sla_compliance_percent: compliance_percent(
            of_infrastructures,
            degraded,
            target,
        ),
        incident_count: summary.outage_count,
        incidents: summary
            .outages
            .iter()
            .map(|one| SpanView::of(&one.resource, &one.span))
            .collect(),
        objectives: objectives.collect(),
        names: BTreeMap::new(),
        warning: None,
    }
}

/// Returns the percentage of the totals with known uptime that meet the target.
fn compliance_percent(
    all: impl Iterator<Item = UptimeTotals>,
    degraded: f64,
    target: f64,
) -> Option<f64> {
    let known: Vec<f64> = all.filter_map(|totals| percent(totals.availability(degraded))).collect();
    let complying = known.iter().filter(|uptime| **uptime >= target).count();
    percent((!known.is_empty()).then(|| complying as f64 / known.len() as f64))
}
