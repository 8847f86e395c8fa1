//! Warnings about a declaration that is accepted nonetheless.
//!
//! A node never rejects what the first release accepted, because users would lose a check that they rely on.
//! `check config` rejects it, and the warnings are displayed with the resource.

use super::ResourceSpec;
use crate::{
    Kinds,
    decode::{Problem, child, nearest},
    kind::can_match,
};

impl ResourceSpec {
    /// Returns all warnings, with pointers relative to the declaration.
    #[must_use]
    pub fn warnings(&self, kinds: Kinds) -> Vec<Problem> {
        let mut found = kinds.warnings(&self.check);
        found.extend(self.unmatched_thresholds(kinds));
        found
    }

    /// Warns about thresholds on metrics that the check does not have, which never fire.
    fn unmatched_thresholds(&self, kinds: Kinds) -> impl Iterator<Item = Problem> {
        let known = kinds.metrics(&self.check);
        let never = move |limit: &&String| known.is_some_and(|known| !can_match(known, limit));
        let names: Vec<&str> = known.into_iter().flatten().map(|metric| metric.name).collect();
        self.policy.thresholds.keys().filter(never).map(move |limit| Problem {
            pointer: child("/thresholds", limit),
            detail: format!(
                "never fires: a check of `{}` has no metric `{limit}`{}",
                self.check.kind(),
                nearest(limit, &names)
            ),
        })
    }
}
