//! Prices advice on requests, and the runs that have applied such advice, at the rates of the cost statement.

use std::collections::BTreeMap;

use actions::Run;
use analyzer::recommend::{Footprint, Recommendation};
use api_types::recommendations::AppliedSavingView;
use model::ResourceId;

use crate::{cost::cluster_costs, error::ApiError, state::ApiState};

pub(super) const DAYS_PER_MONTH: f64 = 30.0;

type ByCurrency = BTreeMap<String, f64>;

/// The daily cost of each cluster.
#[derive(Default)]
pub(super) struct Prices(BTreeMap<String, ByCurrency>);

impl Prices {
    pub(super) async fn read(api: &ApiState) -> Result<Self, ApiError> {
        Box::pin(cluster_costs(api)).await.map(Self)
    }

    /// Returns the monthly saving of a recommendation; empty if it is unknown or less than a cent.
    pub(super) fn of_advice(&self, advice: &Recommendation) -> ByCurrency {
        let mut saving = ByCurrency::new();
        if let Some(cluster) = &advice.cluster
            && let Some(cost) = self.0.get(cluster)
            && let Some(freed) = advice.freed
        {
            add(&mut saving, cost, freed);
        }
        saving.retain(|_, amount| *amount != 0.0);
        saving
    }

    /// Sums the runs whose workloads still exist and have a price. Returns `None` if there are none.
    pub(super) fn of_runs(
        &self,
        runs: &[Run],
        footprints: &BTreeMap<ResourceId, Footprint>,
    ) -> Option<AppliedSavingView> {
        let mut sum = AppliedSavingView { runs: 0, saving_per_month: ByCurrency::new() };
        for run in runs {
            let Some(footprint) = run.resource().and_then(|id| footprints.get(id)) else {
                continue;
            };
            let Some(cost) = self.0.get(&footprint.cluster) else { continue };
            let changes = run.call.changes.iter();
            let freed: f64 = changes
                .map(|one| footprint.freed(&one.container, &one.field, one.from, one.to))
                .sum();
            add(&mut sum.saving_per_month, cost, freed);
            sum.runs += 1;
        }
        (sum.runs > 0).then_some(sum)
    }
}

/// Adds a fraction of a daily cost to a monthly sum, and rounds that to the cent.
fn add(sum: &mut ByCurrency, daily_cost: &ByCurrency, fraction: f64) {
    for (currency, cost) in daily_cost {
        let amount = sum.entry(currency.clone()).or_default();
        *amount = ((*amount + cost * fraction * DAYS_PER_MONTH) * 100.0).round() / 100.0;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn advice_is_priced_by_the_cost_of_its_own_cluster() {
        let prices = Prices([("prod".to_owned(), [("USD".to_owned(), 80.0)].into())].into());
        let saving = |cluster: &str, freed: f64| {
            let cluster = Some(cluster.to_owned());
            let advice =
                Recommendation { cluster, freed: Some(freed), ..Recommendation::default() };
            json!(prices.of_advice(&advice))
        };
        assert_eq!(saving("prod", 0.25), json!({"USD": 600.0}));
        assert_eq!(saving("prod", -0.125), json!({"USD": -300.0}));
        assert_eq!(saving("prod", 0.0), json!({}));
        assert_eq!(saving("test", 0.25), json!({}));
    }
}
