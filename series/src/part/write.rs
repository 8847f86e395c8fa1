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
    CHECKSUM, Condition, MAGIC, PAGE, Part, Place, Summary,
    block::{COLUMNS, HISTOGRAMS, MOST_FLOATS, ROWS},
};
use crate::{
    Histogram, Labels,
    codec::{Writer, column, row::Rows},
};

/// With fewer floats, column encoding is not worth its header size and analysis time.
const FEWEST_IN_COLUMNS: usize = 64;
const MOST_HISTOGRAMS: usize = 128;
/// Large files are synced incrementally, so that syncing the Raft logs never waits behind a whole file.
const PORTION: u64 = 4 << 20;

/// Builds a block file series by series.
pub(crate) struct PartWriter {
    draft: Draft,
    file: BufWriter<File>,
    offset: u64,
    summary: Summary,
    places: Vec<Place>,
    table: Vec<u8>,
    page: Vec<u8>,
    /// Locations of timestamp columns, by hash. The series of one scrape share a column.
    times: HashMap<u128, (u64, u64)>,
}

/// A file that is deleted unless it was renamed.
struct Draft(PathBuf);

impl Drop for Draft {
    fn drop(&mut self) {
        // The next start deletes it, too.
        let _ = fs::remove_file(&self.0);
    }
}

impl PartWriter {
    pub(crate) fn create(path: &Path, resolution: i64) -> io::Result<Self> {
        let draft = Draft(path.with_extension("new"));
        let file =
            File::options().read(true).write(true).create_new(true).mode(0o600).open(&draft.0)?;
        let mut file = BufWriter::with_capacity(1 << 16, file);
        file.write_all(MAGIC)?;
        Ok(Self {
            draft,
            file,
            offset: MAGIC.len() as u64,
            summary: Summary { first: i64::MAX, last: i64::MIN, samples: 0, resolution },
            places: Vec::new(),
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
    ) -> io::Result<()> {
        let mut blocks = Vec::new();
        for (times, values) in times.chunks(MOST_FLOATS).zip(values.chunks(MOST_FLOATS)) {
            let (kind, bytes) = self.floats(times, values)?;
            self.block(&mut blocks, kind, (times[0], times[times.len() - 1]), &bytes);
        }
        for run in histograms.chunks(MOST_HISTOGRAMS) {
            let mut bytes = Vec::new();
            run.iter().for_each(|(time, histogram)| bytes.record(&(time, &**histogram)));
            let bytes = zstd::bulk::compress(&bytes, 3)?;
            self.block(&mut blocks, HISTOGRAMS, (run[0].0, run[run.len() - 1].0), &bytes);
        }
        if blocks.is_empty() {
            return Ok(());
        }
        self.summary.samples += (times.len() + histograms.len()) as u64;
        let former = self.places.last().map_or(0, |place| place.offset + u64::from(place.length));
        let (offset, length) = self.piece(&blocks)?;
        self.places.push(Place {
            id,
            offset,
            length: u32::try_from(length).map_err(io::Error::other)?,
        });
        self.page.sized(labels.packed().as_bytes());
        self.page.unsigned(offset - former);
        self.page.unsigned(length);
        if self.page.len() >= PAGE { self.turn_page() } else { Ok(()) }
    }

    fn floats(&mut self, times: &[i64], values: &[f64]) -> io::Result<(u8, Vec<u8>)> {
        if times.len() < FEWEST_IN_COLUMNS {
            let mut rows = Rows::default();
            times.iter().zip(values).for_each(|(time, value)| rows.push(*time, *value));
            return Ok((ROWS, rows.bytes));
        }
        let plain: Vec<u8> = times.iter().flat_map(|time| time.to_le_bytes()).collect();
        let hash = xxhash_rust::xxh3::xxh3_128(&plain);
        let (offset, length) = match self.times.get(&hash) {
            Some(place) => *place,
            None => self.piece(&column::compress(times))?,
        };
        self.times.insert(hash, (offset, length));
        let mut bytes = Vec::new();
        [times.len() as u64, offset, length].into_iter().for_each(|number| bytes.unsigned(number));
        bytes.extend(column::write_values(values));
        Ok((COLUMNS, bytes))
    }

    fn block(&mut self, blocks: &mut Vec<u8>, kind: u8, (first, last): (i64, i64), bytes: &[u8]) {
        blocks.push(kind);
        blocks.signed(first);
        blocks.signed(last.wrapping_sub(first));
        blocks.sized(bytes);
        self.summary.first = self.summary.first.min(first);
        self.summary.last = self.summary.last.max(last);
    }

    /// Writes a section, and returns its offset and length.
    fn piece(&mut self, bytes: &[u8]) -> io::Result<(u64, u64)> {
        self.file.write_all(bytes)?;
        self.file.write_all(&crc32c::crc32c(bytes).to_le_bytes())?;
        let place = (self.offset, (bytes.len() + CHECKSUM) as u64);
        self.offset += place.1;
        if place.0 / PORTION != self.offset / PORTION {
            self.file.get_ref().sync_data()?;
        }
        Ok(place)
    }

    fn turn_page(&mut self) -> io::Result<()> {
        self.table.sized(&zstd::bulk::compress(&self.page, 3)?);
        self.page.clear();
        Ok(())
    }

    /// Completes the block. Returns `None` if it has no samples.
    pub(crate) fn finish(mut self) -> io::Result<Option<Part>> {
        if self.places.is_empty() {
            return Ok(None);
        }
        self.turn_page()?;
        let mut table = Vec::new();
        table.record(&self.summary);
        table.append(&mut self.table);
        let (start, _) = self.piece(&table)?;
        self.file.write_all(&start.to_le_bytes())?;
        let file = self.file.into_inner()?;
        let path = self.draft.0.with_extension("part");
        Part::publish(&file, &self.draft.0, &path)?;
        let part = Part::new(&path, (file, self.offset + 8), self.summary, self.places);
        part.mark(Condition::Sound);
        Ok(Some(part))
    }
}

impl Part {
    /// Syncs a file, renames it, and syncs the directory.
    pub(crate) fn publish(file: &File, draft: &Path, path: &Path) -> io::Result<()> {
        file.sync_all()?;
        fs::rename(draft, path)?;
        File::open(path.parent().unwrap_or(path))?.sync_all()
    }
}
