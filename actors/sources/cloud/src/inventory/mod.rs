//! Cache of all resources and listings of a cloud source.
//!
//! Invariant: listings are eventually consistent, so a resource is removed only after it is missing from two
//! consecutive complete listings. This also holds across a takeover, because the resources of the previous run are
//! inherited.

mod item;
mod shelf;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use kit::source::{Feed, Look, Sight};
use model::{Resource, ResourceId, ResourceSpec};
use tokio::time::Instant;

pub(crate) use self::{item::Item, shelf::Shelf};
use crate::{Scope, Thing, Trouble, cost::Books};

/// Number of consecutive complete listings that a resource must be missing from before it is removed.
const MISSED: u32 = 2;
/// If more than half of a listing's resources, and at least this many, vanish at once, the listing may have been
/// silently truncated.
const MANY: usize = 5;

/// Resources, listings, accounts and billing data of a source.
#[derive(Debug, Default)]
pub(crate) struct Inventory {
    pub(crate) items: HashMap<ResourceId, Item>,
    pub(crate) shelves: BTreeMap<Scope, Shelf>,
    retired: BTreeSet<String>,
    /// The accounts, once discovered, each with the result of the last discovery of its scopes.
    pub(crate) accounts: Option<BTreeMap<String, Option<Result<(), Trouble>>>>,
    /// The error of the last account discovery, if it failed.
    pub(crate) no_accounts: Option<Trouble>,
    pub(crate) books: Books,
    /// Resources whose changes have not been reported to the shards.
    pub(crate) changed: BTreeSet<ResourceId>,
    pub(crate) has_turned: bool,
}

impl Inventory {
    /// Applies a listing: its resources with their specs, its error if any, and whether it contains all resources.
    pub(crate) fn take_in(
        &mut self,
        scope: &Scope,
        found: Vec<(ResourceSpec, Thing)>,
        (trouble, has_all): (Option<Trouble>, bool),
        ttl: Duration,
    ) {
        let gap = trouble.as_ref().filter(|_| !has_all);
        let shelf = self.shelves.entry(scope.clone()).or_default();
        let mut absent = std::mem::take(&mut shelf.members);
        let known = absent.len();
        for (spec, thing) in found {
            let id = spec.id.clone();
            absent.remove(&id);
            let item =
                self.items.entry(id.clone()).or_insert_with(|| Item::new(Arc::new(spec.clone())));
            if item.listed(spec, thing, ttl) {
                self.changed.insert(id.clone());
            }
            shelf.members.insert(id);
        }
        let is_suspect = absent.len() >= MANY && absent.len() * 2 > known;
        let feed = scope.to_string();
        for id in absent {
            // The resource may have moved to another listing.
            let Some(item) =
                self.items.get_mut(&id).filter(|item| item.spec.check.feed() == Some(&feed))
            else {
                continue;
            };
            item.missing += u32::from(gap.is_none());
            let is_gone =
                gap.is_none() && item.missing >= MISSED && (!is_suspect || item.silence() >= ttl);
            if is_gone || gap.is_some_and(|gap| item.not_heard(gap, ttl)) {
                self.changed.insert(id.clone());
            }
            if is_gone {
                self.items.remove(&id);
            } else {
                shelf.members.insert(id);
            }
        }
        shelf.answered = Some(Instant::now());
        shelf.note(trouble);
        self.has_turned |= !shelf.is_feed && !shelf.members.is_empty();
        shelf.is_feed |= !shelf.members.is_empty();
    }

    /// Records a failed listing.
    pub(crate) fn miss(&mut self, scope: &Scope, trouble: Trouble) {
        self.shelves.entry(scope.clone()).or_default().note(Some(trouble));
    }

    /// Inherits a resource from a previous run.
    pub(crate) fn inherit(&mut self, row: &Resource, scope: Scope, until: Instant) {
        let shelf = self.shelves.entry(scope).or_default();
        (shelf.is_feed, self.has_turned) = (true, true);
        let item =
            self.items.entry(row.id().clone()).or_insert_with(|| Item::new(Arc::clone(&row.spec)));
        shelf.has_inherited_metrics |= item.inherit(row, until);
        shelf.members.insert(row.id().clone());
    }

    /// Retires a feed of a previous run that is no longer configured. It is reported as healthy and empty, so its
    /// resources are removed.
    pub(crate) fn retire(&mut self, feed: &str) {
        self.has_turned |= self.retired.insert(feed.to_owned());
    }

    /// Records that a scope is no longer listed. Its resources stay and become UNKNOWN.
    pub(crate) fn withdraw(&mut self, scope: &Scope) {
        if let Some(shelf) = self.shelves.get_mut(scope) {
            (shelf.is_asked, shelf.trouble, shelf.unmeasured) = (false, None, None);
            (shelf.meters, shelf.round) = (Arc::default(), (0, 0.0, Duration::MAX));
        }
    }

    /// Stores a queried metric.
    pub(crate) fn read(
        &mut self,
        id: &ResourceId,
        name: &'static str,
        value: Option<f64>,
        until: Instant,
    ) {
        if let Some(item) = self.items.get_mut(id) {
            item.read(name, value, until);
            self.changed.insert(id.clone());
        }
    }

    /// Updates the status of each feed: a listing without a response for too long is unavailable.
    pub(crate) fn look_at_sights(&mut self, ttl: Duration) {
        for (scope, shelf) in self.shelves.iter_mut().filter(|(_, shelf)| shelf.is_feed) {
            let unasked = || {
                let account = self.accounts.as_ref().map(|all| all.get(&scope.account));
                match (account, &self.no_accounts) {
                    (Some(Some(Some(Err(trouble)))), _) | (None, Some(trouble)) => {
                        trouble.to_string()
                    }
                    (None | Some(Some(None)), _) => "the cloud provider has not responded yet".to_owned(),
                    (Some(_), _) => format!(
                        "the cloud provider no longer offers {scope}; to remove its resources, list the \
                         remaining accounts and regions explicitly"
                    ),
                }
            };
            let sight = shelf.sight_now(scope, ttl, unasked);
            self.has_turned |= sight != shelf.sight;
            shelf.sight = sight;
        }
    }

    /// Returns true if the scope's account has any resources in its region.
    pub(crate) fn is_populated(&self, scope: &Scope) -> bool {
        let from = self.shelves.range(Scope::new(&scope.account, &scope.region, "")..);
        let mut beside = from.take_while(|(other, _)| {
            other.account == scope.account && other.region == scope.region
        });
        beside.any(|(_, shelf)| !shelf.members.is_empty())
    }

    /// Returns true until every listing has been attempted once.
    pub(crate) fn is_opening(&self) -> bool {
        let Some(accounts) = &self.accounts else { return self.no_accounts.is_none() };
        accounts.values().any(Option::is_none) || self.shelves.values().any(Shelf::is_opening)
    }

    pub(crate) fn look(&self, id: &ResourceId) -> Look {
        let Some(item) = self.items.get(id) else { return Look::Gone };
        item.look(self.books.per_day(item.billed_as.as_deref()))
    }

    pub(crate) fn feeds(&self) -> Vec<Feed> {
        let feeds = self.shelves.iter().filter(|(_, shelf)| shelf.is_feed);
        let retired =
            self.retired.iter().map(|name| Feed { name: name.clone(), sight: Sight::Sees });
        feeds
            .map(|(scope, shelf)| Feed { name: scope.to_string(), sight: shelf.sight.clone() })
            .chain(retired)
            .collect()
    }
}
