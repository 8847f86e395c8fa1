//! The stored form of assessments. Their times are apart from their results, so that confirming any number of results
//! is one small write.
//!
//! Invariant: the segments of a name are separated by tabs, and contain none.

use kit::findings::Verdict;
use model::{
    Generation, HealthStatus, Incarnation, Resource, ResourceId, WallTime, outcome::sanitize,
    selector::Selector,
};
use serde::{Deserialize, Serialize};
use store::{Collection, Limits, Prefix};

/// About a dozen lines on a terminal.
pub(crate) const MAX_TEXT_CHARS: usize = 1_000;

/// By reporter and part. `write` bounds both collections.
pub(crate) static PARTS: Collection<Part> = Collection::json(Prefix::FindingPart, Limits::NONE);
/// By the name of their part, the resource and the subject; sorted by rule.
pub(crate) static RESULTS: Collection<Vec<Entry>> =
    Collection::postcard(Prefix::FindingResults, Limits::NONE);

/// An assessment without its results.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Part {
    pub(crate) reporter: ResourceId,
    pub(crate) origin: Origin,
    pub(crate) rules: Vec<String>,
    pub(crate) problem: Option<String>,
    pub(crate) assessed_at: WallTime,
    pub(crate) valid_until: WallTime,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Origin {
    /// This declaration of a check or source.
    Declaration(Incarnation, Generation),
    /// An import by a caller with this scope.
    Import(Selector),
}

/// The result of one rule.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) rule: String,
    pub(crate) verdict: Verdict,
    /// Set exactly for violations.
    pub(crate) first_seen: Option<WallTime>,
    /// Set if the verdict is from an earlier assessment.
    pub(crate) stale: Option<Stale>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Stale {
    pub(crate) reason: String,
    pub(crate) last_seen: WallTime,
}

impl Part {
    /// Returns true if its reporter has become CRITICAL since, and so may have lost its target.
    pub(crate) fn predates_failure(&self, reporter: &Resource) -> bool {
        reporter.status() == HealthStatus::Critical
            && self.assessed_at < reporter.state.health_since
    }
}

impl Origin {
    pub(crate) fn of(row: &Resource) -> Self {
        Self::Declaration(row.identity.incarnation, row.identity.generation)
    }
}

pub(crate) fn reporter_prefix(reporter: &ResourceId) -> String {
    format!("{reporter}\t")
}

/// Returns the name of a part, which is the prefix of the names of its results.
pub(crate) fn part_name(reporter: &ResourceId, part: &str) -> String {
    format!("{reporter}\t{}\t", sanitize(part))
}

pub(crate) fn results_name(part_name: &str, id: &ResourceId, subject: &str) -> String {
    format!("{part_name}{id}\t{}", sanitize(subject))
}

/// Returns the resource and the subject in the name of results.
pub(crate) fn split_name(name: &str) -> Option<(ResourceId, &str)> {
    let mut segments = name.split('\t').skip(2);
    Some((segments.next()?.parse().ok()?, segments.next()?))
}

/// Bounds a text from a monitored system, and removes its control characters.
pub(crate) fn bounded(text: &str) -> String {
    let printable = |found: char| if found.is_control() { ' ' } else { found };
    let mut rest = text.chars();
    let mut retained: String = rest.by_ref().take(MAX_TEXT_CHARS).map(printable).collect();
    retained.extend(rest.next().map(|_| '…'));
    retained
}
