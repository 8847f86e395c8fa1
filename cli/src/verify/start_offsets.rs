//! The first offset of each shard, overall and after files that a sink has deleted.
//!
//! A sink deletes its oldest files, while older files of other nodes may still exist. A hole between the two is not a
//! loss.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use sink_file::RotatedFile;

use super::{merge::next_line, parse::StreamId, reader::Lines};

/// The start offsets, which are collected in a first pass.
#[derive(Default)]
pub(super) struct StartOffsets {
    /// The lowest offset in any file.
    pub(super) lowest: BTreeMap<StreamId, u64>,
    /// The lowest offset in the files of each sink.
    by_sink: BTreeMap<(PathBuf, StreamId), u64>,
    /// The number of each sink's oldest rotated file.
    oldest: BTreeMap<PathBuf, u64>,
}

impl StartOffsets {
    /// Scans a file. `file` is its index on the command line.
    pub(super) fn read(&mut self, file: usize, path: &Path, lines: &mut Lines) -> io::Result<()> {
        let (sink, number) = sink_of(path);
        if let Some(number) = number {
            let oldest = self.oldest.entry(sink.clone()).or_insert(number);
            *oldest = number.min(*oldest);
        }
        while let Some(line) = next_line(file, lines, None)? {
            let (stream, offset) = (line.stream(), line.first_offset());
            let of_sink = self.by_sink.entry((sink.clone(), stream)).or_insert(offset);
            *of_sink = offset.min(*of_sink);
            let lowest = self.lowest.entry(stream).or_insert(offset);
            *lowest = offset.min(*lowest);
        }
        Ok(())
    }

    /// Returns, for each stream, the offset below which rotation may have deleted events: the first offset that a
    /// deleting sink still has, or `u64::MAX` if it has none.
    pub(super) fn deleted_bounds(&self) -> BTreeMap<StreamId, u64> {
        let deleting = self.oldest.iter().filter(|(_, oldest)| **oldest > 1).map(|(sink, _)| sink);
        let deleting: Vec<&PathBuf> = deleting.collect();
        let first = |sink: &PathBuf, stream: StreamId| {
            self.by_sink.get(&(sink.clone(), stream)).copied().unwrap_or(u64::MAX)
        };
        let bounds = self.lowest.keys().filter_map(|stream| {
            let highest = deleting.iter().map(|sink| first(sink, *stream)).max()?;
            Some((*stream, highest))
        });
        bounds.collect()
    }
}

/// Returns the path of a file's sink, and the file's number if it was rotated.
fn sink_of(path: &Path) -> (PathBuf, Option<u64>) {
    let rotated_file = RotatedFile::parse(path)
        .map(|rotated_file| (rotated_file.active_file, Some(rotated_file.number)));
    rotated_file.unwrap_or_else(|| (path.to_owned(), None))
}
