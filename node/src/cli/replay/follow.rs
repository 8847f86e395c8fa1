//! Follows a sink until it has what its shards held when the replay began.

use std::{collections::BTreeMap, time::Duration};

use api::response::{SinkResetView, SinkShardView, SinkView};
use model::ShardId;
use tokio::{
    signal::ctrl_c,
    time::{Instant, sleep},
};

use crate::cli::{
    client::Client,
    error::{CliError, Verdict},
    output::note,
    rows::or_dash,
    sinks::look,
    text::{grouped, percent, printable},
};

const LOOK: Duration = Duration::from_secs(1);
/// A sink in trouble that has taken nothing for so long is not waited for.
const STANDSTILL: Duration = Duration::from_secs(60);

/// What the sink is to have.
#[derive(Debug, PartialEq, Eq)]
struct Goal {
    /// The last event of each shard. Those that come later are no part of the replay, so that it ends
    /// on a busy cluster, too.
    heads: BTreeMap<ShardId, u64>,
    /// Events to be acknowledged, all shards together.
    total: u64,
}

/// Says how far the sink is until it has all, or gives up. It goes on without this command.
pub(super) async fn follow(
    name: &str,
    changed: &[SinkResetView],
    client: &Client,
) -> Result<Verdict, CliError> {
    let on_its_own = || {
        let shown = printable(name);
        note(&format!(
            "the replay goes on without this command; `bellwether sinks` shows how far {shown} is"
        ));
    };
    let verdict = tokio::select! {
        verdict = until_level(name, changed, client) => verdict,
        _ = ctrl_c() => Ok(Verdict::Bad),
    };
    if matches!(verdict, Ok(Verdict::Bad) | Err(CliError::Unreachable(_))) {
        on_its_own();
    }
    verdict
}

async fn until_level(
    name: &str,
    changed: &[SinkResetView],
    client: &Client,
) -> Result<Verdict, CliError> {
    let (mut goal, mut told, mut trouble) = (None, None, None);
    let (mut moved, mut was_level) = (Instant::now(), false);
    loop {
        sleep(LOOK).await;
        let sink = look(name, client).await?;
        let sink = sink.ok_or_else(|| CliError::Failed("the sink no longer exists".to_owned()))?;
        let goal = goal.get_or_insert_with(|| Goal::of(&sink, changed));
        let left = goal.left(&sink);
        if told != Some(left) {
            (told, moved) = (Some(left), Instant::now());
            note(&goal.line(left));
        }
        let found = trouble_of(name, &sink);
        if let Some(found) = found.as_ref().filter(|_| found != trouble) {
            note(found);
        }
        trouble = found;
        // A node that follows shows for a moment how far the sink was before the reset.
        if left == 0 && was_level {
            note(&format!("{} has all events", printable(name)));
            return Ok(Verdict::Good);
        }
        was_level = left == 0;
        if trouble.is_some() && moved.elapsed() > STANDSTILL {
            return Ok(Verdict::Bad);
        }
    }
}

/// What is wrong with the sink, and what went wrong last.
fn trouble_of(name: &str, sink: &SinkView) -> Option<String> {
    let state = sink.state.as_deref().unwrap_or_default();
    let (name, error) = (printable(name), or_dash(sink.last_error.as_ref()));
    match state {
        "ok" => None,
        "" => Some(format!("no node that answers has the sink {name}")),
        _ => Some(format!("{name} is {}: {error}", printable(state))),
    }
}

impl Goal {
    /// All that the shards hold; `changed` says after which events the sink begins.
    fn of(sink: &SinkView, changed: &[SinkResetView]) -> Self {
        let (mut heads, mut total) = (BTreeMap::new(), 0);
        for one in &sink.shards {
            let reset = changed.iter().rfind(|reset| reset.shard == one.shard);
            let begin = reset.map_or(one.cursor_offset, |reset| reset.cursor_offset);
            heads.insert(one.shard, one.head_offset);
            total += one.head_offset.saturating_sub(begin);
        }
        Self { heads, total }
    }

    /// Events that the sink has yet to acknowledge.
    fn left(&self, sink: &SinkView) -> u64 {
        let of = |one: &SinkShardView| {
            Some(self.heads.get(&one.shard)?.saturating_sub(one.cursor_offset))
        };
        sink.shards.iter().filter_map(of).sum()
    }

    fn line(&self, left: u64) -> String {
        let done = self.total.saturating_sub(left);
        let (part, all) = (grouped(done), grouped(self.total));
        format!("{part} of {all} events are acknowledged ({})", percent(done, self.total))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cli::rows::fixture;

    fn sink(shards: &[(u64, u64, u64)]) -> SinkView {
        let shards = shards.iter().map(|(shard, cursor, head)| {
            json!({"shard": shard, "cursor_offset": cursor, "head_offset": head})
        });
        fixture(&json!({"name": "pulsar", "state": "retrying", "last_error": "no broker",
            "shards": shards.collect::<Vec<_>>()}))
    }

    #[test]
    fn what_is_decided_meanwhile_is_no_part_of_the_replay() {
        let changed = [SinkResetView { shard: ShardId(0), cursor_offset: 10 }];
        let goal = Goal::of(&sink(&[(0, 12, 30), (1, 5, 7)]), &changed);
        assert_eq!((goal.total, goal.left(&sink(&[(0, 12, 30), (1, 5, 7)]))), (22, 20));
        assert_eq!(goal.line(20), "2 of 22 events are acknowledged (9 %)");
        assert_eq!(goal.left(&sink(&[(0, 30, 99), (1, 8, 99)])), 0);
        assert_eq!(goal.left(&sink(&[(0, 29, 99), (1, 8, 99), (2, 0, 9)])), 1);
    }

    #[test]
    fn a_sink_in_trouble_is_named_with_its_last_error() {
        let mut sink = sink(&[]);
        assert_eq!(trouble_of("pulsar", &sink).unwrap(), "pulsar is retrying: no broker");
        sink.state = Some("ok".to_owned());
        assert_eq!(trouble_of("pulsar", &sink), None);
        sink.state = None;
        assert_eq!(
            trouble_of("pulsar", &sink).unwrap(),
            "no node that answers has the sink pulsar"
        );
    }
}
