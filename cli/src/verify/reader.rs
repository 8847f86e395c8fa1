//! Reads a file line by line, with a limit on the line length.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read, Seek},
    path::Path,
    thread::sleep,
    time::Duration,
};

/// The maximum line length, in bytes. Events are far smaller.
const MAX_LINE: usize = 1 << 20;
const BUFFER: usize = 256 * 1024;
/// The number of retries for an incomplete last line, which a node may still be writing.
const MAX_RETRIES: usize = 10;
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// The lines of one file.
pub(super) struct Lines {
    input: BufReader<File>,
    line: Vec<u8>,
    number: u64,
}

/// The result of reading a line.
pub(super) enum Line<'a> {
    /// A complete line, without its newline.
    Complete(&'a [u8]),
    /// The last line, which has no newline.
    Torn,
    /// Longer than any event.
    TooLong,
}

impl Lines {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let input = BufReader::with_capacity(BUFFER, File::open(path)?);
        Ok(Self { input, line: Vec::new(), number: 0 })
    }

    /// Returns to the first line of the same file, even if it was renamed meanwhile.
    pub(super) fn rewind(&mut self) -> io::Result<()> {
        self.number = 0;
        self.input.rewind()
    }

    /// Returns the next line and its number, starting at 1.
    pub(super) fn next(&mut self) -> io::Result<Option<(u64, Line<'_>)>> {
        self.line.clear();
        if self.read()? == 0 {
            return Ok(None);
        }
        self.number += 1;
        for _ in 0..MAX_RETRIES {
            if self.line.ends_with(b"\n") || self.line.len() > MAX_LINE {
                break;
            }
            sleep(RETRY_DELAY);
            self.read()?;
        }
        let line = match self.line.split_last() {
            Some((b'\n', line)) => Line::Complete(line),
            _ if self.line.len() > MAX_LINE => {
                self.input.skip_until(b'\n')?;
                Line::TooLong
            }
            _ => Line::Torn,
        };
        Ok(Some((self.number, line)))
    }

    /// Reads more of the current line, and returns the number of bytes read.
    fn read(&mut self) -> io::Result<usize> {
        let left = (MAX_LINE + 1 - self.line.len()) as u64;
        self.input.by_ref().take(left).read_until(b'\n', &mut self.line)
    }
}
