//! The source location of each configuration value, stored in a tree parallel to the tree of values.
//!
//! Invariant: a [`Place`] has the same children, under the same keys, as its value.

use serde_json::Value;

use super::places::Places;

/// The maximum number of characters of a key in messages.
const SHOWN_KEY: usize = 60;

/// An index into [`Sources`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SourceId(u16);

/// The origin of a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Source {
    /// A file, with its path as shown in messages.
    File(String),
    /// An environment variable or a flag, which has no line numbers.
    Override(String),
}

/// All sources of a configuration, in the order in which they were read.
#[derive(Debug, Default)]
pub(crate) struct Sources(Vec<Source>);

/// A line in a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Spot {
    /// The source.
    pub(crate) source: SourceId,
    /// The line number, starting at 1.
    pub(crate) line: u32,
}

/// The locations of a value and of its children.
#[derive(Debug, Clone)]
pub(crate) struct Place {
    /// The location of the value or, within a mapping, of its key.
    pub(crate) spot: Spot,
    /// The locations of the children.
    pub(crate) inner: Inner,
}

/// The children of a [`Place`].
#[derive(Debug, Clone)]
pub(crate) enum Inner {
    /// A scalar.
    Leaf,
    /// A number or boolean that prints differently from how it was written, such as `1.10`, with its spelling.
    Spelled(Box<str>),
    /// The items of a list.
    List(Vec<Place>),
    /// The entries of a mapping.
    Map(Places),
}

/// A document with its source locations.
#[derive(Debug, Clone)]
pub(crate) struct Tree {
    /// The values.
    pub(crate) value: Value,
    /// The locations of the values.
    pub(crate) place: Place,
}

/// A JSON pointer resolved for an error message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Found {
    /// The location of the innermost value that exists.
    pub(crate) spot: Spot,
    /// The key path, such as `resources[3].check`. List indexes are relative to the item's own file.
    pub(crate) key: String,
}

impl Sources {
    /// Adds a source. The id cannot overflow, because the limit on files is far below 65,535.
    pub(crate) fn add(&mut self, source: Source) -> SourceId {
        let id = SourceId(u16::try_from(self.0.len()).unwrap_or(u16::MAX));
        self.0.push(source);
        id
    }

    /// Returns the source with this id.
    pub(crate) fn get(&self, id: SourceId) -> &Source {
        &self.0[usize::from(id.0)]
    }

    /// Returns the name of the source for messages.
    pub(crate) fn name(&self, id: SourceId) -> &str {
        match self.get(id) {
            Source::File(name) | Source::Override(name) => name,
        }
    }

    /// Formats `file:line`, or only the name for a source without lines.
    pub(crate) fn show(&self, spot: Spot) -> String {
        match self.get(spot.source) {
            Source::File(name) => format!("{name}:{}", spot.line),
            Source::Override(name) => name.clone(),
        }
    }
}

impl Place {
    /// Creates the location of a scalar.
    pub(crate) fn leaf(spot: Spot) -> Self {
        Self { spot, inner: Inner::Leaf }
    }

    /// Assigns one location to a value and all its descendants, for input without line numbers.
    pub(crate) fn throughout(value: &Value, spot: Spot) -> Self {
        let within = |value: &Value| Self::throughout(value, spot);
        let inner = match value {
            Value::Array(items) => Inner::List(items.iter().map(within).collect()),
            Value::Object(map) => {
                let entries = map.iter().map(|(key, value)| (key.as_str().into(), within(value)));
                Inner::Map(Places::new(entries.collect()))
            }
            _ => Inner::Leaf,
        };
        Self { spot, inner }
    }

    /// Follows an RFC 6901 pointer as far as the document allows.
    pub(crate) fn find(&self, pointer: &str) -> Found {
        let mut place = Some(self);
        let mut found = Found { spot: self.spot, key: String::new() };
        for token in pointer.split('/').skip(1) {
            let token = token.replace("~1", "/").replace("~0", "~");
            let (shown, next) = match place.map(|place| &place.inner) {
                Some(Inner::List(items)) => step_into_list(items, &token),
                Some(Inner::Map(entries)) => (key_step(&token), entries.get(&token)),
                Some(Inner::Leaf | Inner::Spelled(_)) | None => (key_step(&token), None),
            };
            found.key.push_str(&shown);
            found.spot = next.map_or(found.spot, |next| next.spot);
            place = next;
        }
        found.key = found.key.trim_start_matches('.').to_owned();
        found
    }
}

/// Items of one file are adjacent, because lists are concatenated file by file.
fn step_into_list<'a>(items: &'a [Place], token: &str) -> (String, Option<&'a Place>) {
    let index = token.parse::<usize>().ok();
    let Some((index, place)) = index.and_then(|index| Some((index, items.get(index)?))) else {
        return (format!("[{token}]"), None);
    };
    let first = items.partition_point(|item| item.spot.source < place.spot.source);
    (format!("[{}]", index.saturating_sub(first)), Some(place))
}

fn key_step(key: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    let is_plain = !key.is_empty() && key.chars().all(plain);
    let shown: String = key.chars().take(SHOWN_KEY).collect();
    if is_plain { format!(".{shown}") } else { format!("[{shown:?}]") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(spot: Spot, entries: &[(&str, Place)]) -> Place {
        let entries = entries.iter().map(|(key, place)| ((*key).into(), place.clone()));
        Place { spot, inner: Inner::Map(Places::new(entries.collect())) }
    }

    #[test]
    fn a_pointer_leads_as_far_as_the_document_goes() {
        let mut sources = Sources::default();
        let (main, extra) = (sources.add(Source::File("a.yaml".into())), SourceId(1));
        let at = |source, line| Spot { source, line };
        let items = vec![
            Place::leaf(at(main, 2)),
            map(at(extra, 7), &[("a.b/c", Place::leaf(at(extra, 8)))]),
        ];
        let list = Place { spot: at(main, 1), inner: Inner::List(items) };
        let root = map(at(main, 1), &[("resources", list)]);
        let found = root.find("/resources/1/a.b~1c/x");
        assert_eq!(found.key, "resources[0][\"a.b/c\"].x");
        assert_eq!(found.spot, at(extra, 8));
        assert_eq!(root.find("/resources/9").spot, at(main, 1));
        assert_eq!(root.find("").key, "");
        assert_eq!(sources.show(at(main, 2)), "a.yaml:2");
    }
}
