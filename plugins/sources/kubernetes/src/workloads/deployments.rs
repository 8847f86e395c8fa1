//! Deployments.

use model::{Metrics, Millis, ResourceType, WallTime, change::Runtime, observation::Fault};
use serde::Deserialize;

use super::{
    Faults, Workload,
    replicas::{self, OUTAGE_GRACE_PERIOD, Replicas},
    template::Template,
};
use crate::{
    ApiResource, ClusterState, Evaluation, Kind, Name, Object, Scope,
    conditions::{Condition, ConditionStatus, Conditions},
    pods::Pod,
    quotas,
    selection::PodTemplate,
};

/// Default of `progressDeadlineSeconds`.
const DEFAULT_PROGRESS_DEADLINE_SECS: u32 = 600;
/// A condition that last changed within this time of the Deployment's creation has never changed.
const CREATION_WINDOW: Millis = Millis::from_secs(60);

/// The fields of a Deployment that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Deployment {
    spec: Spec,
    status: Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    replicas: Option<i32>,
    template: Template,
    paused: bool,
    strategy: Strategy,
    progress_deadline_seconds: Option<u32>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Strategy {
    #[serde(rename = "type")]
    way: StrategyType,
}

/// The deployment strategy type.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum StrategyType {
    /// Old pods are deleted before new ones are created.
    Recreate,
    #[default]
    #[serde(other)]
    RollingUpdate,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    observed_generation: i64,
    ready_replicas: i32,
    available_replicas: i32,
    conditions: Conditions,
}

impl Kind for Deployment {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "apps",
        version: "v1",
        kind: "Deployment",
        plural: "deployments",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "deployment";
    const TYPE: Option<ResourceType> = Some(ResourceType::Workload);

    fn is_status_stale(deployment: &Object<Self>) -> bool {
        deployment.status.observed_generation < deployment.generation
    }

    fn references(deployment: &Object<Self>) -> Vec<Name> {
        super::namespace(deployment).into_iter().collect()
    }

    fn affects_referrers(previous: Option<&Object<Self>>, now: Option<&Object<Self>>) -> bool {
        replicas::affects_referrers(previous, now, |one| one.replicas())
    }

    /// An edit of a paused Deployment rolls out only when it is resumed.
    fn carry_over(&mut self, previous: &Self) {
        if self.spec.paused {
            self.spec.template.runtime.clone_from(&previous.spec.template.runtime);
        }
    }

    fn runtime(&self) -> Option<Box<Runtime>> {
        self.spec.template.runtime.clone()
    }

    fn template_pod(&self) -> Option<&Object<Pod>> {
        self.spec.template.pod.as_deref()
    }

    fn pod_template(deployment: &Object<Self>) -> Option<PodTemplate<'_>> {
        deployment.spec.template.pods(deployment.replicas().desired)
    }

    fn faults(deployment: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Faults {
        super::faults(deployment, cluster_state, now)
    }

    fn evaluate(
        deployment: &Object<Self>,
        cluster_state: &ClusterState,
        now: WallTime,
    ) -> Evaluation {
        super::judge(deployment, cluster_state, now)
    }
}

impl Workload for Deployment {
    const HAS_REPLICAS: bool = true;

    fn workload_faults(deployment: &Object<Self>, _world: &ClusterState, now: WallTime) -> Faults {
        let quota_fault = quotas::blocked_by_quota(&deployment.status.conditions, now);
        let faults =
            [stuck(deployment, now), none(deployment, now), few(deployment, now), quota_fault];
        (faults.into_iter().flatten().collect(), None)
    }

    fn note(&self) -> String {
        let paused = if self.spec.paused { ", paused" } else { "" };
        format!("{}{paused}", self.replicas())
    }

    fn metrics(&self) -> Metrics {
        self.replicas().metrics()
    }
}

impl Deployment {
    fn replicas(&self) -> Replicas {
        Replicas {
            desired: self.spec.replicas.unwrap_or(1),
            ready: self.status.ready_replicas,
            available: Some(self.status.available_replicas),
        }
    }

    /// Returns true if a rollout is in progress and not stalled.
    fn is_rolling(&self) -> bool {
        let progress = self.status.conditions.get_true("Progressing");
        progress.is_some_and(|progress| &*progress.reason != "NewReplicaSetAvailable")
    }

    /// Returns the reason if pod creation is being rejected (`ReplicaFailure`).
    fn replica_failure(&self) -> Option<&str> {
        let text = self.status.conditions.get_true("ReplicaFailure")?.text();
        // Drop the pod name, which differs with each attempt.
        let of_pod = text.strip_prefix("pods \"").and_then(|text| text.split_once("\" is "));
        Some(of_pod.map_or(text, |(_, reason)| reason))
    }
}

/// The rollout has stalled.
fn stuck(deployment: &Deployment, now: WallTime) -> Option<Fault> {
    // The `Progressing` condition of a paused Deployment is stale.
    let progress =
        deployment.status.conditions.get("Progressing").filter(|_| !deployment.spec.paused)?;
    let reason = match (progress.status, &*progress.reason) {
        (ConditionStatus::True | ConditionStatus::Unknown, _) => return None,
        (ConditionStatus::False, "ProgressDeadlineExceeded") => {
            "rollout stuck: ProgressDeadlineExceeded".to_owned()
        }
        (ConditionStatus::False, _) => format!("rollout stuck: {}", progress.text()),
    };
    Some(Fault::new("rollout", reason).warning(Millis(0)).lasting(progress.duration(now)))
}

/// Fewer replicas are available than desired. During a rollout, up to `maxUnavailable` may be missing.
fn few(deployment: &Deployment, now: WallTime) -> Option<Fault> {
    let conditions = &deployment.status.conditions;
    if deployment.is_rolling() && conditions.get_true("Available").is_some() {
        return None;
    }
    let fault = deployment.replicas().few(deployment.replica_failure())?;
    Some(fault.lasting(false_for(conditions.get("Available"), now)))
}

/// No replica is available. If that is expected during a rollout, the grace period is the progress deadline.
fn none(deployment: &Object<Deployment>, now: WallTime) -> Option<Fault> {
    let (spec, replicas) = (&deployment.spec, deployment.replicas());
    let deadline = Millis::from_secs(
        spec.progress_deadline_seconds.unwrap_or(DEFAULT_PROGRESS_DEADLINE_SECS).into(),
    );
    let grace_period = if is_starting(deployment) { deadline } else { OUTAGE_GRACE_PERIOD };
    let fault = replicas.none(deployment.replica_failure(), grace_period)?;
    // `Available` refers to the minimum number of replicas, so it dates the outage only if one replica is desired.
    let available = deployment.status.conditions.get("Available").filter(|_| replicas.desired == 1);
    Some(fault.lasting(false_for(available, now)))
}

/// Returns true if a rollout creates the first pods or replaces all pods at once.
fn is_starting(deployment: &Object<Deployment>) -> bool {
    let is_first = |available: &Condition| {
        let since = available.since().zip(deployment.created);
        since.is_some_and(|(since, made)| since.since(made) <= CREATION_WINDOW)
    };
    // With no replica available, the condition is True only if `maxUnavailable` allows that.
    let allows_zero =
        |available: &Condition| available.status == ConditionStatus::True || is_first(available);
    let available = deployment.status.conditions.get("Available");
    let is_meant =
        deployment.spec.strategy.way == StrategyType::Recreate || available.is_none_or(allows_zero);
    deployment.is_rolling() && is_meant
}

/// Returns how long a condition has been False.
fn false_for(condition: Option<&Condition>, now: WallTime) -> Millis {
    let unavailable = condition.filter(|condition| condition.status == ConditionStatus::False);
    unavailable.map_or(Millis(0), |unavailable| unavailable.duration(now))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        testing::{ago, evaluated, faults},
        times::{hours, minutes},
    };

    const DONE: (&str, &str, &str, Millis) =
        ("Progressing", "True", "NewReplicaSetAvailable", hours(20));
    const ROLLING: (&str, &str, &str, Millis) =
        ("Progressing", "True", "ReplicaSetUpdated", minutes(1));

    /// A Deployment created a day ago, with the given available and desired replicas.
    fn deployment(
        (available, desired): (i32, i32),
        conditions: &[(&str, &str, &str, Millis)],
    ) -> Value {
        let condition = |(about, status, reason, lasted): &(&str, &str, &str, Millis)| {
            json!({"type": about, "status": status, "reason": reason, "lastUpdateTime": ago(Millis(0)),
                "lastTransitionTime": ago(*lasted), "message": format!("about {about}")})
        };
        let conditions: Vec<Value> = conditions.iter().map(condition).collect();
        let metadata = json!({"namespace": "web", "name": "shop", "generation": 4, "creationTimestamp": ago(hours(24))});
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata,
            "spec": {"replicas": desired, "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%"}}},
            "status": {"observedGeneration": 4, "replicas": desired, "readyReplicas": available,
                "availableReplicas": available, "conditions": conditions}})
    }

    #[test]
    fn too_few_replicas_are_a_warning_after_a_while() {
        let unavailable = ("Available", "False", "MinimumReplicasUnavailable", minutes(4));
        let expected = Fault::new("few", "2 of 5 available")
            .with_code("replicas")
            .measuring(2.0, Some(5.0))
            .warning(minutes(10))
            .lasting(minutes(4));
        assert_eq!(faults::<Deployment>(&deployment((2, 5), &[unavailable, DONE])), [expected]);
    }

    #[test]
    fn no_available_replica_is_critical_with_its_own_timer() {
        let unavailable = ("Available", "False", "MinimumReplicasUnavailable", minutes(4));
        let fault = |code, desired: i32| {
            Fault::new(code, format!("0 of {desired} available"))
                .with_code("replicas")
                .measuring(0.0, Some(desired.into()))
        };
        let none = |desired| fault("none", desired).critical(minutes(2));
        let few = |desired| fault("few", desired).warning(minutes(10));
        let several = faults::<Deployment>(&deployment((0, 5), &[unavailable, DONE]));
        assert_eq!(several, [none(5), few(5).lasting(minutes(4))]);
        let single = faults::<Deployment>(&deployment((0, 1), &[unavailable, DONE]));
        assert_eq!(single, [none(1).lasting(minutes(4)), few(1).lasting(minutes(4))]);
    }

    #[test]
    fn healthy_deployment_reports_its_replicas() {
        let surging = deployment((4, 3), &[("Available", "True", "", hours(1)), ROLLING]);
        let (observation, _) = evaluated::<Deployment>(&surging);
        assert_eq!((&*observation.note, &*observation.faults), ("3 of 3 available", &[][..]));
        let counted = ["desired_replicas", "available_replicas", "ready_replicas"];
        assert_eq!(
            counted.map(|name| observation.metrics.get(name)),
            [Some(3.0), Some(4.0), Some(4.0)]
        );
        let (scaled, _) = evaluated::<Deployment>(&deployment((0, 0), &[DONE]));
        assert_eq!((&*scaled.note, &*scaled.faults), ("scaled to 0", &[][..]));
    }

    #[test]
    fn rollout_may_use_max_unavailable() {
        let enough = ("Available", "True", "MinimumReplicasAvailable", hours(20));
        assert_eq!(faults::<Deployment>(&deployment((4, 5), &[enough, ROLLING])), []);
        assert_eq!(faults::<Deployment>(&deployment((4, 5), &[enough, DONE])).len(), 1);
        let unavailable = ("Available", "False", "MinimumReplicasUnavailable", minutes(1));
        assert_eq!(faults::<Deployment>(&deployment((2, 5), &[unavailable, ROLLING])).len(), 1);
    }

    #[test]
    fn intentional_zero_availability_gets_the_progress_deadline() {
        let lacking = |lasted| ("Available", "False", "MinimumReplicasUnavailable", lasted);
        let grace_period = |manifest: &Value| faults::<Deployment>(manifest)[0].steps[0].after;
        let mut manifest = deployment((0, 3), &[lacking(minutes(1)), ROLLING]);
        assert_eq!(grace_period(&manifest), minutes(2), "the old pods should still be available");
        manifest["spec"]["strategy"] = json!({"type": "Recreate"});
        assert_eq!(grace_period(&manifest), minutes(10));
        manifest["spec"]["progressDeadlineSeconds"] = json!(1_800);
        assert_eq!(grace_period(&manifest), minutes(30));
        let new = deployment((0, 3), &[lacking(hours(24)), ROLLING]);
        assert_eq!(grace_period(&new), minutes(10));
    }

    #[test]
    fn stalled_rollout_warns_immediately_unless_paused() {
        let enough = ("Available", "True", "MinimumReplicasAvailable", hours(20));
        let stuck = ("Progressing", "False", "ProgressDeadlineExceeded", minutes(3));
        let mut manifest = deployment((3, 3), &[enough, stuck]);
        let expected = Fault::new("rollout", "rollout stuck: ProgressDeadlineExceeded")
            .warning(Millis(0))
            .lasting(minutes(3));
        assert_eq!(faults::<Deployment>(&manifest), [expected]);
        manifest["spec"]["paused"] = json!(true);
        let (paused, _) = evaluated::<Deployment>(&manifest);
        assert_eq!((&*paused.note, &*paused.faults), ("3 of 3 available, paused", &[][..]));
    }

    #[test]
    fn replica_failure_is_included_in_the_reason() {
        let mut manifest =
            deployment((2, 3), &[("ReplicaFailure", "True", "FailedCreate", minutes(1)), DONE]);
        let why = "pods \"shop-7d9f5c-x2k4j\" is forbidden: exceeded quota: small, limited: pods=2";
        manifest["status"]["conditions"][0]["message"] = json!(why);
        let reason = "2 of 3 available: forbidden: exceeded quota: small, limited: pods=2";
        assert_eq!(faults::<Deployment>(&manifest)[0].reason, reason);
    }
}
