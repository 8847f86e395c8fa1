//! `GET /api/v1/sinks`: the state and lag of each sink, gathered from all nodes.

use std::collections::BTreeMap;

use api_types::sinks::{SinkNodeView, SinkShardView, SinkView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::NodeId;
use raft::{Shards, SinkHealth, SinkState, SinkStatus, SinkSurvey};

use crate::{access::RequestContext, error::ApiError, headers::Stamp, query::NoQuery};

/// Lists the sinks. A node that does not respond within a second is listed under each sink, with the error.
#[utoipa::path(
    get, path = "/api/v1/sinks", tag = "events", operation_id = "listSinks",
    responses((status = 200, description = "The sinks, sorted by name", body = [SinkView]))
)]
pub(crate) async fn list_sinks(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let survey = api.shards().survey_sinks().await;
    let sinks = merged(survey, api.shards().sinks(), &names(api.shards()));
    Ok((Stamp::local(api.local_revision()), Json(sinks)).into_response())
}

fn names(shards: &Shards) -> BTreeMap<NodeId, String> {
    shards.nodes().into_iter().map(|(node, record)| (node, record.facts.name)).collect()
}

fn merged(
    survey: SinkSurvey,
    progress: Vec<SinkStatus>,
    names: &BTreeMap<NodeId, String>,
) -> Vec<SinkView> {
    let name = |node: NodeId| names.get(&node).cloned().unwrap_or_else(|| format!("node {node}"));
    let mut sinks: BTreeMap<String, SinkView> = BTreeMap::new();
    let mut running: BTreeMap<String, Vec<(String, SinkHealth)>> = BTreeMap::new();
    for (node, found) in survey.nodes {
        for sink in found {
            running.entry(sink.name.clone()).or_default().push((name(node), sink));
        }
    }
    for (sink, on) in running {
        let view = running_sink_view(&sink, on);
        sinks.insert(sink, view);
    }
    for SinkStatus { sink, shard, cursor, head } in progress {
        let view = sinks.entry(sink.clone()).or_insert_with(|| empty_sink_view(&sink));
        view.lag_events += head.saturating_sub(cursor);
        view.shards.push(SinkShardView { shard, cursor_offset: cursor, head_offset: head });
    }
    let unreachable: Vec<(String, String)> =
        survey.unreachable.into_iter().map(|(node, reason)| (name(node), reason)).collect();
    sinks.into_values().map(|sink| with_unreachable(sink, &unreachable)).collect()
}

fn empty_sink_view(name: &str) -> SinkView {
    SinkView {
        name: name.to_owned(),
        kind: None,
        place: None,
        state: None,
        lag_events: 0,
        events_per_second: 0.0,
        last_error: None,
        nodes: Vec::new(),
        shards: Vec::new(),
    }
}

/// Aggregates the reports of the nodes that run a sink.
fn running_sink_view(name: &str, on: Vec<(String, SinkHealth)>) -> SinkView {
    let worst = on.iter().map(|(_, sink)| sink.state).max();
    let place = on.first().map(|(_, sink)| sink.place.clone());
    let place = place.filter(|place| on.iter().all(|(_, sink)| sink.place == *place));
    let counts = on.iter().map(|(_, sink)| sink.last_minute);
    let last_minute = counts.fold(0, u64::saturating_add);
    let worst_of = on.iter().filter(|(_, sink)| Some(sink.state) == worst);
    SinkView {
        kind: on.first().map(|(_, sink)| sink.kind.clone()),
        place,
        state: worst.map(|state| state_name(state).to_owned()),
        events_per_second: per_second(last_minute),
        last_error: worst_of.into_iter().find_map(|(_, sink)| sink.last_error.clone()),
        nodes: on.into_iter().map(|(node, sink)| sink_node_view(node, sink)).collect(),
        ..empty_sink_view(name)
    }
}

fn with_unreachable(mut view: SinkView, unreachable: &[(String, String)]) -> SinkView {
    view.nodes.extend(unreachable.iter().map(|(node, reason)| SinkNodeView {
        node: node.clone(),
        state: None,
        events_per_second: 0.0,
        last_error: Some(reason.clone()),
    }));
    view.nodes.sort_by(|a, b| a.node.cmp(&b.node));
    view
}

fn sink_node_view(node: String, sink: SinkHealth) -> SinkNodeView {
    SinkNodeView {
        node,
        state: Some(state_name(sink.state).to_owned()),
        events_per_second: per_second(sink.last_minute),
        last_error: sink.last_error,
    }
}

const fn state_name(state: SinkState) -> &'static str {
    match state {
        SinkState::Ok => "ok",
        SinkState::Retrying => "retrying",
        SinkState::Broken => "broken",
    }
}

/// Converts a count per minute to a rate per second, rounded to two decimals.
fn per_second(count: u64) -> f64 {
    #[expect(clippy::cast_precision_loss, reason = "the count per minute is small enough")]
    let count = count as f64;
    (count / 0.6).round() / 100.0
}

#[cfg(test)]
mod tests {
    use model::ShardId;

    use super::*;

    fn health(state: SinkState, last_error: Option<&str>, last_minute: u64) -> Vec<SinkHealth> {
        let last_error = last_error.map(ToOwned::to_owned);
        let (name, kind) = ("pulsar".to_owned(), "pulsar".to_owned());
        let place = "persistent://public/default/status".to_owned();
        vec![SinkHealth { name, kind, place, can_be_reset: true, state, last_error, last_minute }]
    }

    fn at(sink: &str, shard: u32, cursor: u64) -> SinkStatus {
        SinkStatus { sink: sink.to_owned(), shard: ShardId(shard), cursor, head: 10 }
    }

    fn survey() -> SinkSurvey {
        SinkSurvey {
            nodes: BTreeMap::from([
                (NodeId(1), health(SinkState::Ok, Some("was slow"), 600)),
                (NodeId(2), health(SinkState::Retrying, Some("no broker"), 3)),
            ]),
            unreachable: BTreeMap::from([(NodeId(3), "it is away".to_owned())]),
        }
    }

    fn progress() -> Vec<SinkStatus> {
        vec![at("old", 0, 4), at("pulsar", 0, 7), at("pulsar", 1, 10)]
    }

    fn names() -> BTreeMap<NodeId, String> {
        [1, 2, 3].map(|node| (NodeId(node), format!("n{node}"))).into()
    }

    #[test]
    fn node_reports_and_shard_progress_are_merged() {
        let sinks = merged(survey(), progress(), &names());
        let [old, pulsar] = &sinks[..] else { panic!("{sinks:?}") };
        assert_eq!((old.name.as_str(), old.lag_events, &old.state), ("old", 6, &None));
        assert_eq!((pulsar.lag_events, pulsar.shards.len()), (3, 2));
        assert!((pulsar.events_per_second - 10.05).abs() < 1e-9, "{pulsar:?}");
    }

    #[test]
    fn worst_state_wins_and_unreachable_nodes_are_listed() {
        let sinks = merged(survey(), progress(), &names());
        let pulsar = &sinks[1];
        assert_eq!(pulsar.state.as_deref(), Some("retrying"));
        assert_eq!(pulsar.last_error.as_deref(), Some("no broker"));
        let nodes: Vec<_> = pulsar
            .nodes
            .iter()
            .map(|on| (on.node.as_str(), on.state.as_deref(), on.last_error.as_deref()))
            .collect();
        assert_eq!(
            nodes,
            [
                ("n1", Some("ok"), Some("was slow")),
                ("n2", Some("retrying"), Some("no broker")),
                ("n3", None, Some("it is away")),
            ]
        );
    }
}
