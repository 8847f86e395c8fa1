//! Cost data from billing exports, by resource, owner, service and day.
//!
//! Invariant: the export is the source of truth. Parsed data stays in the memory of the node that runs the source, and
//! the next owner reads it again. Only each resource's daily cost and the budgets are stored in the shards.

mod bill;
mod budgets;
mod csv;
mod deliveries;
mod download;
mod focus;
mod parquet;
mod queries;
mod sheet;
#[cfg(test)]
mod tests;
mod text;
mod time;

use std::{sync::Arc, time::Duration};

pub use model::cost::RETENTION_DAYS;
use model::{Backoff, cost::Day};
use object_store::{ObjectStore, local::LocalFileSystem, path::Path};
use tokio::time::{Instant, sleep};
use tracing::warn;

pub(crate) use self::queries::handle_query;
pub use self::sheet::{Charge, CostSheet};
use self::{bill::Bill, deliveries::Deliveries};
use crate::{
    CallError, CostEstimate, ErrorClass, Kind, Listing, Scope,
    declared::{Cost, Settings},
    inventory::TrackedResource,
    source::Cloud,
    watch::{apply_listing, catch_panic},
};

/// Prefix of the metric for a resource's daily cost; the currency follows it.
pub(crate) const PER_DAY: &str = "cost_per_day:";
/// Timeout for downloading one file of an export.
pub const EXPORT_TIMEOUT: Duration = Duration::from_secs(1_800);
/// Budgets become UNKNOWN if the export has been unreadable for this long.
const MAX_BILL_AGE: Duration = Duration::from_secs(86_400);

/// A billing export.
pub enum Export {
    /// FOCUS files under a path.
    Files(Arc<dyn ObjectStore>, Path),
    /// Charges that were already queried, with the cost of the query in US dollars.
    Queried(Box<CostSheet>, f64),
}

/// The last bill that was read, and the last error.
#[derive(Debug, Default)]
pub(crate) struct BillingState {
    pub(crate) is_enabled: bool,
    bill: Option<(Arc<Bill>, Instant)>,
    pub(crate) error: Option<CallError>,
    /// Daily cost of reading the export.
    pub(crate) daily: CostEstimate,
}

impl BillingState {
    /// Daily cost of a resource by currency; `None` until the bill has been read.
    pub(crate) fn per_day(&self, resource: &TrackedResource) -> Option<Vec<(String, f64)>> {
        let Some((bill, _)) = &self.bill else { return (!self.is_enabled).then(Vec::new) };
        Some(bill.cost_of(resource.billed_as.as_deref(), resource.billed_with.as_ref()))
    }
}

/// Scope of the listing that contains the budgets.
pub(crate) fn scope(settings: &Settings) -> Scope {
    Scope::new(&settings.source, Scope::ALL_REGIONS, Kind::Budget.config_name())
}

/// Reads the bill and evaluates the budgets until dropped.
pub(crate) async fn run(cloud: &Arc<Cloud>) {
    // Querying the bill may be billable.
    if let Some(cost) = cloud.settings.cost.as_ref().filter(|_| !cloud.is_dry_run()) {
        tokio::join!(poll_export(cloud, cost), evaluate_budgets(cloud, cost));
    }
}

async fn poll_export(cloud: &Arc<Cloud>, cost: &Cost) {
    let (mut deliveries, reread) = (Deliveries::default(), cost.reread.as_duration());
    let mut backoff = Backoff::new(cloud.settings.refresh, reread);
    loop {
        match catch_panic(read(cloud, cost, &mut deliveries)).await {
            Ok((book, dollars)) => {
                let inventory = &mut *cloud.update_inventory();
                let daily = CostEstimate { calls: 1.0, dollars }.daily(reread);
                inventory.billing = BillingState {
                    is_enabled: true,
                    bill: Some((Arc::new(book), Instant::now())),
                    error: None,
                    daily,
                };
                inventory.changed.extend(inventory.items.keys().cloned());
                backoff.reset();
            }
            Err(error) => {
                warn!(source = cloud.settings.source, %error, "cannot read the billing export");
                // A retry would read the same data, and each query may be billed.
                let is_final = error.cause == ErrorClass::Permanent && cost.folder.is_none();
                cloud.update_inventory().billing.error = Some(error);
                let delay = backoff.next_delay();
                sleep(if is_final { reread } else { delay }).await;
                continue;
            }
        }
        sleep(reread).await;
    }
}

async fn read(
    cloud: &Arc<Cloud>,
    cost: &Cost,
    deliveries: &mut Deliveries,
) -> Result<(Bill, f64), CallError> {
    let export = match &cost.folder {
        Some(dir) => {
            let store = LocalFileSystem::new_with_prefix(dir);
            let store = store.map_err(|error| {
                CallError::from_error(ErrorClass::Permanent, &dir.display().to_string(), &error)
            })?;
            Export::Files(Arc::new(store), Path::default())
        }
        None => cloud.provider.export(&cloud.limits.caller("", Scope::ALL_REGIONS)).await?,
    };
    let today = Day::of(cloud.clock.now());
    let (sheets, dollars) = match export {
        Export::Files(store, path) => {
            (deliveries.read(&*store, &path, &cost.owner_tag, cloud.clock.now()).await?, 0.0)
        }
        Export::Queried(sheet, dollars) => (vec![(String::new(), Arc::from(sheet))], dollars),
    };
    let bill = Bill::new(sheets, today, |exported| cloud.provider.billed_as(exported));
    // A failed export leaves no charges.
    let empty = || {
        CallError::new(
            ErrorClass::Permanent,
            format!("the billing export has no charges in the last {RETENTION_DAYS} days"),
        )
    };
    bill.last_day.map(|_| (bill, dollars)).ok_or_else(empty)
}

async fn evaluate_budgets(cloud: &Arc<Cloud>, cost: &Cost) {
    if cost.budgets.is_empty() {
        return;
    }
    let (scope, mut evaluated) = (scope(&cloud.settings), None);
    cloud.update_inventory().listings.entry(scope.clone()).or_default().is_polled = true;
    loop {
        let today = Day::of(cloud.clock.now());
        let (bill, error) = {
            let billing_state = &cloud.inventory.read().billing;
            (billing_state.bill.clone(), billing_state.error.clone())
        };
        match (bill.filter(|(_, read)| error.is_none() || read.elapsed() < MAX_BILL_AGE), error) {
            (Some((bill, read)), _) => {
                // A month of a large bill has many line items, so the sums are cached.
                let known = evaluated.take().filter(|(when, _)| *when == (read, today));
                let all = || {
                    cost.budgets
                        .iter()
                        .map(|budget| budgets::to_resource(&scope.account, budget, &bill, today))
                        .collect()
                };
                let resources: Vec<_> = known.map_or_else(all, |(_, resources)| resources);
                apply_listing(cloud, &scope, Ok(Listing::of(resources.clone())));
                evaluated = Some(((read, today), resources));
            }
            (None, Some(error)) => drop(apply_listing(cloud, &scope, Err(error))),
            (None, None) => {
                apply_listing(
                    cloud,
                    &scope,
                    Err(CallError::new(
                        ErrorClass::Transient,
                        "the billing export is still being read",
                    )),
                );
            }
        }
        sleep(cloud.settings.refresh.min(Duration::from_secs(2))).await;
    }
}
