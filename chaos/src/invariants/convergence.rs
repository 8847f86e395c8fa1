//! **C**: after all faults are healed, the reported health matches the targets' state, and all replicas of a shard
//! agree.

use std::collections::BTreeMap;

use super::timers;
use crate::history::{History, Replica, Row};

pub(super) fn violations(history: &History) -> Vec<String> {
    let mut problems = timers::violations(history);
    for target in &history.targets {
        let truth = if target.up { "HEALTHY" } else { "CRITICAL" };
        match history.row(&target.id) {
            None => problems.push(format!("{} is missing", target.id)),
            Some(row) if row.health != truth => problems.push(format!(
                "{} is reported as {} ({}), but its target is {truth}",
                target.id, row.health, row.reason
            )),
            Some(_) => {}
        }
    }
    problems
        .extend(history.state.replicas.iter().flat_map(|replica| differences(history, replica)));
    problems
}

/// Returns the differences between a replica and the linearizable read.
fn differences(history: &History, replica: &Replica) -> Vec<String> {
    let held = |row: &&Row| replica.shards.contains(&row.shard);
    let all = history.state.rows.iter().filter(held).map(|row| (row.id.as_str(), row));
    let mut missing: BTreeMap<&str, &Row> = all.collect();
    let mut problems = Vec::new();
    for row in replica.rows.iter().filter(held) {
        match missing.remove(row.id.as_str()) {
            Some(other) if other == row => {}
            Some(other) => {
                problems.push(format!("{} has {row:?}, expected {other:?}", replica.node));
            }
            None => problems.push(format!("{} has {row:?}, which should not exist", replica.node)),
        }
    }
    problems.extend(missing.keys().map(|id| format!("{} is missing {id}", replica.node)));
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::valid_history;

    #[test]
    fn wrong_or_missing_row_is_detected() {
        let mut history = valid_history();
        assert!(violations(&history).is_empty());
        history.targets[0].up = false;
        history.state.rows.remove(1);
        assert_eq!(violations(&history).len(), 2);
    }

    #[test]
    fn replica_with_a_different_or_missing_row_is_detected() {
        let mut history = valid_history();
        history.state.rows[2].shard = 1;
        let rows = history.state.rows[..2].to_vec();
        let node = "n2".to_owned();
        history.state.replicas = vec![Replica { node, shards: [0].into(), rows }];
        assert!(violations(&history).is_empty());
        let replica = &mut history.state.replicas[0];
        replica.rows[0].sequence -= 1;
        replica.rows[1].id = "http:9".to_owned();
        assert_eq!(violations(&history).len(), 3);
        history.state.replicas[0].shards.insert(1);
        assert_eq!(violations(&history).len(), 4);
    }
}
