//! Mutation testing: known one-line bugs behind the node's `chaos` feature, each with the scenario that must catch it.
//! A suite that misses one proves nothing.
//!
//! Invariant: a bug counts as caught only if the same scenario passes without it, on the same build and with the same
//! helper fail points.

use std::collections::BTreeMap;

use anyhow::{Result, bail};

use crate::{
    mechanism::fail_points::{self, joined},
    progress::log_line,
    report,
    runner::{self, Options, Verdict},
    scenario::Scenario,
    scenarios,
};

/// One seeded bug and the scenario that exposes it.
#[derive(Debug, Clone, Copy)]
pub struct Mutant {
    /// Name that describes the bug.
    pub name: &'static str,
    /// The fail point that enables the bug.
    pub bug: &'static str,
    /// Harmless fail points that widen the bug's window; empty if none are needed.
    pub with: &'static str,
    /// The scenario that has to catch it.
    pub scenario: &'static str,
}

/// All seeded bugs.
pub const ALL: &[Mutant] = &[
    Mutant {
        name: "acknowledge-before-the-fsync",
        bug: "bug-ack-before-fsync=return",
        with: "before-sync=sleep(20)",
        scenario: "kill",
    },
    Mutant {
        name: "skip-an-fsync",
        bug: "bug-skip-fsync=50%return",
        with: "",
        scenario: "power-cut",
    },
    Mutant {
        name: "verify-no-checksums",
        bug: "bug-bad-checksum=return",
        with: "",
        scenario: "misread",
    },
    Mutant {
        name: "publish-before-commit",
        bug: "bug-publish-before-commit=return(100)",
        with: "before-sync=sleep(20)",
        scenario: "kill",
    },
    Mutant {
        name: "cursor-past-an-unacknowledged-entry",
        bug: "bug-cursor-ahead=return",
        with: "sink-fails=10%return",
        scenario: "kill",
    },
    Mutant {
        name: "publish-before-commit-into-a-topic",
        bug: "bug-publish-before-commit=return(200)",
        // Publishing to a broker takes longer than writing a file.
        with: "before-sync=sleep(80)",
        scenario: "broker-of-one",
    },
    Mutant {
        name: "cursor-past-what-a-broker-refused",
        bug: "bug-cursor-ahead=return",
        with: "",
        scenario: "broker-refusing",
    },
    Mutant {
        name: "resume-after-the-last-of-a-topic",
        bug: "bug-resume-after-last=return",
        with: "",
        scenario: "broker-refusing",
    },
    Mutant {
        name: "resume-without-reading-the-topic",
        bug: "bug-no-tail-read=return",
        with: "",
        scenario: "broker-emptied",
    },
    Mutant {
        name: "drop-the-slots-of-a-restart",
        bug: "bug-restart-slots=return",
        with: "",
        scenario: "kill-long",
    },
    Mutant {
        name: "accept-a-slot-twice",
        bug: "bug-slot-twice=return",
        with: "report-repeats=return",
        scenario: "kill",
    },
    Mutant {
        name: "lose-a-for-timer-at-a-restart",
        bug: "bug-lose-for-timer=return",
        with: "",
        scenario: "kill-timers",
    },
    Mutant {
        name: "report-a-probes-own-fault-as-critical",
        bug: "bug-fault-is-critical=return",
        with: "",
        scenario: "crashes",
    },
    Mutant {
        name: "skip-a-slot-on-transfer",
        bug: "bug-skip-slot=return",
        with: "",
        scenario: "planned",
    },
    Mutant {
        name: "remove-what-a-blind-source-has-found",
        bug: "bug-blind-is-gone=return",
        with: "",
        scenario: "kubernetes",
    },
];

/// The result of running the mutants.
#[derive(Debug)]
pub struct Outcome {
    /// The human-readable table.
    pub text: String,
    /// True if every bug was caught.
    pub all_caught: bool,
}

/// Baseline verdicts without a bug, by scenario and helper fail points.
type Baselines = BTreeMap<(&'static str, &'static str), Verdict>;

/// Runs each bug's scenario, first without the bug as a baseline and then with it.
///
/// # Errors
///
/// Fails if a name is unknown or there is no build with fail points.
pub async fn run(wanted: &[String], options: &Options) -> Result<Outcome> {
    if let Some(unknown) = wanted.iter().find(|w| !ALL.iter().any(|m| m.name == **w)) {
        let known: Vec<&str> = ALL.iter().map(|mutant| mutant.name).collect();
        bail!("unknown bug {unknown}; choose from {}", known.join(", "));
    }
    let binary = Some(fail_points::binary(options.binary.as_deref())?);
    let options = Options { binary, ..options.clone() };
    let (mut rows, mut baselines, mut all_caught) = (Vec::new(), Baselines::new(), true);
    for mutant in ALL.iter().filter(|m| wanted.is_empty() || wanted.iter().any(|w| w == m.name)) {
        let baseline_verdict = baseline(mutant, &options, &mut baselines).await?;
        if !holds(&baseline_verdict) {
            all_caught = false;
            rows.push(inconclusive_row(mutant, &baseline_verdict));
            continue;
        }
        log_line(&format!("with the bug {}", mutant.name));
        let verdict = run_with_points(mutant, &joined(mutant.with, mutant.bug), &options).await?;
        all_caught &= is_caught(&verdict);
        let row = row(mutant, &verdict);
        // Report progress, because the final table may be an hour away.
        let [name, _, _, caught, round, ..] = &row;
        log_line(&format!("{name}: {caught}, round {round}"));
        rows.push(row);
    }
    let headings =
        ["BUG", "SCENARIO", "WITHOUT IT", "CAUGHT BY", "IN ROUND", "SECONDS", "FIRST OFFENCE"];
    Ok(Outcome { text: report::aligned(headings, rows), all_caught })
}

async fn baseline(
    mutant: &Mutant,
    options: &Options,
    baselines: &mut Baselines,
) -> Result<Verdict> {
    let key = (mutant.scenario, mutant.with);
    if let Some(known) = baselines.get(&key) {
        return Ok(known.clone());
    }
    log_line(&format!("without a bug, with fail points {:?}", mutant.with));
    let verdict = run_with_points(mutant, mutant.with, options).await?;
    baselines.insert(key, verdict.clone());
    Ok(verdict)
}

fn holds(verdict: &Verdict) -> bool {
    !verdict.has_failed() && verdict.not_run.is_none()
}

async fn run_with_points(mutant: &Mutant, points: &str, options: &Options) -> Result<Verdict> {
    let scenario: Scenario =
        scenarios::select(&[mutant.scenario.to_owned()]).map_err(anyhow::Error::msg)?.remove(0);
    let points = joined(&format!("seed={}", options.seed), points);
    Ok(runner::run(&scenario, &Options { points, ..options.clone() }).await.0)
}

/// Returns true if an invariant was violated. A run that failed for another reason does not count.
fn is_caught(verdict: &Verdict) -> bool {
    verdict.broken().next().is_some()
}

fn row(mutant: &Mutant, verdict: &Verdict) -> [String; 7] {
    let broken = verdict.broken();
    let letters: Vec<String> = broken.clone().map(|(letter, _)| letter.to_string()).collect();
    let first = broken.clone().next().map(|(_, broken)| broken[0].clone());
    let caught = if letters.is_empty() { "NOT CAUGHT".to_owned() } else { letters.join(" ") };
    [
        mutant.name.to_owned(),
        mutant.scenario.to_owned(),
        "held".to_owned(),
        caught,
        verdict.rounds.to_string(),
        format!("{:.0}", verdict.seconds),
        first.or(verdict.failed.clone()).unwrap_or_default(),
    ]
}

/// Returns the row for a bug whose baseline failed or could not run, so that the result would prove nothing.
fn inconclusive_row(mutant: &Mutant, baseline_verdict: &Verdict) -> [String; 7] {
    let (word, reason) = match &baseline_verdict.not_run {
        Some(reason) => ("not run", reason.clone()),
        None => ("NOT HELD", report::details(baseline_verdict).replace('\n', "; ")),
    };
    let [name, scenario, word] = [mutant.name, mutant.scenario, word].map(str::to_owned);
    let nothing = String::new;
    [name, scenario, word, "NOT SHOWN".to_owned(), nothing(), nothing(), reason]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_names_an_existing_scenario() {
        for mutant in ALL {
            assert!(scenarios::select(&[mutant.scenario.to_owned()]).is_ok(), "{}", mutant.name);
        }
    }
}
