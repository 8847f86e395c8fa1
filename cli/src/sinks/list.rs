//! `bellwether sink` without a subcommand.

use api_types::sinks::SinkView;

use super::SINKS;
use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{dash, decode, names, or_dash},
    table::TableView,
    text::grouped,
};

/// Lists the sinks with their state and lag. Exits 1 if a sink is broken.
pub(super) async fn run(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&SINKS, &[], &Query::new()).await?.body;
    let sinks: Vec<SinkView> = decode(&json)?;
    output.show_table(&json, names(&sinks, |sink| &sink.name), &table(&sinks))?;
    unreachable_nodes(&sinks).iter().for_each(|line| note(line));
    let broken = sinks.iter().any(|sink| sink.state.as_deref() == Some("broken"));
    Ok(if broken { Verdict::Bad } else { Verdict::Good })
}

fn table(sinks: &[SinkView]) -> TableView {
    let mut table =
        TableView::new(&["NAME", "KIND", "STATE", "BEHIND", "EVENTS/S", "SHARDS", "LAST ERROR"]);
    for sink in sinks {
        let caught_up = sink.shards.iter().filter(|shard| shard.cursor_offset == shard.head_offset);
        table.row([
            &sink.name,
            &or_dash(sink.kind.as_ref()),
            &or_dash(sink.state.as_ref()),
            &grouped(sink.lag_events),
            &format!("{:.2}", sink.events_per_second),
            &format!("{}/{} caught up", caught_up.count(), sink.shards.len()),
            &last_error(sink),
        ]);
    }
    table
}

/// Returns the last error, prefixed with the node's name if there are several nodes.
fn last_error(sink: &SinkView) -> String {
    let error = or_dash(sink.last_error.as_ref());
    let at =
        sink.nodes.iter().find(|on| on.last_error == sink.last_error && on.state == sink.state);
    match at.filter(|_| sink.nodes.len() > 1 && sink.last_error.is_some()) {
        Some(on) => format!("{}: {error}", dash(&on.node)),
        None => error,
    }
}

/// Returns a line for each node that did not report the state of its sinks.
fn unreachable_nodes(sinks: &[SinkView]) -> Vec<String> {
    let nodes = sinks.iter().flat_map(|sink| &sink.nodes);
    let silent = nodes.filter(|on| on.state.is_none()).map(|on| {
        let (node, why) = (dash(&on.node), or_dash(on.last_error.as_ref()));
        format!("{node} did not report the state of its sinks: {why}")
    });
    let mut lines: Vec<String> = silent.collect();
    lines.sort();
    lines.dedup();
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::fixture;

    fn sinks() -> Vec<SinkView> {
        fixture(
            &json!([{"name": "pulsar", "kind": "pulsar", "state": "retrying", "last_error": "no broker",
            "nodes": [
                {"node": "n1", "state": "ok", "last_error": "no broker"},
                {"node": "n2", "state": "retrying", "last_error": "no broker"},
                {"node": "n3", "state": null, "last_error": "it is away"}]},
            {"name": "file", "kind": "file", "state": "ok", "last_error": null,
            "nodes": [
                {"node": "n1", "state": "ok", "last_error": null},
                {"node": "n3", "state": null, "last_error": "it is away"}]}]),
        )
    }

    #[test]
    fn failing_node_is_named_with_the_error() {
        let sinks = sinks();
        assert_eq!(last_error(&sinks[0]), "n2: no broker");
        assert_eq!(last_error(&sinks[1]), "-");
        let alone = json!({"state": "ok", "last_error": "was slow",
            "nodes": [{"node": "n1", "state": "ok", "last_error": "was slow"}]});
        assert_eq!(last_error(&fixture(&alone)), "was slow");
    }

    #[test]
    fn unreachable_node_is_reported_once() {
        assert_eq!(
            unreachable_nodes(&sinks()),
            ["n3 did not report the state of its sinks: it is away"]
        );
    }
}
