//! Collects what other services contribute to an incident report.

use alerts::{Findings, Incident};
use model::ResourceId;

use crate::{alerting::pager, analysis::causes::likely_causes, error::ApiError, state::ApiState};

/// Maximum number of recommendations in a report.
const MAX_RECOMMENDATIONS: usize = 5;

/// Returns the findings within the caller's scope. Those that are unavailable are left out.
pub(crate) async fn findings(api: &ApiState, incident: &Incident) -> Result<Findings, ApiError> {
    let pager = pager(api)?;
    let scope = api.caller().scope().team();
    let (likely_causes, budget_spent, recommendations) = tokio::join!(
        Box::pin(likely_causes(api, incident.id)),
        Box::pin(pager.budget_spent(&scope, incident)),
        Box::pin(recommendations(api, incident)),
    );
    let names = super::view::resource_names(api, incident);
    Ok(Findings { likely_causes, budget_spent, recommendations, names })
}

/// Returns the current recommendations for the incident's resource, from the latest scan.
async fn recommendations(api: &ApiState, incident: &Incident) -> Vec<String> {
    let resource = incident.label("resource_id").and_then(|id| ResourceId::new(id).ok());
    let resource = resource.filter(|id| api.caller().scope().contains_id(api.shards(), id));
    let Some(analyzer) = api.hooks().analyzer.as_ref().filter(|_| resource.is_some()) else {
        return Vec::new();
    };
    // A report is also needed while there is no leader to ask.
    let latest = tokio::time::timeout(api.limits().request_timeout / 6, analyzer.recommendations());
    let Ok(Ok(latest)) = latest.await else { return Vec::new() };
    let warnings = latest.items.iter().filter(|one| one.is_warning && one.resource_id == resource);
    warnings
        .take(MAX_RECOMMENDATIONS)
        .map(|one| format!("{} ({})", one.action, one.summary))
        .collect()
}
