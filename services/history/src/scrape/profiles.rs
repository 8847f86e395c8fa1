//! The facts about jobs that service profiles need.

use std::collections::HashSet;

use series::Scope;

use super::NoTargets;
use crate::{History, Settings};

impl Settings {
    /// Returns the name, the `profile` and the scope of each job that has a `profile`.
    pub fn jobs_with_profile(&self) -> impl Iterator<Item = (&str, &str, &Scope)> {
        self.scrape_configs
            .iter()
            .filter_map(|job| Some((job.name.as_str(), job.profile.as_deref()?, &job.scope)))
    }

    /// Returns true if the series of a job may have other label values than their target.
    #[must_use]
    pub fn overrides_target_labels(&self, name: &str) -> bool {
        let job = self.scrape_configs.iter().find(|job| job.name == name);
        job.is_some_and(|job| job.honor_labels || !job.metric_relabel.is_empty())
    }
}

impl History {
    /// Returns the jobs whose service discovery has found targets, or has found that there are none.
    #[must_use]
    pub fn discovered_jobs(&self) -> HashSet<String> {
        let all = self.0.targets.empty_jobs.lock();
        let known = all.iter().filter(|(_, reason)| !matches!(reason, Some(NoTargets::Failed(_))));
        known.map(|(name, _)| name.clone()).collect()
    }
}
