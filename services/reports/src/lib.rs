//! Reports for accountants and auditors: the monthly cost statement, and the evidence report.
//!
//! Invariant: a report names the days for which it has no data.

pub mod evidence;
pub mod statement;

use model::cost::Day;
use status::uptime::report::csv_field;

fn each_day(first: Day, last: Day) -> impl Iterator<Item = Day> {
    (0..=last.since(first)).map(move |offset| first.plus(offset))
}

/// Formats ascending days as `2027-01-01 to 2027-01-03, 2027-01-09`; `None` if there are none.
fn format_days(days: impl Iterator<Item = Day>) -> Option<String> {
    let days: Vec<Day> = days.collect();
    let runs = days.chunk_by(|day, next| next.since(*day) == 1).map(|run| match run {
        [first, .., last] => format!("{first} to {last}"),
        single => single[0].to_string(),
    });
    (!days.is_empty()).then(|| runs.collect::<Vec<_>>().join(", "))
}

fn csv_fields<const N: usize>(texts: [&str; N]) -> String {
    texts.map(csv_field).join(",")
}
