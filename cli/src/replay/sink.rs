//! Resends stored events to a sink. This is `sink reset`, except that it never skips events.

use std::collections::BTreeSet;

use api_types::sinks::SinkView;
use model::delivery::ResetTo;

use super::follow::follow;
use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::Output,
    sinks::{acknowledged, fetch_sink, reset},
    text::{grouped, printable},
};

pub(super) async fn run(
    (name, from): (&str, &[ResetTo]),
    yes: bool,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let positions = start_positions(from)?;
    let sink = fetch_sink(name, client).await?;
    if let Some(sink) = &sink {
        check_skips_nothing(name, &positions, sink)?;
    }
    match reset(name, &positions, sink.filter(|_| !yes).as_ref(), client, output).await? {
        None => Ok(Verdict::Bad),
        Some(changed) => follow(name, &changed, client).await,
    }
}

/// Validates `--from`: either `oldest` for all shards, or at most one offset per shard.
fn start_positions(from: &[ResetTo]) -> Result<Vec<ResetTo>, CliError> {
    let refuse = |detail: String| Err(CliError::Usage(detail));
    let mut shards = BTreeSet::new();
    for position in from {
        match position {
            ResetTo::Latest => {
                let remedy = "`bellwether sink reset` skips events";
                return refuse(format!("--from latest would send nothing; {remedy}"));
            }
            ResetTo::Oldest if from.len() > 1 => {
                return refuse(
                    "--from oldest is for all shards, and cannot be combined with others"
                        .to_owned(),
                );
            }
            ResetTo::Next(shard, _) if !shards.insert(*shard) => {
                return refuse(format!("--from names shard {shard} twice"));
            }
            ResetTo::Oldest | ResetTo::Next(..) => {}
        }
    }
    Ok(if from.is_empty() { vec![ResetTo::Oldest] } else { from.to_vec() })
}

/// Rejects a start offset beyond the sink's cursor, which would skip the events in between.
fn check_skips_nothing(name: &str, positions: &[ResetTo], sink: &SinkView) -> Result<(), CliError> {
    for position in positions {
        let ResetTo::Next(shard, next) = position else { continue };
        let last = acknowledged(sink, *shard);
        if next.0 > last.saturating_add(1) {
            return Err(CliError::Failed(format!(
                "--from {position}: {} has the events of shard {shard} up to {} only, and would never get those \
                 in between; to skip them, use `bellwether sink reset {} --to {position}`",
                printable(name),
                grouped(last),
                printable(name)
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::fixture;

    fn read(from: &[&str]) -> Result<Vec<ResetTo>, String> {
        let from: Vec<ResetTo> = from.iter().map(|position| position.parse().unwrap()).collect();
        start_positions(&from).map_err(|error| {
            assert!(matches!(error, CliError::Usage(_)), "{error}");
            error.to_string()
        })
    }

    #[test]
    fn start_is_oldest_or_one_offset_per_shard() {
        assert_eq!(read(&[]), Ok(vec![ResetTo::Oldest]));
        assert_eq!(read(&["oldest"]), Ok(vec![ResetTo::Oldest]));
        assert_eq!(read(&["3:12", "4:7"]).unwrap().len(), 2);
        assert!(read(&["oldest", "3:12"]).unwrap_err().contains("cannot be combined"));
        assert!(read(&["3:12", "3:13"]).unwrap_err().contains("shard 3 twice"));
        assert!(read(&["latest"]).unwrap_err().contains("sink reset"));
    }

    #[test]
    fn replay_never_skips_events() {
        let sink = json!({"name": "pulsar", "shards": [{"shard": 3, "cursor_offset": 1_200}]});
        let check =
            |from: &str| check_skips_nothing("pulsar", &[from.parse().unwrap()], &fixture(&sink));
        assert!(check("oldest").is_ok() && check("3:7").is_ok() && check("3:1201").is_ok());
        let rejected = check("3:1202").unwrap_err().to_string();
        assert!(rejected.contains("shard 3 up to 1,200 only"), "{rejected}");
    }
}
