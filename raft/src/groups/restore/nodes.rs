//! Rewrites the node records for a restored cluster.

use std::collections::BTreeMap;

use model::NodeId;

use crate::{
    command::{BOOTSTRAP_NODE, NodeStanding},
    state::NodeRecord,
};

/// Makes the named node the bootstrap node. The other members are removed but may rejoin, with an empty directory
/// because their state belongs to the old incarnation. Banned nodes stay banned.
pub(super) fn after_restore(
    mut nodes: BTreeMap<NodeId, NodeRecord>,
    name: &str,
) -> BTreeMap<NodeId, NodeRecord> {
    yield_to_successors(&mut nodes);
    let mut last = nodes.keys().next_back().copied().unwrap_or(BOOTSTRAP_NODE);
    let mut restored = BTreeMap::new();
    for (id, node) in nodes {
        let was_member = node.standing != NodeStanding::Removed;
        if was_member && node.facts.name.eq_ignore_ascii_case(name) {
            // Clear the join key, which would identify the node's old disk as a member.
            let (standing, key) = (NodeStanding::Active, String::new());
            restored.insert(BOOTSTRAP_NODE, NodeRecord { standing, key, ..node });
            continue;
        }
        let id = if id == BOOTSTRAP_NODE {
            last = NodeId(last.0 + 1);
            last
        } else {
            id
        };
        let may_return = was_member || node.may_return;
        restored.insert(id, NodeRecord { standing: NodeStanding::Removed, may_return, ..node });
    }
    restored
}

/// Removes from replaced nodes the name and keys that they share with a member, which would otherwise be banned once it
/// is removed too. Keys that only the replaced node had stay banned.
fn yield_to_successors(nodes: &mut BTreeMap<NodeId, NodeRecord>) {
    let (previous, members): (Vec<_>, Vec<_>) =
        nodes.values_mut().partition(|node| node.standing == NodeStanding::Removed);
    for node in previous {
        node.keys.retain(|key| !members.iter().any(|member| member.keys.contains(key)));
        if members.iter().any(|member| member.facts.name.eq_ignore_ascii_case(&node.facts.name)) {
            node.facts.name.push_str(" (replaced)");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::NodeDescription;

    fn node(name: &str, standing: NodeStanding) -> NodeRecord {
        let facts = NodeDescription { name: name.to_owned(), ..NodeDescription::default() };
        NodeRecord { standing, ..NodeRecord::new(facts, format!("key of {name}")) }
    }

    #[test]
    fn semantics_12_the_restoring_node_bootstraps_and_all_but_banned_nodes_may_rejoin() {
        let nodes = BTreeMap::from([
            (NodeId(1), node("n1", NodeStanding::Active)),
            (NodeId(2), node("n2", NodeStanding::Active)),
            (NodeId(3), node("n3", NodeStanding::Draining)),
            (NodeId(4), node("n4", NodeStanding::Removed)),
        ]);
        let restored = after_restore(nodes, "N2");
        let records: Vec<_> = restored
            .iter()
            .map(|(id, node)| (id.0, node.facts.name.as_str(), node.standing, node.may_return))
            .collect();
        let (active, removed) = (NodeStanding::Active, NodeStanding::Removed);
        let expected = [
            (1, "n2", active, false),
            (3, "n3", removed, true),
            (4, "n4", removed, false),
            (5, "n1", removed, true),
        ];
        assert_eq!(records, expected);
        assert_eq!(restored[&BOOTSTRAP_NODE].key, "", "its old disk is not a member");
    }
}
