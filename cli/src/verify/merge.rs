//! Merges all files: lines whose offset is due come first, and ties are broken by event time.
//!
//! A file whose next event depends on another file is paused while other files have due events, so the nodes' clocks
//! need not agree.

use std::{io, path::PathBuf};

use super::{
    findings::{Findings, LineRef, Report},
    lifecycles::Lifecycles,
    parse::Line,
    reader::{self, Lines},
    seen::SeenIds,
    start_offsets::StartOffsets,
    streams::{Due, Streams},
};

/// The index of a file, and its read error.
pub(super) type Failure = (usize, io::Error);

/// The open files and the verification state.
pub(super) struct Merge {
    files: Vec<Input>,
    streams: Streams,
    lifecycles: Lifecycles,
    ids: SeenIds,
    report: Report,
}

struct Input {
    lines: Lines,
    head: Option<Line>,
}

impl Merge {
    /// Opens all files, so that later rotation does not affect the result.
    pub(super) fn open(paths: &[PathBuf]) -> Result<Self, Failure> {
        let open = |(file, path): (usize, &PathBuf)| match Lines::open(path) {
            Ok(lines) => Ok(Input { lines, head: None }),
            Err(e) => Err((file, e)),
        };
        Ok(Self {
            files: paths.iter().enumerate().map(open).collect::<Result<_, _>>()?,
            streams: Streams::new(&StartOffsets::default(), paths.len()),
            lifecycles: Lifecycles::default(),
            ids: SeenIds::default(),
            report: Report { files: paths.to_vec(), ..Report::default() },
        })
    }

    /// Verifies all files. With several files, a first pass finds the start offset of each shard.
    pub(super) fn run(mut self) -> Result<Report, Failure> {
        if self.files.len() > 1 {
            let mut start_offsets = StartOffsets::default();
            for (file, Input { lines, .. }) in self.files.iter_mut().enumerate() {
                let read = start_offsets.read(file, &self.report.files[file], lines);
                read.and_then(|()| lines.rewind()).map_err(|e| (file, e))?;
            }
            self.streams = Streams::new(&start_offsets, self.files.len());
        }
        for file in 0..self.files.len() {
            self.advance(file)?;
        }
        while let Some(file) = self.next_file() {
            if let Some(line) = self.files[file].head.take() {
                self.report.record_end(&line);
                let due = self.streams.add_line(line, &mut self.report.findings);
                self.deliver(due);
            }
            self.advance(file)?;
        }
        let due = self.streams.finish(&mut self.report.findings);
        self.deliver(due);
        self.report.shards = self.streams.len();
        self.report.totals = self.streams.totals();
        self.report.resources = self.lifecycles.len();
        self.report.ids_evicted = self.ids.has_evicted();
        Ok(self.report)
    }

    fn next_file(&self) -> Option<usize> {
        let heads = self.files.iter().enumerate();
        let heads = heads.filter_map(|(n, input)| {
            let line = input.head.as_ref()?;
            Some((!self.streams.is_due(line), line.time(), n))
        });
        heads.min().map(|(_, _, file)| file)
    }

    fn advance(&mut self, file: usize) -> Result<(), Failure> {
        let input = &mut self.files[file];
        input.head = next_line(file, &mut input.lines, Some(&mut self.report.findings))
            .map_err(|e| (file, e))?;
        Ok(())
    }

    fn deliver(&mut self, due: Vec<Due>) {
        for Due { event, from_start, lost_until } in due {
            self.report.events += 1;
            self.report.record_time(event.time);
            if !self.ids.insert(event.id) {
                let subject = &event.subject;
                let detail = || format!("{subject}: has the same id as an earlier event");
                self.report.findings.report(event.at, detail);
            }
            self.lifecycles.check_event(&event, from_start, lost_until, &mut self.report.findings);
        }
    }
}

/// Returns the next valid event or gap, and reports invalid lines to `findings`.
pub(super) fn next_line(
    file: usize,
    lines: &mut Lines,
    mut findings: Option<&mut Findings>,
) -> io::Result<Option<Line>> {
    while let Some((number, line)) = lines.next()? {
        let line_ref = LineRef { file, line: number };
        let invalid = match line {
            reader::Line::Complete(text) => match Line::parse(text, line_ref) {
                Ok(line) => return Ok(Some(line)),
                Err(invalid) => invalid,
            },
            reader::Line::Torn => {
                "the last line is incomplete: it does not end in a line break".to_owned()
            }
            reader::Line::TooLong => "the line is longer than any event".to_owned(),
        };
        if let Some(findings) = findings.as_deref_mut() {
            findings.report(line_ref, || invalid);
        }
    }
    Ok(None)
}
