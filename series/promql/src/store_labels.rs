//! The labels that series have only in an external store.
//!
//! Invariant: a query that is rewritten for the store, with its labels restored, has the result of a local one.

use std::borrow::Cow;

use series::{Labels, Matcher};

/// The prefix with which Prometheus resolves a conflict between labels.
const EXPORTED: &str = "exported_";

/// The difference between our series and their copies in an external store.
#[derive(Debug, Clone, Default)]
pub struct StoreLabels {
    /// The labels that this cluster sets on every series. Other series of the store appear not to exist.
    pub external: Labels,
    /// The labels that the store adds, such as Thanos's `tenant_id`. Its older series need not have them.
    pub added: Labels,
    /// A label that the store would overwrite.
    pub reserved: Option<&'static str>,
}

impl StoreLabels {
    /// Returns the name under which a series' own label is stored. No two names get the same.
    #[must_use]
    pub fn stored_name<'a>(&self, name: &'a str) -> Cow<'a, str> {
        if self.is_displaced(name) { format!("{EXPORTED}{name}").into() } else { name.into() }
    }

    fn is_displaced(&self, name: &str) -> bool {
        let mut names = std::iter::successors(Some(name), |name| name.strip_prefix(EXPORTED));
        names.any(|name| self.reserved == Some(name) || !self.external.get(name).is_empty())
    }

    /// Returns the original name of a stored label, or `None` for an external label.
    #[must_use]
    pub fn restore_name<'a>(&self, name: &'a str) -> Option<&'a str> {
        let original = name.strip_prefix(EXPORTED).filter(|rest| self.is_displaced(rest));
        self.external.get(name).is_empty().then(|| original.unwrap_or(name))
    }

    /// Returns the original labels of a stored series.
    #[must_use]
    pub fn restore(&self, stored: &Labels) -> Labels {
        let own = stored.iter().filter(|(name, value)| self.added.get(name) != *value);
        Labels::of(own.filter_map(|(name, value)| Some((self.restore_name(name)?, value))))
    }

    /// Returns the matchers that select the same series in the store.
    #[must_use]
    pub fn matchers(&self, own: &[Matcher]) -> Vec<Matcher> {
        let mut all = own.to_vec();
        for matcher in &mut all {
            matcher.name = self.stored_name(&matcher.name).into_owned();
        }
        all.extend(self.external.iter().map(|(name, value)| Matcher::equal(name, value)));
        all
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.external.iter().chain(self.added.iter()).map(|(name, _)| name)
    }
}
