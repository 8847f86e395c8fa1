//! Writes a block. The file gets its final name only once it is completely durable.

use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, BufWriter, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    Block, BlockMeta, CHECKSUM, Integrity, MAGIC, MAGIC_WITH_SUMMARIES, PAGE_BYTES, SeriesLocation,
    chunk::{COLUMNS, HISTOGRAMS, MAX_CHUNK_FLOATS, ROWS, SUMMARIES},
};
use crate::{
    Histogram, Labels, Summary,
    codec::{Writer, column, row::Rows},
};

/// With fewer floats, the headers of the two columns cost more than rows, which take at least two bytes per sample.
const MIN_COLUMN_FLOATS: usize = 32;
const MAX_CHUNK_HISTOGRAMS: usize = 128;
/// Large files are synced incrementally, so that syncing the Raft logs never waits behind a whole file.
const SYNC_INTERVAL_BYTES: u64 = 4 << 20;

/// Builds a block file series by series.
pub(crate) struct BlockWriter {
    temp_path: TempPath,
    file: BufWriter<File>,
    offset: u64,
    summary: BlockMeta,
    locations: Vec<SeriesLocation>,
    table: Vec<u8>,
    page: Vec<u8>,
    /// Locations of timestamp columns, by hash. The series of one scrape share a column.
    times: HashMap<u128, (u64, u64)>,
}

/// A file that is deleted unless it was renamed.
struct TempPath(PathBuf);

impl Drop for TempPath {
    fn drop(&mut self) {
        // The next start deletes it, too.
        let _ = fs::remove_file(&self.0);
    }
}

impl BlockWriter {
    pub(crate) fn create(path: &Path, resolution: i64, has_summaries: bool) -> io::Result<Self> {
        let temp_path = TempPath(path.with_extension("new"));
        let file = File::options()
            .read(true)
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&temp_path.0)?;
        let mut file = BufWriter::with_capacity(1 << 16, file);
        file.write_all(if has_summaries { MAGIC_WITH_SUMMARIES } else { MAGIC })?;
        Ok(Self {
            temp_path,
            file,
            offset: MAGIC.len() as u64,
            summary: BlockMeta {
                first: i64::MAX,
                last: i64::MIN,
                samples: 0,
                resolution,
                has_summaries,
            },
            locations: Vec::new(),
            table: Vec::new(),
            page: Vec::new(),
            times: HashMap::new(),
        })
    }

    /// Adds a series. Its samples must be sorted by time.
    pub(crate) fn add(
        &mut self,
        (id, labels): (u32, &Labels),
        (times, values): (&[i64], &[f64]),
        histograms: &[(i64, Arc<Histogram>)],
        summaries: &[Summary],
    ) -> io::Result<()> {
        let mut chunks = Vec::new();
        for (times, values) in times.chunks(MAX_CHUNK_FLOATS).zip(values.chunks(MAX_CHUNK_FLOATS)) {
            let (kind, bytes) = self.floats(times, values)?;
            self.write_chunk(&mut chunks, kind, (times[0], times[times.len() - 1]), &bytes);
        }
        for run in histograms.chunks(MAX_CHUNK_HISTOGRAMS) {
            let mut bytes = Vec::new();
            run.iter().for_each(|(time, histogram)| bytes.record(&(time, &**histogram)));
            let bytes = zstd::bulk::compress(&bytes, 3)?;
            self.write_chunk(&mut chunks, HISTOGRAMS, (run[0].0, run[run.len() - 1].0), &bytes);
        }
        if chunks.is_empty() {
            return Ok(());
        }
        if self.summary.has_summaries {
            for run in summaries.chunks(MAX_CHUNK_FLOATS) {
                let last = run.iter().map(|summary| summary.last).fold(i64::MIN, i64::max);
                self.write_chunk(
                    &mut chunks,
                    SUMMARIES,
                    (run[0].first, last),
                    &compress_summaries(run)?,
                );
            }
        }
        self.summary.samples += (times.len() + histograms.len()) as u64;
        let previous = self
            .locations
            .last()
            .map_or(0, |location| location.offset + u64::from(location.length));
        let (offset, length) = self.write_section(&chunks)?;
        self.locations.push(SeriesLocation {
            id,
            offset,
            length: u32::try_from(length).map_err(io::Error::other)?,
        });
        self.page.sized(labels.packed().as_bytes());
        self.page.unsigned(offset - previous);
        self.page.unsigned(length);
        if self.page.len() >= PAGE_BYTES { self.flush_page() } else { Ok(()) }
    }

    fn floats(&mut self, times: &[i64], values: &[f64]) -> io::Result<(u8, Vec<u8>)> {
        if times.len() < MIN_COLUMN_FLOATS {
            let mut rows = Rows::default();
            times.iter().zip(values).for_each(|(time, value)| rows.push(*time, *value));
            return Ok((ROWS, rows.encoded()));
        }
        let plain: Vec<u8> = times.iter().flat_map(|time| time.to_le_bytes()).collect();
        let hash = xxhash_rust::xxh3::xxh3_128(&plain);
        let (offset, length) = match self.times.get(&hash) {
            Some(location) => *location,
            None => self.write_section(&column::compress(times))?,
        };
        self.times.insert(hash, (offset, length));
        let mut bytes = Vec::new();
        [times.len() as u64, offset, length].into_iter().for_each(|number| bytes.unsigned(number));
        bytes.extend(column::write_values(values));
        Ok((COLUMNS, bytes))
    }

    fn write_chunk(
        &mut self,
        chunks: &mut Vec<u8>,
        kind: u8,
        (first, last): (i64, i64),
        bytes: &[u8],
    ) {
        chunks.push(kind);
        chunks.signed(first);
        chunks.signed(last.wrapping_sub(first));
        chunks.sized(bytes);
        self.summary.first = self.summary.first.min(first);
        self.summary.last = self.summary.last.max(last);
    }

    /// Writes a section, and returns its offset and length.
    fn write_section(&mut self, bytes: &[u8]) -> io::Result<(u64, u64)> {
        self.file.write_all(bytes)?;
        self.file.write_all(&crc32c::crc32c(bytes).to_le_bytes())?;
        let location = (self.offset, (bytes.len() + CHECKSUM) as u64);
        self.offset += location.1;
        if location.0 / SYNC_INTERVAL_BYTES != self.offset / SYNC_INTERVAL_BYTES {
            self.file.get_ref().sync_data()?;
        }
        Ok(location)
    }

    fn flush_page(&mut self) -> io::Result<()> {
        self.table.sized(&zstd::bulk::compress(&self.page, 3)?);
        self.page.clear();
        Ok(())
    }

    /// Completes the block. Returns `None` if it has no samples.
    pub(crate) fn finish(mut self) -> io::Result<Option<Block>> {
        if self.locations.is_empty() {
            return Ok(None);
        }
        self.flush_page()?;
        let mut table = Vec::new();
        table.record(&self.summary);
        table.append(&mut self.table);
        let (start, _) = self.write_section(&table)?;
        self.file.write_all(&start.to_le_bytes())?;
        let file = self.file.into_inner()?;
        let path = self.temp_path.0.with_extension("part");
        Block::publish(&file, &self.temp_path.0, &path)?;
        let block = Block::new(&path, (file, self.offset + 8), self.summary, self.locations);
        block.mark(Integrity::Valid);
        Ok(Some(block))
    }
}

fn compress_summaries(summaries: &[Summary]) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut previous = summaries[0].first;
    for Summary { first, last, count_and_sum } in summaries {
        bytes.record(&(first - previous, last - first, count_and_sum));
        previous = *first;
    }
    zstd::bulk::compress(&bytes, 3)
}

impl Block {
    /// Syncs a file, renames it, and syncs the directory.
    pub(crate) fn publish(file: &File, temp_path: &Path, path: &Path) -> io::Result<()> {
        file.sync_all()?;
        fs::rename(temp_path, path)?;
        File::open(path.parent().unwrap_or(path))?.sync_all()
    }
}
