//! Cost queries and their results.
//!
//! Invariant: amounts in different currencies are never added.

mod split;

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    str::FromStr,
};

use chrono::{DateTime, Datelike, NaiveDate};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

pub use self::split::{Amounts, Consumer, Machine, MonthlyCharge, Requests, WHOLE_NODE};
use crate::{ResourceId, WallTime};

/// Maximum number of rows in a result.
pub const MAX_ROWS: usize = 5_000;
/// Days of cost history that are retained: this month and at least the two before.
pub const RETENTION_DAYS: i32 = 93;
const DAY: i64 = 86_400_000;

/// A calendar day, as days since 1970. Formatted as `2026-12-01`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Day(i32);

impl Day {
    /// Returns the UTC day of a time.
    #[must_use]
    pub fn of(time: WallTime) -> Self {
        Self(i32::try_from(time.0.clamp(0, WallTime::MAX.0) / DAY).unwrap_or_default())
    }

    /// Parses a month such as `2026-11`, and returns its first day.
    ///
    /// # Errors
    /// The text is not a month.
    pub fn parse_month(text: &str) -> Result<Self, &'static str> {
        format!("{text}-01").parse().map_err(|_| "expected a month such as 2026-11")
    }

    /// Adds a number of days, which may be negative.
    #[must_use]
    pub fn plus(self, days: i32) -> Self {
        Self(self.0.saturating_add(days))
    }

    /// Returns the number of days since `earlier`.
    #[must_use]
    pub fn since(self, earlier: Self) -> i32 {
        self.0 - earlier.0
    }

    /// Returns the first day of the month.
    #[must_use]
    pub fn first_of_month(self) -> Self {
        self.plus(-i32::try_from(self.date().day0()).unwrap_or_default())
    }

    /// Returns the last day of the month.
    #[must_use]
    pub fn last_of_month(self) -> Self {
        self.first_of_month().plus(31).first_of_month().plus(-1)
    }

    fn date(self) -> NaiveDate {
        DateTime::from_timestamp_millis(i64::from(self.0) * DAY).unwrap_or_default().date_naive()
    }
}

impl FromStr for Day {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let midnight = DateTime::parse_from_rfc3339(&format!("{text}T00:00:00Z")).ok();
        let days =
            midnight.and_then(|midnight| i32::try_from(midnight.timestamp_millis() / DAY).ok());
        days.map(Self).ok_or("expected a day such as 2026-12-01")
    }
}

impl std::fmt::Display for Day {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.date().fmt(f)
    }
}

impl Serialize for Day {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Day {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

/// A cost query to a source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CostQuery {
    /// Spending in a period.
    Spent(SpendQuery),
    /// Resources that cost money but are barely used.
    Waste,
    /// All charges of a month.
    Charges {
        /// Its first day.
        month: Day,
        /// The machines whose charges are listed apart.
        machines: BTreeSet<String>,
    },
    /// The current requests of a Kubernetes cluster.
    Requests {
        /// The labels that name a pod's owner.
        owner_labels: BTreeSet<String>,
    },
}

/// A query for spending between two days, inclusive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpendQuery {
    /// The dimension to group by.
    pub by: GroupBy,
    /// The first day.
    pub from: Day,
    /// The last day.
    pub to: Day,
    /// Restricts the query to this owner. An empty string selects costs without an owner.
    pub owner: Option<String>,
    /// Restricts the query to this resource, by its Bellwether id or its cloud id.
    pub resource: Option<String>,
}

/// The dimension by which amounts are grouped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GroupBy {
    /// The value of the owner tag.
    Owner,
    /// The resource.
    Resource,
    /// The day.
    Day,
    /// The cloud service.
    Service,
    /// The account, project or subscription.
    Account,
}

impl FromStr for GroupBy {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let known = serde_json::from_value(text.into());
        known.map_err(|_| "expected owner, resource, day, service or account")
    }
}

/// The result of a cost query.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CostReport {
    /// True if the source is configured to read a billing export.
    pub has_export: bool,
    /// The last day in the export.
    pub last_day: Option<Day>,
    /// The reason that the result is missing or may be stale.
    pub trouble: Option<String>,
    /// True if there is no result, which must not look like zero spending.
    pub is_missing: bool,
    /// The largest amounts, at most [`MAX_ROWS`].
    pub rows: Vec<Row>,
    /// The totals, by currency.
    pub totals: Vec<Row>,
    /// The most expensive wasted resources, at most [`MAX_ROWS`].
    pub waste: Vec<Waste>,
    /// True if rows were left out.
    pub truncated: bool,
    /// The result of [`CostQuery::Charges`].
    #[serde(default)]
    pub charges: Vec<MonthlyCharge>,
    /// The result of [`CostQuery::Requests`].
    #[serde(default)]
    pub requests: Option<Requests>,
}

/// The cost of one group in one currency.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// The owner, resource, day, service or account; `None` for costs that have none.
    pub key: Option<String>,
    /// The ISO 4217 currency code.
    pub currency: String,
    /// The amortized cost: prepayments and discounts are spread over the usage that they cover.
    pub effective: f64,
    /// The invoiced cost.
    pub billed: f64,
}

/// A resource that costs money but is barely used.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Waste {
    /// The resource's id.
    pub resource_id: ResourceId,
    /// Its name.
    pub name: String,
    /// `unattached`, `idle` or `oversized`.
    pub finding: String,
    /// The evidence for the finding, for users.
    pub reason: String,
    /// The daily cost by currency; empty if no export has it.
    pub cost_per_day: BTreeMap<String, f64>,
}

impl Waste {
    /// Orders by currency, then by descending cost. Resources without a known cost come last.
    #[must_use]
    pub fn cmp_by_cost(&self, other: &Self) -> Ordering {
        match (self.cost_per_day.first_key_value(), other.cost_per_day.first_key_value()) {
            (Some(own), Some(others)) => own.0.cmp(others.0).then(others.1.total_cmp(own.1)),
            (own, others) => own.is_none().cmp(&others.is_none()),
        }
        .then_with(|| self.resource_id.cmp(&other.resource_id))
    }
}

/// Sums rows with the same key and currency. Days are sorted chronologically; other groups by currency, then by
/// descending amount.
#[must_use]
pub fn aggregate(rows: impl IntoIterator<Item = Row>, group_by: GroupBy) -> Vec<Row> {
    let mut sums = BTreeMap::<_, (f64, f64)>::new();
    for row in rows {
        let sum = sums.entry((row.key, row.currency)).or_default();
        *sum = (sum.0 + row.effective, sum.1 + row.billed);
    }
    let row = |((key, currency), (effective, billed))| Row {
        key,
        currency,
        effective: rounded(effective),
        billed: rounded(billed),
    };
    let mut rows: Vec<Row> = sums.into_iter().map(row).collect();
    if group_by != GroupBy::Day {
        rows.sort_by(|a, b| a.currency.cmp(&b.currency).then(b.effective.total_cmp(&a.effective)));
    }
    rows
}

/// Truncates to `max` rows and returns true if any were dropped. Each currency keeps its first rows, since amounts in
/// different currencies cannot be compared.
pub fn truncate_rows(rows: &mut Vec<Row>, max: usize) -> bool {
    let mut counts = BTreeMap::<&str, usize>::new();
    let rank = |(index, row)| {
        let row: &Row = row;
        let count = counts.entry(&row.currency).or_default();
        *count += 1;
        (*count, index)
    };
    let mut ranks: Vec<(usize, usize)> = rows.iter().enumerate().map(rank).collect();
    ranks.sort_unstable();
    let mut is_kept = vec![false; rows.len()];
    ranks.iter().take(max).for_each(|(_, index)| is_kept[*index] = true);
    let mut is_kept = is_kept.into_iter();
    rows.retain(|_| is_kept.next() == Some(true));
    ranks.len() > max
}

/// Rounds to six decimals, to remove floating-point noise from sums.
#[must_use]
pub fn rounded(amount: f64) -> f64 {
    (amount * 1e6).round() / 1e6 + 0.0
}

/// Formats an amount for display, such as `1,204.50`.
#[must_use]
pub fn format_money(amount: f64) -> String {
    let plain = format!("{:.2}", amount.abs());
    let mut text = String::from(if amount <= -0.005 { "-" } else { "" });
    for (n, digit) in plain.chars().enumerate() {
        let left = plain.len() - n;
        if n > 0 && left > 3 && left.is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(key: &str, currency: &str, effective: f64) -> Row {
        Row { key: Some(key.to_owned()), currency: currency.to_owned(), effective, billed: 0.0 }
    }

    #[test]
    fn months_have_their_lengths() {
        for (day, last) in [("2028-02-10", "2028-02-29"), ("2026-12-31", "2026-12-31")] {
            let day: Day = day.parse().unwrap();
            assert_eq!(day.last_of_month().to_string(), last);
            assert!(day.first_of_month().to_string().ends_with("-01"));
        }
        assert!("2026-02-30".parse::<Day>().is_err() && "12/1/2026".parse::<Day>().is_err());
    }

    #[test]
    fn currencies_are_never_added_and_each_keeps_its_largest() {
        let rows = [("a", "EUR", 0.1), ("a", "JPY", 900.0), ("a", "EUR", 0.2), ("b", "EUR", 1.0)];
        let mut rows =
            aggregate(rows.map(|(key, of, amount)| row(key, of, amount)), GroupBy::Owner);
        assert_eq!(rows, [row("b", "EUR", 1.0), row("a", "EUR", 0.3), row("a", "JPY", 900.0)]);
        assert!(truncate_rows(&mut rows, 2));
        assert_eq!(rows, [row("b", "EUR", 1.0), row("a", "JPY", 900.0)]);
    }

    #[test]
    fn money_is_grouped_in_thousands() {
        let displayed = [0.004, -0.001, 999.995_1, -1_234_567.8, 120.0].map(format_money);
        assert_eq!(displayed, ["0.00", "0.00", "1,000.00", "-1,234,567.80", "120.00"]);
    }
}
