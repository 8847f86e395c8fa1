//! The results of a soak test, as tables and as a JSON file.

use std::{collections::BTreeMap, fs, path::PathBuf};

use anyhow::Result;
use serde::Serialize;

use super::{
    Records, Soak,
    pages::Outages,
    sample::Period,
    trend::{self, Growth},
    uptime::{MIN_UPTIME, Slots, Uptime},
};
use crate::{
    history::History,
    invariants::CheckResult,
    report,
    runner::{self, Verdict},
};

/// Maximum number of violations printed. The file has all of them.
const MAX_VIOLATIONS_SHOWN: usize = 10;

/// The results of a soak test.
#[derive(Debug, Serialize)]
pub struct Outcome {
    verdict: Verdict,
    /// `None` if the soak test did not finish.
    uptime: Option<Uptime>,
    growth: Vec<Growth>,
    /// Result of checking that resource usage is flat.
    flat: CheckResult,
    periods: Vec<Period>,
    outages: Outages,
    /// Wrong notifications, and commands that failed.
    problems: Vec<String>,
    /// Faults that this machine does not support, with the reasons.
    not_injected: Vec<(&'static str, String)>,
}

impl Outcome {
    /// Evaluates the recorded data.
    pub(super) fn of(
        verdict: Verdict,
        history: &History,
        records: Records,
        not_injected: Vec<(&'static str, String)>,
    ) -> Self {
        let uptime = verdict.failed.is_none().then(|| Uptime::of(history));
        let Records { samples, outages, failed_commands: mut problems } = records;
        if verdict.failed.is_none() {
            problems.extend(outages.violations(&history.notifications));
        }
        let periods = samples.periods;
        let (growth, flat) = trend::check_growth(&periods);
        Self { verdict, uptime, growth, flat, periods, outages, problems, not_injected }
    }

    /// Returns true if no violation was found. Anything that could not be checked is reported separately.
    #[must_use]
    pub fn held(&self) -> bool {
        let meets_floor = self.uptime.as_ref().is_some_and(Uptime::meets_floor);
        meets_floor && self.violations().next().is_none() && !self.verdict.has_failed()
    }

    /// Returns the violations of the notifications, the commands, resource usage and the uptime count.
    fn violations(&self) -> impl Iterator<Item = &String> {
        let uptime = self.uptime.iter().flat_map(|uptime| &uptime.offences);
        self.problems.iter().chain(&self.flat.broken).chain(uptime)
    }

    /// Renders the human-readable report.
    #[must_use]
    pub fn text(&self) -> String {
        let tables = [
            faults(&self.periods),
            growth(&self.growth),
            report::table(std::slice::from_ref(&self.verdict)),
            self.uptime.as_ref().map(uptime).unwrap_or_default(),
        ];
        tables.into_iter().filter(|table| !table.is_empty()).collect::<Vec<_>>().join("\n")
            + &self.remarks()
    }

    fn remarks(&self) -> String {
        let missing = self.not_injected.iter();
        let mut lines: Vec<String> =
            missing.map(|(fault, reason)| format!("not injected: {fault}: {reason}")).collect();
        lines.extend(
            self.flat.not_judged.iter().map(|reason| format!("growth not checked: {reason}")),
        );
        lines.push(self.outages.summary());
        let details = report::details(&self.verdict);
        lines.extend(details.lines().map(str::to_owned));
        lines.extend(self.violations().take(MAX_VIOLATIONS_SHOWN).cloned());
        if let Some(more) =
            self.violations().count().checked_sub(MAX_VIOLATIONS_SHOWN).filter(|more| *more > 0)
        {
            lines.push(format!("and {more} more"));
        }
        lines.push(if self.held() { "the soak held" } else { "the soak is BROKEN" }.to_owned());
        lines.into_iter().map(|line| format!("\n{line}")).collect::<String>() + "\n"
    }

    /// Writes the results and the history, which `replay` can check again.
    ///
    /// # Errors
    ///
    /// Fails if the directory is not writable.
    pub(super) fn write(&self, soak: &Soak, history: &History) -> Result<()> {
        report::write(&soak.results, &self.verdict, history)?;
        Ok(fs::write(file(soak, "soak.json"), serde_json::to_vec_pretty(self)?)?)
    }
}

/// Returns the path of one kind of result file.
pub(super) fn file(soak: &Soak, kind: &str) -> PathBuf {
    let Soak { options: runner::Options { seed, .. }, results, .. } = soak;
    results.join(format!("00-soak-{seed}.{kind}"))
}

/// Renders how often each fault was injected, and its recovery times.
fn faults(periods: &[Period]) -> String {
    if periods.is_empty() {
        return String::new();
    }
    let mut healed: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for period in periods {
        healed.entry(period.fault).or_default().push(period.whole_after);
    }
    let row = |(fault, mut times): (&str, Vec<u64>)| {
        times.sort_unstable();
        let seconds = |millis: Option<&u64>| {
            format!("{:.1}", millis.copied().unwrap_or_default() as f64 / 1_000.0)
        };
        let median = seconds(times.get(times.len() / 2));
        [fault.to_owned(), times.len().to_string(), median, seconds(times.last())]
    };
    report::aligned(["FAULT", "TIMES", "RECOVERY, S", "MAXIMUM"], healed.into_iter().map(row))
}

/// Renders resource usage: the medians of the second and the last quarter, and the slope.
fn growth(all: &[Growth]) -> String {
    if all.is_empty() {
        return String::new();
    }
    let row = |growth: &Growth| {
        let number = |of: Option<f64>| of.map_or_else(|| "-".to_owned(), |of| format!("{of:.1}"));
        let Growth { node, figure: value, trend, allowed, offence } = growth;
        let word = match (allowed, offence) {
            (None, _) => "not checked",
            (_, Some(_)) => "NO",
            _ => "yes",
        };
        [
            node.clone(),
            (*value).to_owned(),
            number(trend.map(|trend| trend.early)),
            number(trend.map(|trend| trend.late)),
            number(trend.map(|trend| trend.per_hour)),
            word.to_owned(),
        ]
    };
    let headings = ["NODE", "FIGURE", "2ND QUARTER", "LAST QUARTER", "PER HOUR", "FLAT"];
    report::aligned(headings, all.iter().map(row))
}

/// Renders the ledger's count, the external count, and their difference.
fn uptime(uptime: &Uptime) -> String {
    let row = |name: &str, slots: Slots| {
        let share = format!("{:.5} %", slots.uptime() * 100.0);
        [name.to_owned(), slots.due.to_string(), slots.checked.to_string(), share]
    };
    let Uptime { ledger, outside, ok, failed, missed, .. } = uptime;
    let rows = [row("ledger", *ledger), row("outside", *outside)];
    let table = report::aligned(["UPTIME", "SLOTS DUE", "CHECKED", "SHARE"], rows);
    let (unrecorded, limit) = uptime.unrecorded();
    let missed: Vec<String> =
        missed.iter().map(|(reason, slots)| format!("{slots} {reason}")).collect();
    let missed = if missed.is_empty() { "none".to_owned() } else { missed.join(", ") };
    let equal = if uptime.offences.is_empty() { "equal" } else { "NOT EQUAL" };
    let met = if uptime.meets_floor() { "met" } else { "NOT met" };
    format!(
        "{table}{equal}: {unrecorded} probed slots are not recorded, faults explain up to {limit}\nchecked: {ok} passed, {failed} failed; missed: {missed}\nthe floor of {:.2} % is {met}\n",
        MIN_UPTIME * 100.0
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(offences: Vec<String>) -> Outcome {
        let slots = Slots { due: 100_000, checked: 99_998 };
        let missed = [("takeover".to_owned(), 2)].into();
        let uptime =
            Uptime { ledger: slots, outside: slots, missed, offences, ..Uptime::default() };
        Outcome {
            verdict: Verdict {
                row: 0,
                scenario: "soak".to_owned(),
                seed: 7,
                rounds: 1,
                seconds: 60.0,
                not_run: None,
                failed: None,
                invariants: vec![('P', CheckResult::default())],
            },
            uptime: Some(uptime),
            growth: Vec::new(),
            flat: CheckResult::default(),
            periods: Vec::new(),
            outages: Outages::default(),
            problems: Vec::new(),
            not_injected: vec![("ring", "it needs root".to_owned())],
        }
    }

    #[test]
    fn report_states_both_counts_the_floor_and_skipped_faults() {
        let held = outcome(Vec::new());
        let text = held.text();
        assert!(held.held());
        for part in [
            "ledger   100000     99998    99.99800 %\n",
            "outside  100000     99998    99.99800 %\n",
            "equal: 0 probed slots are not recorded",
            "missed: 2 takeover\n",
            "the floor of 99.99 % is met\n",
            "\nnot injected: ring: it needs root\n",
        ] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
        assert!(text.ends_with("\nthe soak held\n"), "{text}");
    }

    #[test]
    fn low_uptime_or_a_wrong_page_fails_the_soak() {
        let mut low = outcome(Vec::new());
        low.uptime.as_mut().unwrap().ledger.checked = 99_989;
        assert!(!low.held() && low.text().contains("the floor of 99.99 % is NOT met"));
        let paged = Outcome { problems: vec!["a: 2 pages".to_owned()], ..outcome(Vec::new()) };
        assert!(!paged.held() && paged.text().contains("\na: 2 pages\n"));
    }

    #[test]
    fn violation_fails_the_soak_and_is_reported() {
        let broken = outcome((0..12).map(|n| format!("http:{n}: odd")).collect());
        let text = broken.text();
        assert!(!broken.held() && text.contains("NOT EQUAL"), "{text}");
        assert!(text.contains("\nhttp:9: odd\nand 2 more\nthe soak is BROKEN\n"), "{text}");
        let mut failed = outcome(Vec::new());
        (failed.uptime, failed.verdict.failed) = (None, Some("the node crashed".to_owned()));
        assert!(!failed.held() && failed.text().contains("the node crashed"));
    }
}
