//! Presents the findings of `GET /api/v1/cost/waste` as recommendations.

use api_types::{
    cost::{BillView, WasteListView, WasteView},
    recommendations::RecommendationView,
};
use model::cost::{CostQuery, MAX_ROWS};

use super::savings::DAYS_PER_MONTH;
use crate::{cost::query_sources, state::ApiState};

/// Returns the waste, most expensive first, and the reasons why some may be missing.
pub(super) async fn list(api: &ApiState) -> (Vec<RecommendationView>, Vec<String>) {
    let (found, errors) = match query_sources(api, &CostQuery::Waste, true).await {
        Ok((_, responses)) => {
            let list = WasteListView::of(responses, MAX_ROWS);
            let error = |one: BillView| Some(format!("source {}: {}", one.name, one.error?));
            (list.resources, list.sources.into_iter().filter_map(error).collect())
        }
        Err(error) => (Vec::new(), vec![format!("cannot list the sources: {}", error.detail())]),
    };

    (found.into_iter().map(|one| recommend(api, one)).collect(), errors)
}

fn recommend(api: &ApiState, waste: WasteView) -> RecommendationView {
    let (share, action) = match waste.finding.as_str() {
        "oversized" => (0.5, "Change it to a type of half the size."),
        "unattached" => (1.0, "Save its data if that is still needed, and delete it."),
        _ => (1.0, "Stop or delete it, if it is no longer needed."),
    };
    let monthly = |daily: f64| (daily * share * DAYS_PER_MONTH * 100.0).round() / 100.0;
    let costs = waste.cost_per_day.iter();
    RecommendationView {
        kind: "waste".to_owned(),
        severity: "info".to_owned(),
        summary: format!("{}: {}", waste.finding, waste.reason),
        evidence: caveats(api, &waste),
        action: action.to_owned(),
        saving_per_month: costs
            .map(|(currency, cost)| (currency.clone(), monthly(*cost)))
            .collect(),
        finding: waste.finding,
        resource_id: Some(waste.resource_id),
        subject: waste.name,
        ..RecommendationView::default()
    }
}

fn caveats(api: &ApiState, waste: &WasteView) -> Vec<String> {
    let resource = waste.resource_id.parse().ok().and_then(|id| api.shards().local_resource(&id));
    let is_cpu_only = resource.is_some_and(|one| {
        let metrics = &one.state.metrics;
        metrics.cpu_usage_percent.is_some() && metrics.memory_usage_percent.is_none()
    });
    let cost = if waste.cost_per_day.is_empty() {
        "The saving is unknown, because no billing export has its cost."
    } else {
        "The saving is estimated from its cost on the last full day."
    };
    let memory = is_cpu_only.then_some("Its memory usage is unknown; check that first.");
    memory.into_iter().chain([cost]).map(str::to_owned).collect()
}
