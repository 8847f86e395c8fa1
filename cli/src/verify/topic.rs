//! Reads a complete topic into temporary files for verification.

use std::ops::ControlFlow;

use super::{acknowledged::Acknowledged, runs::Runs, show, verify};
use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
    topic::{Reader, failed},
};

/// Verifies the events in a topic, which may contain duplicates.
pub async fn run(
    reader: &dyn Reader,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let topic = reader.destination();
    let acknowledged =
        Acknowledged::of(|sink| sink.place.as_deref() == Some(&*topic), client).await;
    let mut contents = read_topic(reader).await?;
    let files = contents
        .runs
        .files()
        .map_err(|e| CliError::Failed(format!("cannot store the events that were read: {e}")))?;
    let mut report = contents.runs.map_to_topic(verify(&files)?);
    match acknowledged {
        Ok(acknowledged) => acknowledged.check_ends(&mut report),
        Err(error) => note(&format!(
            "missing events at the end cannot be detected without a node of the cluster (--server): {error}"
        )),
    }
    if contents.foreign > 0 {
        note(&format!("the topic holds {} messages that are not events", contents.foreign));
    }
    show(&report, output)
}

/// The messages read from a topic.
struct TopicContents {
    runs: Runs,
    /// The number of messages that are not Bellwether events.
    foreign: u64,
}

/// Reads all partitions up to their current end.
async fn read_topic(reader: &dyn Reader) -> Result<TopicContents, CliError> {
    let mut contents = TopicContents { runs: Runs::new().map_err(failed)?, foreign: 0 };
    for (number, name) in (0..).zip(reader.partition_names().await?) {
        contents.runs.begin(name.clone());
        let mut written = Ok(());
        let mut take = |event: Option<serde_json::Value>| {
            contents.foreign += u64::from(event.is_none());
            written = contents.runs.add_message(event.as_ref());
            if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        reader.read_partition((number, name.as_str()), &mut take).await?;
        written.map_err(failed)?;
    }
    Ok(contents)
}
