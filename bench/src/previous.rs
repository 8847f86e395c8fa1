//! Runs a benchmark with an older binary too, so that a slower peer or machine does not pass for a gain.
//!
//! Each pair is two complete runs of the benchmark, one for each binary. Benchmarks thus need no code for it.

use anyhow::{Result, ensure};

use crate::{
    bench::Bench,
    plan::{Plan, Side},
    report::{Outcome, Row},
};

/// Runs the binaries of `plan` and `previous` in turn, and returns the former's outcome with the latter's samples.
///
/// # Errors
///
/// Fails if a run of `plan` fails. A failure of the previous build is a note, because it may lack what is measured.
pub async fn compare(bench: &Bench, plan: &Plan, previous: &Plan) -> Result<Outcome> {
    let mut outcome = Outcome::default();
    let mut older = Outcome::default();
    let mut failure = None;
    for (pair, order) in plan.pairs() {
        for side in order {
            let turn = format!("{}: pair {} of {}", bench.name, pair + 1, plan.pair_count);
            match side {
                Side::Ours => {
                    plan.progress(&format!("{turn}, this build"));
                    append(&mut outcome, run_once(bench, plan).await?)?;
                }
                Side::Peer if failure.is_none() => {
                    plan.progress(&format!("{turn}, the previous build"));
                    match run_once(bench, previous).await {
                        Ok(run) => append(&mut older, run)?,
                        Err(error) => failure = Some(error),
                    }
                }
                // After a gap, the samples would no longer be in pair order.
                Side::Peer => {}
            }
        }
    }
    for row in &mut outcome.rows {
        if let Some(old) = older.rows.iter().find(|old| is_same(old, row)) {
            row.previous.clone_from(&old.ours);
        }
    }
    let version = previous.version()?;
    outcome.notes.push(format!("the previous build is {version}; counts in notes are of one pair"));
    outcome.notes.extend(failure.map(|error| format!("the previous build FAILED: {error:#}")));
    Ok(outcome)
}

async fn run_once(bench: &Bench, plan: &Plan) -> Result<Outcome> {
    let mut plan = plan.clone();
    plan.pair_count = 1;
    (bench.run)(&plan).await
}

/// Adds the samples and notes of another run.
fn append(all: &mut Outcome, run: Outcome) -> Result<()> {
    for row in &run.rows {
        let count = run.rows.iter().filter(|other| is_same(other, row)).count();
        ensure!(count == 1, "{count} rows are named {}: {}", row.workload, row.metric);
    }
    for row in run.rows {
        match all.rows.iter_mut().find(|known| is_same(known, &row)) {
            Some(known) => {
                known.ours.extend(row.ours);
                known.peer.extend(row.peer);
            }
            None => all.rows.push(row),
        }
    }
    for note in run.notes {
        if !all.notes.contains(&note) {
            all.notes.push(note);
        }
    }
    all.durability = run.durability;
    all.extra = run.extra;
    Ok(())
}

fn is_same(one: &Row, other: &Row) -> bool {
    one.workload == other.workload && one.metric == other.metric
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(rows: &[(&str, f64)]) -> Outcome {
        let row = |&(metric, value): &(&str, f64)| {
            Row::new("w", metric).samples(vec![value], vec![value * 10.0])
        };
        let rows = rows.iter().map(row).collect();
        Outcome { rows, notes: vec!["note".to_owned()], ..Outcome::default() }
    }

    #[test]
    fn runs_are_merged_by_workload_and_metric() {
        let mut all = run(&[("cpu", 1.0), ("memory", 2.0)]);
        append(&mut all, run(&[("memory", 4.0), ("cpu", 3.0)])).unwrap();
        let expected = [
            Row::new("w", "cpu").samples(vec![1.0, 3.0], vec![10.0, 30.0]),
            Row::new("w", "memory").samples(vec![2.0, 4.0], vec![20.0, 40.0]),
        ];
        assert_eq!(all.rows, expected);
        assert_eq!(all.notes, ["note"]);
    }

    #[test]
    fn rows_with_the_same_name_are_rejected() {
        let error = append(&mut Outcome::default(), run(&[("cpu", 1.0), ("cpu", 2.0)]));
        assert_eq!(error.unwrap_err().to_string(), "2 rows are named w: cpu");
    }
}
