//! Jobs. The Jobs of a CronJob are not resources: the CronJob reports on them, since its history would otherwise stay
//! unhealthy forever.

use model::{Millis, ResourceType, WallTime, observation::Fault};
use serde::Deserialize;

use super::{CronJob, Faults, Workload, workload_of};
use crate::{
    ApiResource, ClusterState, Evaluation, Kind, Name, Object, Scope,
    conditions::{Condition, Conditions},
    times::minutes,
};

/// The fields of a Job that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Job {
    spec: Spec,
    status: Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Spec {
    suspend: bool,
    completions: Option<i32>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Status {
    succeeded: i32,
    conditions: Conditions,
}

impl Kind for Job {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "batch",
        version: "v1",
        kind: "Job",
        plural: "jobs",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "job";
    const TYPE: Option<ResourceType> = Some(ResourceType::Workload);

    fn is_resource(job: &Object<Self>) -> bool {
        cron_job(job).is_none()
    }

    fn min_age(job: &Object<Self>) -> Millis {
        if job.failed().is_some() { Millis(0) } else { minutes(1) }
    }

    /// Only failed Jobs refer to their namespace, since there may be thousands of others.
    fn references(job: &Object<Self>) -> Vec<Name> {
        let namespace = || super::namespace(job).filter(|_| job.failed().is_some());
        cron_job(job).or_else(namespace).into_iter().collect()
    }

    fn faults(job: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Faults {
        super::faults(job, cluster_state, now)
    }

    fn evaluate(job: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Evaluation {
        super::judge(job, cluster_state, now)
    }
}

impl Workload for Job {
    fn workload_faults(job: &Object<Self>, _world: &ClusterState, now: WallTime) -> Faults {
        (failed(job, now).into_iter().collect(), None)
    }

    fn note(&self) -> String {
        let Self { spec, status } = self;
        match spec.completions {
            _ if self.completed().is_some() => "completed".to_owned(),
            _ if spec.suspend => "suspended".to_owned(),
            Some(desired) if desired > 1 => format!("{} of {desired} completed", status.succeeded),
            _ => "running".to_owned(),
        }
    }
}

impl Job {
    /// Returns the `Failed` condition if it is True. Failed pods alone may just have been retried.
    pub(super) fn failed(&self) -> Option<&Condition> {
        self.status.conditions.get_true("Failed")
    }

    /// Returns the `Complete` condition if it is True.
    pub(super) fn completed(&self) -> Option<&Condition> {
        self.status.conditions.get_true("Complete")
    }
}

fn cron_job(job: &Object<Job>) -> Option<Name> {
    workload_of(job).filter(|owner| owner.prefix() == CronJob::PREFIX)
}

/// The Job has failed.
fn failed(job: &Job, now: WallTime) -> Option<Fault> {
    let failed = job.failed()?;
    Some(Fault::new("failed", failed.text()).warning(Millis(0)).lasting(failed.duration(now)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::{ago, evaluated, object};

    const GAVE_UP: &str = "Job has reached the specified backoff limit";

    /// A Job with three completions, two failed pods and this condition.
    fn job(about: &str, status: &str) -> Value {
        let condition = json!({"type": about, "status": status, "reason": "BackoffLimitExceeded", "message": GAVE_UP,
            "lastProbeTime": ago(minutes(5)), "lastTransitionTime": ago(minutes(5))});
        json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"namespace": "web", "name": "migrate"},
            "spec": {"completions": 3, "parallelism": 1, "backoffLimit": 6, "suspend": false},
            "status": {"active": 1, "failed": 2, "succeeded": 1, "conditions": [condition]}})
    }

    #[test]
    fn job_fails_only_with_the_failed_condition() {
        let (observation, _) = evaluated::<Job>(&job("Failed", "True"));
        let expected = Fault::new("failed", GAVE_UP).warning(Millis(0)).lasting(minutes(5));
        assert_eq!(observation.faults, [expected]);
        let (trying, _) = evaluated::<Job>(&job("Suspended", "False"));
        assert_eq!(
            (&*trying.note, &*trying.faults),
            ("1 of 3 completed", &[][..]),
            "it was resumed"
        );
    }

    #[test]
    fn suspended_job_is_healthy() {
        let mut manifest = job("Suspended", "True");
        manifest["spec"]["suspend"] = json!(true);
        let (observation, _) = evaluated::<Job>(&manifest);
        assert_eq!((&*observation.note, &*observation.faults), ("suspended", &[][..]));
        assert_eq!(evaluated::<Job>(&job("Complete", "True")).0.note, "completed");
    }

    #[test]
    fn job_of_a_cron_job_is_not_a_resource() {
        let refers = |manifest: &Value| {
            let job = object::<Job>(manifest);
            (
                Job::is_resource(&job),
                Job::references(&job).iter().map(Name::to_string).collect::<Vec<_>>(),
            )
        };
        let mut failed = job("Failed", "True");
        assert_eq!(refers(&failed), (true, vec!["namespace:web".to_owned()]));
        assert_eq!(refers(&job("Complete", "True")), (true, Vec::new()));
        let owner = json!({"apiVersion": "batch/v1", "kind": "CronJob", "name": "nightly", "controller": true});
        failed["metadata"]["ownerReferences"] = json!([owner]);
        assert_eq!(refers(&failed), (false, vec!["cronjob:web:nightly".to_owned()]));
    }
}
