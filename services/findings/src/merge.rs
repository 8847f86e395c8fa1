//! Compares an assessment with the stored results.
//!
//! Invariant: a violation retains its age until it passes, or is missing from a complete assessment.

use std::collections::BTreeMap;

use kit::findings::{Assessment, RuleResult, Verdict};
use model::{ResourceId, WallTime};
use store::{Change, Record};

use crate::stored::{Entry, RESULTS, Stale, bounded, results_name, split_name};

/// The problem itself is shown on the reporter, because it can name the objects of other teams.
pub(crate) const INCOMPLETE: &str = "the source could not read everything that this rule needs";

pub(crate) struct Merge<'a> {
    pub(crate) assessment: &'a Assessment,
    pub(crate) at: WallTime,
    /// The time of the stored assessment.
    pub(crate) previous_at: WallTime,
}

/// The old and new results of one resource and subject.
#[derive(Default)]
struct Pair<'a> {
    stored: Option<&'a Record<Vec<Entry>>>,
    reported: Vec<&'a RuleResult>,
}

impl Merge<'_> {
    /// Returns the writes for the records that differ.
    pub(crate) fn changes(&self, part_name: &str, stored: &[Record<Vec<Entry>>]) -> Vec<Change> {
        let mut pairs = BTreeMap::<String, Pair<'_>>::new();
        let mut unassessed = BTreeMap::<(ResourceId, String), &str>::new();
        for result in &self.assessment.results {
            let name = results_name(part_name, &result.resource_id, &result.subject);
            pairs.entry(name).or_default().reported.push(result);
            if let Verdict::NotAssessed(reason) = &result.verdict
                && result.subject.is_empty()
            {
                unassessed.insert((result.resource_id.clone(), result.rule.clone()), reason);
            }
        }
        for record in stored {
            pairs.entry(record.name().to_owned()).or_default().stored = Some(record);
        }
        let problem = self.assessment.problem.as_ref().map(|_| INCOMPLETE);
        let mut changes = Vec::new();
        for (name, Pair { stored, mut reported }) in pairs {
            let before = stored.and_then(|record| record.decode().ok()).unwrap_or_default();
            reported.sort_by_key(|&result| (&result.rule, precedence(&result.verdict)));
            reported.dedup_by(|a, b| a.rule == b.rule);
            let mut after: Vec<_> = reported.iter().map(|new| self.updated(new, &before)).collect();
            for old in before.iter().filter(|old| reported.iter().all(|new| new.rule != old.rule)) {
                let of_resource =
                    split_name(&name).and_then(|(id, _)| unassessed.get(&(id, old.rule.clone())));
                let reason = of_resource.copied().or(problem);
                after.extend(reason.map(|reason| self.retained(old, reason)));
            }
            after.sort_by(|a, b| a.rule.cmp(&b.rule));
            if after.is_empty() {
                changes.push(RESULTS.delete(&name));
            } else if after != before {
                changes.push(RESULTS.put(&name, &after));
            }
        }
        changes
    }

    fn updated(&self, new: &RuleResult, before: &[Entry]) -> Entry {
        let open = before.iter().find(|old| old.rule == new.rule && old.first_seen.is_some());
        let verdict = match (&new.verdict, open) {
            (Verdict::NotAssessed(reason), Some(open)) => return self.retained(open, reason),
            (Verdict::NotAssessed(reason), None) => Verdict::NotAssessed(bounded(reason)),
            (Verdict::Pass, _) => Verdict::Pass,
            (Verdict::Fail(evidence), _) => Verdict::Fail(bounded(evidence)),
            (Verdict::Expected { evidence, reason }, _) => {
                Verdict::Expected { evidence: bounded(evidence), reason: bounded(reason) }
            }
        };
        let is_violation = matches!(verdict, Verdict::Fail(_) | Verdict::Expected { .. });
        let since = open.and_then(|open| open.first_seen).unwrap_or(self.at);
        let first_seen = is_violation.then_some(since);
        Entry { rule: new.rule.clone(), verdict, first_seen, stale: None }
    }

    fn retained(&self, old: &Entry, reason: &str) -> Entry {
        let last_seen = old.stale.as_ref().map_or(self.previous_at, |stale| stale.last_seen);
        Entry { stale: Some(Stale { reason: bounded(reason), last_seen }), ..old.clone() }
    }
}

/// Of two results with the same identity, the worse one counts.
fn precedence(verdict: &Verdict) -> u8 {
    match verdict {
        Verdict::Fail(_) => 0,
        Verdict::NotAssessed(_) => 1,
        Verdict::Expected { .. } => 2,
        Verdict::Pass => 3,
    }
}
