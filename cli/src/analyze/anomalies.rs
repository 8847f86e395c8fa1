//! `bellwether analyze anomalies`: scores each row of a file with the node's detector.

use analysis::{
    anomaly::{Detector, Evidence, Score},
    csv::Row,
};
use serde_json::{Value, json};

use super::input::SeriesArgs;
use crate::{
    args::Format,
    error::CliError,
    output::{Output, note},
};

pub(super) fn run(args: &SeriesArgs, output: &Output) -> Result<(), CliError> {
    let (table, points) = args.read()?;
    let mut detector = Detector::default();
    let mut scores: Vec<_> =
        points.iter().map(|&(time, value)| detector.observe(time, value)).collect();
    if table.is_newest_first() {
        scores.reverse();
    }
    if !detector.is_ready() {
        note(
            "not enough data: every score is 0, because the detector needs more than 288 values, or 72 that span a day",
        );
    }
    let rows = || table.rows.iter().zip(&scores);
    // A JSON tree of a large file takes far more memory than its text.
    let value = match output.format {
        Format::Json | Format::Yaml => rows().map(to_json).collect(),
        Format::Table | Format::Wide | Format::Name => Value::Null,
    };
    let alarms = rows().filter(|(_, score)| score.evidence.is_some());
    output.show(
        &value,
        |_| alarms.map(|(row, _)| row.time_text.clone()).collect(),
        |_| {
            rows()
                .map(to_csv)
                .fold("timestamp,anomaly_score\n".to_owned(), |text, line| text + &line)
        },
    )
}

fn to_csv((row, score): (&Row, &Score)) -> String {
    // A valid time contains no quotation marks.
    let quote = if row.time_text.contains(',') { "\"" } else { "" };
    format!("{quote}{}{quote},{}\n", row.time_text, shortened(score))
}

fn to_json((row, score): (&Row, &Score)) -> Value {
    let evidence = score.evidence.map(|Evidence { kind, value, lower, upper }| {
        json!({ "kind": kind.as_str(), "value": value, "lower": lower, "upper": upper })
    });
    json!({ "timestamp": row.time_text, "anomaly_score": shortened(score), "evidence": evidence })
}

/// Rounds down, so that no score becomes an alarm.
fn shortened(score: &Score) -> f64 {
    (score.score * 1e4).floor() / 1e4
}
