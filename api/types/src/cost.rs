//! Merges the cost data of all sources.

use std::collections::BTreeMap;

use model::cost::{
    CostReport, Day, GroupBy, Row, SpendQuery, Waste, aggregate, rounded, truncate_rows,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::schema::name_of;

/// Cloud providers invoice a month within this many days of its end, and can revise it until then.
const INVOICE_DELAY_DAYS: i32 = 7;

type SourceResults = Vec<(String, Result<CostReport, String>)>;

/// A cost report.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Cost)]
pub struct CostView {
    /// The dimension that the rows are grouped by.
    pub by: String,
    /// The first day.
    #[schema(format = Date)]
    pub from: String,
    /// The last day.
    #[schema(format = Date)]
    pub to: String,
    /// True if the period includes a month that is not invoiced yet, so that amounts may still change.
    pub provisional: bool,
    /// The rows: chronological if grouped by day, otherwise sorted by currency and descending amount.
    pub rows: Vec<AmountView>,
    /// True if rows were omitted.
    pub truncated: bool,
    /// Totals for the whole query, one per currency.
    pub totals: Vec<AmountView>,
    /// The sources that have a billing export or did not respond.
    pub sources: Vec<BillView>,
}

/// A cost amount in one currency.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Amount)]
pub struct AmountView {
    /// The owner, resource, day, service or account. Null for costs that have none, such as untagged costs, and in
    /// totals.
    #[schema(required)]
    pub key: Option<String>,
    /// ISO 4217 currency code.
    pub currency: String,
    /// Amortized cost: prepayments and discounts are spread over the usage that they cover.
    pub effective_cost: f64,
    /// Cost as invoiced.
    pub billed_cost: f64,
}

/// Status of a source's billing data.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Bill)]
pub struct BillView {
    /// Source name.
    pub name: String,
    /// True if the source's data is missing from the response.
    pub missing: bool,
    /// The last day in the billing export.
    #[schema(value_type = Option<String>, format = Date, required)]
    pub last_day: Option<Day>,
    /// The reason why the data is missing, or why the export could not be read recently.
    #[schema(required)]
    pub error: Option<String>,
}

/// Idle, unattached and oversized resources.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = WasteList)]
pub struct WasteListView {
    /// The resources, most expensive first.
    pub resources: Vec<WasteView>,
    /// True if resources were omitted.
    pub truncated: bool,
    /// Total daily cost by currency, including resources beyond `limit`.
    pub cost_per_day: BTreeMap<String, f64>,
    /// The sources that have a billing export or did not respond.
    pub sources: Vec<BillView>,
}

/// An idle, unattached or oversized resource.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Waste)]
pub struct WasteView {
    /// Resource id.
    pub resource_id: String,
    /// Resource name.
    pub name: String,
    /// `unattached`, `idle` or `oversized`.
    pub finding: String,
    /// Evidence for the finding.
    pub reason: String,
    /// Cost on the last full day, by currency; empty if no export covers the resource.
    pub cost_per_day: BTreeMap<String, f64>,
}

/// The cost statement of a month.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = CostStatement)]
pub struct Statement {
    /// The month, such as `2027-01`.
    pub month: String,
    /// The rows in the caller's scope. All rows of a source and currency add up to its bill.
    pub rows: Vec<StatementRow>,
    /// The days and machines for which data is missing, and other caveats.
    pub notes: Vec<String>,
}

/// One part of a bill, rounded to two decimals. A text that does not apply is empty.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct StatementRow {
    /// The source of the bill.
    pub source: String,
    /// The kind of cost.
    pub kind: StatementKind,
    /// The value of the owner tag or label.
    pub owner: String,
    /// The Kubernetes source.
    pub cluster: String,
    /// The namespace.
    pub namespace: String,
    /// The cloud service, for the kind `other`.
    pub service: String,
    /// ISO 4217 currency code.
    pub currency: String,
    /// Amortized cost.
    pub effective_cost: f64,
    /// Cost as invoiced.
    pub billed_cost: f64,
}

/// The kind of a statement's row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum StatementKind {
    /// The part of the nodes that a namespace requested.
    Namespace,
    /// The part that no pod requested.
    Idle,
    /// The part whose requests are unknown.
    Unallocated,
    /// Charges for anything other than a known node.
    Other,
}

/// Returns true if the month of `day` is not invoiced yet.
pub fn is_provisional(day: Day, today: Day) -> bool {
    today.since(day.last_of_month()) <= INVOICE_DELAY_DAYS
}

impl CostView {
    /// Combines the spend that each source reported.
    pub fn of(requested: &SpendQuery, today: Day, responses: SourceResults, limit: usize) -> Self {
        let (sources, responses) = split_results(responses);
        let mut rows =
            aggregate(responses.iter().flat_map(|response| response.rows.clone()), requested.by);
        let truncated =
            truncate_rows(&mut rows, limit) || responses.iter().any(|response| response.truncated);
        let totals =
            aggregate(responses.into_iter().flat_map(|response| response.totals), GroupBy::Owner);
        let displayed = |rows: Vec<Row>| {
            let view = |row: Row| AmountView {
                key: row.key,
                currency: row.currency,
                effective_cost: row.effective,
                billed_cost: row.billed,
            };
            rows.into_iter().map(view).collect()
        };
        let provisional = is_provisional(requested.to, today);
        Self {
            by: name_of(requested.by),
            from: requested.from.to_string(),
            to: requested.to.to_string(),
            provisional,
            rows: displayed(rows),
            truncated,
            totals: displayed(totals),
            sources,
        }
    }
}

impl WasteListView {
    /// Combines the waste that each source reported, and lists at most `limit` items.
    pub fn of(responses: SourceResults, limit: usize) -> Self {
        let (sources, responses) = split_results(responses);
        let truncated = responses.iter().any(|response| response.truncated);
        let mut all: Vec<Waste> =
            responses.into_iter().flat_map(|response| response.waste).collect();
        all.sort_by(Waste::cmp_by_cost);
        let mut cost_per_day = BTreeMap::<String, f64>::new();
        for (currency, amount) in all.iter().flat_map(|waste| &waste.cost_per_day) {
            let sum = cost_per_day.entry(currency.clone()).or_default();
            *sum = rounded(*sum + amount);
        }
        let view = |Waste { resource_id, name, finding, reason, cost_per_day }| WasteView {
            resource_id: resource_id.into(),
            name,
            finding,
            reason,
            cost_per_day,
        };
        Self {
            truncated: truncated || all.len() > limit,
            resources: all.into_iter().take(limit).map(view).collect(),
            cost_per_day,
            sources,
        }
    }
}

fn split_results(responses: SourceResults) -> (Vec<BillView>, Vec<CostReport>) {
    let bill = |(name, response): &(String, Result<CostReport, String>)| match response {
        Ok(response) => (response.has_export || response.trouble.is_some()).then(|| BillView {
            name: name.clone(),
            missing: false,
            last_day: response.last_day,
            error: response.trouble.clone(),
        }),
        Err(reason) => Some(BillView {
            name: name.clone(),
            missing: true,
            last_day: None,
            error: Some(reason.clone()),
        }),
    };
    (
        responses.iter().filter_map(bill).collect(),
        responses.into_iter().filter_map(|(_, response)| response.ok()).collect(),
    )
}
