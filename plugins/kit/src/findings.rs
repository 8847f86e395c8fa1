//! The interface through which checks and sources report security findings. The rules' severities and fixes are in
//! `services/findings/rules.yaml`.
//!
//! Invariant: only a pass, or a complete assessment without it, closes a finding. Silence never does.

pub mod images;

use model::{Millis, ResourceId};
use serde::{Deserialize, Serialize};

/// Receives the assessments of a node or an agent.
pub trait FindingStore: Send + Sync + 'static {
    /// Returns `findings.enabled`, which can change at any time. While it is false, nothing may be requested or run
    /// for an assessment.
    fn is_enabled(&self) -> bool;

    /// Replaces one part of the results of the check or source `reporter`. Never blocks; only changes are replicated.
    fn report(&self, reporter: &ResourceId, assessment: Assessment);

    /// Returns the verdicts of [`images::RULES`] from the imported reports, for an image that a resource runs; `None`
    /// if no import applies to it. `digest` is that of the running image, if it is known. Reads only memory.
    fn assess_image(
        &self,
        resource: &ResourceId,
        image: &str,
        digest: Option<&str>,
    ) -> Option<[Verdict; 2]> {
        let _ = (resource, image, digest);
        None
    }
}

/// All results that come from one input, such as a cluster's role bindings.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Assessment {
    /// The input's name, which is stable and unique for its reporter.
    pub part: String,
    /// The ids of the rules that it covers, including those that apply to nothing.
    pub rules: Vec<String>,
    /// The results become stale unless they are reported again within half of this time.
    pub valid_for: Millis,
    /// The reason that `results` is incomplete, such as a missing permission. Earlier results are then kept as stale.
    pub problem: Option<String>,
    /// The results, including passes.
    pub results: Vec<RuleResult>,
}

/// The result of one rule for one resource.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RuleResult {
    /// The rule's id.
    pub rule: String,
    /// The resource. It should outlast rollouts, like a workload, because a finding's age belongs to it.
    pub resource_id: ResourceId,
    /// Distinguishes several results of a rule for one resource, such as the users of a cluster; usually empty.
    pub subject: String,
    /// The verdict.
    pub verdict: Verdict,
}

/// The verdict of a rule. Each change of a text is replicated, so texts contain no times or pod names.
///
/// It is stored with postcard, so a new variant goes last.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Verdict {
    /// The resource satisfies the rule.
    Pass,
    /// It violates the rule, with this evidence.
    Fail(String),
    /// It violates the rule by design, as a network plugin does. Users see this as a shipped exception.
    Expected {
        /// The violation.
        evidence: String,
        /// The reason that it is necessary.
        reason: String,
    },
    /// The rule cannot be evaluated, for this reason.
    NotAssessed(String),
}

impl Assessment {
    /// Creates a complete assessment without results.
    #[must_use]
    pub fn new(part: &str, rules: &[&str], valid_for: Millis) -> Self {
        let rules = rules.iter().map(|&rule| rule.to_owned()).collect();
        Self { part: part.to_owned(), rules, valid_for, problem: None, results: Vec::new() }
    }

    /// Appends a result.
    pub fn push(&mut self, rule: &str, resource_id: &ResourceId, subject: &str, verdict: Verdict) {
        self.results.push(RuleResult {
            rule: rule.to_owned(),
            resource_id: resource_id.clone(),
            subject: subject.to_owned(),
            verdict,
        });
    }
}
