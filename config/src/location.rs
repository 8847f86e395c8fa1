//! The source location of each configuration value, stored in a tree parallel to the tree of values.
//!
//! Invariant: a [`LocationTree`] has the same children, under the same keys, as its value.

use serde_json::Value;

use super::location_map::LocationMap;

/// The maximum number of characters of a key in messages.
const MAX_SHOWN_KEY_CHARS: usize = 60;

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
pub(crate) struct Location {
    /// The source.
    pub(crate) source: SourceId,
    /// The line number, starting at 1.
    pub(crate) line: u32,
}

/// The locations of a value and of its children.
#[derive(Debug, Clone)]
pub(crate) struct LocationTree {
    /// The location of the value or, within a mapping, of its key.
    pub(crate) location: Location,
    /// The locations of the children.
    pub(crate) children: Children,
}

/// The children of a [`LocationTree`].
#[derive(Debug, Clone)]
pub(crate) enum Children {
    /// A scalar.
    Leaf,
    /// A number or boolean that prints differently from how it was written, such as `1.10`, with its spelling.
    Spelled(Box<str>),
    /// The items of a list.
    List(Vec<LocationTree>),
    /// The entries of a mapping.
    Map(LocationMap),
}

/// A document with its source locations.
#[derive(Debug, Clone)]
pub(crate) struct Tree {
    /// The values.
    pub(crate) value: Value,
    /// The locations of the values.
    pub(crate) locations: LocationTree,
}

/// A JSON pointer resolved for an error message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ResolvedPointer {
    /// The location of the innermost value that exists.
    pub(crate) location: Location,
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

    /// Returns the names of the sources that are files.
    pub(crate) fn files(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|source| match source {
            Source::File(name) => Some(name.as_str()),
            Source::Override(_) => None,
        })
    }

    /// Returns the name of the source for messages.
    pub(crate) fn name(&self, id: SourceId) -> &str {
        match self.get(id) {
            Source::File(name) | Source::Override(name) => name,
        }
    }

    /// Formats `file:line`, or only the name for a source without lines.
    pub(crate) fn show(&self, location: Location) -> String {
        match self.get(location.source) {
            Source::File(name) => format!("{name}:{}", location.line),
            Source::Override(name) => name.clone(),
        }
    }
}

impl LocationTree {
    /// Creates the location of a scalar.
    pub(crate) fn leaf(location: Location) -> Self {
        Self { location, children: Children::Leaf }
    }

    /// Assigns one location to a value and all its descendants, for input without line numbers.
    pub(crate) fn uniform(value: &Value, location: Location) -> Self {
        let within = |value: &Value| Self::uniform(value, location);
        let children = match value {
            Value::Array(items) => Children::List(items.iter().map(within).collect()),
            Value::Object(map) => {
                let entries = map.iter().map(|(key, value)| (key.as_str().into(), within(value)));
                Children::Map(LocationMap::new(entries.collect()))
            }
            _ => Children::Leaf,
        };
        Self { location, children }
    }

    /// Follows an RFC 6901 pointer as far as the document allows.
    pub(crate) fn find(&self, pointer: &str) -> ResolvedPointer {
        let mut node = Some(self);
        let mut found = ResolvedPointer { location: self.location, key: String::new() };
        for token in pointer.split('/').skip(1) {
            let token = token.replace("~1", "/").replace("~0", "~");
            let (displayed, next) = match node.map(|node| &node.children) {
                Some(Children::List(items)) => step_into_list(items, &token),
                Some(Children::Map(entries)) => (key_step(&token), entries.get(&token)),
                Some(Children::Leaf | Children::Spelled(_)) | None => (key_step(&token), None),
            };
            found.key.push_str(&displayed);
            found.location = next.map_or(found.location, |next| next.location);
            node = next;
        }
        found.key = found.key.trim_start_matches('.').to_owned();
        found
    }
}

/// Items of one file are adjacent, because lists are concatenated file by file.
fn step_into_list<'a>(
    items: &'a [LocationTree],
    token: &str,
) -> (String, Option<&'a LocationTree>) {
    let index = token.parse::<usize>().ok();
    let Some((index, node)) = index.and_then(|index| Some((index, items.get(index)?))) else {
        return (format!("[{token}]"), None);
    };
    let first = items.partition_point(|item| item.location.source < node.location.source);
    (format!("[{}]", index.saturating_sub(first)), Some(node))
}

fn key_step(key: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    let is_plain = !key.is_empty() && key.chars().all(plain);
    let displayed: String = key.chars().take(MAX_SHOWN_KEY_CHARS).collect();
    if is_plain { format!(".{displayed}") } else { format!("[{displayed:?}]") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(location: Location, entries: &[(&str, LocationTree)]) -> LocationTree {
        let entries = entries.iter().map(|(key, node)| ((*key).into(), node.clone()));
        LocationTree { location, children: Children::Map(LocationMap::new(entries.collect())) }
    }

    #[test]
    fn pointer_resolves_to_the_innermost_existing_value() {
        let mut sources = Sources::default();
        let (main, extra) = (sources.add(Source::File("a.yaml".into())), SourceId(1));
        let at = |source, line| Location { source, line };
        let items = vec![
            LocationTree::leaf(at(main, 2)),
            map(at(extra, 7), &[("a.b/c", LocationTree::leaf(at(extra, 8)))]),
        ];
        let list = LocationTree { location: at(main, 1), children: Children::List(items) };
        let root = map(at(main, 1), &[("resources", list)]);
        let found = root.find("/resources/1/a.b~1c/x");
        assert_eq!(found.key, "resources[0][\"a.b/c\"].x");
        assert_eq!(found.location, at(extra, 8));
        assert_eq!(root.find("/resources/9").location, at(main, 1));
        assert_eq!(root.find("").key, "");
        assert_eq!(sources.show(at(main, 2)), "a.yaml:2");
    }
}
