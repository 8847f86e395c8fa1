//! Rolls the faults of workloads up to their namespace. Each has its workload as the cause, so it does not page twice.

use std::{cmp::Reverse, time::Duration};

use model::{
    WallTime,
    sighting::{Fault, MAX_FAULTS},
};

use super::{CronJob, DaemonSet, Deployment, Job, StatefulSet, Workload};
use crate::{Name, Object, World};

/// The summary of a namespace's workloads.
#[derive(Debug, Default)]
pub(crate) struct Rollup {
    /// The number of workloads, as a message. Jobs are excluded because they are short-lived.
    pub(crate) note: String,
    /// Their faults, worst first.
    pub(crate) faults: Vec<Fault>,
    /// Delay after which the faults may change through time alone.
    pub(crate) again: Option<Duration>,
}

/// Collects the faults of a namespace's workloads.
#[derive(Default)]
struct All<'a> {
    count: usize,
    faults: Vec<(Fault, Of<'a>)>,
    again: Option<Duration>,
}

/// The workload that a fault belongs to.
struct Of<'a> {
    name: &'a Name,
    uid: &'a str,
}

impl Rollup {
    pub(crate) fn of(namespace: &Name, world: &World, now: WallTime) -> Self {
        let mut all = All::default();
        all.add::<Deployment>(namespace, world, now);
        all.add::<StatefulSet>(namespace, world, now);
        all.add::<DaemonSet>(namespace, world, now);
        all.add::<CronJob>(namespace, world, now);
        let note = match all.count {
            0 => "no workloads".to_owned(),
            1 => "1 workload".to_owned(),
            count => format!("{count} workloads"),
        };
        all.add::<Job>(namespace, world, now);
        // Sort by severity only, not by time: otherwise one fault could displace another and reset its timer.
        all.faults
            .sort_by_key(|(fault, _)| Reverse(fault.steps.iter().map(|step| step.status).max()));
        let worst = all.faults.into_iter().take(MAX_FAULTS);
        let faults = worst.map(|(fault, of)| of.taken_over(fault, world)).collect();
        Self { note, faults, again: all.again }
    }
}

impl<'a> All<'a> {
    fn add<K: Workload>(&mut self, namespace: &Name, world: &'a World, now: WallTime) {
        for workload in world.referring::<K>(namespace) {
            let (faults, again) = workload.faults(world, now);
            self.count += 1;
            self.again = self.again.into_iter().chain(again).min();
            self.faults.extend(faults.into_iter().map(|fault| (fault, Of::from(workload))));
        }
    }
}

impl<'a, K> From<&'a Object<K>> for Of<'a> {
    fn from(object: &'a Object<K>) -> Self {
        Self { name: &object.name, uid: &object.uid }
    }
}

impl Of<'_> {
    /// Converts the fault to one of the namespace. It is named by UID, because object names can be too long for a fault
    /// name.
    fn taken_over(&self, fault: Fault, world: &World) -> Fault {
        let name = format!("{} {}", self.uid, fault.name).into();
        let reason = format!("{} {}: {}", self.name.prefix(), self.name.short(), fault.reason);
        Fault { name, reason, ..fault }.because(world.id(self.name))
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

    fn web() -> World {
        World::new("prod")
            .with::<Namespace>(&json!({"metadata": {"name": "web"}, "status": {"phase": "Active"}}))
    }

    fn look(world: &World) -> (String, Vec<Fault>) {
        let (sighting, _) = world.judged::<Namespace>(&Name::new("namespace", None, "web"));
        (sighting.note, sighting.faults)
    }

    #[test]
    fn a_namespace_has_the_faults_of_its_workloads() {
        let failed = json!({"type": "Failed", "status": "True", "message": "gave up", "lastTransitionTime": ago(minutes(5))});
        let job = json!({"metadata": {"namespace": "web", "name": "migrate", "uid": "uid-job"}, "status": {"conditions": [failed]}});
        let world = web()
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
        let gave_up = follows("uid-job failed", "job migrate: gave up", "job:prod:web:migrate");
        let gave_up = gave_up.warning(minutes(0)).lasting(minutes(5));
        assert_eq!(
            look(&world),
            ("2 workloads".to_owned(), vec![short.warning(minutes(10)), gave_up])
        );
    }

    #[test]
    fn of_many_faults_a_namespace_has_the_worst() {
        let few = (0..30).map(|n| deployment("web", &format!("few-{n}"), 1));
        let world = few.fold(web(), |world, sent| world.with::<Deployment>(&sent));
        let (_, faults) = look(&world.with::<Deployment>(&deployment("web", "none", 0)));
        assert_eq!(faults.len(), MAX_FAULTS);
        assert_eq!(faults[0].reason, "deployment none: 0 of 3 available");
    }

    #[test]
    fn a_cron_job_that_misses_a_run_is_noticed_in_time() {
        let cron = json!({"metadata": {"namespace": "web", "name": "nightly", "creationTimestamp": ago(minutes(600))},
            "spec": {"schedule": "0 * * * *"}, "status": {"lastScheduleTime": ago(minutes(0))}});
        let world = web().with::<CronJob>(&cron);
        let (_, again) = world.judged::<Namespace>(&Name::new("namespace", None, "web"));
        assert_eq!(again, Some(minutes(61).as_duration()));
    }
}
