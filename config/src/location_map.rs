//! The locations of a mapping's entries. A sorted vector saves memory, as a configuration can have hundreds of
//! thousands of small mappings.
//!
//! Invariant: keys are sorted and unique.

use super::location::LocationTree;

/// Locations by key.
#[derive(Debug, Clone, Default)]
pub(crate) struct LocationMap(Vec<(Box<str>, LocationTree)>);

impl LocationMap {
    /// Creates a map from entries with unique keys.
    pub(crate) fn new(mut entries: Vec<(Box<str>, LocationTree)>) -> Self {
        entries.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        entries.shrink_to_fit();
        Self(entries)
    }

    /// Returns the locations of a key.
    pub(crate) fn get(&self, key: &str) -> Option<&LocationTree> {
        self.position(key).ok().map(|at| &self.0[at].1)
    }

    /// Returns the locations of a key for modification.
    pub(crate) fn get_mut(&mut self, key: &str) -> Option<&mut LocationTree> {
        self.position(key).ok().map(|at| &mut self.0[at].1)
    }

    /// Inserts or replaces an entry.
    pub(crate) fn insert(&mut self, key: &str, locations: LocationTree) {
        match self.position(key) {
            Ok(at) => self.0[at].1 = locations,
            Err(at) => self.0.insert(at, (key.into(), locations)),
        }
    }

    /// Takes the locations of a key and leaves a leaf behind, because removing the entry would shift all later entries.
    pub(crate) fn take(&mut self, key: &str) -> Option<LocationTree> {
        self.get_mut(key)
            .map(|locations| std::mem::replace(locations, LocationTree::leaf(locations.location)))
    }

    fn position(&self, key: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|(known, _)| known.as_ref().cmp(key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::location::{Location, Source, Sources};

    #[test]
    fn entries_are_inserted_replaced_and_taken_by_key() {
        let source = Sources::default().add(Source::File(String::new()));
        let at = |line| LocationTree::leaf(Location { source, line });
        let mut map = LocationMap::new(vec![("b".into(), at(2)), ("a".into(), at(1))]);
        map.insert("c", at(3));
        map.insert("a", at(9));
        let line = |map: &LocationMap, key| map.get(key).map(|locations| locations.location.line);
        assert_eq!(line(&map, "a"), Some(9));
        assert_eq!(line(&map, "b"), Some(2));
        assert_eq!(map.take("b").map(|locations| locations.location.line), Some(2));
        assert_eq!(line(&map, "c"), Some(3));
        assert!(map.get_mut("c").is_some() && map.get_mut("d").is_none());
    }
}
