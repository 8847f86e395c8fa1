//! Resends stored events to a sink. This is `sinks reset`, except that it never skips events.

use std::collections::BTreeSet;

use api::response::SinkView;
use model::delivery::ResetTo;

use super::follow::follow;
use crate::cli::{
    client::Client,
    error::{CliError, Verdict},
    output::Output,
    sinks::{acknowledged, look, reset},
    text::{grouped, printable},
};

pub(super) async fn run(
    (name, from): (&str, &[ResetTo]),
    yes: bool,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let places = places(from)?;
    let sink = look(name, client).await?;
    if let Some(sink) = &sink {
        passes_over_none(name, &places, sink)?;
    }
    match reset(name, &places, sink.filter(|_| !yes).as_ref(), client, output).await? {
        None => Ok(Verdict::Bad),
        Some(changed) => follow(name, &changed, client).await,
    }
}

/// Validates `--from`: either `oldest` for all shards, or at most one offset per shard.
fn places(from: &[ResetTo]) -> Result<Vec<ResetTo>, CliError> {
    let refuse = |detail: String| Err(CliError::Usage(detail));
    let mut shards = BTreeSet::new();
    for place in from {
        match place {
            ResetTo::Latest => {
                let remedy = "`bellwether sinks reset` skips events";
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
fn passes_over_none(name: &str, places: &[ResetTo], sink: &SinkView) -> Result<(), CliError> {
    for place in places {
        let ResetTo::Next(shard, next) = place else { continue };
        let last = acknowledged(sink, *shard);
        if next.0 > last.saturating_add(1) {
            return Err(CliError::Failed(format!(
                "--from {place}: {} has the events of shard {shard} up to {} only, and would never get those \
                 in between; to skip them, use `bellwether sinks reset {} --to {place}`",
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
    use crate::cli::rows::fixture;

    fn read(from: &[&str]) -> Result<Vec<ResetTo>, String> {
        let from: Vec<ResetTo> = from.iter().map(|place| place.parse().unwrap()).collect();
        places(&from).map_err(|error| {
            assert!(matches!(error, CliError::Usage(_)), "{error}");
            error.to_string()
        })
    }

    #[test]
    fn a_beginning_is_the_oldest_or_one_place_in_each_shard() {
        assert_eq!(read(&[]), Ok(vec![ResetTo::Oldest]));
        assert_eq!(read(&["oldest"]), Ok(vec![ResetTo::Oldest]));
        assert_eq!(read(&["3:12", "4:7"]).unwrap().len(), 2);
        assert!(read(&["oldest", "3:12"]).unwrap_err().contains("cannot be combined"));
        assert!(read(&["3:12", "3:13"]).unwrap_err().contains("shard 3 twice"));
        assert!(read(&["latest"]).unwrap_err().contains("sinks reset"));
    }

    #[test]
    fn a_replay_passes_over_nothing() {
        let sink = json!({"name": "pulsar", "shards": [{"shard": 3, "cursor_offset": 1_200}]});
        let check =
            |from: &str| passes_over_none("pulsar", &[from.parse().unwrap()], &fixture(&sink));
        assert!(check("oldest").is_ok() && check("3:7").is_ok() && check("3:1201").is_ok());
        let refused = check("3:1202").unwrap_err().to_string();
        assert!(refused.contains("shard 3 up to 1,200 only"), "{refused}");
    }
}
