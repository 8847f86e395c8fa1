//! Splits the new content of one file into lines.
//!
//! Invariant: each line is matched at most once, even if it arrives in parts. Every file gets at least one chunk per
//! run, so that a flood in one cannot hide the others.

use std::{io, time::Instant};

use memchr::{memchr, memrchr};

use super::{
    Record,
    content::{Content, race},
    list::{Entry, Role},
    trimmed::Endings,
};
use crate::{Budget, Gap, MAX_LINE_BYTES, Origin, Scan};

/// A line without a newline is matched once its file has not changed for this long, as in Filebeat's multiline timeout.
pub(super) const UNFINISHED_TIMEOUT_MS: u64 = 5_000;
/// A larger backlog is skipped, because its alerts would delay the current ones. It takes four full runs.
pub(super) const MAX_LAG_BYTES: u64 = 1 << 30;

/// Matches the lines after the record's mark, and advances it.
pub(super) fn lines(
    entry: &Entry,
    record: &mut Record,
    now: u64,
    budget: &mut Budget,
    scan: &mut Scan<'_>,
) -> io::Result<()> {
    let path = &entry.path;
    let size = entry.stamp.size;
    let opened_at = Instant::now();
    let mut content = Content::open(entry)?;
    let mut cursor = content.cursor(record.mark.offset)?;
    if !record.mark.accepts(&cursor.mark()) {
        return Err(race());
    }
    if entry.is_compressed() {
        // Otherwise, decompressing up to the mark could use up the time of every run.
        budget.until += opened_at.elapsed();
    } else {
        if cursor.offset == 0 {
            cursor = content.cursor(content.leading_hole())?;
        }
        let backlog = size.saturating_sub(cursor.offset);
        if backlog > MAX_LAG_BYTES {
            let skipped = backlog - budget.bytes.min(MAX_LAG_BYTES);
            cursor = content.cursor(cursor.offset + skipped)?;
            record.is_in_line = true;
            let reason = format!("skipped {skipped} bytes of {path}, which grew too fast");
            scan.skipped(skipped, Gap { reason, is_loss: true });
        }
    }
    record.mark = cursor.mark();
    let origin = Origin { source: &entry.log.path, sender: "", at: entry.stamp.modified_at };
    let is_idle = now.abs_diff(record.changed_at) >= UNFINISHED_TIMEOUT_MS;
    loop {
        let chunk = content.after(&cursor, MAX_LINE_BYTES)?;
        let is_last = chunk.len() < MAX_LINE_BYTES;
        let mut rest = chunk;
        if record.is_in_line {
            let end = memchr(b'\n', rest);
            scan.skipped_bytes += end.unwrap_or(rest.len()) as u64;
            record.is_in_line = end.is_none();
            rest = &rest[end.map_or(rest.len(), |end| end + 1)..];
        }
        rest = &rest[rest.iter().take_while(|byte| **byte == 0).count()..];
        let (complete, unfinished) = rest.split_at(memrchr(b'\n', rest).map_or(0, |end| end + 1));
        scan.block(complete, origin);
        let is_too_long = unfinished.len() == MAX_LINE_BYTES;
        if is_too_long {
            let reason = format!("only the first 64 KiB of a line in {path} were matched");
            scan.skipped(0, Gap { reason, is_loss: false });
        }
        // A part that matches nothing can wait: a buffered writer may add the rest much later.
        let is_due = is_last
            && !unfinished.is_empty()
            && (entry.is_compressed() || is_idle && scan.is_relevant(unfinished));
        let mut consumed = chunk.len() - unfinished.len();
        if is_too_long || is_due {
            scan.block(unfinished, origin);
            record.is_in_line = true;
            consumed = chunk.len();
        }
        cursor.advance(&chunk[..consumed]);
        if cursor.is_utf16() {
            scan.unreadable(format!("{path} is in UTF-16, which no pattern matches; log in UTF-8"));
        }
        record.mark = cursor.mark();
        record.endings = match entry.role {
            Role::Live => Endings::of(cursor.tail()),
            Role::Rotated | Role::Renamed => Endings::default(),
        };
        record.is_finished = is_last && consumed == chunk.len();
        record.lag_bytes = match is_last {
            true => 0,
            // The uncompressed size is unknown.
            false if entry.is_compressed() => size,
            false => size.saturating_sub(cursor.offset),
        };
        if !budget.spend(consumed) || is_last {
            return Ok(());
        }
    }
}
