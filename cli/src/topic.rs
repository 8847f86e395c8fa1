//! The interface for reading the topic of any broker, and `bellwether event tail` for topics.

use std::{collections::HashMap, fmt::Display, ops::ControlFlow, sync::Mutex, time::Duration};

use futures_util::future::{BoxFuture, try_join_all};
use serde_json::Value;
use tokio::time::sleep;

use crate::{
    args::TailArgs,
    error::{CliError, Verdict},
    events::line,
    offsets::Offsets,
    output::{Output, note},
    rows::text,
};

/// The delay before reconnecting to a partition.
const RECONNECT_DELAY: Duration = Duration::from_secs(2);

/// A callback for each message: an event in CloudEvents 1.0 JSON format, or `None` for a foreign message.
pub type OnMessage<'a> = dyn FnMut(Option<Value>) -> ControlFlow<()> + Send + 'a;

/// A topic of a broker. A partition is given by its number and its name.
pub trait Reader: Send + Sync {
    /// Returns the topic's name, in the same form as a sink's destination.
    fn destination(&self) -> String;

    /// Returns the names of the partitions, in order.
    fn partition_names(&self) -> BoxFuture<'_, Result<Vec<String>, CliError>>;

    /// Reads the current messages of a partition, oldest first.
    fn read_partition<'a>(
        &'a self,
        partition: (u32, &'a str),
        on_message: &'a mut OnMessage<'_>,
    ) -> BoxFuture<'a, Result<(), CliError>>;

    /// Follows a partition until the callback breaks, reconnecting after errors.
    fn follow_partition<'a>(
        &'a self,
        partition: (u32, &'a str),
        from_oldest: bool,
        on_message: &'a mut OnMessage<'_>,
    ) -> BoxFuture<'a, ()>;
}

/// The offsets that were already printed, by shard.
#[derive(Default)]
struct SeenOffsets(HashMap<String, Offsets>);

impl SeenOffsets {
    /// Records an event or gap, and returns true if any of its offsets is new.
    fn is_new(&mut self, event: &Value) -> bool {
        let position = format!(
            "{}/{}/{}",
            text(event, "clusterid"),
            text(event, "clusterincarnation"),
            event["shard"]
        );
        let Ok(offset) = text(event, "offset").parse::<u64>() else { return false };
        let first = event["data"]["from"].as_u64().map_or(offset, |from| from.min(offset));
        self.0.entry(position).or_default().insert(first..=offset)
    }
}

/// Prints the events of a topic as they arrive, without duplicates, until interrupted.
pub async fn tail(
    args: &TailArgs,
    reader: &dyn Reader,
    output: &Output,
) -> Result<Verdict, CliError> {
    let names = reader.partition_names().await?;
    let seen = Mutex::new(SeenOffsets::default());
    let partitions = (0..).zip(names.iter().map(String::as_str));
    try_join_all(partitions.map(|partition| follow(args, reader, partition, &seen, output)))
        .await?;
    Ok(Verdict::Good)
}

/// Follows one partition until the output fails.
async fn follow(
    args: &TailArgs,
    reader: &dyn Reader,
    partition: (u32, &str),
    seen: &Mutex<SeenOffsets>,
    output: &Output,
) -> Result<(), CliError> {
    let mut shown = Ok(());
    let mut take = |event: Option<Value>| {
        let is_new = |event: &Value| seen.lock().is_ok_and(|mut seen| seen.is_new(event));
        if let Some(event) = event.filter(|event| is_new(event) && is_wanted(args, event)) {
            shown = show(&event, output);
        }
        if shown.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    reader.follow_partition(partition, args.oldest, &mut take).await;
    shown
}

/// Reports an error of a reader, and waits before it reconnects.
pub async fn retry_after(error: impl Display) {
    note(&format!("{error}; retrying"));
    sleep(RECONNECT_DELAY).await;
}

/// Converts an error of a reader or of a temporary file.
pub fn failed(error: impl Display) -> CliError {
    CliError::Failed(error.to_string())
}

fn is_wanted(args: &TailArgs, event: &Value) -> bool {
    // A gap has no subject and may cover events of any resource.
    let subject = text(event, "subject");
    args.resource.as_ref().is_none_or(|id| subject.is_empty() || subject == id.as_str())
}

fn show(event: &Value, output: &Output) -> Result<(), CliError> {
    let subject = text(event, "subject");
    output.show_one(event, subject, |output| {
        if text(event, "type").ends_with(".gap.v1") {
            let (from, to) = (&event["data"]["from"], &event["data"]["to"]);
            return format!("events {from} to {to} of shard {} are lost\n", event["shard"]);
        }
        // Another producer may write to the topic, and must not end the tail.
        match api_types::response::decode(event) {
            Ok(view) => line(output, &view, subject),
            Err(error) => format!("cannot decode event {}: {error}\n", event["id"]),
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn duplicate_events_are_printed_once() {
        let mut seen = SeenOffsets::default();
        let event = |cluster: &str, shard: u32, offset: u64| {
            json!({"clusterid": cluster, "clusterincarnation": "1", "shard": shard,
                "offset": offset.to_string()})
        };
        let order = [("a", 0, 5), ("a", 0, 6), ("a", 0, 5), ("a", 1, 5), ("b", 0, 5), ("a", 0, 7)];
        let new = order.map(|(cluster, shard, offset)| seen.is_new(&event(cluster, shard, offset)));
        assert_eq!(new, [true, true, false, true, true, true]);
        // After a reset, the sink sends events that are older than its first one.
        let new = [3, 4, 5].map(|offset| seen.is_new(&event("a", 0, offset)));
        assert_eq!(new, [true, true, false]);
        assert!(!seen.is_new(&json!({})));
    }
}
