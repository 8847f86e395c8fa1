//! **A**: no acknowledged write is lost.
//!
//! Each resource has a single writer, whose versions increase. The final version must be at least the last one
//! acknowledged before the final read, and no later than the last one sent.

use std::collections::BTreeMap;

use crate::history::{History, WriteRecord};

pub(super) fn violations(history: &History) -> Vec<String> {
    let mut by_id: BTreeMap<&str, Vec<&WriteRecord>> = BTreeMap::new();
    for write in &history.writes {
        by_id.entry(&write.id).or_default().push(write);
    }
    let rejected =
        history.refused.iter().map(|reason| format!("a write never succeeded: {reason}"));
    let lost = by_id.iter().filter_map(|(id, writes)| violation(history, id, writes));
    rejected.chain(lost).collect()
}

fn violation(history: &History, id: &str, writes: &[&WriteRecord]) -> Option<String> {
    let state = &history.state;
    let before = |write: &&&WriteRecord| write.acknowledged.is_some_and(|at| at <= state.asked);
    let acknowledged = writes.iter().filter(before).map(|write| write.version).max();
    let sent = writes.iter().filter(|w| w.asked <= state.answered).map(|w| w.version).max();
    let stored = history.row(id).and_then(|row| row.version);
    let is_valid = match (acknowledged, stored) {
        (None, None) => true,
        (Some(_), None) => false,
        (acknowledged, Some(stored)) => {
            acknowledged.is_none_or(|l| l <= stored) && sent >= Some(stored)
        }
    };
    (!is_valid).then(|| {
        format!("{id}: version {acknowledged:?} was acknowledged and {sent:?} was sent, but {stored:?} is stored")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::valid_history;

    #[test]
    fn rolled_back_write_is_detected() {
        let mut history = valid_history();
        assert!(violations(&history).is_empty());
        history.state.rows[2].version = Some(1);
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn missing_resource_is_detected() {
        let mut history = valid_history();
        history.state.rows.remove(2);
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn write_with_unknown_outcome_may_be_stored_but_an_unsent_one_may_not() {
        let mut history = valid_history();
        history.state.rows[2].version = Some(3);
        assert!(violations(&history).is_empty());
        history.state.rows[2].version = Some(4);
        assert_eq!(violations(&history).len(), 1);
    }
}
