//! A small sorted map in a single allocation. Each of many thousand rows has two, mostly with a few entries, and a
//! `BTreeMap` allocates a node for eleven entries even for one. Names of up to 23 bytes are stored inline.

use std::{collections::BTreeMap, fmt, marker::PhantomData};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{DeserializeSeed, MapAccess, Visitor},
    ser::SerializeMap,
};
use smol_str::SmolStr;

/// Maximum capacity to preallocate from an untrusted length.
const MAX_PREALLOCATED: usize = 64;

/// Values by name, sorted by name. Serialized as a map in every format.
///
/// Invariant: the names are strictly ascending.
#[derive(Clone, PartialEq, Eq)]
pub struct Pairs<V>(Box<[(SmolStr, V)]>);

impl<V> Pairs<V> {
    /// Returns the value for a name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&V> {
        let index = self.0.binary_search_by(|(found, _)| (**found).cmp(name));
        index.ok().map(|index| &self.0[index].1)
    }

    /// Returns true if the name is present.
    #[must_use]
    pub fn contains_key(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Returns the number of pairs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns true if there are no pairs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Iterates over the pairs, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &V)> {
        self.0.iter().map(|(name, value)| (&**name, value))
    }

    /// Sets the value for a name. This copies all pairs, so use `collect` to add many.
    pub fn insert(&mut self, name: &str, value: V) {
        match self.0.binary_search_by(|(found, _)| (**found).cmp(name)) {
            Ok(index) => self.0[index].1 = value,
            Err(index) => self.change(|pairs| pairs.insert(index, (name.into(), value))),
        }
    }

    /// Retains the pairs for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&str, &V) -> bool) {
        self.change(|pairs| pairs.retain(|(name, value)| keep(name, value)));
    }

    fn change(&mut self, change: impl FnOnce(&mut Vec<(SmolStr, V)>)) {
        let mut pairs = std::mem::take(&mut self.0).into_vec();
        change(&mut pairs);
        self.0 = pairs.into();
    }
}

impl<V> Default for Pairs<V> {
    fn default() -> Self {
        Self(Box::default())
    }
}

impl<V: fmt::Debug> fmt::Debug for Pairs<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// If a name occurs more than once, the last value wins.
impl<K: Into<Box<str>>, V> FromIterator<(K, V)> for Pairs<V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Self {
        let sorted: BTreeMap<Box<str>, V> =
            pairs.into_iter().map(|(name, value)| (name.into(), value)).collect();
        Self(sorted.into_iter().map(|(name, value)| (SmolStr::new(name), value)).collect())
    }
}

impl<V: Serialize> Serialize for Pairs<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len()))?;
        for (name, value) in self.iter() {
            map.serialize_entry(name, value)?;
        }
        map.end()
    }
}

impl<'de, V: Deserialize<'de>> Deserialize<'de> for Pairs<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(PairsVisitor(PhantomData))
    }
}

struct NameVisitor;

impl<'de> DeserializeSeed<'de> for NameVisitor {
    type Value = SmolStr;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<SmolStr, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for NameVisitor {
    type Value = SmolStr;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E>(self, name: &str) -> Result<SmolStr, E> {
        Ok(SmolStr::new(name))
    }
}

struct PairsVisitor<V>(PhantomData<V>);

impl<'de, V: Deserialize<'de>> Visitor<'de> for PairsVisitor<V> {
    type Value = Pairs<V>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map with string keys")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Pairs<V>, A::Error> {
        let mut pairs = Vec::with_capacity(map.size_hint().unwrap_or(0).min(MAX_PREALLOCATED));
        while let Some(name) = map.next_key_seed(NameVisitor)? {
            pairs.push((name, map.next_value::<V>()?));
        }
        if pairs.is_sorted_by(|a, b| a.0 < b.0) {
            return Ok(Pairs(pairs.into()));
        }
        Ok(pairs.into_iter().map(|(name, value)| (name.to_string(), value)).collect())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn some() -> impl Strategy<Value = Vec<(String, u32)>> {
        prop::collection::vec(("[a-c]{0,2}", any::<u32>()), 0..20)
    }

    proptest! {
        #[test]
        fn behaves_like_a_btree_map(some in some(), name in "[a-c]{0,2}", value: u32) {
            let mut tree: BTreeMap<String, u32> = some.iter().cloned().collect();
            let mut pairs: Pairs<u32> = some.into_iter().collect();
            for _ in 0..2 {
                let all: Vec<_> = tree.iter().map(|(name, value)| (name.as_str(), value)).collect();
                prop_assert_eq!(pairs.iter().collect::<Vec<_>>(), all);
                prop_assert_eq!(pairs.get(&name), tree.get(&name));
                prop_assert_eq!(pairs.contains_key(&name), tree.contains_key(&name));
                prop_assert_eq!((pairs.len(), pairs.is_empty()), (tree.len(), tree.is_empty()));
                tree.insert(name.clone(), value);
                pairs.insert(&name, value);
            }
            tree.retain(|_, value| *value % 2 == 0);
            pairs.retain(|_, value| *value % 2 == 0);
            prop_assert!(pairs.iter().eq(tree.iter().map(|(name, value)| (name.as_str(), value))));
        }

        #[test]
        fn serializes_like_a_btree_map(some in some()) {
            let tree: BTreeMap<String, u32> = some.iter().cloned().collect();
            let pairs: Pairs<u32> = some.into_iter().collect();
            let record = postcard::to_vec(&tree).unwrap();
            prop_assert_eq!(&postcard::to_vec(&pairs).unwrap(), &record);
            prop_assert_eq!(&postcard::from_bytes::<Pairs<u32>>(&record).unwrap(), &pairs);
            let document = serde_json::to_string(&tree).unwrap();
            prop_assert_eq!(&serde_json::to_string(&pairs).unwrap(), &document);
            prop_assert_eq!(&serde_json::from_str::<Pairs<u32>>(&document).unwrap(), &pairs);
        }
    }

    #[test]
    fn unsorted_input_is_sorted_and_the_last_duplicate_wins() {
        let read: Pairs<u32> = serde_json::from_str(r#"{"b": 1, "a": 2, "b": 3}"#).unwrap();
        assert_eq!(read.iter().collect::<Vec<_>>(), [("a", &2), ("b", &3)]);
    }

    #[test]
    fn untrusted_length_allocates_no_memory() {
        let claimed = postcard::to_vec(&u64::MAX).unwrap();
        assert!(postcard::from_bytes::<Pairs<u32>>(&claimed).is_err());
    }
}
