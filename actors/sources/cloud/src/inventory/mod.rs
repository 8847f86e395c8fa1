//! All that a source knows of its cloud.
//!
//! Invariant: a resource is removed only after two whole listings in a row without it, since listings are eventually
//! consistent. That holds across a takeover: what a former start has found is inherited.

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

/// Whole listings in a row that must lack a resource.
const MISSED: u32 = 2;
/// If more than half of a listing vanishes at once, and at least so many, it may have ended early without saying so.
const MANY: usize = 5;

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct Inventory {
    pub(crate) items: HashMap<ResourceId, Item>,
    pub(crate) shelves: BTreeMap<Scope, Shelf>,
    retired: BTreeSet<String>,
    /// The accounts, once they are known, each with how the last look for its listings went.
    pub(crate) accounts: Option<BTreeMap<String, Option<Result<(), Trouble>>>>,
    /// Why the accounts are not known, or not anew.
    pub(crate) no_accounts: Option<Trouble>,
    pub(crate) books: Books,
    /// What the shards have not been told of.
    pub(crate) changed: BTreeSet<ResourceId>,
    pub(crate) has_turned: bool,
}

impl Inventory {
    /// Takes in a listing: its resources with their declarations, what has failed, and whether it has all resources.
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
            // Another listing may have it by now.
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

    /// A listing has failed.
    pub(crate) fn miss(&mut self, scope: &Scope, trouble: Trouble) {
        self.shelves.entry(scope.clone()).or_default().note(Some(trouble));
    }

    /// Takes in what a former start has left.
    pub(crate) fn inherit(&mut self, row: &Resource, scope: Scope, until: Instant) {
        let shelf = self.shelves.entry(scope).or_default();
        (shelf.is_feed, self.has_turned) = (true, true);
        let item =
            self.items.entry(row.id().clone()).or_insert_with(|| Item::new(Arc::clone(&row.spec)));
        shelf.has_inherited_metrics |= item.inherit(row, until);
        shelf.members.insert(row.id().clone());
    }

    /// The declaration no longer asks for a feed of a former start. It sees, and has nothing: its resources are gone.
    pub(crate) fn retire(&mut self, feed: &str) {
        self.has_turned |= self.retired.insert(feed.to_owned());
    }

    /// Nobody makes a listing any more. What it has found stays, and turns UNKNOWN.
    pub(crate) fn withdraw(&mut self, scope: &Scope) {
        if let Some(shelf) = self.shelves.get_mut(scope) {
            (shelf.is_asked, shelf.trouble, shelf.unmeasured) = (false, None, None);
            (shelf.meters, shelf.round) = (Arc::default(), (0, 0.0, Duration::MAX));
        }
    }

    /// Takes in a metric that was asked for.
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

    /// Lets time pass: a listing without an answer for too long is blind.
    pub(crate) fn look_at_sights(&mut self, ttl: Duration) {
        for (scope, shelf) in self.shelves.iter_mut().filter(|(_, shelf)| shelf.is_feed) {
            let unasked = || {
                let account = self.accounts.as_ref().map(|all| all.get(&scope.account));
                match (account, &self.no_accounts) {
                    (Some(Some(Some(Err(trouble)))), _) | (None, Some(trouble)) => {
                        trouble.to_string()
                    }
                    (None | Some(Some(None)), _) => "the cloud has not answered yet".to_owned(),
                    (Some(_), _) => format!(
                        "the cloud no longer offers {scope}; to forget it, list the accounts and regions that remain"
                    ),
                }
            };
            let sight = shelf.sight_now(scope, ttl, unasked);
            self.has_turned |= sight != shelf.sight;
            shelf.sight = sight;
        }
    }

    /// Whether an account has anything in a region.
    pub(crate) fn is_populated(&self, scope: &Scope) -> bool {
        let from = self.shelves.range(Scope::new(&scope.account, &scope.region, "")..);
        let mut beside = from.take_while(|(other, _)| {
            other.account == scope.account && other.region == scope.region
        });
        beside.any(|(_, shelf)| !shelf.members.is_empty())
    }

    /// Whether not everything has been asked once yet.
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
