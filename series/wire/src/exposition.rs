//! Text exposition formats: Prometheus 0.0.4 and OpenMetrics 1.0.

use std::{borrow::Cow, fmt::Write};

use series::{Exemplar, Labels, NAME};

use crate::DecodeError;

const MAX_LABELS: usize = 1_024;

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
    /// The value.
    pub value: f64,
    /// Optional timestamp, in milliseconds since 1970.
    pub time: Option<i64>,
    /// Optional exemplar, with its optional timestamp.
    pub exemplar: Option<(Exemplar, Option<i64>)>,
}

/// Parses the lines of a response. OpenMetrics has timestamps in seconds, and must end with `# EOF`.
pub fn lines(
    page: &str,
    is_open_metrics: bool,
) -> impl Iterator<Item = Result<Line<'_>, DecodeError>> {
    let is_truncated = is_open_metrics && !page.trim_end().ends_with("# EOF");
    let all = page.trim_start_matches('\u{feff}').lines().zip(1_usize..).filter_map(
        move |(text, number)| {
            let mut line_parser = LineParser(text.trim());
            let line = match line_parser.0.strip_prefix('#') {
                _ if line_parser.0.is_empty() => return None,
                Some(comment) => Ok(parse_metadata(LineParser(comment))?),
                None => line_parser.sample(is_open_metrics).map(Line::Sample),
            };
            Some(line.map_err(|reason| {
                DecodeError::Malformed(format!(
                    "line {number}: {reason}: {:?}",
                    format!("{text:.80}")
                ))
            }))
        },
    );
    all.chain(
        is_truncated.then(|| Err(DecodeError::malformed("the response does not end with # EOF"))),
    )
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

    fn sample(&mut self, is_open_metrics: bool) -> Result<Sample<'a>, &'static str> {
        let mut labels = Vec::new();
        if !self.0.starts_with('{') {
            labels.push((NAME.into(), self.name()?));
        }
        if self.consume('{') {
            self.labels(&mut labels)?;
        }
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
            Ok(Sample { labels, value, time, exemplar })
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

#[cfg(test)]
mod tests {
    use super::*;

    fn samples(
        page: &str,
        is_open_metrics: bool,
    ) -> Result<Vec<(Labels, Sample<'_>)>, DecodeError> {
        let all = lines(page, is_open_metrics).collect::<Result<Vec<_>, _>>()?.into_iter();
        let all = all
            .filter_map(|line| if let Line::Sample(sample) = line { Some(sample) } else { None });
        Ok(all
            .map(|sample| {
                (Labels::of(sample.labels.iter().map(|(name, value)| (&**name, &**value))), sample)
            })
            .collect())
    }

    #[test]
    fn any_label_text_round_trips() {
        let labels =
            Labels::of([(NAME, "http.requests"), ("path", "C:\\new\n\"x\"} #"), ("größe", "1")]);
        let mut page = "\u{feff}# a comment\r\n\r\n".to_owned();
        write(&mut page, &labels, "+Inf", 17);
        let found = samples(&page, false).unwrap().remove(0);
        assert_eq!((found.0, found.1.value, found.1.time), (labels, f64::INFINITY, Some(17)));
    }

    #[test]
    fn open_metrics_has_seconds_exemplars_and_an_eof_marker() {
        let page =
            "# TYPE hits counter\nhits_total {a=\"1\",} 3 1.5 # {trace_id=\"ab\"} 0.2\n# EOF\n";
        let (_, sample) = samples(page, true).unwrap().remove(0);
        assert_eq!(
            (sample.time, sample.exemplar.unwrap().0.labels.get("trace_id")),
            (Some(1_500), "ab")
        );
        assert!(samples(page.trim_end_matches("# EOF\n"), true).is_err());
    }

    #[test]
    fn parse_error_names_its_line() {
        for (line, reason) in [
            ("<html>", "a name"),
            ("a{b=c} 1", "double quotes"),
            ("a{b=\"c} 1", "not closed"),
            ("a 1,5", "a number"),
            ("a{", "a name"),
        ] {
            let message = samples(&format!("up 1\n{line}"), false).unwrap_err().to_string();
            assert!(message.starts_with("line 2") && message.contains(reason), "{message}");
        }
    }
}
