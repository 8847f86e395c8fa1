//! Rolls the faults of workloads up to their namespace. Each has its workload as the cause, so it does not page twice.

use std::{cmp::Reverse, collections::BTreeSet, time::Duration};

use model::{
    WallTime,
    observation::{Fault, MAX_FAULTS},
};

use super::{CronJob, CustomWorkload, DaemonSet, Deployment, Job, StatefulSet, Workload};
use crate::{ClusterState, Name, Object, pods::Pod};

/// The summary of a namespace's workloads.
#[derive(Debug, Default)]
pub(crate) struct Rollup {
    /// The number of workloads, as a message. Jobs are excluded because they are short-lived.
    pub(crate) note: String,
    /// Their faults, worst first.
    pub(crate) faults: Vec<Fault>,
    /// Delay after which the faults may change through time alone.
    pub(crate) recheck_after: Option<Duration>,
}

/// Collects the faults of a namespace's workloads.
#[derive(Default)]
struct RollupBuilder<'a> {
    count: usize,
    faults: Vec<(Fault, FaultOwner<'a>)>,
    recheck_after: Option<Duration>,
}

/// The workload that a fault belongs to.
struct FaultOwner<'a> {
    name: &'a Name,
    uid: &'a str,
}

impl Rollup {
    pub(crate) fn of(namespace: &Name, cluster_state: &ClusterState, now: WallTime) -> Self {
        let custom: BTreeSet<Name> =
            cluster_state.referring::<Pod>(namespace).filter_map(CustomWorkload::name_of).collect();
        let mut rollup_builder = RollupBuilder::default();
        custom.iter().for_each(|name| rollup_builder.add_custom(name, cluster_state, now));
        rollup_builder.add::<Deployment>(namespace, cluster_state, now);
        rollup_builder.add::<StatefulSet>(namespace, cluster_state, now);
        rollup_builder.add::<DaemonSet>(namespace, cluster_state, now);
        rollup_builder.add::<CronJob>(namespace, cluster_state, now);
        let note = match rollup_builder.count {
            0 => "no workloads".to_owned(),
            1 => "1 workload".to_owned(),
            count => format!("{count} workloads"),
        };
        rollup_builder.add::<Job>(namespace, cluster_state, now);
        // Sort by severity only, not by time: otherwise one fault could displace another and reset its timer.
        rollup_builder
            .faults
            .sort_by_key(|(fault, _)| Reverse(fault.steps.iter().map(|step| step.status).max()));
        let worst = rollup_builder.faults.into_iter().take(MAX_FAULTS);
        let faults =
            worst.map(|(fault, fault_owner)| fault_owner.inherit(fault, cluster_state)).collect();
        Self { note, faults, recheck_after: rollup_builder.recheck_after }
    }
}

impl<'a> RollupBuilder<'a> {
    fn add_custom(&mut self, name: &'a Name, cluster_state: &ClusterState, now: WallTime) {
        let Some(workload) = CustomWorkload::get(name, cluster_state) else { return };
        self.count += 1;
        let faults = workload.faults(cluster_state, now).into_iter();
        self.faults.extend(faults.map(|fault| (fault, FaultOwner { name, uid: name.short() })));
    }

    fn add<K: Workload>(
        &mut self,
        namespace: &Name,
        cluster_state: &'a ClusterState,
        now: WallTime,
    ) {
        for workload in cluster_state.referring::<K>(namespace) {
            let (faults, recheck_after) = workload.faults(cluster_state, now);
            self.count += 1;
            self.recheck_after = self.recheck_after.into_iter().chain(recheck_after).min();
            self.faults.extend(faults.into_iter().map(|fault| (fault, FaultOwner::from(workload))));
        }
    }
}

impl<'a, K> From<&'a Object<K>> for FaultOwner<'a> {
    fn from(object: &'a Object<K>) -> Self {
        Self { name: &object.name, uid: &object.uid }
    }
}

impl FaultOwner<'_> {
    /// Converts the fault to one of the namespace. It is named by UID, because object names can be too long for a fault
    /// name.
    fn inherit(&self, fault: Fault, cluster_state: &ClusterState) -> Fault {
        let name = format!("{} {}", self.uid, fault.name).into();
        let workload = format!("{} {}", self.name.prefix(), self.name.short());
        let reason = format!("{workload}: {}", fault.reason);
        let part = fault.subject().map(|part| format!("/{part}")).unwrap_or_default();
        Fault { name, reason, ..fault }
            .about(&(workload + &part))
            .because(cluster_state.id(self.name))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{namespaces::Namespace, testing::ago, times::minutes};

    /// A Deployment with `available` of three replicas.
    fn deployment(namespace: &str, name: &str, available: i32) -> Value {
        json!({"metadata": {"namespace": namespace, "name": name, "uid": format!("uid-{name}"), "resourceVersion": name},
            "spec": {"replicas": 3}, "status": {"availableReplicas": available}})
    }

    fn web() -> ClusterState {
        ClusterState::new("prod")
            .with::<Namespace>(&json!({"metadata": {"name": "web"}, "status": {"phase": "Active"}}))
    }

    fn look(cluster_state: &ClusterState) -> (String, Vec<Fault>) {
        let (observation, _) =
            cluster_state.evaluated::<Namespace>(&Name::new("namespace", None, "web"));
        (observation.note, observation.faults)
    }

    #[test]
    fn a_namespace_has_the_faults_of_its_workloads() {
        let failed = json!({"type": "Failed", "status": "True", "message": "gave up", "lastTransitionTime": ago(minutes(5))});
        let job = json!({"metadata": {"namespace": "web", "name": "migrate", "uid": "uid-job"}, "status": {"conditions": [failed]}});
        let cluster_state = web()
            .with::<Deployment>(&deployment("web", "shop", 1))
            .with::<Deployment>(&deployment("web", "cart", 3))
            .with::<Deployment>(&deployment("other", "shop", 0))
            .with::<Job>(&job);
        let follows = |name: &str, reason: &str, id: &str| {
            Fault::new(name, reason).because(id.parse().unwrap())
        };
        let short = follows(
            "uid-shop few",
            "deployment shop: 1 of 3 available",
            "deployment:prod:web:shop",
        );
        let short = short.with_code("replicas");
        let short = short.about("deployment shop").measuring(1.0, Some(3.0)).warning(minutes(10));
        let gave_up = follows("uid-job failed", "job migrate: gave up", "job:prod:web:migrate");
        let gave_up = gave_up.warning(minutes(0)).lasting(minutes(5));
        assert_eq!(
            look(&cluster_state),
            ("2 workloads".to_owned(), vec![short, gave_up.about("job migrate")])
        );
    }

    #[test]
    fn namespace_retains_only_the_worst_faults() {
        let few = (0..2 * MAX_FAULTS).map(|n| deployment("web", &format!("few-{n}"), 1));
        let cluster_state = few.fold(web(), |world, manifest| world.with::<Deployment>(&manifest));
        let (_, faults) = look(&cluster_state.with::<Deployment>(&deployment("web", "none", 0)));
        assert_eq!(faults.len(), MAX_FAULTS);
        assert_eq!(faults[0].reason, "deployment none: 0 of 3 available");
    }

    #[test]
    fn a_cron_job_that_misses_a_run_is_noticed_in_time() {
        let cron = json!({"metadata": {"namespace": "web", "name": "nightly", "creationTimestamp": ago(minutes(600))},
            "spec": {"schedule": "0 * * * *"}, "status": {"lastScheduleTime": ago(minutes(0)), "lastSuccessfulTime": ago(minutes(0))}});
        let cluster_state = web().with::<CronJob>(&cron);
        let (_, recheck_after) =
            cluster_state.evaluated::<Namespace>(&Name::new("namespace", None, "web"));
        assert_eq!(recheck_after, Some(minutes(61).as_duration()));
    }
}
