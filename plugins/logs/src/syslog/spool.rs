//! The recent syslog messages, one per line, in segments that are named after their offset in the whole stream.
//!
//! Invariant: a reader knows how many bytes it has missed, because offsets never restart.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, BufRead, BufReader, ErrorKind, Seek, SeekFrom, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use tail::{Budget, Gap, Scan};

/// Holds four minutes of one sender at its rate limit.
pub(super) const SPOOL_BYTES: u64 = 64 << 20;
const SEGMENT_BYTES: u64 = SPOOL_BYTES / 8;
/// The device of dropped messages whose sender is unknown. No pattern of names covers it, since it is a network.
pub(super) const ANY_DEVICE: &str = "::/0";

#[derive(Clone, Copy)]
pub(super) struct Record<'a> {
    pub(super) device: &'a str,
    /// The time of arrival. The sender's time may have no year or zone.
    pub(super) at: u64,
    pub(super) body: Body<'a>,
}

#[derive(Clone, Copy)]
pub(super) enum Body<'a> {
    Message { priority: usize, text: &'a str, cut_bytes: u64 },
    Dropped(u64),
}

impl<'a> Record<'a> {
    pub(super) fn encode(&self) -> String {
        let Self { device, at, body } = self;
        match body {
            Body::Message { priority, text, cut_bytes } => {
                format!("{device} {at} {priority} {cut_bytes} {}\n", text.replace('\n', " "))
            }
            Body::Dropped(count) => format!("{device} {at} dropped {count}\n"),
        }
    }

    pub(super) fn decode(line: &'a str) -> Option<Self> {
        let mut fields = line.strip_suffix('\n')?.splitn(5, ' ');
        let device = fields.next()?;
        let at = fields.next()?.parse().ok()?;
        let kind = fields.next()?;
        let count = fields.next()?.parse().ok()?;
        let body = match kind {
            "dropped" => Body::Dropped(count),
            _ => Body::Message {
                priority: kind.parse().ok()?,
                text: fields.next()?,
                cut_bytes: count,
            },
        };
        Some(Self { device, at, body })
    }
}

struct Segment {
    path: PathBuf,
    start: u64,
    end: u64,
}

fn segments(directory: &Path) -> io::Result<Vec<Segment>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        other => other?.collect::<io::Result<Vec<_>>>()?,
    };
    // The sizes are read after all names, so that only the last segment can still grow.
    let segment = |entry: &fs::DirEntry| {
        let start: u64 = entry.file_name().to_str()?.parse().ok()?;
        Some(Segment { path: entry.path(), start, end: start + entry.metadata().ok()?.len() })
    };
    let mut segments: Vec<_> = entries.iter().filter_map(segment).collect();
    segments.sort_by_key(|segment| segment.start);
    Ok(segments)
}

/// Appends records. Each is written at once, so that it survives a crash of the process.
pub(super) struct Writer {
    directory: PathBuf,
    segment: Option<File>,
    segment_bytes: u64,
}

impl Writer {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory, segment: None, segment_bytes: 0 }
    }

    /// After a failure or a restart, starts a new segment, so that no record continues a partial one.
    pub(super) fn append(&mut self, record: Record<'_>) -> io::Result<()> {
        let mut file = match self.segment.take() {
            Some(file) if self.segment_bytes < SEGMENT_BYTES => file,
            _ => self.start_segment()?,
        };
        let line = record.encode();
        file.write_all(line.as_bytes())?;
        self.segment_bytes += line.len() as u64;
        self.segment = Some(file);
        Ok(())
    }

    fn start_segment(&mut self) -> io::Result<File> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
        let segments = segments(&self.directory)?;
        let end = segments.last().map_or(0, |last| last.end);
        for old in segments.iter().filter(|old| old.start + SPOOL_BYTES < end + SEGMENT_BYTES) {
            fs::remove_file(&old.path)?;
        }
        self.segment_bytes = 0;
        File::options()
            .append(true)
            .create(true)
            .mode(0o600)
            .open(self.directory.join(end.to_string()))
    }
}

/// Delivers the records after `position`, or else those in the last `look_back` bytes, and advances it.
pub(super) fn read(
    directory: &Path,
    position: &mut Option<u64>,
    look_back: u64,
    mut budget: Budget,
    scan: &mut Scan<'_>,
    deliver: impl Fn(Record<'_>, &mut Scan<'_>),
) -> io::Result<()> {
    let lost = || Gap {
        reason: "syslog messages were deleted from the spool before they were read".to_owned(),
        is_loss: true,
    };
    let segments = segments(directory)?;
    let end = segments.last().map_or(0, |last| last.end);
    let position = position.get_or_insert(end.saturating_sub(look_back));
    if *position > end {
        // A power cut has lost the end of the spool.
        scan.skipped(0, lost());
        *position = end;
    }
    for segment in &segments {
        if segment.end <= *position {
            continue;
        }
        let mut file = BufReader::new(File::open(&segment.path)?);
        if *position < segment.start {
            scan.skipped(segment.start - *position, lost());
            *position = segment.start;
        } else if *position > segment.start {
            // The first position may be within a line, whose text must not be taken for a record.
            file.seek(SeekFrom::Start(*position - segment.start - 1))?;
            *position += file.skip_until(b'\n')?.saturating_sub(1) as u64;
        }
        let mut line = Vec::new();
        while file.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            match str::from_utf8(&line).ok().and_then(Record::decode) {
                Some(record) => deliver(record, scan),
                None => scan.skipped(line.len() as u64, lost()),
            }
            *position += line.len() as u64;
            if !budget.spend(line.len()) {
                scan.lag_bytes = end.saturating_sub(*position);
                scan.is_behind = scan.lag_bytes > 0;
                return Ok(());
            }
            line.clear();
        }
    }
    Ok(())
}
