//! The results of a check's queries.
//!
//! Invariant: a query that fails loses its own metrics and nothing else. Its findings outlast it for a while, so that a
//! timeout does not resolve an incident.

use std::{sync::Arc, time::Duration};

use kit::series::Samples;
use model::{details::Table, observation::Fault};
use tokio::time::Instant;

use crate::{
    rules::{Finding, Limits, Rule},
    topology::Replication,
};

/// The time for which the findings of a failing query still count.
const FINDINGS_TTL: Duration = Duration::from_secs(900);
/// The longest wait before an expensive query that failed is retried.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// The result of one query, or of a few that belong together.
#[derive(Debug, Default)]
pub(crate) struct Collection {
    /// Metrics of the resource; the kind declares their names.
    pub(crate) metrics: Vec<(String, f64)>,
    /// Labelled series for the history.
    pub(crate) samples: Samples,
    /// Single values for the resource's page, with their titles.
    pub(crate) facts: Vec<(String, String)>,
    pub(crate) tables: Vec<Table>,
    /// Explanations of missing data that leave the health known.
    pub(crate) notes: Vec<String>,
    pub(crate) findings: Vec<Finding>,
    /// The last findings of a query that has failed for too long.
    pub(crate) expired: Vec<Finding>,
    /// The rules that cannot be evaluated, each with the reason.
    pub(crate) unchecked: Vec<(Rule, String)>,
    /// The connected replicas and the other members of the server's cluster.
    pub(crate) replicas: Option<usize>,
    /// The message of a healthy resource, such as `PostgreSQL 17.2, primary`.
    pub(crate) summary: Option<String>,
    pub(crate) replication: Option<Replication>,
    /// A privilege without which the health is unknown, with the statement that grants it.
    pub(crate) missing_grant: Option<String>,
}

impl Collection {
    /// Sets a metric of the resource, if there is a value.
    pub(crate) fn metric(&mut self, name: &str, value: impl Into<Option<f64>>) {
        self.metrics.extend(value.into().map(|value| (name.to_owned(), value)));
    }

    /// Adds a sample, if there is a value.
    pub(crate) fn sample(
        &mut self,
        name: &str,
        labels: &[(&str, &str)],
        value: impl Into<Option<f64>>,
    ) {
        if let Some(value) = value.into() {
            self.samples.push(name, labels, value);
        }
    }

    pub(crate) fn fact(&mut self, title: &str, value: impl Into<String>) {
        self.facts.push((title.to_owned(), value.into()));
    }

    /// Records a rule's value. The reason is shown if it reaches a limit.
    pub(crate) fn measure(&mut self, rule: Rule, value: f64, reason: String) -> &mut Finding {
        self.add(Finding::new(rule, Some(value), reason))
    }

    /// Records that a rule's condition holds. The rule's value is the time for which it has held.
    pub(crate) fn condition(&mut self, rule: Rule, reason: String) -> &mut Finding {
        self.add(Finding::new(rule, None, reason))
    }

    /// Reports a rule as not monitored, unless the user has turned it off.
    pub(crate) fn cannot_check(&mut self, rule: Rule, why: impl Into<String>) {
        self.unchecked.push((rule, why.into()));
    }

    fn add(&mut self, finding: Finding) -> &mut Finding {
        let index = self.findings.len();
        self.findings.push(finding);
        &mut self.findings[index]
    }
}

struct Section {
    name: String,
    collection: Collection,
    /// The samples, moved out of the collection so that each write can share them.
    samples: Arc<Samples>,
    attempted_at: Instant,
    succeeded_at: Instant,
    error: Option<String>,
}

/// The latest result of each query, in the order in which they first ran.
pub(crate) struct Sections {
    all: Vec<Section>,
    pub(crate) limits: Limits,
    /// The replication lag of the last stored result, in seconds. Another node may have measured it.
    pub(crate) stored_lag: Option<f64>,
}

impl Sections {
    pub(crate) fn new(limits: Limits) -> Self {
        Self { all: Vec::new(), limits, stored_lag: None }
    }

    /// Returns true if a query that runs at this interval is due. Its last result applies in between.
    pub(crate) fn is_due(&self, name: &str, interval: Duration) -> bool {
        self.all.iter().find(|section| section.name == name).is_none_or(|section| {
            let wait =
                if section.error.is_some() { interval.min(RETRY_INTERVAL) } else { interval };
            // Without slack, a query with the check's own interval would run only every other time.
            section.attempted_at.elapsed() >= wait.mul_f64(0.95)
        })
    }

    /// Stores the result of a query, or the error that it ended with.
    pub(crate) fn store(&mut self, name: &str, result: Result<Collection, String>) {
        let now = Instant::now();
        let index = self.all.iter().position(|section| section.name == name);
        let error = result.as_ref().err().cloned();
        let (mut collection, succeeded_at) = match result {
            Ok(collection) => (collection, now),
            Err(error) => {
                let notes = vec![format!("cannot read {name}: {error}")];
                let mut collection = Collection { notes, ..Collection::default() };
                let previous = index.map(|index| &mut self.all[index]);
                let succeeded_at = previous.as_ref().map_or(now, |last| last.succeeded_at);
                match previous.map(|last| &mut last.collection) {
                    Some(last) if succeeded_at.elapsed() < FINDINGS_TTL => {
                        collection.findings = std::mem::take(&mut last.findings);
                        collection.replicas = last.replicas;
                    }
                    Some(last) => {
                        collection.expired.append(&mut last.expired);
                        // `require` adds the error itself to the findings in every check.
                        if collection.expired.is_empty() {
                            collection.expired.append(&mut last.findings);
                        }
                    }
                    None => {}
                }
                (collection, succeeded_at)
            }
        };
        let samples = Arc::new(std::mem::take(&mut collection.samples));
        let section = Section {
            name: name.to_owned(),
            collection,
            samples,
            attempted_at: now,
            succeeded_at,
            error,
        };
        match index {
            Some(index) => self.all[index] = section,
            None => self.all.push(section),
        }
    }

    /// Makes the error of a query, if it has one, a condition of this rule.
    pub(crate) fn require(&mut self, name: &str, rule: Rule) {
        if let Some(section) = self.all.iter_mut().find(|section| section.name == name)
            && let Some(error) = &section.error
        {
            section.collection.findings.clear();
            section.collection.condition(rule, format!("{name} has no result: {error}"));
        }
    }

    /// Lists the queries that failed and the rules that cannot be evaluated, each as `WHAT: WHY`.
    pub(crate) fn not_monitored(&self) -> impl Iterator<Item = String> {
        let failed = self.all.iter().filter_map(|section| {
            section.error.as_ref().map(|error| format!("{}: {error}", section.name))
        });
        let unchecked = self
            .collections()
            .flat_map(|collection| &collection.unchecked)
            .filter(|(rule, _)| self.limits.is_enabled(*rule))
            .map(|(rule, why)| format!("{}: {why}", rule.name));
        failed.chain(unchecked)
    }

    /// Returns the faults that may still hold, although their queries can no longer show that.
    pub(crate) fn unmeasured(&self) -> impl Iterator<Item = Fault> {
        let expired = self.collections().flat_map(|collection| &collection.expired);
        let failed = expired.filter(|finding| {
            let limit = self.limits.lowest(finding.rule);
            limit.is_some_and(|limit| finding.value.is_none_or(|value| value >= limit))
        });
        failed.map(|finding| finding.fault().unmeasured())
    }

    /// Returns true if the last attempt of any query failed.
    pub(crate) fn is_incomplete(&self) -> bool {
        self.all.iter().any(|section| section.error.is_some())
    }

    pub(crate) fn collections(&self) -> impl Iterator<Item = &Collection> {
        self.all.iter().map(|section| &section.collection)
    }

    pub(crate) fn samples(&self) -> impl Iterator<Item = Arc<Samples>> {
        self.all.iter().map(|section| Arc::clone(&section.samples))
    }
}
