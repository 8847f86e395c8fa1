//! Reports a sink's progress until it has all events that existed when the replay started.

use std::{collections::BTreeMap, time::Duration};

use api_types::sinks::{SinkResetView, SinkShardView, SinkView};
use model::ShardId;
use tokio::{
    signal::ctrl_c,
    time::{Instant, sleep},
};

use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::note,
    rows::or_dash,
    sinks::fetch_sink,
    text::{grouped, percent, printable},
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The command gives up on a failing sink after this long without progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The offsets that the sink must reach.
#[derive(Debug, PartialEq, Eq)]
struct Goal {
    /// The last offset of each shard at the start. Later events are excluded, so that the replay also ends on a busy
    /// cluster.
    heads: BTreeMap<ShardId, u64>,
    /// The number of events to acknowledge, across all shards.
    total: u64,
}

/// Prints progress until the sink has caught up or stalls. The replay does not depend on this command.
pub(super) async fn follow(
    name: &str,
    changed: &[SinkResetView],
    client: &Client,
) -> Result<Verdict, CliError> {
    let on_its_own = || {
        let displayed = printable(name);
        note(&format!(
            "the replay continues in the background; `bellwether sink list` shows the progress of {displayed}"
        ));
    };
    let verdict = tokio::select! {
        verdict = wait_until_caught_up(name, changed, client) => verdict,
        _ = ctrl_c() => Ok(Verdict::Bad),
    };
    if matches!(verdict, Ok(Verdict::Bad) | Err(CliError::Unreachable(_))) {
        on_its_own();
    }
    verdict
}

async fn wait_until_caught_up(
    name: &str,
    changed: &[SinkResetView],
    client: &Client,
) -> Result<Verdict, CliError> {
    let (mut goal, mut last_left, mut last_error) = (None, None, None);
    let (mut moved, mut was_caught_up) = (Instant::now(), false);
    loop {
        sleep(POLL_INTERVAL).await;
        let sink = fetch_sink(name, client).await?;
        let sink = sink.ok_or_else(|| CliError::Failed("the sink no longer exists".to_owned()))?;
        let goal = goal.get_or_insert_with(|| Goal::of(&sink, changed));
        let left = goal.left(&sink);
        if last_left != Some(left) {
            (last_left, moved) = (Some(left), Instant::now());
            note(&goal.line(left));
        }
        let found = sink_error(name, &sink);
        if let Some(found) = found.as_ref().filter(|_| found != last_error) {
            note(found);
        }
        last_error = found;
        // Require two polls in a row, because a follower may briefly report the cursor from before the reset.
        if left == 0 && was_caught_up {
            note(&format!("{} has all events", printable(name)));
            return Ok(Verdict::Good);
        }
        was_caught_up = left == 0;
        if last_error.is_some() && moved.elapsed() > STALL_TIMEOUT {
            return Ok(Verdict::Bad);
        }
    }
}

/// Describes the state and the last error of an unhealthy sink.
fn sink_error(name: &str, sink: &SinkView) -> Option<String> {
    let state = sink.state.as_deref().unwrap_or_default();
    let (name, error) = (printable(name), or_dash(sink.last_error.as_ref()));
    match state {
        "ok" => None,
        "" => Some(format!("no reachable node runs the sink {name}")),
        _ => Some(format!("{name} is {}: {error}", printable(state))),
    }
}

impl Goal {
    /// Targets the current head of each shard. `changed` has the cursors after the reset.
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
    use crate::rows::fixture;

    fn sink(shards: &[(u64, u64, u64)]) -> SinkView {
        let shards = shards.iter().map(|(shard, cursor, head)| {
            json!({"shard": shard, "cursor_offset": cursor, "head_offset": head})
        });
        fixture(&json!({"name": "pulsar", "state": "retrying", "last_error": "no broker",
            "shards": shards.collect::<Vec<_>>()}))
    }

    #[test]
    fn newer_events_are_not_part_of_the_replay() {
        let changed = [SinkResetView { shard: ShardId(0), cursor_offset: 10 }];
        let goal = Goal::of(&sink(&[(0, 12, 30), (1, 5, 7)]), &changed);
        assert_eq!((goal.total, goal.left(&sink(&[(0, 12, 30), (1, 5, 7)]))), (22, 20));
        assert_eq!(goal.line(20), "2 of 22 events are acknowledged (9 %)");
        assert_eq!(goal.left(&sink(&[(0, 30, 99), (1, 8, 99)])), 0);
        assert_eq!(goal.left(&sink(&[(0, 29, 99), (1, 8, 99), (2, 0, 9)])), 1);
    }

    #[test]
    fn failing_sink_is_reported_with_its_last_error() {
        let mut sink = sink(&[]);
        assert_eq!(sink_error("pulsar", &sink).unwrap(), "pulsar is retrying: no broker");
        sink.state = Some("ok".to_owned());
        assert_eq!(sink_error("pulsar", &sink), None);
        sink.state = None;
        assert_eq!(sink_error("pulsar", &sink).unwrap(), "no reachable node runs the sink pulsar");
    }
}
