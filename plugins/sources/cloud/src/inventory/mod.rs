//! Cache of all resources and listings of a cloud source.
//!
//! Invariant: listings are eventually consistent, so a resource is removed only after it is missing from two
//! consecutive complete listings. This also holds across a takeover, because the resources of the previous run are
//! inherited.

mod item;
mod listing_state;

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use kit::source::{Feed, FeedState, ResourceLookup};
use model::{
    Resource, ResourceId, ResourceSpec,
    attempt::{Attempt, Cause, Phase},
};
use tokio::time::Instant;

pub(crate) use self::{item::TrackedResource, listing_state::ListingState};
use crate::{CallError, CloudResource, Scope, cost::BillingState};

/// Number of consecutive complete listings that a resource must be missing from before it is removed.
const MISSES_BEFORE_REMOVAL: u32 = 2;
/// If more than half of a listing's resources, and at least this many, vanish at once, the listing may have been
/// silently truncated.
const MASS_REMOVAL_THRESHOLD: usize = 5;

/// Resources, listings, accounts and billing data of a source.
#[derive(Debug, Default)]
pub(crate) struct Inventory {
    /// Boxed, because up to half of the table is empty.
    pub(crate) items: HashMap<ResourceId, Box<TrackedResource>>,
    pub(crate) listings: BTreeMap<Scope, ListingState>,
    retired: BTreeSet<String>,
    /// The accounts, once discovered, each with the result of the last discovery of its scopes.
    pub(crate) accounts: Option<BTreeMap<String, Option<Result<(), CallError>>>>,
    /// The error of the last account discovery, if it failed.
    pub(crate) accounts_error: Option<CallError>,
    pub(crate) billing: BillingState,
    /// Resources whose changes have not been reported to the shards.
    pub(crate) changed: BTreeSet<ResourceId>,
    pub(crate) feeds_changed: bool,
}

impl Inventory {
    /// Applies a listing: its resources with their specs, its error if any, and whether it contains all resources.
    pub(crate) fn apply_listing(
        &mut self,
        scope: &Scope,
        found: Vec<(Arc<ResourceSpec>, CloudResource)>,
        (error, has_all): (Option<CallError>, bool),
        ttl: Duration,
    ) {
        let gap = error.as_ref().filter(|_| !has_all);
        let listing_state = self.listings.entry(scope.clone()).or_default();
        let mut absent = std::mem::take(&mut listing_state.members);
        let known = absent.len();
        for (spec, resource) in found {
            let id = spec.id.clone();
            absent.remove(&id);
            let tracked_resource = self
                .items
                .entry(id.clone())
                .or_insert_with(|| Box::new(TrackedResource::new(Arc::clone(&spec))));
            if tracked_resource.listed(spec, resource, ttl) {
                self.changed.insert(id.clone());
            }
            listing_state.members.insert(id);
        }
        let is_suspect = absent.len() >= MASS_REMOVAL_THRESHOLD && absent.len() * 2 > known;
        let feed = scope.to_string();
        for id in absent {
            // The resource may have moved to another listing.
            let Some(tracked_resource) = self
                .items
                .get_mut(&id)
                .filter(|tracked_resource| tracked_resource.spec.check.feed() == Some(&feed))
            else {
                continue;
            };
            tracked_resource.missing += u32::from(gap.is_none());
            let is_gone = gap.is_none()
                && tracked_resource.missing >= MISSES_BEFORE_REMOVAL
                && (!is_suspect || tracked_resource.state_age() >= ttl);
            if is_gone || gap.is_some_and(|gap| tracked_resource.mark_unreported(gap, ttl)) {
                self.changed.insert(id.clone());
            }
            if is_gone {
                self.items.remove(&id);
            } else {
                listing_state.members.insert(id);
            }
        }
        listing_state.responded_at = Some(Instant::now());
        listing_state.record_result(error, has_all);
        self.feeds_changed |= !listing_state.is_feed && !listing_state.members.is_empty();
        listing_state.is_feed |= !listing_state.members.is_empty();
    }

    /// Records a failed listing.
    pub(crate) fn record_failure(&mut self, scope: &Scope, error: CallError) {
        self.listings.entry(scope.clone()).or_default().record_result(Some(error), false);
    }

    /// Inherits a resource from a previous run.
    pub(crate) fn inherit(&mut self, row: &Resource, scope: Scope, until: Instant) {
        let is_service = scope.is_service();
        let listing_state = self.listings.entry(scope).or_default();
        (listing_state.is_feed, self.feeds_changed) = (true, true);
        let tracked_resource = self
            .items
            .entry(row.id().clone())
            .or_insert_with(|| Box::new(TrackedResource::new(Arc::clone(&row.spec))));
        listing_state.inherited_rounds.extend(tracked_resource.inherit(row, is_service, until));
        listing_state.members.insert(row.id().clone());
    }

    /// Retires a feed of a previous run that is no longer configured. It is reported as healthy and empty, so its
    /// resources are removed.
    pub(crate) fn retire(&mut self, feed: &str) {
        self.feeds_changed |= self.retired.insert(feed.to_owned());
    }

    /// Records that a scope is no longer listed. Its resources stay and become UNKNOWN.
    pub(crate) fn withdraw(&mut self, scope: &Scope) {
        if let Some(listing_state) = self.listings.get_mut(scope) {
            (listing_state.is_polled, listing_state.error, listing_state.metrics_error) =
                (false, None, None);
            (listing_state.meters, listing_state.round) = (Arc::default(), (0, 0.0, Duration::MAX));
        }
    }

    /// Returns the attempt behind a failure of all listings, if the provider was not reached.
    pub(crate) fn failed_attempt(&self) -> Option<Attempt> {
        let accounts = self.accounts.iter().flatten();
        let accounts = accounts.filter_map(|(_, how)| how.as_ref()?.as_ref().err());
        let listings = self.listings.values().filter_map(|listing| listing.error.as_ref());
        let listings = listings.map(|(error, _)| error);
        match self.accounts_error.iter().chain(accounts).chain(listings).next() {
            Some(first) => first.attempt,
            // The listings have expired while their requests are still pending.
            None => Some(Attempt::new(Phase::Waiting, Cause::TimedOut)),
        }
    }

    /// Stores a queried metric.
    pub(crate) fn set_reading(
        &mut self,
        id: &ResourceId,
        name: Cow<'static, str>,
        value: Option<f64>,
        until: Instant,
    ) {
        if let Some(tracked_resource) = self.items.get_mut(id) {
            tracked_resource.set_reading(name, value, until);
            self.changed.insert(id.clone());
        }
    }

    /// Updates the status of each feed: a listing without a response for too long is unavailable.
    pub(crate) fn update_feed_statuses(&mut self, ttl: Duration) {
        for (scope, listing_state) in
            self.listings.iter_mut().filter(|(_, listing_state)| listing_state.is_feed)
        {
            let inactive_reason = || {
                let account = self.accounts.as_ref().map(|all| all.get(&scope.account));
                match (account, &self.accounts_error) {
                    (Some(Some(Some(Err(error)))), _) | (None, Some(error)) => error.to_string(),
                    (None | Some(Some(None)), _) => {
                        "the cloud provider has not responded yet".to_owned()
                    }
                    (Some(_), _) => format!(
                        "the cloud provider no longer offers {scope}; to remove its resources, list the \
                         remaining accounts and regions explicitly"
                    ),
                }
            };
            let feed_state = listing_state.current_status(scope, ttl, inactive_reason);
            self.feeds_changed |= feed_state != listing_state.status;
            listing_state.status = feed_state;
        }
    }

    /// Returns the time until which no feed's status changes through time alone.
    pub(crate) fn next_expiry(&self, ttl: Duration) -> Instant {
        let now = Instant::now();
        let validities = self.listings.values().map(|listing_state| listing_state.validity(ttl));
        let expiries = validities.map(|(since, limit)| since + limit);
        expiries.filter(|at| *at > now).min().unwrap_or(now + ttl)
    }

    /// Returns true if the scope's account has any resources in its region.
    pub(crate) fn is_populated(&self, scope: &Scope) -> bool {
        let from = self.listings.range(Scope::new(&scope.account, &scope.region, "")..);
        let mut beside = from.take_while(|(other, _)| {
            other.account == scope.account && other.region == scope.region
        });
        beside.any(|(_, listing_state)| !listing_state.members.is_empty())
    }

    /// Returns true until every listing has been attempted once.
    pub(crate) fn is_starting(&self) -> bool {
        let Some(accounts) = &self.accounts else { return self.accounts_error.is_none() };
        accounts.values().any(Option::is_none)
            || self.listings.values().any(ListingState::is_starting)
    }

    pub(crate) fn view(&self, id: &ResourceId) -> ResourceLookup {
        let Some(tracked_resource) = self.items.get(id) else { return ResourceLookup::Gone };
        tracked_resource.view(self.billing.per_day(tracked_resource).as_deref())
    }

    pub(crate) fn feeds(&self) -> Vec<Feed> {
        let feeds = self.listings.iter().filter(|(_, listing_state)| listing_state.is_feed);
        let retired =
            self.retired.iter().map(|name| Feed { name: name.clone(), state: FeedState::Synced });
        feeds
            .map(|(scope, listing_state)| Feed {
                name: scope.to_string(),
                state: listing_state.status.clone(),
            })
            .chain(retired)
            .collect()
    }
}
