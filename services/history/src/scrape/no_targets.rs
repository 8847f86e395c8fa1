//! Explains why a job has no targets, or not all of them.

use std::collections::{BTreeMap, BTreeSet};

use series::{Labels, Scope};

use super::{Discovered, Job};
use crate::{History, MonitorJob};

const MAX_VALUES: usize = 10;

/// The reason that a job has no targets.
#[derive(Debug, Clone)]
pub enum NoTargets {
    /// Service discovery failed with this error.
    Failed(String),
    /// Service discovery found no address.
    NotFound,
    /// A relabeling step dropped the last candidates.
    Dropped {
        /// The step's first source label.
        label: String,
        /// Some of the values that those candidates were discovered with.
        values: BTreeSet<String>,
    },
}

impl NoTargets {
    pub(super) fn of(job: &Job, found: &Discovered) -> Self {
        if let Some(error) = found.error() {
            return Self::Failed(error.to_owned());
        }
        let dropped = found.targets().filter_map(|target| {
            let all = Labels::of(job.defaults.iter().chain(target.iter()));
            Some((job.relabel.apply(all.view()).err()?, target))
        });
        let dropped: Vec<_> = dropped.collect();
        let Some(last) = dropped.iter().map(|(step, _)| *step).max() else { return Self::NotFound };
        let label = job.relabel.0[last].sources.first().cloned().unwrap_or_default();
        let candidates = dropped.iter().filter(|(step, _)| *step == last);
        let mut values: BTreeSet<_> = candidates.map(|(_, target)| target.get(&label)).collect();
        values.remove("");
        let values = values.iter().take(MAX_VALUES).map(|value| format!("{value:.63}")).collect();
        Self::Dropped { label, values }
    }
}

/// A job that has no targets, too many, or a failing discovery.
#[derive(Debug)]
pub struct IncompleteJob {
    /// Its name.
    pub name: String,
    /// Its team.
    pub scope: Scope,
    /// Describes the problem.
    pub reason: String,
    /// False if there may just be nothing to scrape at present.
    is_failure: bool,
}

impl History {
    /// Describes the problem of each job within a scope that may miss targets, by its name.
    #[must_use]
    pub fn incomplete_jobs(&self, scope: &Scope) -> BTreeMap<String, String> {
        let own = self.all_incomplete_jobs().into_iter().filter(|job| scope.contains(&job.scope));
        own.map(|job| (job.name, job.reason)).collect()
    }

    /// Returns the jobs that miss targets because their discovery fails or a limit is reached.
    #[must_use]
    pub fn failing_jobs(&self) -> Vec<IncompleteJob> {
        self.all_incomplete_jobs().into_iter().filter(|job| job.is_failure).collect()
    }

    fn all_incomplete_jobs(&self) -> Vec<IncompleteJob> {
        let targets = &self.0.targets;
        let mut counts = BTreeMap::<String, usize>::new();
        for (job, _) in targets.all.lock().keys() {
            *counts.entry(job.clone()).or_default() += 1;
        }
        let settings = self.0.current_settings();
        let mut problems = Vec::new();
        for job in &settings.scrape_configs {
            let max = job.max_targets();
            let reason = targets.empty_jobs.lock().get(&job.name).cloned().flatten();
            let error = targets.discovery_errors.lock().get(&job.name).cloned().flatten();
            let reason = error.map(NoTargets::Failed).or(reason);
            let is_failure = matches!(reason, Some(NoTargets::Failed(_)) | None);
            let problem = match reason {
                Some(NoTargets::Failed(error)) => format!("its discovery fails: {error}"),
                Some(NoTargets::NotFound) if job.selects_resources() => {
                    "it selects no resource that has an address".to_owned()
                }
                Some(NoTargets::NotFound) => "it has no targets".to_owned(),
                Some(NoTargets::Dropped { label, .. }) => {
                    format!("relabeling on `{label}` drops all targets")
                }
                None if counts.get(&job.name).is_some_and(|count| *count >= max) => {
                    format!("only {max} targets of a job are scraped; split it")
                }
                None => continue,
            };
            problems.push(IncompleteJob {
                name: job.name.clone(),
                scope: job.scope.clone(),
                reason: problem,
                is_failure,
            });
        }
        problems
    }

    /// Returns the error of the job's last discovery, even if the job has targets.
    #[must_use]
    pub fn discovery_error(&self, job: &MonitorJob) -> Option<String> {
        self.0.targets.discovery_errors.lock().get(&job.0.name)?.clone()
    }

    /// Returns `None` if the job has targets, or has not finished its first discovery.
    #[must_use]
    pub fn why_no_targets(&self, job: &MonitorJob) -> Option<NoTargets> {
        self.0.targets.empty_jobs.lock().get(&job.0.name)?.clone()
    }
}
