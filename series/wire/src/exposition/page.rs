//! Walks the lines of a page, and skips the labels of series that the visitor has cached.
//!
//! Invariant: a cache changes neither the samples nor the errors. Only the complete text of a valid series has a key.

use xxhash_rust::xxh3::xxh3_128;

use super::{Line, LineParser, parse_metadata, wrong_encoding};

/// Hash of a series as it is written. Lines with equal keys have equal labels.
pub type SeriesKey = [u8; 16];

/// Receiver of a page's lines. An error ends the parsing.
pub trait Visitor {
    /// Receives a line. A sample in a text format has a key.
    fn line(&mut self, line: Line<'_>, key: Option<SeriesKey>) -> Result<(), String>;

    /// Receives a value and its timestamp. Returns false if the key is unknown, and [`Self::line`] is called next.
    fn cached(&mut self, _key: SeriesKey, _value: f64, _time: Option<i64>) -> Result<bool, String> {
        Ok(false)
    }

    /// False if metadata lines may be skipped.
    fn wants_metadata(&self) -> bool {
        true
    }
}

impl<F: FnMut(Line<'_>) -> Result<(), String>> Visitor for F {
    fn line(&mut self, line: Line<'_>, _: Option<SeriesKey>) -> Result<(), String> {
        self(line)
    }
}

pub(super) struct Page<'v, V> {
    visitor: &'v mut V,
    is_open_metrics: bool,
    /// The label that is a number in the current metric family.
    bound_label: Option<&'static str>,
}

impl<'v, V: Visitor> Page<'v, V> {
    pub(super) fn new(visitor: &'v mut V, is_open_metrics: bool) -> Self {
        Self { visitor, is_open_metrics, bound_label: None }
    }

    pub(super) fn visit(
        &mut self,
        mut line: Line<'_>,
        key: Option<SeriesKey>,
    ) -> Result<(), String> {
        match &mut line {
            Line::Metadata("TYPE", _, kind) => {
                self.bound_label = match &**kind {
                    "histogram" | "gaugehistogram" => Some("le"),
                    "summary" => Some("quantile"),
                    _ => None,
                };
            }
            Line::Metadata(..) => {}
            Line::Sample(sample) => sample.normalize(self.bound_label)?,
        }
        self.visitor.line(line, key)
    }

    pub(super) fn parse_text(&mut self, body: &[u8]) -> Result<(), String> {
        if let Some(reason) = wrong_encoding(body) {
            return Err(format!("line 1: {reason}"));
        }
        let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
        let mut last: (usize, &[u8]) = (0, b"");
        for (number, bytes) in (1..).zip(lines(body)).filter(|(_, bytes)| !bytes.is_empty()) {
            last = (number, bytes);
            self.parse_line(bytes).map_err(|reason| {
                let start = String::from_utf8_lossy(&bytes[..bytes.len().min(80)]);
                format!("line {number}: {reason}: {start:?}")
            })?;
        }
        if self.is_open_metrics && last.1 != b"# EOF" {
            return Err(format!(
                "line {}: the response does not end with # EOF; if it never does, set scrape_protocols to [PrometheusText0.0.4]",
                last.0
            ));
        }
        Ok(())
    }

    fn parse_line(&mut self, bytes: &[u8]) -> Result<(), String> {
        if let Some(comment) = bytes.strip_prefix(b"#") {
            return self.parse_comment(comment);
        }
        if let Some((series, value, time)) = self.split(bytes)
            && self.visitor.cached(self.key(series), value, time)?
        {
            return Ok(());
        }
        let mut parser = LineParser(str::from_utf8(bytes).map_err(|_| "it is not valid UTF-8")?);
        let labels = parser.series()?;
        let key = self.key(bytes[..bytes.len() - parser.0.len()].trim_ascii_end());
        self.visit(Line::Sample(parser.sample(labels, self.is_open_metrics)?), Some(key))
    }

    fn parse_comment(&mut self, comment: &[u8]) -> Result<(), String> {
        let has_no_bounds = || {
            comment.ends_with(b" gauge")
                || comment.ends_with(b" counter")
                || comment.ends_with(b" untyped")
        };
        if !self.visitor.wants_metadata()
            && (comment.starts_with(b" HELP ") || self.bound_label.is_none() && has_no_bounds())
        {
            return Ok(());
        }
        // A help text in another encoding must not cost the samples.
        let comment = String::from_utf8_lossy(comment);
        parse_metadata(LineParser(&comment)).map_or(Ok(()), |line| self.visit(line, None))
    }

    /// Splits a line into series, value and timestamp, from its end. A wrong guess yields a series without a key.
    fn split<'a>(&self, line: &'a [u8]) -> Option<(&'a [u8], f64, Option<i64>)> {
        let number = |bytes| str::from_utf8(bytes).ok()?.parse::<f64>().ok();
        let space = |bytes: &[u8]| bytes.iter().rposition(|byte| *byte == b' ');
        let (front, last) = line.split_at(space(line)?);
        let Some(end) =
            front.last().filter(|byte| byte.is_ascii_digit()).and_then(|_| space(front))
        else {
            return Some((front, number(&last[1..])?, None));
        };
        let mut parser = LineParser(str::from_utf8(&line[end..]).ok()?);
        let (value, time) = parser.value_and_time(self.is_open_metrics).ok()?;
        parser.0.is_empty().then_some((&line[..end], value, time))
    }

    /// The same text has other labels in a histogram or summary, whose bounds are normalized.
    fn key(&self, series: &[u8]) -> SeriesKey {
        (xxh3_128(series) ^ self.bound_label.map_or(0, str::len) as u128).to_le_bytes()
    }
}

/// Returns the trimmed lines. Unlike `split`, `memchr` searches many bytes at a time.
fn lines(mut body: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let last = memchr::memchr(b'\n', body).or(body.len().checked_sub(1))?;
        body.split_off(..=last).map(<[u8]>::trim_ascii)
    })
}
