//! Writes JSON results into the tables of `docs/development/benchmarks.md`.
//!
//! The table of a benchmark is between the lines `<!-- begin NAME -->` and `<!-- end NAME -->`. It has the rows with a
//! target, and those of `ALSO_SHOWN`. The targets themselves are left out, because they do not help a user.

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::{
    bench::{self, HEADLINE},
    report::{Summary, median, number},
};

/// Rows without a target that users need, such as those where a peer wins: the benchmark, a part of the workload, and
/// the metric. An entry that matches no row is an error.
const ALSO_SHOWN: &[(&str, &str, &str)] = &[
    ("small", "checks", "resident MiB"),
    ("large", "100,000", "resident MiB"),
    ("mass-failure", "all 10,000 targets fail", "machine idle, %"),
    ("scrape", "VictoriaMetrics", "% of a core"),
    ("scrape", "VictoriaMetrics", "peak resident MiB"),
    ("scrape", "VictoriaMetrics", "KiB/s written"),
    ("ingest", "VictoriaMetrics", "samples/s"),
    ("ingest", "VictoriaMetrics", "CPU s per million samples, all nodes"),
    ("promql", "one day, vs. Prometheus", "bytes per sample"),
    ("promql", "12 queries", "geometric mean, ms"),
    ("promql", "topk", "ms"),
    ("promql", "subquery", "ms"),
    ("nodes", "nodes", "resident MiB"),
];

/// The fields of [`crate::report::to_json`] that the page needs.
#[derive(Deserialize)]
struct Results {
    name: String,
    version: String,
    pairs: usize,
    quick: bool,
    /// `None` if the benchmark failed.
    rows: Option<Vec<Measurement>>,
}

/// A sample is `None` if it was not a finite number.
#[derive(Deserialize)]
struct Measurement {
    workload: String,
    metric: String,
    ours: Vec<Option<f64>>,
    peer: Vec<Option<f64>>,
    ratio: Option<Summary>,
    target: Option<serde_json::Value>,
    not_run: Option<String>,
}

/// Replaces the table of each headline benchmark that has results in the directory `from`, and returns their names.
///
/// # Errors
///
/// Fails, and leaves the page as it is, if there are no results, or if they do not fit the page or `ALSO_SHOWN`.
pub fn update(page: &Path, from: &Path) -> Result<Vec<&'static str>> {
    let read = |path: &Path| {
        fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))
    };
    let mut text = read(page)?;
    let mut updated = Vec::new();
    for bench in bench::all() {
        let path = from.join(bench.file_name());
        if !HEADLINE.contains(&bench.name) || !path.exists() {
            continue;
        }
        let results: Results = serde_json::from_str(&read(&path)?)
            .with_context(|| format!("cannot parse {}; run it again", path.display()))?;
        if let Some(table) = table(&results)? {
            text = replace(&text, bench.name, &table)?;
            updated.push(bench.name);
        }
    }
    ensure!(!updated.is_empty(), "{} has no results of a headline benchmark", from.display());
    fs::write(page, text).with_context(|| format!("cannot write {}", page.display()))?;
    Ok(updated)
}

/// Returns the page with `table` between the markers of a benchmark.
fn replace(page: &str, name: &str, table: &str) -> Result<String> {
    let begin = format!("<!-- begin {name} -->");
    let end = format!("<!-- end {name} -->");
    let (before, rest) = page.split_once(&begin).with_context(|| format!("{begin} is missing"))?;
    let (_, after) = rest.split_once(&end).with_context(|| format!("{end} is missing"))?;
    Ok(format!("{before}{begin}\n\n{table}\n\n{end}{after}"))
}

/// Returns the table with its caption, or `None` if the benchmark failed.
fn table(results: &Results) -> Result<Option<String>> {
    let Some(rows) = &results.rows else { return Ok(None) };
    let mut is_shown: Vec<bool> = rows.iter().map(|row| row.target.is_some()).collect();
    for (name, workload, metric) in ALSO_SHOWN.iter().filter(|entry| entry.0 == results.name) {
        let is_match =
            |row: &Measurement| row.workload.contains(*workload) && row.metric == *metric;
        ensure!(
            rows.iter().any(is_match),
            "{name} has no row for `{workload}` and `{metric}`; correct ALSO_SHOWN in bench/src/page.rs"
        );
        for (is_shown, row) in is_shown.iter_mut().zip(rows) {
            *is_shown |= is_match(row);
        }
    }
    let mut lines =
        vec!["| measurement | result | peer | ratio |".to_owned(), "|---|---|---|---|".to_owned()];
    let shown = rows.iter().zip(is_shown).filter(|(_, is_shown)| *is_shown);
    lines.extend(shown.map(|(row, _)| line(row)));
    let pairs = if results.pairs == 1 { "pair" } else { "pairs" };
    let quick = if results.quick { ", shortened by `--quick`" } else { "" };
    let caption = format!("`{}`, {} {pairs}{quick}.", results.version, results.pairs);
    Ok(Some(format!("{}\n\n{caption}", lines.join("\n"))))
}

fn line(row: &Measurement) -> String {
    let cell = |samples: &[Option<f64>]| {
        let samples: Vec<f64> = samples.iter().flatten().copied().collect();
        match median(&samples) {
            Some(0.0) => "0".to_owned(),
            Some(value) => number(value),
            None if row.not_run.is_some() => "not run".to_owned(),
            None => String::new(),
        }
    };
    let ratio = match row.ratio {
        Some(Summary { median, min, max }) if min < max => {
            format!("{median:.2}× ({min:.2}–{max:.2})")
        }
        Some(Summary { median, .. }) => format!("{median:.2}×"),
        None => String::new(),
    };
    let (ours, peer) = (cell(&row.ours), cell(&row.peer));
    format!("| {}: {} | {ours} | {peer} | {ratio} |", row.workload, row.metric)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{
        baseline::Baseline,
        report::{Outcome, Report, Row, Target, to_json},
    };

    const PAGE: &str = "Intro\n<!-- begin small -->\nold\n<!-- end small -->\n\
                        <!-- begin checks -->\nkept\n<!-- end checks -->\n";

    fn write_results(directory: &Path, name: &'static str, outcome: Result<Outcome, String>) {
        let bench = bench::all().into_iter().find(|bench| bench.name == name).unwrap();
        let report = Report {
            number: bench.number,
            name,
            version: "bellwether 1.0.0".to_owned(),
            outcome,
            before: Baseline::default(),
            after: Baseline::default(),
            took: Duration::ZERO,
            pairs: 2,
            quick: true,
        };
        fs::write(directory.join(bench.file_name()), to_json(&report).to_string()).unwrap();
    }

    #[test]
    fn only_tables_with_results_are_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let page = directory.path().join("page.md");
        fs::write(&page, PAGE).unwrap();
        let row = |metric: &str| Row::new("5 checks", metric);
        let rows = vec![
            row("CPU").samples(vec![1.0, 3.0], vec![4.0, 4.0]).target(Target::AtMost(0.5)),
            row("wake-ups/s").samples(vec![7.0, 7.0], Vec::new()),
            row("resident MiB").samples(vec![60.0, 62.0], Vec::new()),
        ];
        write_results(directory.path(), "small", Ok(Outcome { rows, ..Outcome::default() }));
        write_results(directory.path(), "checks", Err("it failed".to_owned()));
        let table = "\n\
            | measurement | result | peer | ratio |\n\
            |---|---|---|---|\n\
            | 5 checks: CPU | 2.00 | 4.00 | 0.50× (0.25–0.75) |\n\
            | 5 checks: resident MiB | 61.0 |  |  |\n\
            \n\
            `bellwether 1.0.0`, 2 pairs, shortened by `--quick`.\n";

        for _ in 0..2 {
            assert_eq!(update(&page, directory.path()).unwrap(), ["small"]);
            assert_eq!(fs::read_to_string(&page).unwrap(), PAGE.replace("old", table));
        }
    }

    #[test]
    fn a_named_row_that_is_gone_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let page = directory.path().join("page.md");
        fs::write(&page, PAGE).unwrap();
        write_results(directory.path(), "small", Ok(Outcome::default()));
        let error = update(&page, directory.path()).unwrap_err().to_string();
        assert!(error.starts_with("small has no row for `checks` and `resident MiB`"), "{error}");
    }

    #[test]
    fn each_headline_benchmark_exists_and_has_markers() {
        let page = include_str!("../../docs/development/benchmarks.md");
        for name in HEADLINE {
            assert!(bench::all().iter().any(|bench| bench.name == name), "{name}");
            replace(page, name, "").unwrap();
        }
        assert!(replace(page, "other", "").is_err());
    }
}
