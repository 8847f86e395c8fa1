//! Budgets as resources: CRITICAL once the monthly amount is exceeded, WARNING while it is forecast to be.

use std::collections::BTreeSet;

use model::{
    Metrics,
    cost::{Day, money, rounded},
};

use super::book::{Book, Line};
use crate::{Kind, State, Thing, declared::Budget};

/// The forecast extrapolates from this many complete days, so that each weekday counts once.
const WEEK: i32 = 7;
/// An export whose last day is more than this many days old is considered stale.
const LATE: i32 = 3;

/// Month-to-date spend and the forecast for the month.
#[derive(Debug, Clone, Copy, PartialEq)]
struct Month {
    spent: f64,
    forecast: f64,
}

pub(super) fn thing(source: &str, budget: &Budget, book: &Book, today: Day) -> Thing {
    let month = month(budget, book, today);
    let state = state(budget, month, book.last_day, today);
    let mut thing =
        Thing::new(Kind::Budget, Kind::Budget.id(source, &budget.name), &budget.name, Ok(state));
    thing.fact("currency", &budget.currency);
    thing.fact("owner", budget.owner.as_deref().unwrap_or_default());
    thing.fact("account", budget.account.as_deref().unwrap_or_default());
    thing.metrics = Metrics::default().with("budget", budget.amount);
    if let Some(Month { spent, forecast }) = month {
        let share = spent * 100.0 / budget.amount;
        for (name, value) in [("spent", spent), ("forecast", forecast), ("spent_percent", share)] {
            thing.metrics.set(name, rounded(value));
        }
    }
    thing
}

/// Returns `None` if no charge matches the budget; its owner or currency is probably misspelt.
fn month(budget: &Budget, book: &Book, today: Day) -> Option<Month> {
    let (first, last, whole) = (today.first_of_month(), today.last_of_month(), book.whole_day()?);
    let lines = |days| book.lines(days).filter(|line| counts(budget, line));
    lines(today.plus(-super::DAYS)..=last).next()?;
    let sum = |days| lines(days).map(|line| line.effective).sum::<f64>() + 0.0;
    let week = whole.plus(1 - WEEK)..=whole;
    // A new export has fewer days.
    let days = book.lines(week.clone()).map(|line| line.day).collect::<BTreeSet<_>>().len();
    let daily = sum(week) / f64::from(i32::try_from(days).unwrap_or(WEEK).max(1));
    let (spent, left) = (sum(first..=last), last.since(whole.max(first.plus(-1))));
    Some(Month { spent, forecast: (sum(first..=whole) + daily * f64::from(left)).max(spent) })
}

fn counts(budget: &Budget, line: &Line<'_>) -> bool {
    let is = |wanted: &Option<String>, found: &str| {
        wanted.as_ref().is_none_or(|wanted| wanted.eq_ignore_ascii_case(found))
    };
    let payer = line.payer;
    *payer.currency == budget.currency
        && is(&budget.owner, &payer.owner)
        && is(&budget.account, &payer.account)
        && is(&budget.service, &payer.service)
}

fn state(budget: &Budget, month: Option<Month>, last_day: Option<Day>, today: Day) -> State {
    let (Some(Month { spent, forecast }), Some(last_day)) = (month, last_day) else {
        return State::unknown(format!(
            "the billing export has no charge in {} that matches this budget; check its currency, owner, account \
             and service",
            budget.currency
        ));
    };
    let of = format!("{} of {} {} spent", money(spent), money(budget.amount), budget.currency);
    match () {
        () if spent > budget.amount => State::critical(of),
        () if today.since(last_day) > LATE => {
            State::unknown(format!("the billing export is stale: it ends on {last_day}, with {of}"))
        }
        () if forecast > budget.amount => {
            State::warning(format!("{of}; forecast for the month: {}", money(forecast)))
        }
        () => State::well(format!("{of}; forecast for the month: {}", money(forecast))),
    }
}
