//! The interface that each cloud provider implements.

use std::fmt;

use futures_util::future::BoxFuture;
use model::WallTime;

use crate::{
    CallError, Caller, CloudResource, CostEstimate, Kind, MetricMapping, MetricQuery,
    PartialPoints,
    cost::Export,
    firewall::{Exposure, Interface},
    services,
};

/// The API calls of one cloud. Each goes through the [`Caller`], which rate-limits, retries and counts it.
pub trait Provider: Send + Sync + 'static {
    /// Returns the accounts, projects or subscriptions to monitor.
    fn accounts<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<String>, CallError>>;

    /// Returns the scopes to list in the caller's account.
    fn scopes<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<Scope>, CallError>>;

    /// Returns true if the configuration includes this scope, provided that it exists. Resources of other scopes are
    /// removed.
    fn is_configured(&self, scope: &Scope) -> bool;

    /// Lists one scope, following all pages.
    fn list<'a>(
        &'a self,
        caller: &'a Caller,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<Listing, CallError>>;

    /// Returns the [`Scope::part`] that lists a kind.
    fn part_of(&self, kind: Kind) -> &'static str {
        kind.config_name()
    }

    /// Reads the firewalls of interfaces from one listing, and returns an exposure for each, in order.
    fn exposures<'a>(
        &'a self,
        caller: &'a Caller,
        interfaces: &'a [Interface],
    ) -> BoxFuture<'a, Result<Vec<Exposure>, CallError>>;

    /// Returns the available metrics.
    fn metric_mappings(&self) -> &'static [MetricMapping];

    /// Returns the maximum number of resources per query with this many series each.
    fn batch_size(&self, series: usize) -> usize;

    /// Estimates the cost of one batch.
    fn estimate_cost(&self, query: &MetricQuery) -> CostEstimate;

    /// Reads one batch.
    fn query_metrics<'a>(
        &'a self,
        caller: &'a Caller,
        query: &'a MetricQuery,
    ) -> BoxFuture<'a, Result<PartialPoints, CallError>>;

    /// Opens the configured billing export.
    fn export<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Export, CallError>>;

    /// Normalises a `ResourceId` from an export to the form of [`CloudResource::billed_as`].
    fn billed_as(&self, exported: &str) -> String {
        exported.to_lowercase()
    }
}

/// The unit of listing, which fails independently of others. Its `Display` form is the name of its feed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope {
    /// The account, project or subscription.
    pub account: String,
    /// The region, or [`Scope::ALL_REGIONS`].
    pub region: String,
    /// The resource kind, such as `instances`.
    pub part: String,
}

impl Scope {
    /// The region of a listing that covers all regions.
    pub const ALL_REGIONS: &str = "all";

    /// Creates a scope.
    #[must_use]
    pub fn new(account: &str, region: &str, part: &str) -> Self {
        Self { account: account.to_owned(), region: region.to_owned(), part: part.to_owned() }
    }

    /// Formats the account and region for messages.
    pub(crate) fn location(&self) -> String {
        match self.region.as_str() {
            Self::ALL_REGIONS => self.account.clone(),
            region => format!("{} in {region}", self.account),
        }
    }

    pub(crate) fn is_service(&self) -> bool {
        self.part.starts_with(services::PART_PREFIX)
    }

    /// Returns true if the resources come from the configuration, so listing them says nothing about the provider.
    pub(crate) fn is_declared(&self) -> bool {
        self.is_service() || self.part == Kind::Budget.config_name()
    }

    pub(crate) fn from_feed(feed: &str) -> Option<Self> {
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
    pub resources: Vec<CloudResource>,
    /// The error if part of the listing, such as a zone, is missing. A partial listing removes no resources.
    pub partial_error: Option<CallError>,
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
    pub fn of(resources: Vec<CloudResource>) -> Self {
        Self { resources, ..Self::default() }
    }

    /// Marks the end of the calls that list resources; later calls only fetch health data.
    pub fn mark_resources_listed(&mut self) {
        self.has_all = self.partial_error.is_none();
    }

    /// Passes the result of a call through, and marks the listing as partial if the call failed.
    ///
    /// # Errors
    ///
    /// Returns the call's error.
    pub fn record<T>(&mut self, response: Result<T, CallError>) -> Result<T, CallError> {
        response.inspect_err(|error| {
            self.partial_error.get_or_insert_with(|| error.clone());
        })
    }
}
