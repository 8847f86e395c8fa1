//! The interface that each cloud provider implements.

use std::fmt;

use futures_util::future::BoxFuture;
use model::WallTime;

use crate::{Asked, Caller, Gauge, Points, Quote, Thing, Trouble, cost::Export};

/// The API calls of one cloud. Each goes through the [`Caller`], which rate-limits, retries and counts it.
pub trait Provider: Send + Sync + 'static {
    /// Returns the accounts, projects or subscriptions to monitor.
    fn accounts<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<String>, Trouble>>;

    /// Returns the scopes to list in the caller's account.
    fn scopes<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<Scope>, Trouble>>;

    /// Returns true if the configuration includes this scope, provided that it exists. Resources of other scopes are
    /// removed.
    fn declares(&self, scope: &Scope) -> bool;

    /// Lists one scope, following all pages.
    fn list<'a>(
        &'a self,
        caller: &'a Caller,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<Listing, Trouble>>;

    /// Returns the available metrics.
    fn gauges(&self) -> &'static [Gauge];

    /// Returns the maximum number of resources per query with this many series each.
    fn batch(&self, series: usize) -> usize;

    /// Estimates the cost of one batch.
    fn quote(&self, asked: &Asked) -> Quote;

    /// Reads one batch.
    fn measure<'a>(
        &'a self,
        caller: &'a Caller,
        asked: &'a Asked,
    ) -> BoxFuture<'a, Result<Points, Trouble>>;

    /// Opens the configured billing export.
    fn export<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Export, Trouble>>;

    /// Normalises a `ResourceId` from an export to the form of [`Thing::billed_as`].
    fn billed_as(&self, exported: &str) -> String {
        exported.to_lowercase()
    }
}

/// The unit of listing, which fails independently of others. Its `Display` form is the name of its feed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope {
    /// The account, project or subscription.
    pub account: String,
    /// The region, or [`Scope::EVERYWHERE`].
    pub region: String,
    /// The resource kind, such as `instances`.
    pub part: String,
}

impl Scope {
    /// The region of a listing that covers all regions.
    pub const EVERYWHERE: &str = "all";

    /// Creates a scope.
    #[must_use]
    pub fn new(account: &str, region: &str, part: &str) -> Self {
        Self { account: account.to_owned(), region: region.to_owned(), part: part.to_owned() }
    }

    /// Formats the account and region for messages.
    pub(crate) fn place(&self) -> String {
        match self.region.as_str() {
            Self::EVERYWHERE => self.account.clone(),
            region => format!("{} in {region}", self.account),
        }
    }

    pub(crate) fn of_feed(feed: &str) -> Option<Self> {
        let (account, rest) = feed.split_once('/')?;
        let (region, part) = rest.split_once('/')?;
        Some(Self::new(account, region, part))
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.account, self.region, self.part)
    }
}

/// The result of listing a scope.
#[derive(Debug, Default)]
pub struct Listing {
    /// The resources.
    pub things: Vec<Thing>,
    /// The error if part of the listing, such as a zone, is missing. A partial listing removes no resources.
    pub gap: Option<Trouble>,
    /// True if all resources are present despite the error, and only some health data is missing.
    pub has_all: bool,
    /// The next time, by the provider's clock, at which a state changes through time alone.
    pub due: Option<WallTime>,
    /// Cost of the listing in US dollars.
    pub dollars: f64,
}

impl Listing {
    /// Creates a complete listing.
    #[must_use]
    pub fn of(things: Vec<Thing>) -> Self {
        Self { things, ..Self::default() }
    }

    /// Marks the end of the calls that list resources; later calls only fetch health data.
    pub fn now_for_health(&mut self) {
        self.has_all = self.gap.is_none();
    }

    /// Passes the result of a call through, and marks the listing as partial if the call failed.
    ///
    /// # Errors
    ///
    /// Returns the call's error.
    pub fn part<T>(&mut self, answer: Result<T, Trouble>) -> Result<T, Trouble> {
        answer.inspect_err(|trouble| {
            self.gap.get_or_insert_with(|| trouble.clone());
        })
    }
}
