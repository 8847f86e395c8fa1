//! Reads YAML into a tree of values that knows its lines.
//!
//! Invariant: depth and size are bounded before anything is built, aliases included.

mod builder;
mod invisible;
#[cfg(test)]
mod tests;

use saphyr_parser::{Event, Parser};

use super::place::{SourceId, Spot, Tree};
use builder::Builder;
use invisible::invisible;

/// The deepest nesting.
pub(super) const MAX_DEPTH: usize = 64;

/// The most faults of one file; each costs a look at its neighbours.
pub(super) const MAX_FAULTS: usize = 1_000;

/// One thing that is wrong with a file's YAML.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Fault {
    /// Where.
    pub(super) spot: Spot,
    /// The key concerned, where there is one.
    pub(super) key: String,
    /// What is wrong.
    pub(super) detail: String,
}

/// What a file's text holds.
#[derive(Debug, Default)]
pub(super) struct Parsed {
    /// The document; none where there is none, or where it broke off.
    pub(super) tree: Option<Tree>,
    /// All that is wrong.
    pub(super) faults: Vec<Fault>,
    /// Whether reading broke off, so that what follows is not known.
    pub(super) broken: bool,
}

/// Reads one document. `budget` is how many values may still be built, over all files.
pub(super) fn parse(text: &str, source: SourceId, budget: &mut usize) -> Parsed {
    build(text, Builder::new(source, budget))
}

/// The same for files of Prometheus and Alertmanager, in which `1.10` and `007` are the texts that they look like.
pub(super) fn parse_as_written(text: &str, source: SourceId, budget: &mut usize) -> Parsed {
    let mut builder = Builder::new(source, budget);
    builder.as_written = true;
    build(text, builder)
}

fn build(text: &str, mut builder: Builder<'_>) -> Parsed {
    let mut parser = Parser::new_from_str(text.trim_start_matches('\u{feff}'));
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

fn line(line: usize) -> u32 {
    u32::try_from(line.max(1)).unwrap_or(u32::MAX)
}
