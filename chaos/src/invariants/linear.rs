//! **L**: linearizable reads are linearizable. All operations are checked with porcupine ([`super::porcupine`]); if it
//! is unavailable, they are reported as not checked.
//!
//! This module also checks the cases that need no search. Some resources have a single writer, whose versions increase.
//! A read of such a resource is linearizable if it returns at least the version that was acknowledged or read before it
//! started, and no version that was first sent after it returned. It does not matter which node served it, or how many
//! nodes a write was retried on: the writer proceeds only after an acknowledgement, so a delayed retry of an older
//! write would show as a decreasing version.

use std::collections::BTreeMap;

use super::{Judgement, minority, porcupine};
use crate::history::{History, ReadNote, WriteNote};

pub(super) fn judge(history: &History) -> Judgement {
    let mut judgement = porcupine::judge(history);
    judgement.broken.extend(violations(history));
    judgement
}

fn violations(history: &History) -> Vec<String> {
    let mut writes: BTreeMap<&str, Vec<&WriteNote>> = BTreeMap::new();
    for write in &history.writes {
        writes.entry(&write.id).or_default().push(write);
    }
    let mut reads: BTreeMap<&str, Vec<&ReadNote>> = BTreeMap::new();
    for read in &history.reads {
        reads.entry(&read.id).or_default().push(read);
    }
    let none = Vec::new();
    let wrong =
        reads.iter().flat_map(|(id, reads)| of_resource(reads, writes.get(id).unwrap_or(&none)));
    wrong.chain(minority::violations(history)).collect()
}

fn of_resource(reads: &[&ReadNote], writes: &[&WriteNote]) -> Vec<String> {
    let mut wrong = Vec::new();
    for read in reads {
        let acknowledged = writes
            .iter()
            .filter(|write| write.acknowledged.is_some_and(|at| at < read.asked))
            .map(|write| write.version);
        let seen =
            reads.iter().filter(|other| other.answered < read.asked).filter_map(|r| r.version);
        let least = acknowledged.chain(seen).max();
        let most = writes.iter().filter(|w| w.asked <= read.answered).map(|w| w.version).max();
        if read.version < least || read.version > most {
            wrong.push(format!(
                "{}: a read at {} ms returned version {:?}, expected {least:?} to {most:?}",
                read.id, read.asked, read.version
            ));
        }
    }
    wrong
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::well;

    #[test]
    fn a_read_before_an_acknowledged_write_is_found() {
        let mut history = well();
        assert!(violations(&history).is_empty());
        history.reads[1].version = Some(1);
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn a_read_of_the_future_is_found() {
        let mut history = well();
        history.reads[0].version = Some(3);
        assert!(!violations(&history).is_empty());
    }

    #[test]
    fn two_reads_that_go_back_are_found_also_where_the_write_was_not_acknowledged() {
        let mut history = well();
        history.writes[1].acknowledged = None;
        history.reads[0] = ReadNote { asked: 410, answered: 415, ..history.reads[0].clone() };
        history.reads[0].version = Some(2);
        assert!(violations(&history).is_empty());
        history.reads[1].version = Some(1);
        assert_eq!(violations(&history).len(), 1);
    }
}
