//! Splits the messages of a topic into temporary files with ascending offsets.
//!
//! A topic can contain duplicates after a crash. It can also contain an event for the first time after later ones, if
//! the broker lost it or the sink was reset. Each event is stored once, and late events go to a separate file, so that
//! all files form one history. After a late event, the events that overtook it must appear again.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs::File,
    io::{self, BufWriter, Write},
    path::PathBuf,
};

use serde_json::Value;
use tempfile::TempDir;

use super::{
    findings::{Findings, LineRef, Report},
    lifecycles::range,
    parse::{Line, StreamId},
};
use crate::offsets::Offsets;

/// The maximum number of files per partition; all are open at once. More than two are rare.
const MAX_RUNS_PER_PARTITION: usize = 16;
/// The number of most recent events per shard that duplicates are compared with.
const MAX_FINGERPRINTS: usize = 100_000;

/// The temporary files of a topic, which are deleted on drop.
pub(super) struct Runs {
    directory: TempDir,
    partitions: Vec<String>,
    /// The number of messages read from the current partition.
    messages: u64,
    runs: Vec<Run>,
    streams: BTreeMap<StreamId, StreamState>,
    duplicates: u64,
    /// Duplicates whose content differs from the original.
    conflicts: Findings,
}

/// One temporary file.
struct Run {
    partition: usize,
    path: PathBuf,
    file: BufWriter<File>,
    lines: u64,
    last: BTreeMap<StreamId, u64>,
    /// Pairs of line and message number, recorded wherever the message numbers jump.
    message_numbers: Vec<(u64, u64)>,
}

/// The offsets of a shard that were seen so far.
#[derive(Default)]
struct StreamState {
    seen: Offsets,
    /// Offsets that overtook an earlier offset and have not been repeated since.
    early: Offsets,
    /// The location and offset of the last late event.
    late: Option<(LineRef, u64)>,
    /// The fingerprints of events by their offset, at most [`MAX_FINGERPRINTS`].
    fingerprints: BTreeMap<u64, u64>,
}

impl Runs {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self {
            directory: tempfile::tempdir()?,
            partitions: Vec::new(),
            messages: 0,
            runs: Vec::new(),
            streams: BTreeMap::new(),
            duplicates: 0,
            conflicts: Findings::default(),
        })
    }

    /// Starts the next partition.
    pub(super) fn begin(&mut self, partition: String) {
        self.partitions.push(partition);
        self.messages = 0;
    }

    /// Adds the next message, which is `None` if it is not a Bellwether event.
    pub(super) fn add_message(&mut self, event: Option<&Value>) -> io::Result<()> {
        self.messages += 1;
        let Some(event) = event else { return Ok(()) };
        let text = event.to_string();
        let line_ref =
            LineRef { file: self.partitions.len().saturating_sub(1), line: self.messages };
        let offsets = match Line::parse(text.as_bytes(), line_ref) {
            Ok(line) => {
                let seen = self.streams.entry(line.stream()).or_default();
                if !seen.record(&line) {
                    self.duplicates += 1;
                    if seen.conflicts_with_earlier(&line) {
                        let (shard, offset) = (line.stream().shard, line.last_offset());
                        self.conflicts.report(line_ref, || {
                            format!(
                                "differs from the earlier event at offset {offset} of shard {shard}"
                            )
                        });
                    }
                    return Ok(());
                }
                Some((line.stream(), line.first_offset(), line.last_offset()))
            }
            // Store the invalid message anyway; verifying the files reports the error.
            Err(_) => None,
        };
        let run = self.run_for(line_ref.file, offsets)?;
        if let Some((stream, _, last)) = offsets {
            run.last.insert(stream, last);
        }
        run.write(&text, line_ref.line)
    }

    /// Flushes the files and returns their paths.
    pub(super) fn files(&mut self) -> io::Result<Vec<PathBuf>> {
        self.runs.iter_mut().try_for_each(|run| run.file.flush())?;
        Ok(self.runs.iter().map(|run| run.path.clone()).collect())
    }

    /// Converts the report on the files into a report on the topic, with partitions and message numbers instead of
    /// files and lines.
    pub(super) fn map_to_topic(self, mut report: Report) -> Report {
        for (line_ref, _) in &mut report.findings.first {
            *line_ref = self.runs[line_ref.file].message_at(line_ref.line);
        }
        for (_, line_ref) in report.ends.values_mut() {
            *line_ref = self.runs[line_ref.file].message_at(line_ref.line);
        }
        report.findings.extend(self.conflicts);
        report.files = self.partitions.iter().map(PathBuf::from).collect();
        report.totals.resent = self.duplicates;
        for (stream, seen) in &self.streams {
            if let (Some(early), Some((line_ref, late))) = (seen.early.first(), seen.late) {
                let (early, shard) = (range(*early.start(), *early.end()), stream.shard);
                report.findings.report(line_ref, || {
                    format!(
                        "offset {early} of shard {shard} came before offset {late}, and not again after it"
                    )
                });
            }
        }
        report
    }

    /// Returns the file whose last offset is closest below these offsets, creating one if necessary.
    fn run_for(
        &mut self,
        partition: usize,
        offsets: Option<(StreamId, u64, u64)>,
    ) -> io::Result<&mut Run> {
        let own = || self.runs.iter().enumerate().filter(|(_, run)| run.partition == partition);
        let fitting = own().filter_map(|(n, run)| {
            let last = offsets.and_then(|(stream, first, _)| Some((run.last.get(&stream)?, first)));
            let fits = last.is_none_or(|(last, first)| *last < first);
            fits.then_some((last.map(|(last, _)| *last), Reverse(n)))
        });
        let found = fitting.max().map(|(_, Reverse(n))| n);
        let full = || own().nth(MAX_RUNS_PER_PARTITION - 1).map(|(n, _)| n);
        let line_ref = match found.or_else(full) {
            Some(line_ref) => line_ref,
            None => {
                let path = self.directory.path().join(format!("{}.jsonl", self.runs.len()));
                self.runs.push(Run::new(partition, path)?);
                self.runs.len() - 1
            }
        };
        Ok(&mut self.runs[line_ref])
    }
}

impl Run {
    fn new(partition: usize, path: PathBuf) -> io::Result<Self> {
        let file = BufWriter::new(File::create(&path)?);
        Ok(Self {
            partition,
            path,
            file,
            lines: 0,
            last: BTreeMap::new(),
            message_numbers: Vec::new(),
        })
    }

    fn write(&mut self, text: &str, message: u64) -> io::Result<()> {
        self.lines += 1;
        if self.message_at(self.lines).line != message {
            self.message_numbers.push((self.lines, message));
        }
        writeln!(self.file, "{text}")
    }

    /// Maps a line to its partition and message number.
    fn message_at(&self, line: u64) -> LineRef {
        let line_ref = self.message_numbers.partition_point(|(from, _)| *from <= line);
        let (from, message) =
            line_ref.checked_sub(1).map_or((1, 1), |line_ref| self.message_numbers[line_ref]);
        LineRef { file: self.partition, line: message + (line - from) }
    }
}

impl StreamState {
    /// Records a line. Returns false if all its offsets were already seen.
    fn record(&mut self, line: &Line) -> bool {
        let (first, last) = (line.first_offset(), line.last_offset());
        let highest = self.seen.last().unwrap_or(0);
        self.early.remove(first..=last);
        let is_new = self.seen.insert(first..=last);
        if is_new && highest > last {
            self.early.insert(last + 1..=highest);
            self.late = Some((line.at(), last));
        }
        if let (true, Line::Event(event)) = (is_new, line) {
            self.fingerprints.insert(event.offset, event.fingerprint);
            if self.fingerprints.len() > MAX_FINGERPRINTS {
                self.fingerprints.pop_first();
            }
        }
        is_new
    }

    /// Returns true if an event differs from the earlier event at its offset (SEMANTICS 8).
    fn conflicts_with_earlier(&self, line: &Line) -> bool {
        let Line::Event(event) = line else { return false };
        self.fingerprints.get(&event.offset).is_some_and(|seen| *seen != event.fingerprint)
    }
}
