//! Checks that the offsets of each shard are contiguous across all files.
//!
//! Each leader writes to its own node's file, so the next offset of a shard can be in another file. Early lines are
//! buffered, up to [`MAX_WAITING`].

use std::collections::{BTreeMap, HashMap};

use super::{
    findings::Findings,
    lifecycles::range,
    parse::{Line, ParsedEvent, StreamId},
    start_offsets::StartOffsets,
    stream::{Passed, Stream},
};

/// The maximum number of buffered lines.
const MAX_WAITING: usize = if cfg!(test) { 1_000 } else { 100_000 };

/// All streams.
pub(super) struct Streams {
    streams: BTreeMap<StreamId, Stream>,
    /// The offset of each stream below which rotation may have deleted events.
    deleted_bounds: BTreeMap<StreamId, u64>,
    /// The last offset of each stream in each file.
    in_file: HashMap<(usize, StreamId), u64>,
    waiting: usize,
    max_waiting: usize,
    totals: Totals,
}

/// Counts across all streams.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Totals {
    /// Events and gaps that appeared in more than one file.
    pub(super) repeats: u64,
    /// Gaps.
    pub(super) gaps: u64,
    /// Events covered by gaps, excluding those that another file contains.
    pub(super) lost: u64,
    /// Events in files that a sink has deleted, while other files contain earlier events.
    pub(super) deleted: u64,
    /// Duplicate events in a topic.
    pub(super) resent: u64,
}

/// An event that is next in offset order.
pub(super) struct Due {
    /// The event.
    pub(super) event: ParsedEvent,
    /// True if all offsets from 1 up to this event were present.
    pub(super) from_start: bool,
    /// The last earlier offset that a gap covers; 0 if there is none.
    pub(super) lost_until: u64,
}

impl Streams {
    /// `start_offsets` is empty if only one file is read.
    pub(super) fn new(start_offsets: &StartOffsets, files: usize) -> Self {
        let streams =
            start_offsets.lowest.iter().map(|(id, first)| (*id, Stream::new(*first))).collect();
        let max_waiting = if files > 1 { MAX_WAITING } else { 0 };
        Self {
            streams,
            deleted_bounds: start_offsets.deleted_bounds(),
            in_file: HashMap::new(),
            waiting: 0,
            max_waiting,
            totals: Totals::default(),
        }
    }

    /// Returns the number of streams.
    pub(super) fn len(&self) -> usize {
        self.streams.len()
    }

    /// Returns the counts so far.
    pub(super) fn totals(&self) -> Totals {
        self.totals
    }

    /// Returns true if a line can be processed without waiting for another. A gap waits until the buffer is full,
    /// because another file may contain the events that it covers.
    pub(super) fn is_due(&self, line: &Line) -> bool {
        let is_next = |stream: &Stream| line.first_offset() <= stream.next;
        let may_come = matches!(line, Line::Event(_)) || self.waiting >= self.max_waiting;
        may_come && self.streams.get(&line.stream()).is_none_or(is_next)
    }

    /// Adds the next line of a file, and returns the events that became due.
    pub(super) fn add_line(&mut self, line: Line, findings: &mut Findings) -> Vec<Due> {
        if !self.is_in_order(&line, findings) {
            return Vec::new();
        }
        let id = line.stream();
        let stream = self.streams.entry(id).or_insert_with(|| Stream::new(line.first_offset()));
        let before = stream.buffered();
        let is_gap = matches!(line, Line::Gap(_));
        let is_new = match line {
            Line::Event(reported) => stream.add_event(reported, findings),
            Line::Gap(gap) => stream.add_gap(gap),
        };
        self.waiting = self.waiting + stream.buffered() - before;
        self.totals.repeats += u64::from(!is_new);
        self.totals.gaps += u64::from(is_new && is_gap);
        let mut due = self.drain(id);
        while self.waiting > self.max_waiting {
            let Some(longest) = self.longest() else { break };
            due.extend(self.skip_missing(longest, findings));
        }
        due
    }

    /// Drains the buffers. Offsets that are still missing are in no file.
    pub(super) fn finish(&mut self, findings: &mut Findings) -> Vec<Due> {
        let mut due = Vec::new();
        while let Some(longest) = self.longest() {
            due.extend(self.skip_missing(longest, findings));
        }
        due
    }

    /// Within one file, offsets must increase (SEMANTICS 11).
    fn is_in_order(&mut self, line: &Line, findings: &mut Findings) -> bool {
        let key = (line.at().file, line.stream());
        let (shard, offset) = (key.1.shard, line.last_offset());
        let invalid = match self.in_file.get(&key).copied() {
            Some(last) if offset == last => format!("repeats offset {offset} of shard {shard}"),
            Some(last) if offset < last => {
                format!("goes back to offset {offset} of shard {shard} after {last}")
            }
            Some(last) if line.first_offset() <= last => {
                let first = line.first_offset();
                format!("is a gap of shard {shard} from offset {first}, but {last} came before")
            }
            None if offset == 0 => format!("has offset 0 of shard {shard}; offsets begin with 1"),
            _ => {
                self.in_file.insert(key, offset);
                return true;
            }
        };
        findings.report(line.at(), || invalid);
        false
    }

    fn drain(&mut self, id: StreamId) -> Vec<Due> {
        let Some(stream) = self.streams.get_mut(&id) else { return Vec::new() };
        let (before, mut due) = (stream.buffered(), Vec::new());
        while let Some(passed) = stream.pop_due() {
            match passed {
                Passed::Lost(events) => {
                    self.totals.lost = self.totals.lost.saturating_add(events);
                }
                Passed::Event(event) => {
                    let lost_until = stream.lost_until;
                    let from_start = stream.first == 1 && lost_until == 0;
                    due.push(Due { event, from_start, lost_until });
                }
            }
        }
        self.waiting = self.waiting + stream.buffered() - before;
        due
    }

    fn longest(&self) -> Option<StreamId> {
        let waiting = self.streams.iter().filter(|(_, stream)| stream.buffered() > 0);
        waiting.max_by_key(|(_, stream)| stream.buffered()).map(|(id, _)| *id)
    }

    fn skip_missing(&mut self, id: StreamId, findings: &mut Findings) -> Vec<Due> {
        let Some(stream) = self.streams.get_mut(&id) else { return Vec::new() };
        let Some((at, missing)) = stream.skip_missing() else { return self.drain(id) };
        if self.deleted_bounds.get(&id).is_some_and(|highest| stream.next <= *highest) {
            stream.lost_until = *missing.end();
            self.totals.deleted += missing.end() - missing.start() + 1;
        } else {
            let missing = range(*missing.start(), *missing.end());
            let shard = id.shard;
            findings.report(at, || {
                format!("offset {missing} of shard {shard} is missing before this line")
            });
        }
        self.drain(id)
    }
}
