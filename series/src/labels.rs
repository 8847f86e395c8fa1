//! The labels of a series, packed into one string.
//!
//! Invariant: names are sorted and distinct, and no value is empty. Equal sets are therefore equal strings.

use std::{borrow::Borrow, cmp::Ordering, fmt, sync::Arc};

/// The label that holds the name of a metric.
pub const NAME: &str = "__name__";

/// Continuation bit. Lengths are written in six-bit digits, so that they are ASCII.
const MORE: u8 = 0x40;

/// A set of labels. Cheap to clone.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Labels(Arc<str>);

/// A borrowed set of labels.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct LabelsRef<'a>(pub(crate) &'a str);

/// Reusable buffer for packing label sets without allocating for each.
#[derive(Debug, Default)]
pub struct Packer(String);

impl Packer {
    /// Sorts and packs labels, omitting those with empty values.
    ///
    /// # Errors
    ///
    /// Returns a name that occurs twice.
    pub fn pack<'p>(&mut self, pairs: &mut [(&'p str, &str)]) -> Result<LabelsRef<'_>, &'p str> {
        pairs.sort_by_key(|pair| pair.0);
        match pairs.windows(2).find(|two| two[0].0 == two[1].0) {
            Some(twice) => Err(twice[0].0),
            None => Ok(self.sorted(pairs.iter().copied())),
        }
    }

    fn sorted<'n, 'v>(&mut self, pairs: impl Iterator<Item = (&'n str, &'v str)>) -> LabelsRef<'_> {
        self.0.clear();
        for (name, value) in pairs.filter(|(_, value)| !value.is_empty()) {
            put(&mut self.0, name);
            put(&mut self.0, value);
        }
        LabelsRef(&self.0)
    }
}

fn put(packed: &mut String, text: &str) {
    let mut length = text.len();
    while length >= usize::from(MORE) {
        packed.push(char::from(length as u8 & (MORE - 1) | MORE));
        length >>= 6;
    }
    packed.push(char::from(length as u8));
    packed.push_str(text);
}

fn take<'a>(packed: &mut &'a str) -> Option<&'a str> {
    let mut length = 0;
    for (position, digit) in packed.bytes().take(5).enumerate() {
        length |= usize::from(digit & (MORE - 1)) << (6 * position);
        if digit & MORE == 0 {
            let text;
            (text, *packed) = packed.get(position + 1..)?.split_at_checked(length)?;
            return Some(text);
        }
    }
    None
}

impl<'a> LabelsRef<'a> {
    /// Returns names and values, sorted by name.
    pub fn iter(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let mut rest = self.0;
        std::iter::from_fn(move || Some((take(&mut rest)?, take(&mut rest)?)))
    }

    /// Returns the value of a label; empty if it is missing.
    #[must_use]
    pub fn get(self, name: &str) -> &'a str {
        self.iter().find(|(found, _)| *found == name).map_or("", |(_, value)| value)
    }

    /// Returns the packed size in bytes.
    #[must_use]
    pub fn size(self) -> usize {
        self.0.len()
    }

    /// Returns an owned copy.
    #[must_use]
    pub fn to_labels(self) -> Labels {
        Labels(self.0.into())
    }
}

impl Labels {
    /// Builds a set from pairs. The last value of a duplicate name wins.
    pub fn of<'n, 'v>(pairs: impl IntoIterator<Item = (&'n str, &'v str)>) -> Self {
        let mut pairs: Vec<_> = pairs.into_iter().collect();
        pairs.reverse();
        pairs.sort_by_key(|pair| pair.0);
        pairs.dedup_by_key(|pair| pair.0);
        Packer::default().sorted(pairs.into_iter()).to_labels()
    }

    /// Returns a borrowed view.
    #[must_use]
    pub fn view(&self) -> LabelsRef<'_> {
        LabelsRef(&self.0)
    }

    /// Returns names and values, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.view().iter()
    }

    /// Returns the value of a label; empty if it is missing.
    #[must_use]
    pub fn get(&self, name: &str) -> &str {
        self.view().get(name)
    }

    /// Returns the metric name; empty if it is missing.
    #[must_use]
    pub fn name(&self) -> &str {
        self.get(NAME)
    }

    /// Returns a copy with one label set. An empty value removes the label.
    #[must_use]
    pub fn with(&self, name: &str, value: &str) -> Self {
        Self::of(self.iter().chain([(name, value)]))
    }

    /// Returns the labels whose names match `wanted`.
    #[must_use]
    pub fn filter(&self, wanted: impl Fn(&str) -> bool) -> Self {
        let mut packer = Packer(String::with_capacity(self.0.len()));
        packer.sorted(self.iter().filter(|(name, _)| wanted(name))).to_labels()
    }

    pub(crate) fn packed(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for Labels {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// Compares pair by pair, as Prometheus orders results.
impl Ord for Labels {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other.iter())
    }
}

impl PartialOrd for Labels {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Formats the labels as a selector: `up{job="node"}`.
impl fmt::Display for LabelsRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{{", self.get(NAME))?;
        for (position, (name, value)) in self.iter().filter(|(name, _)| *name != NAME).enumerate() {
            write!(f, "{}{name}={value:?}", if position == 0 { "" } else { ", " })?;
        }
        f.write_str("}")
    }
}

impl fmt::Debug for LabelsRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Labels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.view(), f)
    }
}

impl fmt::Debug for Labels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_of_any_length_round_trips() {
        let long = "ä\0\"".repeat(3_000);
        let labels = Labels::of([("z", "1"), ("größe", &*long), ("empty", ""), ("z", "2")]);
        assert_eq!(labels.iter().collect::<Vec<_>>(), [("größe", &*long), ("z", "2")]);
        assert_eq!(labels.with("größe", "").with(NAME, "up").to_string(), r#"up{z="2"}"#);
    }

    #[test]
    fn duplicate_label_name_is_reported() {
        assert_eq!(Packer::default().pack(&mut [("a", "1"), ("b", "2"), ("a", "")]), Err("a"));
    }
}
