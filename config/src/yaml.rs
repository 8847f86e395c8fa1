//! Parses YAML into a tree of values with line numbers, and writes values as YAML.
//!
//! Invariant: depth and size, including aliases, are checked before anything is built.

mod builder;
mod invisible;
mod repair;
mod stand_ins;
#[cfg(test)]
mod tests;
mod write;

use std::borrow::Cow;

use saphyr_parser::{Event, Parser};

use super::location::{Location, Source, SourceId, Sources, Tree};
use builder::Builder;
use invisible::find_hidden_cause;
pub use repair::repaired;
pub use stand_ins::restored;
pub use write::{plain_or_quoted, to_yaml};

/// The maximum nesting depth.
pub(crate) const MAX_DEPTH: usize = 64;

/// The maximum number of errors per file. Each error costs a scan of the sibling keys.
pub(crate) const MAX_ERRORS: usize = 1_000;

/// An error in a YAML file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct YamlError {
    /// The location of the error.
    pub(crate) location: Location,
    /// The affected key, or an empty string.
    pub(crate) key: String,
    /// The message.
    pub(crate) detail: String,
}

/// The result of parsing a file.
#[derive(Debug, Default)]
pub(crate) struct Parsed {
    /// The document, or `None` if the file has none or parsing was aborted.
    pub(crate) tree: Option<Tree>,
    /// All errors.
    pub(crate) errors: Vec<YamlError>,
    /// True if parsing stopped before the end of the file.
    pub(crate) aborted: bool,
}

/// Returns the budget cost of a scalar. A long string uses as much memory as many short ones.
pub(crate) fn weight(text: &str) -> usize {
    1 + text.len() / 64
}

/// Parses one document. `budget` is the number of values that may still be created, across all files.
pub(crate) fn parse(text: &str, source: SourceId, budget: &mut usize) -> Parsed {
    parse_leniently(text, source, budget, false)
}

/// Like [`parse`], for Prometheus and Alertmanager files, in which `1.10` and `007` remain strings.
pub(crate) fn parse_as_written(text: &str, source: SourceId, budget: &mut usize) -> Parsed {
    parse_leniently(text, source, budget, true)
}

/// Parses a text again if it is valid only once it is [`repaired`].
fn parse_leniently(text: &str, source: SourceId, budget: &mut usize, as_written: bool) -> Parsed {
    let (text, before) = (text.trim_start_matches('\u{feff}'), *budget);
    let mut attempt = |text: &str, is_repaired: bool| {
        *budget = before;
        let mut builder = Builder::new(source, budget);
        builder.as_written = as_written;
        build(text, is_repaired, builder)
    };
    let parsed = attempt(text, false);
    match parsed.aborted.then(|| repaired(text)) {
        Some(Cow::Owned(text)) => attempt(&text, true),
        _ => parsed,
    }
}

fn build(text: &str, is_repaired: bool, mut builder: Builder<'_>) -> Parsed {
    let text = &*without_surrogates(text);
    let mut parser = Parser::new_from_str(text);
    while let Some(next) = parser.next_event() {
        let done = match next {
            Ok((Event::StreamEnd, _)) => break,
            Ok((Event::Scalar(text, style, anchor, tag), span)) if is_repaired => {
                let scalar = Event::Scalar(restored(text), style, anchor, tag);
                builder.handle(scalar, line(span.start.line()))
            }
            Ok((event, span)) => builder.handle(event, line(span.start.line())),
            Err(error) => {
                let at = error.marker().line();
                let (at, cause) =
                    find_hidden_cause(text, at).unwrap_or_else(|| (at, error.info().to_owned()));
                builder.abort(line(at), format!("is not valid YAML: {cause}"))
            }
        };
        if done.is_break() {
            break;
        }
    }
    builder.finish()
}

/// JSON writers escape an emoji as a UTF-16 surrogate pair, which the YAML parser rejects: this rewrites each pair as
/// YAML's `\U` escape. Other text stays as it is, since a backslash is no escape in most of YAML.
fn without_surrogates(text: &str) -> Cow<'_, str> {
    let may_have_any = text.contains("\\ud") || text.contains("\\uD");
    if !may_have_any || serde_json::from_str::<serde::de::IgnoredAny>(text).is_err() {
        return text.into();
    }
    let (mut out, mut rest) = (String::new(), text);
    while let Some(at) = rest.find('\\') {
        out.push_str(&rest[..at]);
        let pair = rest.get(at..at + 12).filter(|pair| pair.starts_with("\\u"));
        let found = pair.and_then(|pair| serde_json::from_str::<char>(&format!("\"{pair}\"")).ok());
        let (escape, length) = match found {
            Some(found) => (format!("\\U{:08x}", u32::from(found)), 12),
            None => (rest[at..at + 2].to_owned(), 2),
        };
        out.push_str(&escape);
        rest = &rest[at + length..];
    }
    (out + rest).into()
}

fn line(line: usize) -> u32 {
    u32::try_from(line.max(1)).unwrap_or(u32::MAX)
}

/// The value of a small, valid YAML text, for checking the writer.
pub(crate) fn yaml_value(text: &str) -> Option<serde_json::Value> {
    let source = Sources::default().add(Source::File(String::new()));
    let parsed = parse(text, source, &mut 100_000);
    parsed.tree.filter(|_| parsed.errors.is_empty()).map(|tree| tree.value)
}
