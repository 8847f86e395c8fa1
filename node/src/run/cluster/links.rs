//! Warns about broken links between nodes, which relaying would otherwise hide.

use alerts::OwnProblem;
use model::NodeId;
use net::Links;
use pager::NodeProblem;
use raft::Shards;

/// Returns a problem for each node that is reached only through others. Both ends of a link report the same labels, so
/// that it has one alert.
pub(in crate::run) fn broken_links(links: &Links, shards: &Shards) -> Vec<NodeProblem> {
    let nodes = shards.nodes();
    let name = |node: NodeId| {
        nodes.iter().find(|(id, _)| *id == node).map(|(_, record)| record.facts.name.as_str())
    };
    let problem = |peer: NodeId| {
        let mut ends = [name(shards.node_id())?, name(peer)?];
        ends.sort_unstable();
        let [one, other] = ends;
        let summary = format!(
            "the link between the nodes {one} and {other} is down or flapping; other nodes relay its traffic"
        );
        let problem = NodeProblem::new(OwnProblem::LinkDown, summary);
        Some(problem.with_label("link", &format!("{one}/{other}")))
    };
    links.relayed_nodes().into_iter().filter_map(problem).collect()
}
