//! Reorders the offsets of one shard: early lines are buffered, and each offset is emitted once.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
};

use super::{
    findings::{Findings, LineRef},
    gap::Gap,
    parse::ParsedEvent,
};

/// The number of recent offsets for which a duplicate in another file is compared by content.
const MAX_FINGERPRINTS: usize = 4_096;

/// The reorder buffer of one shard.
///
/// Invariant: all offsets below `next` were emitted, and no buffered line is below it.
pub(super) struct Stream {
    /// The lowest offset in any file.
    pub(super) first: u64,
    /// The next offset to emit.
    pub(super) next: u64,
    /// The last offset lost in a gap; 0 if there is none.
    pub(super) lost_until: u64,
    waiting: BTreeMap<u64, ParsedEvent>,
    /// Gaps that extend beyond `next`, by their first offset.
    gaps: BTreeMap<u64, Gap>,
    recent: VecDeque<u64>,
}

/// The next item in offset order.
pub(super) enum Passed {
    /// An event.
    Event(ParsedEvent),
    /// This many lost events.
    Lost(u64),
}

impl Stream {
    /// Creates a stream whose lowest offset is `first`.
    pub(super) fn new(first: u64) -> Self {
        Self {
            first,
            next: first,
            lost_until: 0,
            waiting: BTreeMap::new(),
            gaps: BTreeMap::new(),
            recent: VecDeque::new(),
        }
    }

    /// Returns the number of buffered lines.
    pub(super) fn buffered(&self) -> usize {
        self.waiting.len() + self.gaps.len()
    }

    /// Buffers an event. Returns false if another file already had this offset.
    pub(super) fn add_event(&mut self, event: ParsedEvent, findings: &mut Findings) -> bool {
        let twin = match event.offset < self.next {
            true => self.remembered(event.offset),
            false => self.waiting.get(&event.offset).map(|twin| twin.fingerprint),
        };
        if twin.is_some_and(|twin| twin != event.fingerprint) {
            findings.report(event.at, || differs(&event));
        }
        if twin.is_some() || event.offset < self.next {
            return false;
        }
        self.waiting.insert(event.offset, event);
        true
    }

    /// Buffers a gap. Returns false if it adds nothing new. A duplicate may have a different time.
    pub(super) fn add_gap(&mut self, gap: Gap) -> bool {
        let known = self.gaps.get(&gap.from).is_some_and(|held| gap.to <= held.to);
        if known || gap.to < self.next {
            return false;
        }
        self.gaps.insert(gap.from, gap);
        true
    }

    /// Emits the next due item. An event takes precedence over a gap from another file that covers it.
    pub(super) fn pop_due(&mut self) -> Option<Passed> {
        if let Some(reported) = self.waiting.remove(&self.next) {
            self.remember(reported.fingerprint);
            self.next += 1;
            return Some(Passed::Event(reported));
        }
        let gap = self.gap_at_next()?;
        let event = self.waiting.first_key_value().map(|(offset, _)| offset - 1);
        let until = event.map_or(gap.to, |before| before.min(gap.to));
        let lost = until - self.next + 1;
        self.lost_until = until;
        self.skip_to(until + 1);
        Some(Passed::Lost(lost))
    }

    /// Skips to the first buffered line, and returns its location and the missing offsets. Call this only when nothing
    /// is due.
    pub(super) fn skip_missing(&mut self) -> Option<(LineRef, RangeInclusive<u64>)> {
        let event = self.waiting.first_key_value().map(|(offset, reported)| (*offset, reported.at));
        let gap = self.gaps.first_key_value().map(|(from, gap)| (*from, gap.at));
        let (offset, line_ref) = event.into_iter().chain(gap).min_by_key(|(offset, _)| *offset)?;
        let missing = self.next..=offset - 1;
        self.skip_to(offset);
        Some((line_ref, missing))
    }

    /// Returns the gap that covers `next`, and drops gaps that end before it.
    fn gap_at_next(&mut self) -> Option<Gap> {
        while let Some(entry) = self.gaps.first_entry().filter(|entry| *entry.key() <= self.next) {
            if entry.get().to >= self.next {
                return Some(*entry.get());
            }
            entry.remove();
        }
        None
    }

    fn skip_to(&mut self, offset: u64) {
        self.next = offset;
        self.recent.clear();
    }

    /// Records a fingerprint. `recent` covers only the latest contiguous run of events.
    fn remember(&mut self, fingerprint: u64) {
        if self.recent.len() == MAX_FINGERPRINTS {
            self.recent.pop_front();
        }
        self.recent.push_back(fingerprint);
    }

    /// Returns the fingerprint of an emitted event, or `None` if it is too old.
    fn remembered(&self, offset: u64) -> Option<u64> {
        let back = usize::try_from(self.next - offset).ok()?;
        self.recent.len().checked_sub(back).map(|line_ref| self.recent[line_ref])
    }
}

fn differs(event: &ParsedEvent) -> String {
    format!(
        "differs from the event at offset {} of shard {} in another file",
        event.offset, event.stream.shard
    )
}
