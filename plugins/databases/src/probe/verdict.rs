//! Turns the findings of a check into its result.
//!
//! Invariant: a failing rule is reported even if a grant is missing, and a missing grant is never HEALTHY.

use std::sync::Arc;

use client::login::rejected;
use kit::{ProbeResult, conclude};
use model::{
    HealthStatus, Metrics, Millis, Outcome, Resource, ResourceId, Severity, WallTime,
    diagnosis::{Diagnosis, Member},
    fault::{Ending, OpenFault},
    observation::Fault,
};

use crate::{
    collection::Sections,
    replicas::{self, Expectation},
    rules::{Conditions, Finding},
    topology::{Replication, Topology, failing_rules},
};

/// The number of incomplete checks for which a new probe repeats its predecessor's failure. It is bounded, because some
/// queries always fail on managed services.
const MAX_REPEATS: u8 = 6;

/// The state that one result passes to the next.
#[derive(Default)]
pub(super) struct Judge {
    conditions: Conditions,
    member: Option<Member>,
    replicas: Expectation,
    /// The name by which the server last referred to its upstream.
    upstream_name: Option<String>,
    has_started: bool,
    /// The stored failure, while no complete check has confirmed or ended it.
    inherited: Option<Inherited>,
}

struct Inherited {
    outcome: Outcome,
    faults: Vec<OpenFault>,
    remaining_repeats: u8,
}

impl Judge {
    pub(super) fn new(declared_replicas: Option<usize>) -> Self {
        Self { replicas: Expectation::new(declared_replicas), ..Self::default() }
    }

    /// Evaluates the rules. `rows` are the resources with a stored diagnosis.
    pub(super) fn decide(
        &mut self,
        (id, kind, address): (&ResourceId, &str, &str),
        sections: &Sections,
        mut metrics: Metrics,
        rows: &[Arc<Resource>],
        now: WallTime,
    ) -> ProbeResult {
        self.resume(id, rows, sections);
        let topology = Topology::new(id, kind, rows);
        if let Some(own) = sections.collections().find_map(|one| one.replication.as_ref()) {
            self.drop_replaced_upstream(own);
            // After a switchover, the replicas follow another server.
            if self.member.as_ref().is_some_and(|last| last.is_replica != own.is_replica) {
                self.replicas.reset();
            }
            self.member = Some(topology.place(own, address, self.member.as_ref()));
        }
        let findings = sections.collections().flat_map(|one| one.findings.iter().cloned());
        let split = self.member.as_ref().and_then(|member| topology.two_primaries(member));
        let missing = self.missing_replicas(sections, &topology, now);
        let findings: Vec<_> = findings.chain(split).chain(missing).collect();
        let mut failing = sections.limits.evaluate(&findings, &mut self.conditions, now);

        let upstream =
            self.member.as_ref().and_then(|member| topology.peer(member.upstream.as_ref()?));
        let mut cause = None;
        let mut explained = Vec::new();
        if let Some(upstream) = upstream.filter(|upstream| upstream.is_down()).map(|peer| peer.row)
        {
            let is_own = |(_, finding): &(Severity, &Finding)| !finding.follows_upstream;
            let is_reported =
                matches!(upstream.status(), HealthStatus::Critical | HealthStatus::Maintenance)
                    && !upstream.state.health.is_paused();
            let is_pending =
                matches!(upstream.status(), HealthStatus::Healthy | HealthStatus::Warning);
            // A problem of the replica's own pages by itself, and must not share an alert with the upstream's outage.
            // While that outage is not confirmed yet, the replica waits for it.
            if failing.iter().any(is_own) || is_pending {
                explained.extend(failing.extract_if(.., |one| !is_own(one)));
            } else if is_reported && !failing.is_empty() {
                cause = Some((upstream.id().clone(), upstream.revision()));
            }
        }

        let missing_grant = sections.collections().find_map(|one| one.missing_grant.as_ref());
        let outcome = match (failing.first(), missing_grant) {
            (Some((severity, _)), _) => {
                Outcome::Failed { severity: *severity, reason: reason(&failing) }
            }
            (None, Some(grant)) => return conclude(Err(rejected(grant)), metrics),
            (None, None) => {
                let summary = sections.collections().find_map(|one| one.summary.clone());
                Outcome::Passed { message: summary.unwrap_or_default() }
            }
        };
        let conditions =
            self.conditions.clone().into_iter().chain(self.replicas.condition()).collect();
        let mut diagnosis =
            Diagnosis { is_reachable: true, conditions, cause, member: self.member.clone() };
        for text in sections.not_monitored() {
            diagnosis.add_not_monitored(&text);
        }
        let faults = &mut metrics.facts_mut().faults;
        faults.extend(failing.iter().map(|(severity, one)| sections.limits.fault(*severity, one)));
        faults.extend(explained.iter().map(|(_, finding)| finding.fault().ended(Ending::Moved)));
        faults.extend(sections.unmeasured());
        let outcome = self.or_inherited(outcome, faults, sections);
        ProbeResult::Diagnosed {
            outcome: outcome.sanitized(),
            metrics: metrics.sanitized(),
            diagnosis: Arc::new(diagnosis),
        }
    }

    fn missing_replicas(
        &mut self,
        sections: &Sections,
        topology: &Topology<'_>,
        now: WallTime,
    ) -> Option<Finding> {
        if !sections.limits.is_enabled(replicas::MISSING) {
            self.replicas.reset();
            return None;
        }
        let connected = sections.collections().find_map(|one| one.replicas)?;
        self.replicas.observe(connected, topology.reported_replicas(), now)
    }

    /// A dead server must not go on explaining a replica that now follows another one, which may not be monitored.
    fn drop_replaced_upstream(&mut self, own: &Replication) {
        let Some(name) = own.upstream_names.first() else { return };
        let is_replaced =
            self.upstream_name.replace(name.clone()).is_some_and(|last| last != *name);
        if let Some(member) = self.member.as_mut().filter(|_| is_replaced)
            && let Some(replaced) = member.upstream.take()
        {
            member.former_upstream = Some(replaced);
        }
    }

    /// Continues from the stored diagnosis, so that a failover or restart of the monitor resolves no incident.
    fn resume(&mut self, id: &ResourceId, rows: &[Arc<Resource>], sections: &Sections) {
        if std::mem::replace(&mut self.has_started, true) {
            return;
        }
        let row = rows.iter().find(|row| row.id() == id);
        if let Some(stored) = row.and_then(|row| row.state.diagnosis.as_deref()) {
            self.conditions = stored.conditions.iter().cloned().collect();
            self.replicas.restore(&stored.conditions);
            self.member.clone_from(&stored.member);
        }
        self.inherited = row.and_then(|row| {
            let outcome = rule_failure(row, sections)?;
            let mut faults = row.faults();
            faults.retain(|fault| sections.limits.named(&fault.code).is_some());
            Some(Inherited { outcome, faults, remaining_repeats: MAX_REPEATS })
        });
    }

    /// Returns the inherited failure instead of a milder outcome, if the query that found it may not have run yet.
    fn or_inherited(
        &mut self,
        outcome: Outcome,
        faults: &mut Vec<Fault>,
        sections: &Sections,
    ) -> Outcome {
        let severity = |outcome: &Outcome| match outcome {
            Outcome::Passed { .. } => None,
            Outcome::Failed { severity, .. } => Some(*severity),
        };
        self.inherited.take_if(|inherited| {
            inherited.remaining_repeats == 0
                || !sections.is_incomplete()
                || severity(&inherited.outcome) <= severity(&outcome)
        });
        let Some(inherited) = &mut self.inherited else { return outcome };
        inherited.remaining_repeats -= 1;
        faults.extend(inherited.faults.iter().map(repeated));
        inherited.outcome.clone()
    }
}

fn repeated(open: &OpenFault) -> Fault {
    let fault = match open.severity {
        Severity::Warning => Fault::new(&open.code, &open.text).warning(Millis(0)),
        Severity::Critical => Fault::new(&open.code, &open.text).critical(Millis(0)),
    };
    match &open.subject {
        Some(subject) => fault.about(subject),
        None => fault,
    }
}

/// Returns a resource's stored health if a rule that is still enabled caused it, and no upstream server explains it.
fn rule_failure(row: &Resource, sections: &Sections) -> Option<Outcome> {
    let (health, reason) = (&row.state.health, row.state.health.reason());
    let rule = sections.limits.named(failing_rules(row).first()?)?;
    let is_own = row.state.diagnosis.as_ref()?.cause.is_none() && sections.limits.is_enabled(rule);
    match health.beneath() {
        HealthStatus::Warning if is_own => Some(Outcome::warning(reason)),
        HealthStatus::Critical if is_own => Some(Outcome::critical(reason)),
        _ => None,
    }
}

/// Gives the worst finding in full and the other rules by name, because reasons are short.
fn reason(failing: &[(Severity, &Finding)]) -> String {
    let Some(((_, worst), rest)) = failing.split_first() else { return String::new() };
    let mut others: Vec<&str> = rest.iter().map(|(_, finding)| finding.rule.name).collect();
    others.retain(|name| *name != worst.rule.name);
    others.dedup();
    let also =
        if others.is_empty() { String::new() } else { format!(" (also {})", others.join(", ")) };
    format!("{}{also}: {}", worst.rule.name, worst.reason)
}
