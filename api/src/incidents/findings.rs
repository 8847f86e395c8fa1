//! Collects what other services contribute to an incident report.

use alerts::{Findings, Incident};
use api_types::causes::{CausesView, RecordedChangeView};
use model::ResourceId;

use crate::{alerting::pager, analysis::causes, error::ApiError, state::ApiState};

/// Maximum number of recommendations in a report.
const MAX_RECOMMENDATIONS: usize = 5;

/// Returns the findings within the caller's scope. A failed analysis is noted, and does not fail the report.
pub(crate) async fn findings(api: &ApiState, incident: &Incident) -> Result<Findings, ApiError> {
    let pager = pager(api)?;
    let scope = api.caller().scope().team();
    let (analysis, budget_spent, recommendations) = tokio::join!(
        Box::pin(causes::of_incident(api, incident.id)),
        Box::pin(pager.budget_spent(&scope, incident)),
        Box::pin(recommendations(api, incident)),
    );
    let names = super::view::resource_names(api, incident);
    let analyzed = match analysis {
        Ok(view) => describe_causes(&view),
        Err(error) => {
            let caveat = format!("Changes and likely causes are unavailable: {}", error.detail());
            Findings { caveats: vec![caveat], ..Findings::default() }
        }
    };
    Ok(Findings { budget_spent, recommendations, names, ..analyzed })
}

fn describe_causes(view: &CausesView) -> Findings {
    let name_of = |id: &String| view.names.get(id).unwrap_or(id).clone();
    let describe_change = |change: &RecordedChangeView| {
        let resource = change.resource_id.as_ref().map(|id| format!(" of {}", name_of(id)));
        let resource = resource.unwrap_or_default();
        let link = change.url.as_ref().map(|url| format!(" ({url})")).unwrap_or_default();
        format!("{} {}{resource}: {}{link}", change.at, change.kind, change.summary)
    };
    let changes = |is_related: bool| -> Vec<String> {
        view.changes.iter().filter(|one| one.related == is_related).map(describe_change).collect()
    };
    let similar = view.similar.iter().map(|one| {
        (one.id, format!("{} at {}: {} ({})", one.id, one.started_at, one.title, one.reason))
    });
    let mut caveats = view.notes.clone();
    if view.total_changes > view.changes.len() {
        let listed = view.changes.len();
        caveats.push(format!("Only {listed} of {} changes are listed.", view.total_changes));
    }
    Findings {
        likely_causes: view.likely_causes(describe_change),
        related_changes: changes(true),
        other_changes: changes(false),
        similar: similar.collect(),
        caveats,
        ..Findings::default()
    }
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

#[cfg(test)]
mod tests {
    use model::WallTime;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_report_has_the_changes_and_similar_incidents_of_the_analysis() {
        let view = json!({
            "incident": 2, "from": "08:00", "to": "09:00", "resources": [], "total_changes": 3,
            "changes": [
                {"at": "08:58", "kind": "deployment", "resource_id": null, "summary": "Release 42",
                 "related": true, "is_likely_cause": true, "url": "https://ci.example/42"},
                {"at": "08:30", "kind": "scaling", "resource_id": "service:a", "summary": "3 to 1",
                 "related": false},
            ],
            "similar": [{"id": 1, "title": "db is down", "started_at": "07:00", "reason": "same suspect"}],
            "suspects": [], "notes": [], "names": {"service:a": "Ads"},
        });
        let findings = describe_causes(&serde_json::from_value(view).unwrap());
        let report = Incident::default().report(&[], &findings, WallTime(0));
        for expected in [
            "## Likely cause\n\n- 08:58 deployment: Release 42 (https://ci.example/42)\n\n",
            "## Related changes\n\n- 08:58 deployment: Release 42 (https://ci.example/42)\n\n",
            "## Other changes\n\n- 08:30 scaling of Ads: 3 to 1\n\n",
            "## Similar incidents\n\n- 1 at 07:00: db is down (same suspect)\n",
            "- Only 2 of 3 changes are listed.\n",
        ] {
            assert!(report.contains(expected), "{report}");
        }
    }
}
