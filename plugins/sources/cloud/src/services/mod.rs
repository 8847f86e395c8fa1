//! Managed services: resources that consist of provider metrics, selected by namespace and dimensions. Each has a
//! scope of its own, which is listed without a call.
//!
//! Invariant: a service is HEALTHY only while each of its metrics has a value.

pub mod declared;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc};

use model::Millis;
use serde::Deserialize;
use serde_json::Value;

use crate::{CloudResource, Kind, Listing, Scope, State, inventory::Inventory, source::Cloud};

/// The start of a service's [`Scope::part`]; its name follows.
pub(crate) const PART_PREFIX: &str = "services/";

/// An entry of `services`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ManagedService {
    pub(crate) name: String,
    #[serde(alias = "project")]
    account: String,
    region: Option<String>,
    /// The Azure resource id.
    pub resource: String,
    /// The provider's namespace; on Azure, it may be empty.
    pub namespace: String,
    /// The values that select its time series.
    pub dimensions: BTreeMap<String, String>,
    pub(crate) metrics: BTreeMap<String, ServiceMetric>,
    pub(crate) window: Option<Millis>,
    labels: BTreeMap<String, String>,
    pub(crate) thresholds: Option<Value>,
}

/// An entry of a service's `metrics`.
#[derive(Debug, Clone, Deserialize)]
pub struct ServiceMetric {
    /// The provider's name.
    pub name: String,
    /// The statistic to request.
    #[serde(default)]
    pub statistic: Statistic,
    default: Option<f64>,
}

/// The way in which data points are combined.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Statistic {
    /// The mean.
    #[default]
    Average,
    /// The lowest value.
    Minimum,
    /// The highest value.
    Maximum,
    /// The sum per second. The provider returns the sum of each step.
    Rate,
    /// The median.
    P50,
    /// The 95th percentile.
    P95,
    /// The 99th percentile.
    P99,
}

/// One metric of one service.
#[derive(Debug, Clone)]
pub struct ServiceSeries {
    /// The service.
    pub service: Arc<ManagedService>,
    /// The metric.
    pub metric: ServiceMetric,
    /// The name that the resource reports.
    pub(crate) reported_as: String,
}

impl ManagedService {
    pub(crate) fn scope(&self) -> Scope {
        // An Azure resource id starts with `/subscriptions/ID/`.
        let subscription = self.resource.split('/').nth(2).map(str::to_lowercase);
        let account = subscription.as_deref().unwrap_or(&self.account);
        let region = self.region.as_deref().unwrap_or(Scope::ALL_REGIONS);
        Scope::new(account, region, &format!("{PART_PREFIX}{}", self.name))
    }

    pub(crate) fn series(self: &Arc<Self>) -> impl Iterator<Item = ServiceSeries> {
        self.metrics.iter().map(|(name, metric)| ServiceSeries {
            service: Arc::clone(self),
            metric: metric.clone(),
            reported_as: name.clone(),
        })
    }

    /// Returns the service's resource, with the state that its last values imply.
    pub(crate) fn list(&self, cloud: &Cloud) -> Listing {
        let id = Kind::Service.id(&cloud.settings.source, &self.name);
        let inventory = cloud.inventory.read();
        let item = inventory.items.get(&id);
        let missing = self
            .metrics
            .iter()
            .find(|(name, _)| item.and_then(|item| item.reading(name)).is_none());
        let listing = inventory.listings.get(&self.scope());
        let state = match (missing, listing.and_then(|listing| listing.metrics_error.as_ref())) {
            (None, _) => State::healthy("all metrics have values"),
            (Some(_), Some(error)) => State::unknown(error.to_string()),
            (Some((_, metric)), None) => State::unknown(format!(
                "no data for {}; if this persists, check its name, `dimensions` and `window`, or set its `default`",
                metric.name
            )),
        };
        let mut resource = CloudResource::new(Kind::Service, id, &self.name, Ok(state));
        resource.region.clone_from(&self.region);
        resource.tags = Some(self.labels.clone().into_iter().collect());
        Listing::of(vec![resource])
    }
}

impl ServiceMetric {
    /// Combines the data points of a window. Percentiles cannot be combined, so the worst step counts.
    pub(crate) fn reduce(&self, points: &[f64], window: Millis) -> Option<f64> {
        let values = points.iter().copied();
        match self.statistic {
            _ if points.is_empty() => self.default,
            Statistic::Average => Some(values.sum::<f64>() / points.len() as f64),
            // A step without events may have no data point.
            Statistic::Rate => Some(values.sum::<f64>() / window.as_duration().as_secs_f64()),
            Statistic::Minimum => values.min_by(f64::total_cmp),
            Statistic::Maximum | Statistic::P50 | Statistic::P95 | Statistic::P99 => {
                values.max_by(f64::total_cmp)
            }
        }
    }
}

/// Returns a warning if a service is never read because of its account.
pub(crate) fn account_warning(cloud: &Cloud, inventory: &Inventory) -> Option<String> {
    let accounts = inventory.accounts.as_ref()?;
    let mut services = cloud.settings.services.iter();
    let (scope, service) = services.find(|(scope, _)| !accounts.contains_key(&scope.account))?;
    Some(format!(
        "service {} is in {}, which this source does not monitor",
        service.name, scope.account
    ))
}
