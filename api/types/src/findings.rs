//! `/api/v1/findings`: security findings.

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Maximum number of findings in a page, which then has about 1 MB.
pub const MAX_PAGE_SIZE: u64 = 1_000;

/// The severity of a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = FindingSeverity)]
pub enum Severity {
    /// Hardening.
    Low,
    /// A missing safeguard.
    Medium,
    /// A weakness that gives access.
    High,
    /// A weakness that needs attention now.
    Critical,
}

/// The state of a finding, in the order of lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = FindingState)]
pub enum State {
    /// The resource violates the rule, or did when it was last assessed.
    Fail,
    /// The input is missing or stale.
    NotAssessed,
    /// An exception accepts the violation.
    Excepted,
    /// The resource satisfies the rule.
    Pass,
}

/// The result of one rule for one resource.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = SecurityFinding)]
pub struct Finding {
    /// The rule's id.
    pub rule: String,
    /// The rule's title.
    pub title: String,
    /// The resource.
    pub resource_id: String,
    /// The part of the resource that it concerns, such as a user of a cluster; usually empty.
    pub subject: String,
    /// The rule's severity.
    pub severity: Severity,
    /// Its state.
    pub state: State,
    /// The violation, or the reason that the rule was not assessed.
    pub evidence: String,
    /// The remedy.
    pub fix: String,
    /// The check, source or import that assessed it.
    pub reporter: String,
    /// The start of the violation.
    #[schema(required, format = DateTime)]
    pub first_seen: Option<String>,
    /// The last stored assessment. One that changes nothing is not always stored.
    #[schema(required, format = DateTime)]
    pub last_seen: Option<String>,
    /// The reason that a violation could not be assessed again.
    #[schema(required)]
    pub stale: Option<String>,
    /// The exception that accepts it.
    #[schema(required)]
    pub exception: Option<FindingException>,
}

/// An accepted risk.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct FindingException {
    /// Its name in `/api/v1/exceptions`; null if it is shipped.
    #[schema(required)]
    pub name: Option<String>,
    /// The rule's id.
    pub rule: String,
    /// The person or team that is responsible.
    pub owner: String,
    /// The justification.
    pub reason: String,
    /// Its end; null if it is shipped.
    #[schema(required, format = DateTime)]
    pub expires: Option<String>,
}

/// The number of findings in each state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = FindingCounts)]
pub struct Counts {
    /// Passed.
    pub pass: u64,
    /// Failed.
    pub fail: u64,
    /// Excepted.
    pub excepted: u64,
    /// Not assessed.
    pub not_assessed: u64,
}

/// A rule with its results.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FindingRule {
    /// Its id.
    pub id: String,
    /// The violation, in one line.
    pub title: String,
    /// Its severity.
    pub severity: Severity,
    /// The remedy.
    pub fix: String,
    /// Its share of the list's `counts`.
    pub counts: Counts,
}

/// A page of findings.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct FindingList {
    /// The setting `findings.enabled`. While it is false, there are no items.
    pub enabled: bool,
    /// The findings, by state, descending severity, rule and resource.
    pub items: Vec<Finding>,
    /// The number of items on all pages.
    pub total: u64,
    /// The findings that match all filters other than `state`.
    pub counts: Counts,
    /// The time until recent Kubernetes rollouts and imports are assessed; at most 25.
    #[serde(default)]
    pub pending_seconds: u64,
    /// All rules.
    pub rules: Vec<FindingRule>,
    /// The value of the parameter `continue` for the next page; null on the last one.
    #[schema(required)]
    pub next: Option<String>,
    /// The reason why recent findings may be missing.
    #[schema(required)]
    pub warning: Option<String>,
}

impl Severity {
    /// Returns its name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Low => "low",
            Self::Medium => "medium",
            Self::High => "high",
            Self::Critical => "critical",
        }
    }
}

impl FromStr for Severity {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let all = [Self::Low, Self::Medium, Self::High, Self::Critical];
        let found = all.into_iter().find(|one| one.as_str().eq_ignore_ascii_case(text));
        found.ok_or("expected low, medium, high or critical")
    }
}

impl State {
    /// All states.
    pub const ALL: [Self; 4] = [Self::Fail, Self::NotAssessed, Self::Excepted, Self::Pass];

    /// Returns its name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Fail => "fail",
            Self::NotAssessed => "not_assessed",
            Self::Excepted => "excepted",
            Self::Pass => "pass",
        }
    }
}

impl FromStr for State {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.into_iter().find(|one| one.as_str().eq_ignore_ascii_case(text));
        found.ok_or("expected fail, not_assessed, excepted or pass")
    }
}

impl Counts {
    /// Returns the count of a state.
    pub fn of(&mut self, state: State) -> &mut u64 {
        match state {
            State::Fail => &mut self.fail,
            State::NotAssessed => &mut self.not_assessed,
            State::Excepted => &mut self.excepted,
            State::Pass => &mut self.pass,
        }
    }
}

impl std::ops::AddAssign for Counts {
    fn add_assign(&mut self, other: Self) {
        self.pass += other.pass;
        self.fail += other.fail;
        self.excepted += other.excepted;
        self.not_assessed += other.not_assessed;
    }
}
