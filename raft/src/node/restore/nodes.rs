//! Rewrites the node records for a restored cluster.

use std::collections::BTreeMap;

use model::NodeId;

use crate::{
    command::{FOUNDER, NodeStanding},
    state::NodeRecord,
};

/// Makes the named node the bootstrap node. The other members are removed but may rejoin, with an empty directory
/// because their state belongs to the old incarnation. Banned nodes stay banned.
pub(super) fn begun_anew(
    mut nodes: BTreeMap<NodeId, NodeRecord>,
    name: &str,
) -> BTreeMap<NodeId, NodeRecord> {
    yield_to_successors(&mut nodes);
    let mut last = nodes.keys().next_back().copied().unwrap_or(FOUNDER);
    let mut anew = BTreeMap::new();
    for (id, node) in nodes {
        let took_part = node.standing != NodeStanding::Removed;
        if took_part && node.facts.name.eq_ignore_ascii_case(name) {
            // Clear the join key, which would identify the node's old disk as a member.
            let (standing, key) = (NodeStanding::Active, String::new());
            anew.insert(FOUNDER, NodeRecord { standing, key, ..node });
            continue;
        }
        let id = if id == FOUNDER {
            last = NodeId(last.0 + 1);
            last
        } else {
            id
        };
        let may_return = took_part || node.may_return;
        anew.insert(id, NodeRecord { standing: NodeStanding::Removed, may_return, ..node });
    }
    anew
}

/// Removes from replaced nodes the name and keys that they share with a member, which would otherwise be banned once it
/// is removed too. Keys that only the replaced node had stay banned.
fn yield_to_successors(nodes: &mut BTreeMap<NodeId, NodeRecord>) {
    let (former, members): (Vec<_>, Vec<_>) =
        nodes.values_mut().partition(|node| node.standing == NodeStanding::Removed);
    for node in former {
        node.keys.retain(|key| !members.iter().any(|member| member.keys.contains(key)));
        if members.iter().any(|member| member.facts.name.eq_ignore_ascii_case(&node.facts.name)) {
            node.facts.name.push_str(" (replaced)");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::NodeFacts;

    fn node(name: &str, standing: NodeStanding) -> NodeRecord {
        let facts = NodeFacts { name: name.to_owned(), ..NodeFacts::default() };
        NodeRecord { standing, ..NodeRecord::new(facts, format!("key of {name}")) }
    }

    #[test]
    fn semantics_12_the_node_founds_and_all_others_may_come_back_but_those_that_were_barred() {
        let nodes = BTreeMap::from([
            (NodeId(1), node("n1", NodeStanding::Active)),
            (NodeId(2), node("n2", NodeStanding::Active)),
            (NodeId(3), node("n3", NodeStanding::Draining)),
            (NodeId(4), node("n4", NodeStanding::Removed)),
        ]);
        let anew = begun_anew(nodes, "N2");
        let told: Vec<_> = anew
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
        assert_eq!(told, expected);
        assert_eq!(anew[&FOUNDER].key, "", "its old disk is not a member");
    }
}
