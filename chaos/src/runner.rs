//! Runs one scenario: injects its fault in rounds and checks the invariants after each round.
//!
//! Invariant: the run stops at the first round that violates an invariant, so that the history ends with the cause.

mod prepare;

use std::{path::PathBuf, time::Instant};

use anyhow::bail;
use harness::{Node, cluster::name};
use serde::{Deserialize, Serialize};

use crate::{
    history::History,
    invariants::{self, CheckResult},
    progress::Progress,
    scenario::{Fault, Scenario},
    testbed::Testbed,
    workload::Clients,
};

pub(crate) use prepare::prepare;

/// Number of lines of each node's log that are saved after a failed run.
const SAVED_LOG_LINES: usize = 2_000;

/// Run options.
#[derive(Debug, Clone)]
pub struct Options {
    /// Rounds of each scenario.
    pub rounds: u32,
    /// The random seed.
    pub seed: u64,
    /// Print each fault as it is injected.
    pub verbose: bool,
    /// The node binary to test, if not the default.
    pub binary: Option<PathBuf>,
    /// Fail points of the node; needs a build that has them.
    pub points: String,
}

/// The result of a run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Verdict {
    /// The row of the fault matrix.
    pub row: u32,
    /// The scenario's name.
    pub scenario: String,
    /// The seed.
    pub seed: u64,
    /// Number of rounds run, including a failed one.
    pub rounds: u32,
    /// Duration of the run.
    pub seconds: f64,
    /// The reason the scenario was not run, if any.
    pub not_run: Option<String>,
    /// The error, if a required step failed, such as restarting a node.
    pub failed: Option<String>,
    /// Each invariant's letter and result, in matrix order.
    pub invariants: Vec<(char, CheckResult)>,
}

impl Verdict {
    /// Returns true if a step failed or an invariant was violated.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.failed.is_some() || self.broken().next().is_some()
    }

    /// Returns true if the scenario ran and every invariant was checked and held.
    #[must_use]
    pub fn held(&self) -> bool {
        let all = self.invariants.iter().all(|(_, result)| result.held());
        self.not_run.is_none() && self.failed.is_none() && all
    }

    /// Returns the letters of the violated invariants, with their violations.
    pub fn broken(&self) -> impl Iterator<Item = (char, &[String])> + Clone {
        let all = self.invariants.iter().map(|(letter, found)| (*letter, &found.broken[..]));
        all.filter(|(_, broken)| !broken.is_empty())
    }

    /// Returns the letters of the invariants that could not be checked, with the reasons.
    pub fn not_judged(&self) -> impl Iterator<Item = (char, &str)> + Clone {
        let all = self.invariants.iter();
        all.filter_map(|(letter, found)| Some((*letter, found.not_judged.as_deref()?)))
    }

    fn not_run(scenario: &Scenario, seed: u64, reason: String) -> Self {
        Self { not_run: Some(reason), ..Self::initial(scenario, seed) }
    }

    /// Creates the initial verdict of a run.
    pub(crate) fn initial(scenario: &Scenario, seed: u64) -> Self {
        Self {
            row: scenario.row,
            scenario: scenario.name.to_owned(),
            seed,
            rounds: 0,
            seconds: 0.0,
            not_run: None,
            failed: None,
            invariants: scenario
                .checks()
                .iter()
                .map(|i| (i.letter, CheckResult::default()))
                .collect(),
        }
    }
}

/// Runs the checkers of the invariants that the history lists.
#[must_use]
pub fn check_invariants(history: &History) -> Vec<(char, CheckResult)> {
    let checked = invariants::select(&history.invariants).into_iter();
    checked.map(|invariant| (invariant.letter, (invariant.check)(history))).collect()
}

/// Runs a scenario, and returns its verdict and history.
pub async fn run(scenario: &Scenario, options: &Options) -> (Verdict, History) {
    if let Some(reason) = scenario.missing(options.binary.as_deref()) {
        let verdict = Verdict::not_run(scenario, options.seed, reason);
        return (verdict, History::default());
    }
    let started_at = Instant::now();
    let mut verdict = Verdict::initial(scenario, options.seed);
    let history = match prepare(scenario, options, scenario.begin).await {
        Err(reason) => {
            verdict.failed = Some(format!("cannot set up the scenario: {reason:#}"));
            History::default()
        }
        Ok((mut testbed, mut fault)) => {
            rounds(scenario, options, &mut testbed, fault.as_mut(), &mut verdict).await;
            let mut history = std::mem::take(&mut testbed.history);
            if verdict.has_failed() || options.verbose {
                history.log = logs(&testbed);
            }
            tear_down(testbed, fault);
            history
        }
    };
    verdict.seconds = started_at.elapsed().as_secs_f64();
    (verdict, history)
}

/// Tears down a run in this order: the processes, the fault's mounts, the directories under them.
pub(crate) fn tear_down<F>(mut testbed: Testbed, fault: F) {
    for node in &mut testbed.cluster.nodes {
        let _ = node.kill();
    }
    drop(fault);
    drop(testbed);
}

/// Returns the tail of each node's log.
pub(crate) fn logs(testbed: &Testbed) -> String {
    let log =
        |(n, node): (usize, &Node)| format!("== {}\n{}\n", name(n), node.log(SAVED_LOG_LINES));
    testbed.nodes().iter().enumerate().map(log).collect()
}

async fn rounds(
    scenario: &Scenario,
    options: &Options,
    testbed: &mut Testbed,
    fault: &mut dyn Fault,
    verdict: &mut Verdict,
) {
    let progress = Progress::start(scenario, options);
    for round in 1..=options.rounds {
        progress.round(round);
        verdict.rounds = round;
        testbed.round = round;
        testbed.targets.start_flipping(options.seed ^ u64::from(round));
        testbed.clients.iter().for_each(Clients::resume_writes);
        let limit = scenario.round_timeout;
        let done = tokio::time::timeout(limit, async {
            fault.round(testbed).await?;
            testbed.inspect().await
        });
        let done = done.await.unwrap_or_else(|_| bail!("the round took over {limit:?}"));
        if let Err(reason) = done {
            verdict.failed = Some(format!("round {round}: {reason:#}"));
            // Save the probes recorded so far, which may help the diagnosis.
            testbed.history.targets = testbed.targets.logs(testbed.started_at);
            return;
        }
        verdict.invariants = tokio::task::block_in_place(|| check_invariants(&testbed.history));
        if verdict.has_failed() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdict_depends_only_on_the_history_and_survives_json() {
        let history = History {
            invariants: "AC".to_owned(),
            targets: vec![crate::history::TargetLog { id: "gone".into(), ..Default::default() }],
            ..History::default()
        };
        let read: History =
            serde_json::from_str(&serde_json::to_string(&history).unwrap()).unwrap();
        let checked = check_invariants(&read);
        assert_eq!(checked.iter().map(|(letter, _)| *letter).collect::<String>(), "AC");
        assert!(checked[0].1.held() && checked[1].1.broken.len() == 1);
    }
}
