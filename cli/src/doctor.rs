//! `bellwether report doctor`: lists blind spots in the monitoring.

use anstyle::{AnsiColor, Style};
use api_types::doctor::{DoctorCheckView, DoctorReportView};
use clap::Args;

use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::decode,
    text::printable,
};

const PATH: [&str; 4] = ["api", "v1", "analysis", "doctor"];

/// `bellwether report doctor`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  bellwether report doctor\n  bellwether report doctor --min-score 80    exits 1 if the score is lower\n\nEach check has a weight. If it fails, it loses half of that, and the other half in proportion to the affected items.\nThe score is the remaining share of the weights, without the checks that were not examined."
)]
pub struct DoctorArgs {
    /// Exit with 1 if the score is below this, from 0 to 100
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(0..=100))]
    min_score: Option<u8>,
}

/// Lists the blind spots in the monitoring.
pub async fn run(args: DoctorArgs, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&PATH, &[], &Query::new()).await?.body;
    let report: DoctorReportView = decode(&json)?;
    let failed = report.checks.iter().filter(|one| one.status == "failed");
    output.show(
        &json,
        |_| failed.map(|one| one.name.clone()).collect(),
        |output| render(&report, output),
    )?;
    let Some(minimum) = args.min_score.filter(|minimum| report.score < *minimum) else {
        return Ok(Verdict::Good);
    };
    note(&format!("the score of {} is below the minimum of {minimum}", report.score));
    Ok(Verdict::Bad)
}

fn render(report: &DoctorReportView, output: &Output) -> String {
    let checks: String = report.checks.iter().map(|one| render_check(one, output)).collect();
    let score = output.styled(&format!("Score: {} of 100", report.score), Style::new().bold());
    format!("{}\n\n{score}\n", checks.trim_end())
}

fn render_check(check: &DoctorCheckView, output: &Output) -> String {
    let (status, colour) = match check.status.as_str() {
        "failed" => ("FAILED".to_owned(), AnsiColor::Red),
        "passed" => ("PASSED".to_owned(), AnsiColor::Green),
        "not_examined" => ("SKIPPED".to_owned(), AnsiColor::Yellow),
        // A newer node may have further statuses.
        other => (printable(&other.to_uppercase()), AnsiColor::Yellow),
    };
    let status =
        output.styled(&format!("{status:7}"), Style::new().fg_color(Some(colour.into())).bold());
    let heading = printable(&format!("{} - {}", check.title, check.summary));
    let details = details(check).into_iter().map(|line| format!("         {}\n", printable(&line)));
    let end = if check.fix.is_some() { "\n" } else { "" };
    format!("{status}  {heading}\n{}{end}", details.collect::<String>())
}

fn details(check: &DoctorCheckView) -> Vec<String> {
    let examples = check.examples.iter().map(|one| format!("- {}: {}", one.subject, one.detail));
    let mut lines: Vec<_> = examples.collect();
    if !lines.is_empty() && check.affected > lines.len() {
        lines.push(format!("- and {} more", check.affected - lines.len()));
    }
    if let Some(fix) = &check.fix {
        lines.push(format!("Fix: {}", fix.text));
        let code = fix.command.iter().chain(&fix.yaml).flat_map(|code| code.lines());
        lines.extend(code.map(|line| format!("  {line}")));
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::args::Format;

    #[test]
    fn only_a_check_that_was_not_examined_is_shown_as_skipped() {
        let output = Output { format: Format::Table, colour: false, width: None };
        for (status, expected) in [
            ("passed", "PASSED   Backup - fine\n"),
            ("not_examined", "SKIPPED  Backup - fine\n"),
            ("degraded", "DEGRADED  Backup - fine\n"),
        ] {
            let check = json!({"name": "backup", "title": "Backup", "status": status, "summary": "fine",
                "affected": 0, "examined": 1, "weight": 1, "penalty": 0.0, "examples": [], "fix": null});
            assert_eq!(render_check(&decode(&check).unwrap(), &output), expected);
        }
    }
}
