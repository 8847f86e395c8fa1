//! Evaluates rules, backups and uptime over a period.
//!
//! Invariant: evidence passes only if its data covers the period.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use api_types::findings::State;
use model::{Millis, WallTime, cost::Day};
use pager::{ObjectiveStatus, Summary};
use status::uptime::report::percent;

use crate::{each_day, format_days};

/// The age at which `bellwether doctor` reports a backup.
const MAX_BACKUP_AGE_DAYS: i32 = 7;
/// Allows seven hours a month for restarts and missed checks.
const MIN_COVERAGE: f64 = 0.99;

/// A result with its explanation.
#[derive(Debug, Clone)]
pub struct Outcome {
    pub(super) result: State,
    pub(super) detail: String,
}

impl Outcome {
    /// Creates an outcome from complete sentences.
    pub fn new(result: State, detail: impl Into<String>) -> Self {
        Self { result, detail: detail.into() }
    }

    /// Evaluates the days on which backups were made.
    #[must_use]
    pub fn of_backups(backups: &BTreeSet<Day>, period: &Range<WallTime>) -> Self {
        if backups.is_empty() {
            return Self::new(State::Fail, "No backup has been made.");
        }
        let outcome = Self::by_day(period, |day| {
            let age = day.since(*backups.range(..=day).next_back()?);
            Some(if age <= MAX_BACKUP_AGE_DAYS { State::Pass } else { State::Fail })
        });
        let made = format_days(days_of(period).filter(|day| backups.contains(day)));
        let made = made.as_deref().unwrap_or("no day of the period");
        outcome.and(
            State::Pass,
            &format!("Backups were recorded on {made}. Restores were not assessed."),
        )
    }

    pub(super) fn of_rule(rule: &str, days: &[findings::Day], period: &Range<WallTime>) -> Self {
        let counts: BTreeMap<Day, _> = days
            .iter()
            .filter_map(|day| Some((Day::of(day.start), *day.rules.get(rule)?)))
            .collect();
        let outcome = Self::by_day(period, |day| {
            let mut counts = *counts.get(&day)?;
            State::ALL.into_iter().find(|state| *counts.of(*state) > 0)
        });
        let worst = counts.values().max_by_key(|one| (one.fail, one.not_assessed, one.excepted));
        let Some(findings::Counts { pass, fail, excepted, not_assessed }) = worst else {
            return outcome;
        };
        let figures = format!(
            "On the worst day: {fail} failed, {not_assessed} not assessed, {excepted} excepted, {pass} passed."
        );
        outcome.and(State::Pass, &figures)
    }

    pub(super) fn of_uptime(summary: &Summary, period: &Range<WallTime>, degraded: f64) -> Self {
        let total = summary.total();
        let figures = match total.availability(degraded) {
            None => "No resource was monitored.".to_owned(),
            uptime => format!(
                "Uptime while monitored: {} %. Resources: {}. Outages: {}.",
                percent(uptime),
                summary.resources.len(),
                summary.outage_count
            ),
        };
        let mut outcome = Self::new(State::Pass, figures);
        if summary.objectives.is_empty() {
            return outcome.and(State::NotAssessed, "No objective sets a target.");
        }
        for status in &summary.objectives {
            let ObjectiveStatus { objective, tally, .. } = status;
            let Some(uptime) = tally.availability(objective.degraded) else {
                outcome = outcome
                    .and(State::NotAssessed, &format!("Objective {}: no data.", objective.name));
                continue;
            };
            let coverage = coverage(status, summary, period);
            let state = if uptime < objective.target {
                State::Fail
            } else if coverage >= MIN_COVERAGE {
                State::Pass
            } else {
                State::NotAssessed
            };
            let [uptime, target, coverage] =
                [uptime, objective.target, coverage].map(Some).map(percent);
            let name = &objective.name;
            outcome = outcome.and(
                state,
                &format!("Objective {name}: {uptime} % against {target} %, with data for {coverage} % of the period."),
            );
        }
        outcome
    }

    /// Adds a sentence, and retains the worse result.
    pub(super) fn and(self, result: State, sentence: &str) -> Self {
        Self::new(self.result.min(result), format!("{} {sentence}", self.detail).trim_start())
    }

    fn by_day(period: &Range<WallTime>, state_on: impl Fn(Day) -> Option<State>) -> Self {
        let mut outcome = Self::new(State::Pass, "");
        for (state, words) in [
            (Some(State::Fail), "Failed"),
            (None, "No results"),
            (Some(State::NotAssessed), "Incomplete results"),
            (Some(State::Excepted), "Excepted"),
            (Some(State::Pass), "Passed"),
        ] {
            if let Some(days) = format_days(days_of(period).filter(|day| state_on(*day) == state)) {
                outcome = outcome
                    .and(state.unwrap_or(State::NotAssessed), &format!("{words} on {days}."));
            }
        }
        outcome
    }
}

/// Returns the days that overlap the period, and at least one.
fn days_of(period: &Range<WallTime>) -> impl Iterator<Item = Day> + use<> {
    each_day(Day::of(period.start), Day::of(period.end.minus(Millis(1)).max(period.start)))
}

/// Unlike the coverage of uptime, this also counts the time before an objective's oldest resource existed.
fn coverage(status: &ObjectiveStatus, summary: &Summary, period: &Range<WallTime>) -> f64 {
    let own = summary.resources.iter().filter(|(id, ..)| status.resources.contains(id));
    let longest = own.map(|(_, _, totals)| totals.known() + totals.maintenance).max();
    let monitored = longest.unwrap_or_else(|| status.tally.known()) as f64;
    let length = period.end.since(period.start).0.max(1) as f64;
    status.tally.coverage().unwrap_or(0.0).min(monitored / length)
}
