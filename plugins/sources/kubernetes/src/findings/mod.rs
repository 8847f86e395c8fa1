//! Security findings. Nothing is requested for them while they are disabled.
//!
//! Invariant: results come only from complete, current lists. Otherwise the reason is reported, which closes nothing.

mod images;
mod input;
mod network;
mod pod_security;
mod rbac;
#[cfg(test)]
mod tests;
mod workloads;

use std::{
    cell::LazyCell,
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use kit::{
    findings::{Assessment, FindingStore, Verdict},
    source::FeedState,
};
use model::{Millis, ResourceId};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep},
};
use tracing::debug;

use self::{images::VulnerabilityReport, input::Input, network::Policies, rbac::Rbac};
use crate::{
    ClusterState,
    times::minutes,
    watch::{MAX_CONCURRENT_LISTS, WatchContext},
};

/// Time between checks of `findings.enabled`, and of inputs that are syncing.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A new workload must be assessed within a minute, of which a pod's minimum age takes 10 s.
const ASSESS_INTERVAL: Duration = Duration::from_secs(20);
/// Outlasts a failover and the new lists of a large cluster.
const VALID_FOR: Millis = minutes(15);

/// The destination of a source's findings.
pub(crate) struct Reporter {
    pub(crate) store: Arc<dyn FindingStore>,
    pub(crate) source: ResourceId,
}

struct Inputs {
    rbac: Rbac,
    policies: Policies,
    scans: Input<VulnerabilityReport>,
}

/// The reports since findings were enabled.
struct Reports<'a> {
    reporter: &'a Reporter,
    interval: Duration,
    hasher: RandomState,
    last: BTreeMap<&'static str, LastReport>,
}

struct LastReport {
    assessed_at: Instant,
    sent_at: Instant,
    hash: u64,
}

impl Reporter {
    /// Runs until dropped.
    pub(crate) async fn run(&self, context: WatchContext<'_>) {
        loop {
            if self.store.is_enabled() {
                self.run_while_enabled(context).await;
            }
            sleep(POLL_INTERVAL / context.cluster.speedup).await;
        }
    }

    async fn run_while_enabled(&self, context: WatchContext<'_>) {
        let cluster = context.cluster;
        // Separate permits, so that these lists never delay those that decide health.
        let list_permits = Semaphore::new(MAX_CONCURRENT_LISTS);
        let context = WatchContext { list_permits: &list_permits, ..context };
        let inputs =
            Inputs { rbac: Rbac::new(), policies: Policies::new(), scans: Input::default() };
        let mut watches = FuturesUnordered::new();
        watches.extend(inputs.rbac.watches(context));
        watches.extend(inputs.policies.watches(context));
        watches.push(inputs.scans.watch_if_installed(context));
        let mut reports = Reports {
            reporter: self,
            interval: ASSESS_INTERVAL / cluster.speedup,
            hasher: RandomState::new(),
            last: BTreeMap::new(),
        };
        while self.store.is_enabled() {
            reports.update_all(&cluster.state.read(), &inputs);
            tokio::select! {
                _ = watches.next() => {}
                () = sleep(POLL_INTERVAL / cluster.speedup) => {}
            }
        }
    }
}

impl Reports<'_> {
    fn update_all(&mut self, state: &ClusterState, inputs: &Inputs) {
        let store = &*self.reporter.store;
        let all = LazyCell::new(|| workloads::all(state));
        let with_workloads = |feeds: Vec<FeedState>| [workloads::feeds(state), feeds].concat();
        let namespaces = || state.watches.of("namespaces");
        let version =
            || if state.control.is_some() { FeedState::Synced } else { FeedState::Syncing };
        self.update(
            "pods",
            pod_security::RULES,
            || with_workloads(vec![namespaces(), version()]),
            |results| pod_security::assess(state, &all, results),
        );
        self.update(
            "network",
            network::RULES,
            || with_workloads(inputs.policies.feeds()),
            |results| inputs.policies.assess(&all, results),
        );
        self.update(
            "rbac",
            rbac::RULES,
            || [vec![namespaces()], inputs.rbac.feeds()].concat(),
            |results| inputs.rbac.assess(state, results),
        );
        self.update(
            "images",
            images::rules(&inputs.scans),
            || with_workloads(vec![inputs.scans.status()]),
            |results| images::assess(state, &inputs.scans, store, &all, results),
        );
    }

    /// Assesses a part if it is due, and reports it if it has changed or must be renewed.
    fn update(
        &mut self,
        part: &'static str,
        rules: &[&str],
        feeds: impl FnOnce() -> Vec<FeedState>,
        assess: impl FnOnce(&mut Assessment),
    ) {
        let now = Instant::now();
        let last = self.last.get_mut(part);
        if last.as_ref().is_some_and(|last| now < last.assessed_at + self.interval) {
            return;
        }
        let feeds = feeds();
        let mut assessment = Assessment::new(part, rules, VALID_FOR);
        match feeds.iter().find(|feed| matches!(feed, FeedState::Failed(_))) {
            Some(FeedState::Failed(reason)) => assessment.problem = Some(reason.clone()),
            _ if feeds.contains(&FeedState::Syncing) => return,
            _ => assess(&mut assessment),
        }
        let hash = self.hasher.hash_one(&assessment);
        if let Some(last) = last
            && last.hash == hash
            && now < last.sent_at + VALID_FOR.as_duration() / 4
        {
            last.assessed_at = now;
            return;
        }
        debug!(
            part,
            results = assessment.results.len(),
            problem = assessment.problem,
            elapsed = ?now.elapsed(),
            "reporting findings"
        );
        self.last.insert(part, LastReport { assessed_at: now, sent_at: now, hash });
        self.reporter.store.report(&self.reporter.source, assessment);
    }
}

/// Returns the verdict for a violation, which may have a shipped exception.
fn failure(evidence: String, exception: Option<&str>) -> Verdict {
    match exception {
        Some(reason) => Verdict::Expected { evidence, reason: reason.to_owned() },
        None => Verdict::Fail(evidence),
    }
}
