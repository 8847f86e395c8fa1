//! Budgets as resources: CRITICAL once the monthly amount is exceeded, WARNING while it is forecast to be.

use std::collections::BTreeSet;

use model::{
    Metrics,
    cost::{Day, format_money, rounded},
};

use super::bill::{Bill, LineItem};
use crate::{CloudResource, Kind, State, declared::Budget};

/// The forecast extrapolates from this many complete days, so that each weekday counts once.
const FORECAST_DAYS: i32 = 7;
/// An export whose last day is more than this many days old is considered stale.
const STALE_AFTER_DAYS: i32 = 3;

/// Month-to-date spend and the forecast for the month.
#[derive(Debug, Clone, Copy, PartialEq)]
struct MonthlySpend {
    spent: f64,
    forecast: f64,
}

pub(super) fn to_resource(source: &str, budget: &Budget, bill: &Bill, today: Day) -> CloudResource {
    let monthly_spend = month(budget, bill, today);
    let state = state(budget, monthly_spend, bill.last_day, today);
    let mut resource = CloudResource::new(
        Kind::Budget,
        Kind::Budget.id(source, &budget.name),
        &budget.name,
        Ok(state),
    );
    resource.add_attribute("currency", &budget.currency);
    resource.add_attribute("owner", budget.owner.as_deref().unwrap_or_default());
    resource.add_attribute("account", budget.account.as_deref().unwrap_or_default());
    resource.metrics = Metrics::default().with("budget", budget.amount);
    if let Some(MonthlySpend { spent, forecast }) = monthly_spend {
        let share = spent * 100.0 / budget.amount;
        for (name, value) in [("spent", spent), ("forecast", forecast), ("spent_percent", share)] {
            resource.metrics.set(name, rounded(value));
        }
    }
    resource
}

/// Returns `None` if no charge matches the budget; its owner or currency is probably misspelt.
fn month(budget: &Budget, bill: &Bill, today: Day) -> Option<MonthlySpend> {
    let (first, last, whole) =
        (today.first_of_month(), today.last_of_month(), bill.last_complete_day()?);
    let lines = |days| bill.lines(days).filter(|line_item| matches_budget(budget, line_item));
    lines(today.plus(-super::RETENTION_DAYS)..=last).next()?;
    let sum = |days| lines(days).map(|line_item| line_item.effective).sum::<f64>() + 0.0;
    let week = whole.plus(1 - FORECAST_DAYS)..=whole;
    // Fees count as spent, but do not repeat on the remaining days.
    let is_daily = |line_item: &LineItem<'_>| !line_item.payer.is_fee;
    // A new export has fewer days.
    let days: BTreeSet<_> =
        bill.lines(week.clone()).filter(is_daily).map(|line_item| line_item.day).collect();
    let daily = lines(week).filter(is_daily).map(|line_item| line_item.effective).sum::<f64>()
        / f64::from(i32::try_from(days.len()).unwrap_or(FORECAST_DAYS).max(1));
    let (spent, left) = (sum(first..=last), last.since(whole.max(first.plus(-1))));
    let certain =
        lines(first..=last).filter(|line_item| line_item.day <= whole || !is_daily(line_item));
    let certain: f64 = certain.map(|line_item| line_item.effective).sum();
    Some(MonthlySpend { spent, forecast: (certain + daily * f64::from(left)).max(spent) + 0.0 })
}

fn matches_budget(budget: &Budget, line_item: &LineItem<'_>) -> bool {
    let is = |wanted: &Option<String>, found: &str| {
        wanted.as_ref().is_none_or(|wanted| wanted.eq_ignore_ascii_case(found))
    };
    let payer = line_item.payer;
    *payer.currency == budget.currency
        && is(&budget.owner, &payer.owner)
        && is(&budget.account, &payer.account)
        && is(&budget.service, &payer.service)
}

fn state(
    budget: &Budget,
    monthly_spend: Option<MonthlySpend>,
    last_day: Option<Day>,
    today: Day,
) -> State {
    let (Some(MonthlySpend { spent, forecast }), Some(last_day)) = (monthly_spend, last_day) else {
        return State::unknown(format!(
            "the billing export has no charge in {} that matches this budget; check its currency, owner, account \
             and service",
            budget.currency
        ));
    };
    let of = format!(
        "{} of {} {} spent",
        format_money(spent),
        format_money(budget.amount),
        budget.currency
    );
    match () {
        () if spent > budget.amount => State::critical("budget", of),
        () if today.since(last_day) > STALE_AFTER_DAYS => {
            State::unknown(format!("the billing export is stale: it ends on {last_day}, with {of}"))
        }
        () if forecast > budget.amount => State::warning(
            "budget",
            format!("{of}; forecast for the month: {}", format_money(forecast)),
        ),
        () => State::healthy(format!("{of}; forecast for the month: {}", format_money(forecast))),
    }
}
