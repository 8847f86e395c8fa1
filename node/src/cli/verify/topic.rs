//! Reads a complete topic into temporary files for verification.

use std::ops::ControlFlow;

use sink_pulsar::TopicReader;

use super::{acknowledged::Acknowledged, runs::Runs, show, verify};
use crate::cli::{
    args::TopicArgs,
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
};

/// Verifies the events in a topic, which may contain duplicates.
pub(in crate::cli) async fn run(
    args: &TopicArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let reader = &args.reader()?;
    let topic = reader.topic();
    let acknowledged =
        Acknowledged::of(|sink| sink.place.as_deref() == Some(&*topic), client).await;
    let mut kept = keep(reader).await?;
    let files = kept
        .runs
        .files()
        .map_err(|e| CliError::Failed(format!("cannot store the events that were read: {e}")))?;
    let mut report = kept.runs.judge(verify(&files)?);
    match acknowledged {
        Ok(acknowledged) => acknowledged.judge(&mut report),
        Err(error) => note(&format!(
            "missing events at the end cannot be detected without a node of the cluster (--server): {error}"
        )),
    }
    if kept.foreign > 0 {
        note(&format!("the topic holds {} messages that are not events", kept.foreign));
    }
    show(&report, output)
}

/// The messages read from a topic.
struct Kept {
    runs: Runs,
    /// The number of messages that are not Bellwether events.
    foreign: u64,
}

/// Reads all partitions up to their current end.
async fn keep(reader: &TopicReader) -> Result<Kept, CliError> {
    let mut kept = Kept { runs: Runs::new().map_err(failed)?, foreign: 0 };
    for partition in reader.partitions().await.map_err(failed)? {
        kept.runs.begin(partition.clone());
        let mut written = Ok(());
        let mut take = |event: Option<serde_json::Value>| {
            kept.foreign += u64::from(event.is_none());
            written = kept.runs.take(event.as_ref());
            if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        reader.read(&partition, &mut take).await.map_err(failed)?;
        written.map_err(failed)?;
    }
    Ok(kept)
}

fn failed(error: impl std::fmt::Display) -> CliError {
    CliError::Failed(error.to_string())
}
