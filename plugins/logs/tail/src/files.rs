//! Reads the new lines of the files that match some patterns.
//!
//! A run lists the files with their rotated copies (`list`), finds the record of each (`plan`), and continues from there
//! (`read`). Rotated copies have records too, so content without one is new, however many rotations ago it was written.
//!
//! Invariant: a record advances only over bytes that were matched or reported as skipped.

mod content;
mod list;
mod plan;
mod read;
#[cfg(test)]
mod tests;
mod trimmed;

use std::{collections::BTreeSet, path::PathBuf};

use serde::{Deserialize, Serialize};

pub use self::list::{fixed_prefix, resolve};
use self::{
    content::{Mark, Stamp, is_race},
    list::{Entry, Log, MAX_FILES, Role},
    plan::{Decision, Plan},
    trimmed::Endings,
};
use crate::{Budget, Gap, Scan};

/// The record of a file that is gone is retained for a day, in case it is moved back.
const LOST_RETENTION_MS: u64 = 86_400_000;
/// The allowance for the clock of a file server.
const CLOCK_SKEW_MS: u64 = 60_000;

/// The files to read in one run.
#[derive(Debug, Clone, Copy)]
pub struct Files<'a> {
    /// Absolute paths, with wildcards.
    pub patterns: &'a [String],
    /// The files and directories that may be read.
    pub allowed: &'a [PathBuf],
    /// True if a pattern need not match any file.
    pub allow_missing: bool,
    /// The bytes before the end of a file at which its first use starts.
    pub look_back: u64,
    /// The current time.
    pub now: u64,
    /// The time of the previous run.
    pub ran_at: u64,
    /// True if runs were missed, so that a file that is gone probably had unread lines.
    pub is_after_outage: bool,
}

/// The progress in all files.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Position {
    /// The patterns that have been listed before. Files that appear under them are read from their start.
    patterns: Vec<String>,
    first_used_at: Option<u64>,
    records: Vec<Record>,
}

/// The progress in one file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Record {
    log: Log,
    role: Role,
    stamp: Stamp,
    /// The time at which `stamp` was first seen.
    changed_at: u64,
    mark: Mark,
    #[serde(default)]
    endings: Endings,
    /// True if the mark is within a line whose rest must not be matched.
    is_in_line: bool,
    /// True if the mark was at the end of the file.
    is_finished: bool,
    /// True if the mark was not reached by reading this file, which may be a copy that is still being written.
    is_copy: bool,
    lag_bytes: u64,
    lost_at: Option<u64>,
}

impl Files<'_> {
    /// Matches the lines after `position`, and advances it.
    pub fn read(&self, position: &mut Position, mut budget: Budget, scan: &mut Scan<'_>) {
        let Some(mut plan) = Plan::stable(self, &position.records) else {
            return scan.unreadable("the files are rotated faster than they can be listed".into());
        };
        plan.listing.problem.iter().for_each(|problem| scan.unreadable(problem.clone()));
        position.first_used_at.get_or_insert(self.now);
        let mut records = Vec::new();
        for (entry, decision) in plan.listing.entries.iter().zip(&plan.decisions) {
            let mut record = match decision {
                Decision::Resume(index) => self.resumed(entry, &position.records[*index]),
                Decision::Counted(mark) => {
                    Record { mark: *mark, is_finished: true, is_copy: true, ..self.unread(entry) }
                }
                Decision::Unknown | Decision::Failed(_) if entry.role == Role::Renamed => continue,
                Decision::Wait => continue,
                _ if self.is_history(entry, position) => self.skip_history(entry, position, scan),
                Decision::Unknown => self
                    .trimmed(entry, &position.records, &mut plan.unclaimed)
                    .unwrap_or_else(|| self.unread(entry)),
                Decision::Failed(reason) => {
                    scan.unreadable(format!("cannot read {}: {reason}", entry.path));
                    continue;
                }
            };
            // A live file is always opened, to notice lost permissions and to refresh the cache of NFS.
            if (entry.role == Role::Live || !record.is_finished)
                && let Err(error) = read::lines(entry, &mut record, self.now, &mut budget, scan)
                && !is_race(&error)
            {
                scan.unreadable(format!("cannot read {}: {error}", entry.path));
            }
            scan.lag_bytes += record.lag_bytes;
            scan.is_behind |= record.lag_bytes > 0;
            records.push(record);
        }
        for record in plan.unclaimed.iter().map(|index| &position.records[*index]) {
            if record.lost_at.is_none() && self.patterns.contains(&record.log.pattern) {
                self.report_gap(record, &records, scan);
            }
            let lost_at = record.lost_at.unwrap_or(self.now);
            let may_return = scan.problem.is_some() || self.now < lost_at + LOST_RETENTION_MS;
            let is_overwritten = records.iter().any(|other| other.stamp.file == record.stamp.file);
            if may_return && (!is_overwritten || scan.problem.is_some()) && record.mark.offset > 0 {
                records.push(Record { lost_at: Some(lost_at), ..record.clone() });
            }
        }
        records.truncate(2 * MAX_FILES);
        position.records = records;
        let is_listed = |pattern: &&String| {
            position.patterns.contains(pattern) || !plan.listing.unlisted.contains(pattern)
        };
        position.patterns = self.patterns.iter().filter(is_listed).cloned().collect();
    }

    fn unread(&self, entry: &Entry) -> Record {
        Record {
            log: entry.log.clone(),
            role: entry.role,
            stamp: entry.stamp,
            changed_at: self.now,
            mark: Mark::unverified(0),
            endings: Endings::default(),
            is_in_line: false,
            is_finished: false,
            is_copy: false,
            lag_bytes: 0,
            lost_at: None,
        }
    }

    /// Returns true if the lines of a file without a record are old, as when a rollback points a link to an earlier log.
    fn is_history(&self, entry: &Entry, position: &Position) -> bool {
        if !position.patterns.contains(&entry.log.pattern) {
            return true;
        }
        // Any later file that the check has seen still has a record.
        let horizon = position.first_used_at.max(self.ran_at.checked_sub(LOST_RETENTION_MS));
        if Some(entry.stamp.modified_at + CLOCK_SKEW_MS) < horizon {
            return true;
        }
        // The program may have added a line since the rollback. A known file has been truncated instead.
        let file = entry.stamp.file;
        entry.role == Role::Live
            && file.created_at.is_some_and(|created_at| Some(created_at) < horizon)
            && position.records.iter().all(|record| record.stamp.file != file)
    }

    fn skip_history(&self, entry: &Entry, position: &Position, scan: &mut Scan<'_>) -> Record {
        let has_appeared = position.patterns.contains(&entry.log.pattern);
        if has_appeared && entry.role == Role::Live && entry.stamp.size > 0 {
            let reason = format!("{} is an old file, so only its further lines count", entry.path);
            scan.skipped(0, Gap { reason, is_loss: false });
        }
        self.at_end(entry)
    }

    /// Claims the record of a log that has lost its start, and continues after the lines that were read.
    fn trimmed(
        &self,
        entry: &Entry,
        records: &[Record],
        unclaimed: &mut BTreeSet<usize>,
    ) -> Option<Record> {
        if entry.role != Role::Live {
            return None;
        }
        let was_here = |index: &usize| {
            let record = &records[*index];
            record.role == Role::Live && record.log == entry.log && record.lost_at.is_none()
        };
        let index = unclaimed.iter().copied().find(was_here)?;
        // The attempt to read the file reports an error.
        let offset = trimmed::offset(entry, &records[index]).ok()??;
        unclaimed.remove(&index);
        Some(Record { mark: Mark::unverified(offset), ..self.unread(entry) })
    }

    fn at_end(&self, entry: &Entry) -> Record {
        let size = entry.stamp.size;
        if entry.role == Role::Live {
            let mark = Mark::unverified(size.saturating_sub(self.look_back));
            return Record { mark, ..self.unread(entry) };
        }
        // A compressed file does not grow, so it is not worth decompressing to find its end.
        let mark = if entry.is_compressed() { None } else { Mark::of(entry, size).ok() };
        let mark = mark.unwrap_or(Mark::unverified(0));
        Record { mark, is_finished: true, is_copy: true, ..self.unread(entry) }
    }

    fn resumed(&self, entry: &Entry, previous: &Record) -> Record {
        let mut record =
            Record { log: entry.log.clone(), role: entry.role, lost_at: None, ..previous.clone() };
        if record.stamp != entry.stamp {
            record.stamp = entry.stamp;
            record.changed_at = self.now;
            record.is_finished = false;
        }
        record
    }

    /// Reports a file whose content is gone, if it had or may have had unread lines.
    fn report_gap(&self, lost: &Record, current: &[Record], scan: &mut Scan<'_>) {
        let path = &lost.log.path;
        if lost.lag_bytes > 0 {
            let reason = format!("{path} was removed with {} unread bytes", lost.lag_bytes);
            return scan.skipped(lost.lag_bytes, Gap { reason, is_loss: true });
        }
        let same_log =
            || current.iter().filter(|one| one.log.path == *path && one.lost_at.is_none());
        let is_replaced = lost.role == Role::Live && same_log().any(|one| one.role == Role::Live);
        let is_copy_of_it = |other: &Record| match lost.mark.offset {
            // An empty file cannot be recognised, so any new rotated file may be it.
            0 => other.role != Role::Live && other.changed_at == self.now,
            // An older copy may have the same header.
            _ if other.stamp.modified_at + CLOCK_SKEW_MS < lost.stamp.modified_at => false,
            _ => other.is_copy && other.mark.has_same_first_line(&lost.mark),
        };
        if is_replaced && !same_log().any(is_copy_of_it) {
            let reason = format!(
                "{path} was truncated or replaced without a readable copy, so lines may be missing"
            );
            scan.skipped(0, Gap { reason, is_loss: self.is_after_outage });
        }
    }
}
