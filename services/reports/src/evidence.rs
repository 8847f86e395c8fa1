//! The evidence report, which maps results to the control numbers in `controls.yaml`.
//!
//! Invariant: evidence has a result, but a control has none. That judgement is the auditor's.

mod audit;
mod outcome;
mod render;
#[cfg(test)]
mod tests;

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use api_types::{
    evidence::{Evidence, EvidenceRecord, EvidenceReport, EvidenceTopic},
    findings::{Finding, State},
};
use findings::Findings;
use model::{WallTime, selector::Selector};
use pager::Summary;
use serde::Deserialize;

pub use self::{
    audit::verify_audit_logs,
    outcome::Outcome,
    render::{csv, page},
};

/// A report with this many findings has about 5 MB.
const MAX_FINDINGS: usize = 10_000;
const METHOD: [&str; 3] = [
    "This is evidence for an auditor, not an opinion on any control. It covers only monitored resources and a technical \
     part of each listed control. All other controls were not assessed, nor were policies, contracts, staff or premises.",
    "A result is the worst in the period, in the order fail, not assessed, excepted, pass. Findings and backups count \
     by whole UTC days. A rule has no results while findings are disabled, or if it applies to no resource.",
    "Single findings, exceptions and accounts are listed as they were when the report was made. The audit log has \
     earlier exceptions and accounts.",
];

/// The evidence about Bellwether itself, which only admins may read.
pub struct OwnEvidence {
    /// Its backups.
    pub backups: Outcome,
    /// Its authentication.
    pub access: Outcome,
    /// The verification of its audit logs.
    pub audit_chain: Outcome,
    /// Its users and tokens.
    pub accounts: Vec<EvidenceRecord>,
    /// The verified part of each audit log.
    pub audit_logs: Vec<EvidenceRecord>,
}

/// The inputs of a report, other than findings.
pub struct Inputs {
    /// The time of the report.
    pub now: WallTime,
    /// The period.
    pub period: Range<WallTime>,
    /// The resources that it covers.
    pub scope: Selector,
    /// Their uptime.
    pub uptime: Summary,
    /// The share of the time in WARNING that counts as downtime.
    pub degraded: f64,
    /// `None` unless the caller is an admin.
    pub own: Option<OwnEvidence>,
}

/// An entry of `controls.yaml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Mapping {
    title: String,
    evidence: Vec<String>,
    controls: BTreeMap<String, Vec<String>>,
}

impl Inputs {
    /// Builds the report. Blocks the thread.
    #[must_use]
    pub fn into_report(self, service: &Findings) -> EvidenceReport {
        let Range { start, end } = self.period;
        let scope =
            if self.scope.is_empty() { "all resources".to_owned() } else { self.scope.to_string() };
        let mut notes = vec![format!("From {start} to {end}, for {scope}. Made at {}.", self.now)];
        if !service.is_enabled() {
            notes.push("Findings are disabled.".to_owned());
        }
        notes.extend(METHOD.map(str::to_owned));
        let topics = self.topics(&service.days(start..end, &self.scope));
        let findings = self.open_findings(service, &mut notes);
        let exceptions = service.exceptions(&self.scope);
        let (accounts, audit_logs) =
            self.own.map(|own| (own.accounts, own.audit_logs)).unwrap_or_default();
        EvidenceReport { notes, topics, findings, exceptions, accounts, audit_logs }
    }

    fn topics(&self, days: &[findings::Day]) -> Vec<EvidenceTopic> {
        let document = config::prometheus::parse_yaml(include_bytes!("../controls.yaml"));
        let mappings: Vec<Mapping> =
            serde_json::from_value(document.expect("a test parses it")).expect("a test decodes it");
        let topics = mappings.into_iter().map(|mapping| EvidenceTopic {
            title: mapping.title,
            controls: mapping.controls,
            evidence: mapping.evidence.into_iter().map(|id| self.evidence(id, days)).collect(),
        });
        topics.collect()
    }

    fn evidence(&self, id: String, days: &[findings::Day]) -> Evidence {
        let own = |part: fn(&OwnEvidence) -> &Outcome| match &self.own {
            Some(own) => part(own).clone(),
            None => Outcome::new(State::NotAssessed, "Only an admin's report has this."),
        };
        let (title, outcome) = match id.as_str() {
            "uptime" => (
                "An uptime objective was missed",
                Outcome::of_uptime(&self.uptime, &self.period, self.degraded),
            ),
            "backups" => {
                ("Bellwether's own last backup is over a week old", own(|own| &own.backups))
            }
            "access" => ("Bellwether currently requires no authentication", own(|own| &own.access)),
            "audit-chain" => {
                ("Bellwether's audit log has a broken hash chain", own(|own| &own.audit_chain))
            }
            rule => (
                findings::rule(rule).expect("a test compares the ids").title.as_str(),
                Outcome::of_rule(rule, days, &self.period),
            ),
        };
        Evidence { id, title: title.to_owned(), result: outcome.result, detail: outcome.detail }
    }

    fn open_findings(&self, service: &Findings, notes: &mut Vec<String>) -> Vec<Finding> {
        let mut most_urgent = BTreeMap::new();
        let mut total = 0;
        service.scan(&self.scope, &mut |item| {
            if item.state == State::Pass {
                return;
            }
            let finding = item.view();
            let began = finding.first_seen.as_deref().and_then(WallTime::parse_rfc3339);
            if began.is_none_or(|began| began <= self.period.end) {
                total += 1;
                most_urgent.insert(
                    (item.state, Reverse(item.rule.severity), &item.rule.id, total),
                    finding,
                );
            }
            if most_urgent.len() > MAX_FINDINGS {
                most_urgent.pop_last();
            }
        });
        if total > MAX_FINDINGS {
            notes.push(format!(
                "Only the {MAX_FINDINGS} most urgent of {total} findings are listed."
            ));
        }
        most_urgent.into_values().collect()
    }
}
