//! What one cloud brings: its calls, and what their answers mean.

use std::fmt;

use futures_util::future::BoxFuture;
use model::WallTime;

use crate::{Asked, Caller, Gauge, Points, Quote, Thing, Trouble, cost::Export};

/// The calls of one cloud. Each goes through the [`Caller`], which limits, repeats and counts it.
pub trait Provider: Send + Sync + 'static {
    /// The accounts, projects or subscriptions to watch.
    fn accounts<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<String>, Trouble>>;

    /// The listings of the caller's account.
    fn scopes<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<Scope>, Trouble>>;

    /// Whether the declaration asks for a listing, if the cloud has it. What others have found is removed.
    fn declares(&self, scope: &Scope) -> bool;

    /// Makes one listing, with all its pages.
    fn list<'a>(
        &'a self,
        caller: &'a Caller,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<Listing, Trouble>>;

    /// What can be measured.
    fn gauges(&self) -> &'static [Gauge];

    /// For how many resources so many series can be asked at once.
    fn batch(&self, series: usize) -> usize;

    /// What one batch costs.
    fn quote(&self, asked: &Asked) -> Quote;

    /// Reads one batch.
    fn measure<'a>(
        &'a self,
        caller: &'a Caller,
        asked: &'a Asked,
    ) -> BoxFuture<'a, Result<Points, Trouble>>;

    /// Opens the billing export that the declaration names.
    fn export<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Export, Trouble>>;

    /// A `ResourceId` of an export, as [`Thing::billed_as`] has it.
    fn billed_as(&self, exported: &str) -> String {
        exported.to_lowercase()
    }
}

/// What is listed at once, and fails alone. Its text is the name of its feed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope {
    /// The account, project or subscription.
    pub account: String,
    /// The region, or [`Scope::EVERYWHERE`].
    pub region: String,
    /// What is listed, such as `instances`.
    pub part: String,
}

impl Scope {
    /// The region of a listing that has all regions.
    pub const EVERYWHERE: &str = "all";

    /// This one.
    #[must_use]
    pub fn new(account: &str, region: &str, part: &str) -> Self {
        Self { account: account.to_owned(), region: region.to_owned(), part: part.to_owned() }
    }

    /// Where it is, for people.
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

/// What a listing has found.
#[derive(Debug, Default)]
pub struct Listing {
    /// The resources.
    pub things: Vec<Thing>,
    /// Why a part is missing, such as a zone. Such a listing removes nothing.
    pub gap: Option<Trouble>,
    /// Whether it has all resources nevertheless, and lacks only the health of some.
    pub has_all: bool,
    /// When something looks otherwise by time alone, by the cloud's clock.
    pub due: Option<WallTime>,
    /// What it has cost, in US dollars.
    pub dollars: f64,
}

impl Listing {
    /// A whole one.
    #[must_use]
    pub fn of(things: Vec<Thing>) -> Self {
        Self { things, ..Self::default() }
    }

    /// All calls for resources are made. Those that follow ask how they are.
    pub fn now_for_health(&mut self) {
        self.has_all = self.gap.is_none();
    }

    /// What a call has answered; if it has failed, the listing has a gap.
    ///
    /// # Errors
    /// Why it has failed.
    pub fn part<T>(&mut self, answer: Result<T, Trouble>) -> Result<T, Trouble> {
        answer.inspect_err(|trouble| {
            self.gap.get_or_insert_with(|| trouble.clone());
        })
    }
}
