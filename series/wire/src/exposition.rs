//! Exposition formats: Prometheus text, OpenMetrics and delimited protobuf.

mod page;
mod protobuf;
#[cfg(test)]
pub(crate) mod tests;

use std::{borrow::Cow, fmt::Write};

use series::{Datum, Exemplar, Labels, Metadata, NAME};

use crate::DecodeError;
pub use page::{SeriesKey, Visitor};

const MAX_LABELS: usize = 1_024;

/// An exposition format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Prometheus text 0.0.4 or 1.0.0.
    Text,
    /// OpenMetrics, which has timestamps in seconds and must end with `# EOF`.
    OpenMetrics,
    /// Length-delimited `io.prometheus.client.MetricFamily` messages.
    Protobuf,
}

/// The samples to take from a histogram that has native buckets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Histograms {
    /// The series `_bucket`, `_sum` and `_count`.
    Classic,
    /// One native histogram.
    Native,
    /// All of these.
    Both,
}

impl Format {
    /// Returns the format that a `Content-Type` names.
    #[must_use]
    pub fn of(content_type: &str) -> Option<Self> {
        match &*content_type.split(';').next()?.trim().to_ascii_lowercase() {
            "text/plain" => Some(Self::Text),
            "application/openmetrics-text" => Some(Self::OpenMetrics),
            "application/vnd.google.protobuf" => Some(Self::Protobuf),
            _ => None,
        }
    }
}

/// A metadata or sample line.
#[derive(Debug, Clone, PartialEq)]
pub enum Line<'a> {
    /// `# HELP`, `# TYPE` or `# UNIT`: the keyword, the metric name and the text.
    Metadata(&'a str, Cow<'a, str>, Cow<'a, str>),
    /// A sample.
    Sample(Sample<'a>),
}

/// A parsed sample line.
#[derive(Debug, Clone, PartialEq)]
pub struct Sample<'a> {
    /// Labels, including the metric name.
    pub labels: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    /// A float, or a native histogram.
    pub value: Datum,
    /// Optional timestamp, in milliseconds since 1970.
    pub time: Option<i64>,
    /// Optional exemplar, with its optional timestamp.
    pub exemplar: Option<(Exemplar, Option<i64>)>,
}

/// Passes each line of a body to `visit`. The labels `le` and `quantile` are normalized as in Prometheus 3.
///
/// # Errors
///
/// Fails at the first invalid line, or if `visit` fails. The error names the line, or the protobuf message.
pub fn parse(
    body: &[u8],
    format: (Format, Histograms),
    mut visit: impl FnMut(Line<'_>) -> Result<(), String>,
) -> Result<(), DecodeError> {
    parse_with(body, format, &mut visit)
}

/// Like [`parse`], but does not parse the labels of series that the visitor has cached.
///
/// # Errors
///
/// See [`parse`].
pub fn parse_with(
    body: &[u8],
    (format, histograms): (Format, Histograms),
    visitor: &mut impl Visitor,
) -> Result<(), DecodeError> {
    let mut page = page::Page::new(visitor, format == Format::OpenMetrics);
    match format {
        Format::Protobuf => protobuf::parse(body, histograms, &mut |line| page.visit(line, None)),
        _ => page.parse_text(body),
    }
    .map_err(DecodeError::Malformed)
}

type Visit<'v> = &'v mut dyn FnMut(Line<'_>) -> Result<(), String>;

/// Recognizes a body that is not UTF-8 text by its first bytes.
fn wrong_encoding(body: &[u8]) -> Option<&'static str> {
    match body {
        [0x1f, 0x8b, ..] => {
            Some("the body is gzip: it was compressed twice, or sent without Content-Encoding")
        }
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Some("the body is UTF-16; expected UTF-8"),
        _ => None,
    }
}

impl Sample<'_> {
    fn normalize(&mut self, bound_label: Option<&str>) -> Result<(), String> {
        self.labels.sort_by(|one, other| one.0.cmp(&other.0));
        if let Some(two) = self.labels.windows(2).find(|two| two[0].0 == two[1].0) {
            return Err(format!("the label {:.80} occurs twice", two[0].0));
        }
        if !self.labels.iter().any(|(name, value)| name == NAME && !value.is_empty()) {
            return Err("expected a metric name".to_owned());
        }
        if let Some((_, value)) = self.labels.iter_mut().find(|one| Some(&*one.0) == bound_label)
            && let Ok(bound) = value.parse()
        {
            *value = format_bound(bound).into();
        }
        Ok(())
    }
}

/// Formats a number as OpenMetrics does: Go's `%g`, with `.0` after an integer.
fn format_bound(bound: f64) -> String {
    let scientific = format!("{bound:e}");
    let parts = scientific.split_once('e');
    match parts.and_then(|(digits, exponent)| Some((digits, exponent.parse::<i32>().ok()?))) {
        None if bound.is_nan() => scientific,
        None => (if bound > 0.0 { "+Inf" } else { "-Inf" }).to_owned(),
        Some((digits, exponent @ (..-4 | 6..))) => format!("{digits}e{exponent:+03}"),
        Some(_) if bound.fract() == 0.0 => format!("{:.1}", bound + 0.0),
        Some(_) => bound.to_string(),
    }
}

/// Applies a [`Line::Metadata`] to the metadata of its metric.
pub fn describe(metadata: &mut Metadata, word: &str, content: &str) {
    *match word {
        "TYPE" => &mut metadata.kind,
        "HELP" => &mut metadata.help,
        _ => &mut metadata.unit,
    } = format!("{content:.1000}");
}

fn parse_metadata(mut line_parser: LineParser<'_>) -> Option<Line<'_>> {
    let word =
        Some(line_parser.word(&[])).filter(|word| ["HELP", "TYPE", "UNIT"].contains(word))?;
    Some(Line::Metadata(word, line_parser.name().ok()?, unescaped(line_parser.0.trim())))
}

fn unescaped(text: &str) -> Cow<'_, str> {
    if !text.contains('\\') {
        return text.into();
    }
    let pieces = text.split("\\\\").map(|piece| piece.replace("\\n", "\n").replace("\\\"", "\""));
    pieces.collect::<Vec<_>>().join("\\").into()
}

/// Parser over the rest of a line.
struct LineParser<'a>(&'a str);

type Pairs<'a> = Vec<(Cow<'a, str>, Cow<'a, str>)>;

impl<'a> LineParser<'a> {
    fn consume(&mut self, sign: char) -> bool {
        self.0 = self.0.trim_start();
        self.0.strip_prefix(sign).map(|line_parser| self.0 = line_parser).is_some()
    }

    fn word(&mut self, ends: &[char]) -> &'a str {
        let (text, word) =
            (self.0.trim_start(), |found: char| found.is_whitespace() || ends.contains(&found));
        let found;
        (found, self.0) = text.split_at(text.find(word).unwrap_or(text.len()));
        found
    }

    /// Parses a quoted string, starting after its opening quote.
    fn quoted(&mut self) -> Result<Cow<'a, str>, &'static str> {
        let mut is_escaped = false;
        let end = self.0.bytes().position(|byte| {
            let ends = byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            ends
        });
        let (text, line_parser) = self.0.split_at(end.ok_or("a quote is not closed")?);
        self.0 = &line_parser[1..];
        Ok(unescaped(text))
    }

    fn name(&mut self) -> Result<Cow<'a, str>, &'static str> {
        if self.consume('"') {
            return self.quoted();
        }
        Some(self.word(&['{', '}', '=', ',']))
            .filter(|name| is_plain(name))
            .map(Into::into)
            .ok_or("expected a name")
    }

    /// Parses labels, starting after the opening brace.
    fn labels(&mut self, pairs: &mut Pairs<'a>) -> Result<(), &'static str> {
        while !self.consume('}') {
            let name = self.name()?;
            pairs.push(match self.consume('=') {
                true if self.consume('"') => (name, self.quoted()?),
                true => return Err("expected a value in double quotes"),
                false => (NAME.into(), name),
            });
            if !self.consume(',') && !self.0.starts_with('}') || pairs.len() > MAX_LABELS {
                return Err("expected a comma or a closing brace");
            }
        }
        Ok(())
    }

    fn value_and_time(&mut self, in_seconds: bool) -> Result<(f64, Option<i64>), &'static str> {
        let value = self.word(&[]).parse().map_err(|_| "expected a number")?;
        let time = match self.word(&['#']) {
            "" => None,
            time if in_seconds => {
                Some((time.parse::<f64>().map_err(|_| "expected a time")? * 1_000.0).round() as i64)
            }
            time => Some(time.parse().map_err(|_| "expected a time in milliseconds")?),
        };
        Ok((value, time))
    }

    fn series(&mut self) -> Result<Pairs<'a>, &'static str> {
        let mut labels = Vec::new();
        if !self.0.starts_with('{') {
            labels.push((NAME.into(), self.name()?));
        }
        if self.consume('{') {
            self.labels(&mut labels)?;
        }
        Ok(labels)
    }

    /// Parses the rest of a line after its series.
    fn sample(
        &mut self,
        labels: Pairs<'a>,
        is_open_metrics: bool,
    ) -> Result<Sample<'a>, &'static str> {
        let ((value, time), mut exemplar) = (self.value_and_time(is_open_metrics)?, None);
        if self.consume('#') && self.consume('{') {
            let mut pairs = Vec::new();
            self.labels(&mut pairs)?;
            let (labels, (value, time)) = (
                Labels::of(pairs.iter().map(|(name, value)| (&**name, &**value))),
                self.value_and_time(true)?,
            );
            exemplar = Some((Exemplar { labels, value }, time));
        }
        if self.0.trim().is_empty() {
            Ok(Sample { labels, value: Datum::Float(value), time, exemplar })
        } else {
            Err("expected the end of the line")
        }
    }
}

/// True if a name needs no quotes.
fn is_plain(name: &str) -> bool {
    let is_letter = |found: char| found.is_ascii_alphabetic() || found == '_' || found == ':';
    name.starts_with(is_letter)
        && name.chars().all(|found| is_letter(found) || found.is_ascii_digit())
}

/// Appends a sample in the format 0.0.4, with quotes around the names that need them.
pub fn write(page: &mut String, labels: &Labels, value: &str, time: i64) {
    let quoted = |text: &str| {
        format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
    };
    let (metric, inside) = if is_plain(labels.name()) {
        (labels.name(), None)
    } else {
        ("", Some(quoted(labels.name())))
    };
    let pairs = labels.iter().filter(|(name, _)| *name != NAME);
    let pairs = pairs.map(|(name, value)| {
        format!("{}={}", if is_plain(name) { name.to_owned() } else { quoted(name) }, quoted(value))
    });
    let _ = writeln!(
        page,
        "{metric}{{{}}} {value} {time}",
        inside.into_iter().chain(pairs).collect::<Vec<_>>().join(",")
    );
}
