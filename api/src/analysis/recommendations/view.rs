//! Response of `GET /api/v1/analysis/recommendations`.
//!
//! Query parameters: `kind` (comma-separated: `failure`, `requests`, `size`, `waste`), `cluster`, `namespace`,
//! `resource_id`, and `limit` (1 to 5,000; default 100).

use analyzer::recommend::{QuantityChange, Recommendation};
use api_types::recommendations::{RecommendationView, RequestChangeView};

use super::savings::Prices;

pub(super) fn recommendation_view(one: Recommendation, prices: &Prices) -> RecommendationView {
    let saving_per_month = prices.of_advice(&one);
    let change = |QuantityChange { container, field, current, recommended, .. }| {
        RequestChangeView { container, field, current, recommended }
    };
    RecommendationView {
        kind: one.kind,
        finding: one.finding,
        severity: if one.is_warning { "warning" } else { "info" }.to_owned(),
        resource_id: one.resource_id.map(String::from),
        subject: one.subject,
        cluster: one.cluster,
        namespace: one.namespace,
        summary: one.summary,
        evidence: one.evidence,
        action: one.action,
        changes: one.changes.into_iter().map(change).collect(),
        patch: one.patch,
        command: one.command,
        saving_per_month,
    }
}
