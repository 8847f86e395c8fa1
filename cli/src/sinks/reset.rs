//! `bellwether sink reset`, and the parts that `event replay --sink` shares with it.

use api_types::sinks::{SinkResetView, SinkView};
use model::{ShardId, delivery::ResetTo};
use serde_json::Value;

use super::{ResetArgs, SINKS};
use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    prompt::confirm,
    rows::{decode, decode_each},
    table::TableView,
    text::{grouped, printable},
};

pub(super) async fn run(
    args: &ResetArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let sink = fetch_sink(&args.name, client).await?;
    match reset(&args.name, &[args.to], sink.filter(|_| !args.yes).as_ref(), client, output).await?
    {
        None => Ok(Verdict::Bad),
        Some(_) => {
            note(&format!(
                "see `bellwether sink list` for the progress of {}",
                printable(&args.name)
            ));
            Ok(Verdict::Good)
        }
    }
}

/// Fetches the sink with this name.
///
/// # Errors
///
/// The request fails.
pub(crate) async fn fetch_sink(name: &str, client: &Client) -> Result<Option<SinkView>, CliError> {
    let sinks: Vec<SinkView> = decode(&client.get(&SINKS, &[], &Query::new()).await?.body)?;
    Ok(sinks.into_iter().find(|sink| sink.name == name))
}

/// Moves a sink's cursors and prints the new positions. If `confirm_with` holds the sink's current state, prompts first and
/// returns `None` if the user declines.
///
/// # Errors
///
/// The request fails. For an unknown sink, the node's error lists the existing ones.
pub(crate) async fn reset(
    name: &str,
    positions: &[ResetTo],
    confirm_with: Option<&SinkView>,
    client: &Client,
    output: &Output,
) -> Result<Option<Vec<SinkResetView>>, CliError> {
    if let Some(sink) = confirm_with {
        let all: Vec<String> = positions.iter().map(|to| consequence(name, *to, sink)).collect();
        if !confirm(&all.join("; "))? {
            note("nothing was changed");
            return Ok(None);
        }
    }
    let mut all: (Vec<SinkResetView>, Vec<Value>) = Default::default();
    for to in positions {
        match client.post(&SINKS, &[name, "reset"], &vec![("to", to.to_string())]).await {
            Ok(response) => all.extend(decode_each(decode(&response.body)?)?),
            Err(error) => {
                if !all.0.is_empty() {
                    let shards = numbers(&all.0).join(", ");
                    note(&format!(
                        "shard {shards} was reset already; the other shards were not reset"
                    ));
                }
                return Err(error);
            }
        }
    }
    let (changed, json) = all;
    output.show_table(&json.into(), numbers(&changed), &table(&changed))?;
    Ok(Some(changed))
}

fn numbers(changed: &[SinkResetView]) -> Vec<String> {
    changed.iter().map(|one| one.shard.to_string()).collect()
}

/// Describes the effect of a reset, for the confirmation prompt.
fn consequence(name: &str, to: ResetTo, sink: &SinkView) -> String {
    let name = printable(name);
    match to {
        ResetTo::Oldest => format!("all stored events will be sent to {name} again"),
        ResetTo::Latest => {
            format!("{} events will never be sent to {name}", grouped(sink.lag_events))
        }
        ResetTo::Next(shard, next) => {
            let (next, acknowledged) = (next.0, acknowledged(sink, shard));
            match next.checked_sub(acknowledged + 1) {
                Some(0) => format!("no change: event {next} of shard {shard} is next for {name}"),
                Some(passed) => format!(
                    "{} events of shard {shard} will never be sent to {name}",
                    grouped(passed)
                ),
                None => format!(
                    "{} events of shard {shard} will be sent to {name} again",
                    grouped(acknowledged + 1 - next)
                ),
            }
        }
    }
}

/// Returns the last offset of a shard that the sink has acknowledged.
pub(crate) fn acknowledged(sink: &SinkView, shard: ShardId) -> u64 {
    sink.shards.iter().find(|one| one.shard == shard).map_or(0, |one| one.cursor_offset)
}

fn table(shards: &[SinkResetView]) -> TableView {
    let mut table = TableView::new(&["SHARD", "CONTINUES WITH"]);
    for shard in shards {
        let next = shard.cursor_offset.saturating_add(1);
        table.row([&shard.shard.to_string(), &grouped(next)]);
    }
    table
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::fixture;

    fn prompt_for(to: &str) -> String {
        let shard = |shard, cursor| json!({"shard": shard, "cursor_offset": cursor});
        let sink =
            json!({"name": "pulsar", "lag_events": 1_234, "shards": [shard(0, 3), shard(1, 7)]});
        consequence("pulsar", to.parse().unwrap(), &fixture(&sink))
    }

    #[test]
    fn prompt_describes_the_effect_of_the_reset() {
        assert_eq!(prompt_for("oldest"), "all stored events will be sent to pulsar again");
        assert_eq!(prompt_for("latest"), "1,234 events will never be sent to pulsar");
        assert_eq!(prompt_for("1:8"), "no change: event 8 of shard 1 is next for pulsar");
        assert_eq!(prompt_for("1:10"), "2 events of shard 1 will never be sent to pulsar");
        assert_eq!(prompt_for("1:7"), "1 events of shard 1 will be sent to pulsar again");
        assert_eq!(prompt_for("1:1"), "7 events of shard 1 will be sent to pulsar again");
    }
}
