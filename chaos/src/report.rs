//! The final table and the result files.

use std::{fs, path::Path};

use anyhow::{Context, Result};
use comfy_table::{ContentArrangement, Table, presets::NOTHING};

use crate::{history::History, invariants::CheckResult, runner::Verdict};

/// Maximum number of violations printed per invariant. The verdict file has all of them.
const MAX_VIOLATIONS_SHOWN: usize = 5;

/// Creates the output directory and checks that it is writable, before minutes are spent on the run.
///
/// # Errors
///
/// Fails if it is not writable.
pub fn prepare(dir: &Path) -> Result<()> {
    let tried = fs::create_dir_all(dir).and_then(|()| tempfile::tempfile_in(dir));
    let remedy =
        || format!("cannot write to {}; choose another directory with --out", dir.display());
    tried.map(drop).with_context(remedy)
}

/// Writes the history and the verdict of a run as JSON, and returns the history's path.
///
/// # Errors
///
/// Fails if the directory is not writable.
pub fn write(dir: &Path, verdict: &Verdict, history: &History) -> Result<String> {
    let base = format!("{:02}-{}-{}", verdict.row, verdict.scenario, verdict.seed);
    let path = dir.join(format!("{base}.history.json"));
    fs::write(&path, serde_json::to_vec(history)?)?;
    fs::write(dir.join(format!("{base}.verdict.json")), serde_json::to_vec_pretty(verdict)?)?;
    Ok(path.display().to_string())
}

/// Renders a table with aligned columns. Every line ends in a newline.
pub(crate) fn aligned<const N: usize>(
    headings: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let mut table = Table::new();
    table.load_style(NOTHING).set_content_arrangement(ContentArrangement::Disabled).force_no_tty();
    table.set_header(headings);
    table.add_rows(rows);
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table.lines().map(|line| line.trim_end().to_owned() + "\n").collect()
}

/// Renders one row per scenario, followed by the reasons for any that were not run or not fully checked.
#[must_use]
pub fn table(verdicts: &[Verdict]) -> String {
    let reasons = verdicts.iter().filter_map(|v| Some((v.scenario.as_str(), v.not_run.clone()?)));
    let table = aligned(
        ["ROW", "SCENARIO", "INVARIANTS", "ROUNDS", "VERDICT", "SECONDS"],
        verdicts.iter().map(|verdict| {
            [
                verdict.row.to_string(),
                verdict.scenario.clone(),
                letters(verdict),
                verdict.rounds.to_string(),
                outcome(verdict),
                format!("{:.0}", verdict.seconds),
            ]
        }),
    );
    table + &unsupported_list(reasons) + &unchecked_list(verdicts)
}

/// Lists the invariants that could not be checked, with the reasons.
fn unchecked_list(verdicts: &[Verdict]) -> String {
    let of = |verdict: &Verdict| -> String {
        let line = |(letter, reason)| format!("  {} {letter}: {reason}\n", verdict.scenario);
        verdict.not_judged().map(line).collect()
    };
    let lines: String = verdicts.iter().map(of).collect();
    if lines.is_empty() { lines } else { format!("\nnot checked:\n{lines}") }
}

/// Scenarios that this machine cannot run, each with the reason.
pub(crate) fn unsupported_list<'a>(reasons: impl Iterator<Item = (&'a str, String)>) -> String {
    let line = |(name, reason): (&str, String)| format!("  {name}: {reason}\n");
    let lines: String = reasons.map(line).collect();
    if lines.is_empty() { lines } else { format!("\nnot run on this machine:\n{lines}") }
}

/// Returns the invariants' letters, marked `!` if violated and `?` if not checked.
fn letters(verdict: &Verdict) -> String {
    let mark = |(letter, found): &(char, CheckResult)| match found {
        CheckResult { broken, .. } if !broken.is_empty() => format!("{letter}!"),
        CheckResult { not_judged: Some(_), .. } => format!("{letter}?"),
        CheckResult { .. } => letter.to_string(),
    };
    verdict.invariants.iter().map(mark).collect::<Vec<_>>().join(" ")
}

fn outcome(verdict: &Verdict) -> String {
    match verdict {
        Verdict { not_run: Some(_), .. } => "not run".to_owned(),
        verdict if verdict.held() => "held".to_owned(),
        Verdict { failed: Some(_), .. } => "FAILED".to_owned(),
        verdict if verdict.has_failed() => "BROKEN".to_owned(),
        verdict => {
            let letters: String = verdict.not_judged().map(|(letter, _)| letter).collect();
            format!("{letters} not checked")
        }
    }
}

/// Describes the failures and violations of a run.
#[must_use]
pub fn details(verdict: &Verdict) -> String {
    let mut lines: Vec<String> = verdict.failed.iter().cloned().collect();
    for (letter, broken) in verdict.broken() {
        let displayed = broken.iter().take(MAX_VIOLATIONS_SHOWN);
        lines.extend(displayed.map(|what| format!("{letter}: {what}")));
        if let Some(more) = broken.len().checked_sub(MAX_VIOLATIONS_SHOWN).filter(|more| *more > 0)
        {
            lines.push(format!("{letter}: and {more} more"));
        }
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(broken: &[&str]) -> Verdict {
        Verdict {
            row: 1,
            scenario: "kill".to_owned(),
            seed: 7,
            rounds: 3,
            seconds: 4.4,
            not_run: None,
            failed: None,
            invariants: vec![
                ('A', broken.iter().map(|&b| b.to_owned()).collect::<Vec<_>>().into()),
                ('E', CheckResult::default()),
            ],
        }
    }

    #[test]
    fn a_broken_invariant_is_marked_and_explained() {
        assert!(table(&[verdict(&[])]).contains("A E         3       held     4"));
        let broken = verdict(&["lost"; 7]);
        assert!(table(std::slice::from_ref(&broken)).contains("A! E        3       BROKEN   4"));
        assert_eq!(details(&broken).lines().count(), 6);
        assert!(details(&broken).ends_with("A: and 2 more"));
    }

    #[test]
    fn skipped_scenario_is_reported_and_never_as_held() {
        let verdict = Verdict { not_run: Some("strace is missing".into()), ..verdict(&[]) };
        let table = table(&[verdict]);
        assert!(table.contains("not run  4"), "{table}");
        assert!(
            table.ends_with("not run on this machine:\n  kill: strace is missing\n"),
            "{table}"
        );
        assert!(!table.contains("held"));
    }

    #[test]
    fn unchecked_invariant_is_reported_and_never_as_held() {
        let mut verdict = verdict(&[]);
        verdict.invariants[1].1.not_judged = Some("there is no Go".to_owned());
        assert!(!verdict.held() && !verdict.has_failed());
        let table = table(&[verdict]);
        assert!(table.contains("A E?        3       E not checked  4"), "{table}");
        assert!(table.ends_with("not checked:\n  kill E: there is no Go\n"), "{table}");
        assert!(!table.contains("held"));
    }

    #[test]
    fn unwritable_directory_is_rejected_with_the_remedy() {
        let dir = tempfile::tempdir().unwrap();
        prepare(&dir.path().join("made")).unwrap();
        let file = dir.path().join("file");
        fs::write(&file, "").unwrap();
        assert!(format!("{:#}", prepare(&file).unwrap_err()).contains("--out"));
    }
}
