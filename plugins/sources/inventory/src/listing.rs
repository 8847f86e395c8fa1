//! Combines the pages of a list, and decides whether it is complete.
//!
//! Invariant: no resource counts as absent from a list that may be incomplete.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use kit::{ProbeResult, conclude, source::ResourceLookup};
use model::{Metrics, Outcome, Resource, ResourceId, outcome::sanitize};

use crate::{
    page::{Item, Page, check_size},
    removal::{self, Doubt},
};

#[derive(Default)]
pub(crate) struct Listing {
    /// An invalid item is `Unknown`, which leaves its resource unchanged.
    pub(crate) resources: BTreeMap<ResourceId, ResourceLookup>,
    /// One message for each invalid item.
    pub(crate) invalid: Vec<String>,
    /// The absent resources whose removal is delayed.
    pub(crate) retained: BTreeMap<ResourceId, Doubt>,
    items: usize,
    /// The totals that the pages have reported.
    totals: BTreeSet<usize>,
}

impl Listing {
    pub(crate) fn add(&mut self, page: Page) -> Result<(), String> {
        check_size(self.items + page.items.len())?;
        self.totals.extend(page.total);
        for item in page.items {
            self.items += 1;
            match item {
                Ok(item) => self.insert(item),
                Err(error) => self.invalid.push(format!("position {}: {error}", self.items)),
            }
        }
        Ok(())
    }

    fn insert(&mut self, Item { id, mut spec }: Item) {
        if self.resources.contains_key(&id) {
            spec = Err("it is listed twice; sort the list by id, or check `id_field`".to_owned());
        }
        let lookup = match spec {
            Ok(spec) => ResourceLookup::Checked(Box::new(spec)),
            Err(error) => {
                self.invalid.push(sanitize(&format!("{id}: {error}")));
                ResourceLookup::Unknown
            }
        };
        self.resources.insert(id, lookup);
    }

    /// Returns the reason why the list may be incomplete.
    pub(crate) fn incompleteness(&self) -> Option<String> {
        if let Some(total) = self.totals.iter().find(|total| **total != self.items) {
            return Some(format!("the server announced {total} items, but sent {}", self.items));
        }
        if self.items == 0 {
            return Some("the list is empty".to_owned());
        }
        (self.resources.len() < self.items).then(|| "some items have no unique id".to_owned())
    }

    /// Rejects the new items that would exceed `max` resources. A list that stays incomplete could otherwise add
    /// resources without end.
    pub(crate) fn limit(&mut self, stored: &BTreeSet<ResourceId>, max: usize) {
        let reason = format!("the source has reached its `max_resources` of {max}");
        self.reject_new(stored, max.saturating_sub(stored.len()), &reason);
    }

    /// Makes the items that are not stored invalid, except for the first `allowed`.
    pub(crate) fn reject_new(
        &mut self,
        stored: &BTreeSet<ResourceId>,
        allowed: usize,
        reason: &str,
    ) {
        let new = self.resources.iter_mut().filter(|(id, lookup)| {
            matches!(lookup, ResourceLookup::Checked(_)) && !stored.contains(*id)
        });
        for (id, lookup) in new.skip(allowed) {
            *lookup = ResourceLookup::Unknown;
            self.invalid.push(format!("{id}: {reason}"));
        }
    }

    /// Returns the stored resources that the list does not have; none if it may be incomplete.
    pub(crate) fn absent(&self, mut stored: BTreeSet<ResourceId>) -> BTreeSet<ResourceId> {
        let is_complete = self.incompleteness().is_none();
        stored.retain(|id| is_complete && !self.resources.contains_key(id));
        stored
    }

    /// Delays the doubtful removals from a complete list. `waited` returns the time for which a resource has been
    /// absent. A `max` below the number of stored resources confirms them all.
    pub(crate) fn delay_removals(
        &mut self,
        stored: &[Arc<Resource>],
        max: usize,
        waited: impl Fn(&ResourceId) -> Duration,
    ) {
        if stored.len() <= max {
            self.retained = removal::doubts(stored, &self.resources);
            self.retained.retain(|id, _| waited(id) < removal::DELAY);
        }
    }

    /// Returns the health of the source.
    pub(crate) fn result(&self) -> ProbeResult {
        let invalid = self.invalid.len();
        let mut problems = Vec::new();
        if let Some(reason) = self.incompleteness() {
            problems.push(format!("{reason}, so nothing is removed"));
        }
        if let Some((id, doubt)) = self.retained.first_key_value() {
            problems.push(format!(
                "{} resources have left the list, and stay monitored for 3 days ({id}: {doubt}); check the token's \
                 permissions, or remove them now by lowering `max_resources` below the source's number of resources",
                self.retained.len()
            ));
        }
        if let Some(first) = self.invalid.first() {
            problems.push(format!("invalid items: {invalid} of {}; {first}", self.items));
        }
        let outcome = if problems.is_empty() {
            Outcome::Passed { message: format!("declared resources: {}", self.items) }
        } else {
            Outcome::warning(problems.join("; "))
        };
        let metrics = Metrics::default()
            .with("items", self.items as f64)
            .with("invalid_items", invalid as f64);
        conclude(Ok(outcome), metrics)
    }
}
