//! How often metrics can be read for the money.

use std::{iter::Sum, ops::Add, time::Duration};

use model::{Millis, cost::money};

use crate::declared::Metering;

pub(super) const DAY: Duration = Duration::from_secs(86_400);
/// Periods in minutes. A few more resources do not move it.
const LADDER: [u64; 12] = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1_440];

/// What something costs.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Quote {
    /// Calls.
    pub calls: f64,
    /// US dollars at list prices, without free tiers.
    pub dollars: f64,
}

/// What a source does in a day.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Plan {
    /// How often means are read, if at all.
    pub(crate) period: Option<Duration>,
    /// Whether peaks are, once a day.
    pub(crate) has_peaks: bool,
    /// All that it spends, listings included.
    pub(crate) daily: Quote,
    /// What it would take to read means once a day, if the money does not suffice even for that.
    least: Option<f64>,
    /// What it would take to read them as often as is wanted.
    most: f64,
}

impl Plan {
    /// The shortest period that keeps the budget. `fixed` is spent a day in any case; `means` and `peaks` each round.
    pub(crate) fn new(wanted: &Metering, fixed: Quote, means: Quote, peaks: Quote) -> Self {
        if wanted.usd_per_day == 0.0 || means.calls + peaks.calls == 0.0 {
            return Self { daily: fixed, ..Self::default() };
        }
        let fits = |quote: Quote| quote.dollars <= wanted.usd_per_day;
        let has_peaks = peaks.calls > 0.0 && fits(fixed + peaks + means);
        let base = if has_peaks { fixed + peaks } else { fixed };
        let every = wanted.every.as_duration();
        let longer = LADDER
            .into_iter()
            .map(|minutes| Duration::from_secs(minutes * 60))
            .filter(|period| *period > every);
        let period =
            std::iter::once(every).chain(longer).find(|period| fits(base + means.daily(*period)));
        Self {
            period,
            has_peaks,
            daily: period.map_or(base, |period| base + means.daily(period)),
            least: period.is_none().then(|| (fixed + means).dollars),
            most: (fixed + peaks + means.daily(every)).dollars,
        }
    }

    /// What people should change.
    pub(crate) fn complaint(&self) -> Option<String> {
        let least = money(self.least? + 0.005);
        Some(format!(
            "metrics are not read: once a day needs {least} USD; raise `metrics.usd_per_day`, or set it to 0"
        ))
    }

    /// For people, while all is well.
    pub(crate) fn told(&self, wanted: &Metering) -> String {
        match self.period.map(Millis::of) {
            None => "no metrics are read".to_owned(),
            Some(period) if period == wanted.every => format!("metrics every {period}"),
            Some(period) => format!(
                "metrics every {period} to keep `metrics.usd_per_day`; every {} would cost {} USD a day",
                wanted.every,
                money(self.most)
            ),
        }
    }
}

impl Quote {
    /// The same, once in each period for a day.
    pub(crate) fn daily(self, period: Duration) -> Self {
        let times = DAY.as_secs_f64() / period.as_secs_f64();
        Self { calls: self.calls * times, dollars: self.dollars * times }
    }
}

impl Add for Quote {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { calls: self.calls + other.calls, dollars: self.dollars + other.dollars }
    }
}

impl Sum for Quote {
    fn sum<I: Iterator<Item = Self>>(quotes: I) -> Self {
        quotes.fold(Self::default(), Add::add)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 10,000 instances with five series each, at a cent for a thousand.
    fn plan(usd_per_day: f64) -> Plan {
        let wanted = Metering { usd_per_day, ..Metering::default() };
        let (means, peaks) =
            (Quote { calls: 100.0, dollars: 0.5 }, Quote { calls: 20.0, dollars: 0.1 });
        Plan::new(&wanted, Quote::default(), means, peaks)
    }

    #[test]
    fn the_period_grows_until_the_budget_is_kept() {
        for (budget, minutes, dollars) in
            [(200.0, 5, 144.1), (20.0, 60, 12.1), (1.0, 1_440, 0.6), (0.55, 1_440, 0.5)]
        {
            let plan = plan(budget);
            assert_eq!(plan.period, Some(Duration::from_secs(minutes * 60)), "{budget}");
            assert!((plan.daily.dollars - dollars).abs() < 1e-9, "{plan:?}");
        }
        assert!(
            plan(20.0).told(&Metering::default()).ends_with("every 5m would cost 144.10 USD a day")
        );
    }

    #[test]
    fn a_budget_that_buys_nothing_is_told_unless_it_is_zero() {
        assert_eq!((plan(0.1).period, plan(0.1).daily), (None, Quote::default()));
        assert!(plan(0.1).complaint().unwrap().contains("needs 0.5"));
        assert_eq!((plan(0.0).period, plan(0.0).complaint()), (None, None));
    }
}
