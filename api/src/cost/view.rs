//! The answers of all sources as one.

use std::collections::BTreeMap;

use model::cost::{Answer, By, Day, Row, Spent, Waste, added, keep_first, rounded};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::view::name_of;

/// Clouds invoice a month within so many days after its end, and restate it until then.
const INVOICED: i32 = 7;

type Answers = Vec<(String, Result<Answer, String>)>;

/// What was spent.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Cost)]
pub struct CostView {
    /// What each row is about.
    pub by: String,
    /// The first day.
    #[schema(format = Date)]
    pub from: String,
    /// The last day.
    #[schema(format = Date)]
    pub to: String,
    /// Whether a month among them is not invoiced yet, so that its amounts may change.
    pub provisional: bool,
    /// Days in their order; all else by currency, the largest first.
    pub rows: Vec<AmountView>,
    /// Whether there are more rows.
    pub truncated: bool,
    /// All that was asked for, one for each currency.
    pub totals: Vec<AmountView>,
    /// The sources that have a bill, or have not answered.
    pub sources: Vec<BillView>,
}

/// An amount.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Amount)]
pub struct AmountView {
    /// The owner, resource, day, service or account. Null for what has none, such as untagged cost, and in totals.
    #[schema(required)]
    pub key: Option<String>,
    /// As ISO 4217 names it.
    pub currency: String,
    /// With prepayments and discounts spread over what they paid for.
    pub effective_cost: f64,
    /// As it is invoiced.
    pub billed_cost: f64,
}

/// How well a source knows its bill.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Bill)]
pub struct BillView {
    /// The source.
    pub name: String,
    /// Whether the answer lacks it.
    pub missing: bool,
    /// The last day that its export has.
    #[schema(value_type = Option<String>, format = Date, required)]
    pub last_day: Option<Day>,
    /// Why it is missing, or why its export was not read lately.
    #[schema(required)]
    pub error: Option<String>,
}

/// Resources that cost money and do little for it.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = WasteList)]
pub struct WasteListView {
    /// The most expensive first.
    pub resources: Vec<WasteView>,
    /// Whether there are more.
    pub truncated: bool,
    /// What they cost a day, by currency; those beyond `limit` included.
    pub cost_per_day: BTreeMap<String, f64>,
    /// The sources that have a bill, or have not answered.
    pub sources: Vec<BillView>,
}

/// One of them.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Waste)]
pub struct WasteView {
    /// Which.
    pub resource_id: String,
    /// Its name.
    pub name: String,
    /// `unattached`, `idle` or `oversized`.
    pub finding: String,
    /// What that follows from.
    pub reason: String,
    /// What it has cost on the last whole day, by currency; empty if no export says so.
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
