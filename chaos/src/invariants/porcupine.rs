//! Part of **L**: [porcupine], a third-party linearizability checker, searches for an order of all operations on a
//! register that explains every response. An operation with an unknown outcome may take effect at any time after its
//! call.
//!
//! It runs as a separate binary (`scripts/components porcupine`) that reads one operation per line and prints one
//! verdict.
//!
//! [porcupine]: https://github.com/anishathalye/porcupine

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use harness::component;
use serde::Deserialize;
use serde_json::{Value, json};

use super::CheckResult;
use crate::history::{FinalState, History, Operation, ReadRecord, RegisterOp};

/// Time limit of the search.
const SEARCH_TIMEOUT: &str = "60s";
/// Maximum number of undecided registers to list by name.
const MAX_LISTED: usize = 5;

#[derive(Deserialize)]
struct Verdict {
    operations: usize,
    illegal: Vec<Counterexample>,
    undecided: Vec<String>,
}

#[derive(Deserialize)]
struct Counterexample {
    key: String,
    /// Length of the longest linearizable prefix.
    ordered: usize,
    /// Operations none of which can extend that prefix.
    stuck: Vec<usize>,
    /// The last operations of that prefix.
    last: Vec<usize>,
}

pub(super) fn check(history: &History) -> CheckResult {
    let operations = all(history);
    if operations.is_empty() {
        return CheckResult::default();
    }
    let verdict = component::find_blocking("porcupine")
        .map_err(anyhow::Error::from)
        .and_then(|program| run_porcupine(&program, SEARCH_TIMEOUT, &operations));
    match verdict {
        Ok(verdict) => CheckResult {
            broken: verdict
                .illegal
                .iter()
                .map(|counterexample| describe_counterexample(counterexample, &operations))
                .collect(),
            not_judged: undecided(&verdict.undecided),
        },
        Err(reason) => CheckResult { broken: Vec::new(), not_judged: Some(format!("{reason:#}")) },
    }
}

/// Returns the operations on shared and single-writer registers, and the final reads.
fn all(history: &History) -> Vec<Operation> {
    let writes = history.writes.iter().map(Operation::from_write);
    let reads = history.reads.iter().map(Operation::from_read);
    let own = writes.chain(reads);
    history.operations.iter().cloned().chain(own).chain(last_reads(history)).collect()
}

/// Converts the final inspection into a read of each shared resource, including deleted ones.
fn last_reads(history: &History) -> Vec<Operation> {
    let FinalState { asked: requested, answered: responded, rows, .. } = &history.state;
    if *responded == 0 {
        return Vec::new();
    }
    let displayed: BTreeMap<&str, Option<u64>> =
        rows.iter().map(|row| (row.id.as_str(), row.version)).collect();
    let resources = history.operations.iter().map(|one| one.key.as_str());
    let shared: BTreeSet<&str> = resources.filter(|key| key.contains(':')).collect();
    let read = |id: &str| {
        let (requested, responded) = (*requested, *responded);
        let version = displayed.get(id).copied().flatten();
        Operation::from_read(&ReadRecord {
            id: id.to_owned(),
            asked: requested,
            answered: responded,
            version,
        })
    };
    shared.into_iter().map(read).collect()
}

fn run_porcupine(program: &Path, limit: &str, operations: &[Operation]) -> Result<Verdict> {
    let mut command = Command::new(program);
    command.args(["-limit", limit]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.stderr(Stdio::piped()).spawn().context("cannot run porcupine")?;
    let mut input = child.stdin.take().context("porcupine has no standard input")?;
    // porcupine reads all input before it writes, so this cannot deadlock.
    let written = input.write_all(lines(operations).as_bytes());
    drop(input);
    let output = child.wait_with_output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "porcupine exited with {}: {}", output.status, stderr.trim());
    written.context("porcupine did not read all input")?;
    let verdict: Verdict =
        serde_json::from_slice(&output.stdout).context("cannot parse porcupine's verdict")?;
    let (sent, counted) = (operations.len(), verdict.operations);
    ensure!(counted == sent, "porcupine counted {counted} of {sent} operations");
    Ok(verdict)
}

fn lines(operations: &[Operation]) -> String {
    operations.iter().enumerate().map(|(id, one)| line(id, one).to_string() + "\n").collect()
}

fn line(id: usize, operation: &Operation) -> Value {
    let Operation { client, key, did: register_op, called, returned } = operation;
    let (op, value) = match register_op {
        RegisterOp::Put(value) => ("put", Some(value.to_string())),
        RegisterOp::Clear => ("clear", None),
        RegisterOp::Get(value) => ("get", value.map(|value| value.to_string())),
    };
    json!({
        "id": id, "client": client, "key": key, "op": op, "value": value,
        "call": called, "return": returned,
    })
}

fn describe_counterexample(counterexample: &Counterexample, operations: &[Operation]) -> String {
    let Counterexample { key, ordered, stuck, last } = counterexample;
    let list = |ids: &[usize]| {
        let found = ids.iter().filter_map(|id| operations.get(*id)).map(describe_operation);
        found.collect::<Vec<_>>().join(", ")
    };
    format!(
        "{key} is not linearizable: {ordered} operations can be ordered, ending with {}; none of these can \
         follow: {}",
        list(last),
        list(stuck)
    )
}

fn describe_operation(operation: &Operation) -> String {
    let Operation { client, did: register_op, called, returned, .. } = operation;
    let until = returned.map_or("?".to_owned(), |returned| returned.to_string());
    format!("{register_op:?} by {client} from {called} to {until} us")
}

fn undecided(keys: &[String]) -> Option<String> {
    let by_name: BTreeMap<&String, ()> = keys.iter().map(|key| (key, ())).collect();
    let named: Vec<&str> = by_name.keys().take(MAX_LISTED).map(|key| key.as_str()).collect();
    let (many, named) = (keys.len(), named.join(", "));
    (many > 0).then(|| format!("no verdict on {many} registers within {SEARCH_TIMEOUT}: {named}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Row;

    fn operation(register_op: RegisterOp, called: u64, returned: Option<u64>) -> Operation {
        Operation { client: called, key: "push:a".to_owned(), did: register_op, called, returned }
    }

    /// Returns a history whose last read returns `last`.
    fn history_ending_in(last: Option<u64>) -> History {
        let operations = vec![
            operation(RegisterOp::Put(1), 0, Some(10)),
            operation(RegisterOp::Put(2), 20, None),
            operation(RegisterOp::Get(Some(2)), 30, Some(40)),
            operation(RegisterOp::Put(3), 50, Some(60)),
            operation(RegisterOp::Get(last), 70, Some(80)),
        ];
        History { operations, ..History::default() }
    }

    /// Returns true if porcupine is available. Otherwise reports the test as skipped.
    fn is_available() -> bool {
        let found = component::find_blocking("porcupine");
        if let Err(reason) = &found {
            let line = format!("skipped: invariants::porcupine: {reason}");
            let _ = writeln!(std::io::stderr(), "{line}");
        }
        found.is_ok()
    }

    #[test]
    #[ignore = "needs porcupine; run `make test-integration AREA=chaos`"]
    fn integration_chaos_porcupine_detects_a_stale_read() {
        if !is_available() {
            return;
        }
        assert!(check(&history_ending_in(Some(3))).held());
        for last in [Some(2), Some(1), Some(7), None] {
            let found = check(&history_ending_in(last));
            assert_eq!((found.broken.len(), &found.not_judged), (1, &None), "{last:?}");
            assert!(found.broken[0].contains("push:a is not linearizable"), "{found:?}");
            assert!(found.broken[0].contains("from 70 to 80 us"), "{found:?}");
        }
    }

    #[test]
    #[ignore = "needs porcupine; run `make test-integration AREA=chaos`"]
    fn integration_chaos_porcupine_also_checks_single_writer_resources() {
        if !is_available() {
            return;
        }
        let mut history = crate::invariants::fixture::valid_history();
        assert!(check(&history).held());
        history.reads[1].version = Some(1);
        assert_eq!(check(&history).broken.len(), 1);
    }

    #[test]
    #[ignore = "needs porcupine; run `make test-integration AREA=chaos`"]
    fn integration_chaos_final_state_is_checked_as_a_read() {
        if !is_available() {
            return;
        }
        let mut history = history_ending_in(Some(3));
        (history.state.asked, history.state.answered) = (1, 2);
        let gone = check(&history);
        assert!(gone.broken.len() == 1 && gone.broken[0].contains("Get(None)"), "{gone:?}");
        let row = Row { id: "push:a".to_owned(), version: Some(3), ..Row::default() };
        history.state.rows = vec![row];
        assert!(check(&history).held());
    }

    #[test]
    #[ignore = "needs porcupine; run `make test-integration AREA=chaos`"]
    fn integration_chaos_porcupine_timeout_leaves_registers_undecided() {
        if !is_available() {
            return;
        }
        let program = component::find_blocking("porcupine").unwrap();
        let verdict = run_porcupine(&program, "0s", &all(&history_ending_in(Some(3)))).unwrap();
        assert!(undecided(&verdict.undecided).unwrap().contains("push:a"));
    }

    #[test]
    fn missing_or_failing_checker_is_an_error() {
        for (program, reason) in [("/nowhere", "cannot run"), ("/bin/false", "exited with")] {
            let failed =
                run_porcupine(Path::new(program), SEARCH_TIMEOUT, &all(&history_ending_in(None)))
                    .err()
                    .unwrap();
            assert!(format!("{failed:#}").contains(reason), "{failed:#}");
        }
    }
}
