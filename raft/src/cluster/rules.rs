//! Automatically raises every group to the newest rules version that all nodes support.

use std::time::Duration;

use model::{ResourceSpec, health::RULES};
use tokio::time::sleep;
use tracing::{debug, info, warn};

use super::ClusterManager;
use crate::{base::error::ProposeError, command::Command, store::identity::Identity};

/// Interval at which the other nodes' versions are polled.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

impl ClusterManager {
    /// Raises the rules version of the groups that this node leads once all nodes support it. Returns when all groups
    /// are current or the node closes.
    pub(crate) async fn raise_rules(&self) {
        while !self.groups.is_closing() && self.old_rules().next().is_some() {
            self.raise_once().await;
            self.reject_older_versions();
            sleep(POLL_INTERVAL).await;
        }
        self.reject_older_versions();
    }

    /// Marks the data directory once any group has the newest rules. After a failure, the next start retries.
    fn reject_older_versions(&self) {
        if self.old_rules().count() < self.groups.all.len()
            && !self.groups.is_closing()
            && let Some(directory) = &self.groups.data_dir
            && let Err(error) = Identity::finish_upgrade(directory)
        {
            warn!(%error, "cannot mark the data directory as upgraded; do not start an older version on it");
        }
    }

    async fn raise_once(&self) {
        if !self.all_nodes_support_rules().await {
            return;
        }
        for group in 0..self.groups.all.len() {
            if let Err(error) = self.raise(group).await {
                debug!(group, %error, "raising the rules version failed; retrying");
            }
        }
    }

    /// Checks that all nodes can decode these resources, before they are written to a log.
    pub(crate) async fn ensure_supported(
        &self,
        specs: &[ResourceSpec],
    ) -> Result<(), ProposeError> {
        if self.old_rules().next().is_none() {
            return Ok(());
        }
        let needed = specs.iter().map(|spec| spec.readable_since()).max().unwrap_or_default();
        let check = || self.groups.all.iter().try_for_each(|group| group.require_rules(needed));
        if check().is_err() {
            // A just-upgraded single node may not have raised its rules version yet.
            self.raise_once().await;
        }
        check()
    }

    /// Returns the groups with an older rules version, regardless of their leader.
    fn old_rules(&self) -> impl Iterator<Item = usize> {
        let groups = self.groups.all.iter().enumerate();
        groups
            .filter(|(_, group)| group.replica.state.read().head.rules_version < RULES)
            .map(|(number, _)| number)
    }

    async fn all_nodes_support_rules(&self) -> bool {
        let survey = self.survey().await;
        survey.unreachable.is_empty() && survey.reports.values().all(|report| report.rules >= RULES)
    }

    async fn raise(&self, number: usize) -> Result<(), ProposeError> {
        let group = &self.groups.all[number];
        let head = group.replica.state.read().head.clone();
        let is_ours = group.role_now().is_leader() && head.cluster.is_some();
        if !is_ours || head.rules_version >= RULES {
            return Ok(());
        }
        group.propose(Command::RaiseRules(RULES).into()).await?;
        info!(group = number, rules = RULES, "health is now evaluated with a newer rules version");
        Ok(())
    }
}
