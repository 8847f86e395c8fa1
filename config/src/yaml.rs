//! Reads YAML into a tree of values that knows its lines, and writes values as YAML.
//!
//! Invariant: depth and size are bounded before anything is built, aliases included.

mod builder;
mod invisible;
#[cfg(test)]
mod tests;
mod write;

use std::borrow::Cow;

use saphyr_parser::{Event, Parser};

use super::place::{Source, SourceId, Sources, Spot, Tree};
use builder::Builder;
use invisible::invisible;
pub use write::{plain_or_quoted, to_yaml};

/// The deepest nesting.
pub(crate) const MAX_DEPTH: usize = 64;

/// The most faults of one file; each costs a look at its neighbours.
pub(crate) const MAX_FAULTS: usize = 1_000;

/// One thing that is wrong with a file's YAML.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fault {
    /// Where.
    pub(crate) spot: Spot,
    /// The key concerned, where there is one.
    pub(crate) key: String,
    /// What is wrong.
    pub(crate) detail: String,
}

/// What a file's text holds.
#[derive(Debug, Default)]
pub(crate) struct Parsed {
    /// The document; none where there is none, or where it broke off.
    pub(crate) tree: Option<Tree>,
    /// All that is wrong.
    pub(crate) faults: Vec<Fault>,
    /// Whether reading broke off, so that what follows is not known.
    pub(crate) broken: bool,
}

/// How many values a scalar counts as: a long text takes as much memory as many short ones.
pub(crate) fn weight(text: &str) -> usize {
    1 + text.len() / 64
}

/// Reads one document. `budget` is how many values may still be built, over all files.
pub(crate) fn parse(text: &str, source: SourceId, budget: &mut usize) -> Parsed {
    build(text, Builder::new(source, budget))
}

/// The same for files of Prometheus and Alertmanager, in which `1.10` and `007` are the texts that they look like.
pub(crate) fn parse_as_written(text: &str, source: SourceId, budget: &mut usize) -> Parsed {
    let mut builder = Builder::new(source, budget);
    builder.as_written = true;
    build(text, builder)
}

fn build(text: &str, mut builder: Builder<'_>) -> Parsed {
    let text = &*without_surrogates(text.trim_start_matches('\u{feff}'));
    let mut parser = Parser::new_from_str(text);
    while let Some(next) = parser.next_event() {
        let done = match next {
            Ok((Event::StreamEnd, _)) => break,
            Ok((event, span)) => builder.take(event, line(span.start.line())),
            Err(error) => {
                let at = error.marker().line();
                let (at, cause) =
                    invisible(text, at).unwrap_or_else(|| (at, error.info().to_owned()));
                builder.break_off(line(at), format!("is not YAML: {cause}"))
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
    parsed.tree.filter(|_| parsed.faults.is_empty()).map(|tree| tree.value)
}
