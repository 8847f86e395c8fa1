//! Finds the record of each listed file, after any renaming, copying, truncation and compression.
//!
//! Invariant: a record is resumed in at most one file, and only in one that has the content before its mark.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap},
    io,
};

use super::{
    Files, Record,
    content::{Content, Cursor, FileId, HASHED_BYTES, Mark, Stamp},
    list::{Entry, Listing, Role},
};

/// One rotation has about this many steps, each of which can spoil an attempt.
const MAX_ATTEMPTS: usize = 5;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Decision {
    /// Its content was never seen.
    Unknown,
    /// It continues the record with this index.
    Resume(usize),
    /// It is a copy of lines that have been counted, up to its end at this mark.
    Counted(Mark),
    /// It is a copy of lines that are about to be read from the original.
    Wait,
    /// It cannot be examined, for this reason.
    Failed(String),
}

pub(super) struct Plan {
    pub(super) listing: Listing,
    /// One for each entry.
    pub(super) decisions: Vec<Decision>,
    /// The indexes of the records whose content is gone.
    pub(super) unclaimed: BTreeSet<usize>,
    /// True if every file is where its record says.
    is_routine: bool,
}

impl Plan {
    /// Plans until two attempts agree, because a rotation during one can make known content look new.
    pub(super) fn stable(files: &Files<'_>, records: &[Record]) -> Option<Self> {
        let mut planner = Planner { records, unclaimed: BTreeSet::new(), marks: HashMap::new() };
        let mut previous = None;
        for _ in 0..MAX_ATTEMPTS {
            let plan = planner.plan(Listing::of(files, records));
            let summary = Some(plan.summary());
            if plan.is_routine || summary == previous {
                return Some(plan);
            }
            previous = summary;
        }
        None
    }

    /// Omits the sizes and the order of the files, which change with every write.
    fn summary(&self) -> HashMap<FileId, Decision> {
        let summarize = |(entry, decision): (&Entry, &Decision)| match decision {
            Decision::Counted(_) => (entry.stamp.file, Decision::Wait),
            other => (entry.stamp.file, other.clone()),
        };
        self.listing.entries.iter().zip(&self.decisions).map(summarize).collect()
    }
}

/// The ways to recognise a file that does not have the inode of its record.
#[derive(Clone, Copy, PartialEq)]
enum Relation {
    /// It has all the content of a file that was read.
    Successor,
    /// `copytruncate` copied it before the last lines that were read from the original.
    ShortCopy,
    /// `copytruncate` has not truncated the original yet.
    CopyOfLive,
    /// It has all the content of an earlier copy. That is the last resort, because the original may have been read further.
    SuccessorOfCopy,
}

const RELATIONS: [Relation; 4] =
    [Relation::Successor, Relation::ShortCopy, Relation::CopyOfLive, Relation::SuccessorOfCopy];

struct Planner<'a> {
    records: &'a [Record],
    unclaimed: BTreeSet<usize>,
    /// The marks in compressed files by offset, which are expensive to find.
    marks: HashMap<(Stamp, u64), Mark>,
}

impl Planner<'_> {
    fn plan(&mut self, listing: Listing) -> Plan {
        self.unclaimed = (0..self.records.len()).collect();
        let entries = &listing.entries;
        let mut decisions: Vec<_> = entries.iter().map(|entry| self.by_inode(entry)).collect();
        let is_routine = !decisions.contains(&Decision::Unknown)
            && self.unclaimed.iter().all(|index| self.records[*index].lost_at.is_some());
        for relation in RELATIONS {
            for (index, entry) in entries.iter().enumerate() {
                if decisions[index] != Decision::Unknown {
                    continue;
                }
                let is_original = |other: &Entry| other.path == entry.log.path;
                let live = entries.iter().position(is_original).filter(|live| *live != index);
                let found = match (relation, live) {
                    (Relation::CopyOfLive, Some(live)) => {
                        self.as_copy(entry, &entries[live], &decisions[live])
                    }
                    _ => self.by_content(entry, relation, live.map(|live| &entries[live])),
                };
                decisions[index] =
                    found.unwrap_or_else(|error| Decision::Failed(error.to_string()));
            }
        }
        Plan { listing, decisions, unclaimed: std::mem::take(&mut self.unclaimed), is_routine }
    }

    fn by_inode(&mut self, entry: &Entry) -> Decision {
        let is_same = |index: &usize| {
            let record = &self.records[*index];
            if record.stamp.file != entry.stamp.file {
                return false;
            }
            if record.stamp == entry.stamp && entry.role != Role::Live {
                return true;
            }
            // A copy may reuse an inode, so a rotated file is recognised by its content, unless there was none.
            let was_empty = record.role == Role::Live && record.mark.offset == 0;
            if entry.role == Role::Rotated && (!was_empty || entry.is_compressed()) {
                return false;
            }
            // A file that cannot be read retains its record. The attempt to read it reports the error.
            Mark::of(entry, record.mark.offset).ok().is_none_or(|found| record.mark.accepts(&found))
        };
        let Some(index) = self.unclaimed.iter().copied().find(is_same) else {
            return Decision::Unknown;
        };
        self.unclaimed.remove(&index);
        Decision::Resume(index)
    }

    fn by_content(
        &mut self,
        entry: &Entry,
        relation: Relation,
        live: Option<&Entry>,
    ) -> io::Result<Decision> {
        let records = self.records;
        let is_candidate = |index: &usize| {
            let record = &records[*index];
            // A job may write the same few lines to a new file on every run.
            let is_distinctive =
                entry.role == Role::Rotated || record.mark.offset >= HASHED_BYTES as u64;
            let is_its_copy = |other: &Record| other.is_copy && other.mark == record.mark;
            match relation {
                Relation::Successor | Relation::SuccessorOfCopy => is_distinctive,
                // Its complete copy is known, so a shorter file with the same header is a later generation.
                Relation::ShortCopy if records.iter().any(is_its_copy) => false,
                Relation::ShortCopy => live.is_some_and(|one| one.stamp.file == record.stamp.file),
                Relation::CopyOfLive => false,
            }
        };
        let mut candidates: Vec<_> = self.unclaimed.iter().copied().filter(is_candidate).collect();
        if candidates.is_empty() {
            return Ok(Decision::Unknown);
        }
        let head = head(entry)?;
        candidates.retain(|index| records[*index].mark.may_start_with(&head));
        candidates
            .sort_by_key(|index| (Reverse(records[*index].mark.offset), records[*index].is_copy));
        for index in candidates {
            let mark = records[index].mark;
            let found = self.mark(entry, mark.offset)?;
            let decision = match relation {
                Relation::ShortCopy if found.offset < mark.offset => Decision::Counted(found),
                Relation::Successor if found == mark && records[index].is_copy => break,
                _ if found == mark => Decision::Resume(index),
                _ => continue,
            };
            self.unclaimed.remove(&index);
            return Ok(decision);
        }
        Ok(Decision::Unknown)
    }

    fn as_copy(&mut self, entry: &Entry, live: &Entry, of_live: &Decision) -> io::Result<Decision> {
        let is_older = Some(entry.stamp.modified_at) < live.stamp.file.created_at;
        if is_older || !head(live)?.starts_with(&head(entry)?) {
            return Ok(Decision::Unknown);
        }
        // Both files may have grown since they were listed.
        let size = Mark::of(live, u64::MAX)?.offset;
        let end = self.mark(entry, size + 1)?;
        if end != Mark::of(live, end.offset)? {
            return Ok(Decision::Unknown);
        }
        // A mark within the first line, such as after its date, would match other files too.
        let is_fragment =
            (1..HASHED_BYTES as u64).contains(&end.offset) && !head(entry)?.contains(&b'\n');
        Ok(match of_live {
            _ if is_fragment => Decision::Wait,
            Decision::Resume(index) if self.records[*index].mark.offset >= end.offset => {
                Decision::Counted(end)
            }
            _ => Decision::Wait,
        })
    }

    fn mark(&mut self, entry: &Entry, offset: u64) -> io::Result<Mark> {
        if let Some(mark) = self.marks.get(&(entry.stamp, offset)) {
            return Ok(*mark);
        }
        let mark = Mark::of(entry, offset)?;
        if entry.is_compressed() {
            self.marks.insert((entry.stamp, offset), mark);
        }
        Ok(mark)
    }
}

fn head(entry: &Entry) -> io::Result<Vec<u8>> {
    Ok(Content::open(entry)?.after(&Cursor::default(), HASHED_BYTES)?.to_vec())
}
