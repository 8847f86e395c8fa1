//! `bellwether events tail --pulsar`.

use std::{collections::HashMap, ops::ControlFlow, sync::Mutex, time::Duration};

use futures_util::future::try_join_all;
use serde_json::Value;
use sink_pulsar::{ReadPosition, TopicReader};
use tokio::time::sleep;

use super::{
    args::TailArgs,
    error::{CliError, Verdict},
    events::line,
    offsets::Offsets,
    output::{Output, note},
    rows::text,
};

/// The delay before reconnecting to a partition.
const RECONNECT_DELAY: Duration = Duration::from_secs(2);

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
pub(super) async fn tail(args: &TailArgs, output: &Output) -> Result<Verdict, CliError> {
    let reader = &args.topic.reader()?;
    let partitions = reader.partitions().await.map_err(|e| CliError::Failed(e.to_string()))?;
    let seen = Mutex::new(SeenOffsets::default());
    try_join_all(partitions.iter().map(|name| follow(args, reader, name, &seen, output))).await?;
    Ok(Verdict::Good)
}

/// Follows one partition, reconnecting after errors.
async fn follow(
    args: &TailArgs,
    reader: &TopicReader,
    partition: &str,
    seen: &Mutex<SeenOffsets>,
    output: &Output,
) -> Result<(), CliError> {
    let mut position = if args.oldest { ReadPosition::OLDEST } else { ReadPosition::LATEST };
    loop {
        let mut failed = None;
        let mut take = |event: Option<Value>| {
            let Some(event) = event else { return ControlFlow::Continue(()) };
            let is_new = seen.lock().is_ok_and(|mut seen| seen.is_new(&event));
            if !is_new || !is_wanted(args, &event) {
                return ControlFlow::Continue(());
            }
            match show(&event, output) {
                Ok(()) => ControlFlow::Continue(()),
                Err(error) => {
                    failed = Some(error);
                    ControlFlow::Break(())
                }
            }
        };
        let ended = reader.follow(partition, &mut position, &mut take).await;
        if let Some(error) = failed {
            return Err(error);
        }
        if let Err(error) = ended {
            note(&format!("{error}; retrying"));
        }
        sleep(RECONNECT_DELAY).await;
    }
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
        match api::response::decode(event) {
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
