//! Merges the cost data of all sources.

use std::collections::BTreeMap;

use model::cost::{Answer, By, Day, Row, Spent, Waste, added, keep_first, rounded};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::view::name_of;

/// Cloud providers invoice a month within this many days of its end, and can revise it until then.
const INVOICED: i32 = 7;

type Answers = Vec<(String, Result<Answer, String>)>;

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

impl CostView {
    pub(super) fn of(asked: &Spent, today: Day, answers: Answers, limit: usize) -> Self {
        let (sources, answers) = apart(answers);
        let mut rows = added(answers.iter().flat_map(|answer| answer.rows.clone()), asked.by);
        let truncated =
            keep_first(&mut rows, limit) || answers.iter().any(|answer| answer.truncated);
        let totals = added(answers.into_iter().flat_map(|answer| answer.totals), By::Owner);
        let shown = |rows: Vec<Row>| {
            let view = |row: Row| AmountView {
                key: row.key,
                currency: row.currency,
                effective_cost: row.effective,
                billed_cost: row.billed,
            };
            rows.into_iter().map(view).collect()
        };
        let provisional = today.since(asked.to.last_of_month()) <= INVOICED;
        Self {
            by: name_of(asked.by),
            from: asked.from.to_string(),
            to: asked.to.to_string(),
            provisional,
            rows: shown(rows),
            truncated,
            totals: shown(totals),
            sources,
        }
    }
}

impl WasteListView {
    pub(super) fn of(answers: Answers, limit: usize) -> Self {
        let (sources, answers) = apart(answers);
        let truncated = answers.iter().any(|answer| answer.truncated);
        let mut all: Vec<Waste> = answers.into_iter().flat_map(|answer| answer.waste).collect();
        all.sort_by(Waste::dearest_first);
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

fn apart(answers: Answers) -> (Vec<BillView>, Vec<Answer>) {
    let bill = |(name, answer): &(String, Result<Answer, String>)| match answer {
        Ok(answer) => (answer.has_export || answer.trouble.is_some()).then(|| BillView {
            name: name.clone(),
            missing: false,
            last_day: answer.last_day,
            error: answer.trouble.clone(),
        }),
        Err(why) => Some(BillView {
            name: name.clone(),
            missing: true,
            last_day: None,
            error: Some(why.clone()),
        }),
    };
    (
        answers.iter().filter_map(bill).collect(),
        answers.into_iter().filter_map(|(_, answer)| answer.ok()).collect(),
    )
}
