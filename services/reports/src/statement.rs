//! The monthly cost statement, which splits the cost of Kubernetes nodes by the requests of their pods.
//!
//! Invariant: for each bill and currency, the rows add up to the month's charges, rounded to the cent.

mod sampler;
mod split;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use api_types::{
    cost::{Statement, StatementKind, StatementRow},
    schema::name_of,
};
use model::{
    ResourceSpec,
    cost::{CostQuery, CostReport, Day},
};
use raft::Shards;

use self::sampler::{ClusterDay, DAYS};
pub use self::sampler::{CostHook, record_requests};
use crate::{csv_fields, each_day, format_days};

/// The default of `cost.owner_tag`.
const DEFAULT_OWNER_TAG: &str = "owner";
const CSV_HEADER: &str = "month,source,kind,owner,cluster,namespace,service,currency,effective_cost,billed_cost,note\r\n";

/// Returns the tag that assigns the charges of a cloud source to owners.
#[must_use]
pub fn owner_tag(source: &ResourceSpec) -> String {
    source.check.document()["cost"]["owner_tag"].as_str().unwrap_or(DEFAULT_OWNER_TAG).to_owned()
}

/// Returns true if a source is configured to read a billing export.
#[must_use]
pub fn has_bill(source: &ResourceSpec) -> bool {
    source.check.document()["cost"].is_object()
}

/// Returns true if the requests of a source are recorded.
#[must_use]
pub fn is_cluster(source: &ResourceSpec) -> bool {
    source.check.kind() == "kubernetes"
}

/// The requests that were recorded in a month.
pub struct Month {
    first: Day,
    /// The last day that has begun.
    last: Day,
    clusters: BTreeMap<String, BTreeMap<Day, ClusterDay>>,
}

impl Month {
    /// Reads a month from the local replica. `declared` names the clusters that should have records.
    #[must_use]
    pub fn read(shards: &Shards, first: Day, declared: Vec<String>) -> Self {
        let last = first.last_of_month().min(Day::of(shards.now()));
        let clusters = declared.into_iter().map(|name| (name, BTreeMap::new())).collect();
        let mut month = Self { first, last, clusters };
        for day in month.days() {
            for record in DAYS.values(shards, &format!("{day}/")) {
                month.clusters.entry(record.cluster.clone()).or_default().insert(day, record);
            }
        }
        month
    }

    /// Returns the query for the bills.
    #[must_use]
    pub fn query(&self) -> CostQuery {
        let machines = self.clusters.values().flat_map(machines).cloned().collect();
        CostQuery::Charges { month: self.first, machines }
    }

    /// Describes the days that are missing from a bill.
    #[must_use]
    pub fn gap_of_bill(&self, bill: &CostReport) -> Option<String> {
        let is_missing = |day: &Day| bill.charges.iter().all(|one| !one.days.contains_key(day));
        format_days(self.days().filter(is_missing)).map(|days| format!("no charges on {days}"))
    }

    /// Describes, by cluster, the days and nodes whose cost could not be split exactly.
    #[must_use]
    pub fn gaps_of_clusters(&self, bills: &[&CostReport]) -> Vec<(&str, String)> {
        let charges = bills.iter().flat_map(|bill| &bill.charges);
        let billed: BTreeSet<_> = charges.filter_map(|charge| charge.machine.as_ref()).collect();
        let mut gaps = Vec::new();
        for (cluster, records) in &self.clusters {
            let mut add = |text: String| gaps.push((cluster.as_str(), text));
            if let Some(days) = format_days(self.days().filter(|day| !records.contains_key(day))) {
                add(format!("no requests were recorded on {days}, so that cost is not split"));
            }
            let is_partial = |day: &Day| records.get(day).is_some_and(ClusterDay::is_partial);
            if let Some(days) = format_days(self.days().filter(is_partial)) {
                add(format!(
                    "some hours are missing on {days}; the others stand for the whole day"
                ));
            }
            let all: BTreeSet<_> = machines(records).collect();
            let unbilled = all.difference(&billed).count();
            if unbilled > 0 {
                add(format!("no bill has charges for {unbilled} of its {} machines", all.len()));
            }
        }
        gaps
    }

    /// Returns the daily cost of each cluster's machines by currency, on the last day that has recorded requests and
    /// is complete in a bill.
    #[must_use]
    pub fn daily_costs(&self, bills: &[&CostReport]) -> BTreeMap<String, BTreeMap<String, f64>> {
        let mut costs = BTreeMap::new();
        for (cluster, records) in &self.clusters {
            let mut days = records.iter().rev().map(|(day, record)| cost_on(*day, record, bills));
            if let Some(cost) = days.find(|cost| !cost.is_empty()) {
                costs.insert(cluster.clone(), cost);
            }
        }
        costs
    }

    fn days(&self) -> impl Iterator<Item = Day> + use<> {
        each_day(self.first, self.last)
    }
}

fn cost_on(day: Day, record: &ClusterDay, bills: &[&CostReport]) -> BTreeMap<String, f64> {
    // The provider is still adding to the last day of an export.
    let complete = bills.iter().filter(|bill| bill.last_day.is_some_and(|last| day < last));
    let mut cost = BTreeMap::<String, f64>::new();
    for charge in complete.flat_map(|bill| &bill.charges) {
        if charge.machine.as_ref().is_some_and(|id| record.requests.machines.contains_key(id))
            && let Some(amounts) = charge.days.get(&day)
        {
            *cost.entry(charge.currency.clone()).or_default() += amounts.effective;
        }
    }
    cost
}

fn machines(records: &BTreeMap<Day, ClusterDay>) -> impl Iterator<Item = &String> {
    records.values().flat_map(|record| record.requests.machines.keys())
}

/// Names the namespaces that have pods but no cost, which could be mistaken for unused ones.
#[must_use]
pub fn free_namespaces(rows: &[StatementRow]) -> Option<String> {
    let free =
        rows.iter().filter(|row| row.kind == StatementKind::Namespace && row.effective_cost == 0.0);
    let names: BTreeSet<_> = free.map(|row| format!("{}/{}", row.cluster, row.namespace)).collect();
    let names = Vec::from_iter(names).join(", ");
    (!names.is_empty()).then(|| format!("pods in {names} cost nothing; check that they have requests, because usage is not charged"))
}

/// Renders a statement. Notes are rows of zero and there is no total, so that the sum of a column is the bill.
#[must_use]
pub fn csv(statement: &Statement) -> String {
    let month = &statement.month;
    let mut text = CSV_HEADER.to_owned();
    for row in &statement.rows {
        let kind = name_of(row.kind);
        let names = csv_fields([
            &row.source,
            &kind,
            &row.owner,
            &row.cluster,
            &row.namespace,
            &row.service,
            &row.currency,
        ]);
        text += &format!("{month},{names},{:.2},{:.2},\r\n", row.effective_cost, row.billed_cost);
    }
    for note in &statement.notes {
        text += &format!("{month},,note,,,,,,0.00,0.00,{}\r\n", csv_fields([note]));
    }
    text
}
