//! **L**: linearizable reads are linearizable. All operations are checked with porcupine ([`super::porcupine`]); if it
//! is unavailable, they are reported as not checked.
//!
//! This module also checks the cases that need no search. Some resources have a single writer, whose versions increase.
//! A read of such a resource is linearizable if it returns at least the version that was acknowledged or read before it
//! started, and no version that was first sent after it returned. It does not matter which node served it, or how many
//! nodes a write was retried on: the writer proceeds only after an acknowledgement, so a delayed retry of an older
//! write would show as a decreasing version.

use std::collections::BTreeMap;

use super::{CheckResult, minority, porcupine};
use crate::history::{History, ReadRecord, WriteRecord};

pub(super) fn check(history: &History) -> CheckResult {
    let mut result = porcupine::check(history);
    result.broken.extend(violations(history));
    result
}

fn violations(history: &History) -> Vec<String> {
    let mut writes: BTreeMap<&str, Vec<&WriteRecord>> = BTreeMap::new();
    for write in &history.writes {
        writes.entry(&write.id).or_default().push(write);
    }
    let mut reads: BTreeMap<&str, Vec<&ReadRecord>> = BTreeMap::new();
    for read in &history.reads {
        reads.entry(&read.id).or_default().push(read);
    }
    let none = Vec::new();
    let problems = reads
        .iter()
        .flat_map(|(id, reads)| resource_violations(reads, writes.get(id).unwrap_or(&none)));
    problems.chain(minority::violations(history)).collect()
}

fn resource_violations(reads: &[&ReadRecord], writes: &[&WriteRecord]) -> Vec<String> {
    let mut problems = Vec::new();
    for read in reads {
        let acknowledged = writes
            .iter()
            .filter(|write| write.acknowledged.is_some_and(|at| at < read.asked))
            .map(|write| write.version);
        let seen =
            reads.iter().filter(|other| other.answered < read.asked).filter_map(|r| r.version);
        let min_version = acknowledged.chain(seen).max();
        let max_version =
            writes.iter().filter(|w| w.asked <= read.answered).map(|w| w.version).max();
        if read.version < min_version || read.version > max_version {
            problems.push(format!(
                "{}: a read at {} ms returned version {:?}, expected {min_version:?} to {max_version:?}",
                read.id, read.asked, read.version
            ));
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::valid_history;

    #[test]
    fn stale_read_is_detected() {
        let mut history = valid_history();
        assert!(violations(&history).is_empty());
        history.reads[1].version = Some(1);
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn read_of_an_unsent_write_is_detected() {
        let mut history = valid_history();
        history.reads[0].version = Some(3);
        assert!(!violations(&history).is_empty());
    }

    #[test]
    fn non_monotonic_reads_are_detected_even_if_the_write_was_not_acknowledged() {
        let mut history = valid_history();
        history.writes[1].acknowledged = None;
        history.reads[0] = ReadRecord { asked: 410, answered: 415, ..history.reads[0].clone() };
        history.reads[0].version = Some(2);
        assert!(violations(&history).is_empty());
        history.reads[1].version = Some(1);
        assert_eq!(violations(&history).len(), 1);
    }
}
