//! Deployments.

use model::{Metrics, Millis, ResourceType, WallTime, sighting::Fault};
use serde::Deserialize;

use super::{
    Faults, Workload,
    replicas::{self, PATIENCE, Replicas},
    template::Template,
};
use crate::{
    Judgement, Kind, Name, Object, Scope, Served, World,
    conditions::{Condition, Conditions, Holds},
    quotas,
    selection::Pods,
};

/// Default of `progressDeadlineSeconds`.
const DEADLINE: u32 = 600;
/// A condition that last changed within this time of the Deployment's creation has never changed.
const AT_ONCE: Millis = Millis::from_secs(60);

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
    way: Way,
}

/// The deployment strategy type.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum Way {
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
    const SERVED: Served = Served {
        group: "apps",
        version: "v1",
        kind: "Deployment",
        plural: "deployments",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "deployment";
    const TYPE: Option<ResourceType> = Some(ResourceType::Workload);

    fn lags(deployment: &Object<Self>) -> bool {
        deployment.status.observed_generation < deployment.generation
    }

    fn refers(deployment: &Object<Self>) -> Vec<Name> {
        super::namespace(deployment).into_iter().collect()
    }

    fn stirs(former: Option<&Object<Self>>, now: Option<&Object<Self>>) -> bool {
        replicas::stirs(former, now, |one| one.replicas())
    }

    fn makes(deployment: &Object<Self>) -> Option<Pods<'_>> {
        deployment.spec.template.pods(deployment.replicas().wanted)
    }

    fn faults(deployment: &Object<Self>, world: &World, now: WallTime) -> Faults {
        super::faults(deployment, world, now)
    }

    fn judge(deployment: &Object<Self>, world: &World, now: WallTime) -> Judgement {
        super::judge(deployment, world, now)
    }
}

impl Workload for Deployment {
    fn troubles(deployment: &Object<Self>, _world: &World, now: WallTime) -> Faults {
        let refused = quotas::refuses(&deployment.status.conditions, now);
        let faults = [stuck(deployment, now), none(deployment, now), few(deployment, now), refused];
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
            wanted: self.spec.replicas.unwrap_or(1),
            ready: self.status.ready_replicas,
            available: Some(self.status.available_replicas),
        }
    }

    /// Returns true if a rollout is in progress and not stalled.
    fn is_rolling(&self) -> bool {
        let progress = self.status.conditions.holding("Progressing");
        progress.is_some_and(|progress| &*progress.reason != "NewReplicaSetAvailable")
    }

    /// Returns the reason if pod creation is being rejected (`ReplicaFailure`).
    fn refusal(&self) -> Option<&str> {
        let text = self.status.conditions.holding("ReplicaFailure")?.text();
        // Drop the pod name, which differs with each attempt.
        let of_pod = text.strip_prefix("pods \"").and_then(|text| text.split_once("\" is "));
        Some(of_pod.map_or(text, |(_, why)| why))
    }
}

/// The rollout has stalled.
fn stuck(deployment: &Deployment, now: WallTime) -> Option<Fault> {
    // The `Progressing` condition of a paused Deployment is stale.
    let progress =
        deployment.status.conditions.get("Progressing").filter(|_| !deployment.spec.paused)?;
    let reason = match (progress.status, &*progress.reason) {
        (Holds::True | Holds::Unknown, _) => return None,
        (Holds::False, "ProgressDeadlineExceeded") => "rollout stuck: ProgressDeadlineExceeded".to_owned(),
        (Holds::False, _) => format!("rollout stuck: {}", progress.text()),
    };
    Some(Fault::new("rollout", reason).warning(Millis(0)).lasting(progress.lasted(now)))
}

/// Fewer replicas are available than desired. During a rollout, up to `maxUnavailable` may be missing.
fn few(deployment: &Deployment, now: WallTime) -> Option<Fault> {
    let conditions = &deployment.status.conditions;
    if deployment.is_rolling() && conditions.holding("Available").is_some() {
        return None;
    }
    let fault = deployment.replicas().few(deployment.refusal())?;
    Some(fault.lasting(lacked(conditions.get("Available"), now)))
}

/// No replica is available. If that is expected during a rollout, the grace period is the progress deadline.
fn none(deployment: &Object<Deployment>, now: WallTime) -> Option<Fault> {
    let (spec, replicas) = (&deployment.spec, deployment.replicas());
    let deadline = Millis::from_secs(spec.progress_deadline_seconds.unwrap_or(DEADLINE).into());
    let patience = if is_starting(deployment) { deadline } else { PATIENCE };
    let fault = replicas.none(deployment.refusal(), patience)?;
    // `Available` refers to the minimum number of replicas, so it dates the outage only if one replica is desired.
    let available = deployment.status.conditions.get("Available").filter(|_| replicas.wanted == 1);
    Some(fault.lasting(lacked(available, now)))
}

/// Returns true if a rollout creates the first pods or replaces all pods at once.
fn is_starting(deployment: &Object<Deployment>) -> bool {
    let is_first = |available: &Condition| {
        let since = available.since().zip(deployment.created);
        since.is_some_and(|(since, made)| since.since(made) <= AT_ONCE)
    };
    // With no replica available, the condition is True only if `maxUnavailable` allows that.
    let may_lack_all =
        |available: &Condition| available.status == Holds::True || is_first(available);
    let available = deployment.status.conditions.get("Available");
    let is_meant =
        deployment.spec.strategy.way == Way::Recreate || available.is_none_or(may_lack_all);
    deployment.is_rolling() && is_meant
}

/// Returns how long a condition has been False.
fn lacked(condition: Option<&Condition>, now: WallTime) -> Millis {
    let lacking = condition.filter(|condition| condition.status == Holds::False);
    lacking.map_or(Millis(0), |lacking| lacking.lasted(now))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        testing::{ago, faults, judged},
        times::{hours, minutes},
    };

    const DONE: (&str, &str, &str, Millis) =
        ("Progressing", "True", "NewReplicaSetAvailable", hours(20));
    const ROLLING: (&str, &str, &str, Millis) =
        ("Progressing", "True", "ReplicaSetUpdated", minutes(1));

    /// A Deployment created a day ago, with the given available and desired replicas.
    fn deployment(
        (available, wanted): (i32, i32),
        conditions: &[(&str, &str, &str, Millis)],
    ) -> Value {
        let condition = |(about, status, reason, lasted): &(&str, &str, &str, Millis)| {
            json!({"type": about, "status": status, "reason": reason, "lastUpdateTime": ago(Millis(0)),
                "lastTransitionTime": ago(*lasted), "message": format!("about {about}")})
        };
        let conditions: Vec<Value> = conditions.iter().map(condition).collect();
        let metadata = json!({"namespace": "web", "name": "shop", "generation": 4, "creationTimestamp": ago(hours(24))});
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata,
            "spec": {"replicas": wanted, "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%"}}},
            "status": {"observedGeneration": 4, "replicas": wanted, "readyReplicas": available,
                "availableReplicas": available, "conditions": conditions}})
    }

    #[test]
    fn too_few_replicas_are_a_warning_after_a_while() {
        let lacking = ("Available", "False", "MinimumReplicasUnavailable", minutes(4));
        let expected =
            Fault::new("few", "2 of 5 available").warning(minutes(10)).lasting(minutes(4));
        assert_eq!(faults::<Deployment>(&deployment((2, 5), &[lacking, DONE])), [expected]);
    }

    #[test]
    fn no_replica_is_an_outage_with_a_time_of_its_own() {
        let lacking = ("Available", "False", "MinimumReplicasUnavailable", minutes(4));
        let none =
            |wanted| Fault::new("none", format!("0 of {wanted} available")).critical(minutes(2));
        let few =
            |wanted| Fault::new("few", format!("0 of {wanted} available")).warning(minutes(10));
        let several = faults::<Deployment>(&deployment((0, 5), &[lacking, DONE]));
        assert_eq!(several, [none(5), few(5).lasting(minutes(4))]);
        let single = faults::<Deployment>(&deployment((0, 1), &[lacking, DONE]));
        assert_eq!(single, [none(1).lasting(minutes(4)), few(1).lasting(minutes(4))]);
    }

    #[test]
    fn a_deployment_that_is_well_says_how_many_there_are() {
        let surging = deployment((4, 3), &[("Available", "True", "", hours(1)), ROLLING]);
        let (sighting, _) = judged::<Deployment>(&surging);
        assert_eq!((&*sighting.note, &*sighting.faults), ("3 of 3 available", &[][..]));
        let counted = ["desired_replicas", "available_replicas", "ready_replicas"];
        assert_eq!(
            counted.map(|name| sighting.metrics.get(name)),
            [Some(3.0), Some(4.0), Some(4.0)]
        );
        let (scaled, _) = judged::<Deployment>(&deployment((0, 0), &[DONE]));
        assert_eq!((&*scaled.note, &*scaled.faults), ("scaled to 0", &[][..]));
    }

    #[test]
    fn a_rollout_may_take_away_what_the_deployment_allows() {
        let enough = ("Available", "True", "MinimumReplicasAvailable", hours(20));
        assert_eq!(faults::<Deployment>(&deployment((4, 5), &[enough, ROLLING])), []);
        assert_eq!(faults::<Deployment>(&deployment((4, 5), &[enough, DONE])).len(), 1);
        let lacking = ("Available", "False", "MinimumReplicasUnavailable", minutes(1));
        assert_eq!(faults::<Deployment>(&deployment((2, 5), &[lacking, ROLLING])).len(), 1);
    }

    #[test]
    fn whatever_has_no_replica_by_intent_has_time_to_start() {
        let lacking = |lasted| ("Available", "False", "MinimumReplicasUnavailable", lasted);
        let patience = |sent: &Value| faults::<Deployment>(sent)[0].steps[0].after;
        let mut sent = deployment((0, 3), &[lacking(minutes(1)), ROLLING]);
        assert_eq!(patience(&sent), minutes(2), "the old pods should still be available");
        sent["spec"]["strategy"] = json!({"type": "Recreate"});
        assert_eq!(patience(&sent), minutes(10));
        sent["spec"]["progressDeadlineSeconds"] = json!(1_800);
        assert_eq!(patience(&sent), minutes(30));
        let new = deployment((0, 3), &[lacking(hours(24)), ROLLING]);
        assert_eq!(patience(&new), minutes(10));
    }

    #[test]
    fn a_rollout_that_does_not_get_on_is_told_at_once_unless_it_is_paused() {
        let enough = ("Available", "True", "MinimumReplicasAvailable", hours(20));
        let stuck = ("Progressing", "False", "ProgressDeadlineExceeded", minutes(3));
        let mut sent = deployment((3, 3), &[enough, stuck]);
        let expected =
            Fault::new("rollout", "rollout stuck: ProgressDeadlineExceeded").warning(Millis(0)).lasting(minutes(3));
        assert_eq!(faults::<Deployment>(&sent), [expected]);
        sent["spec"]["paused"] = json!(true);
        let (paused, _) = judged::<Deployment>(&sent);
        assert_eq!((&*paused.note, &*paused.faults), ("3 of 3 available, paused", &[][..]));
    }

    #[test]
    fn a_deployment_that_is_refused_pods_says_why() {
        let mut sent =
            deployment((2, 3), &[("ReplicaFailure", "True", "FailedCreate", minutes(1)), DONE]);
        let why = "pods \"shop-7d9f5c-x2k4j\" is forbidden: exceeded quota: small, limited: pods=2";
        sent["status"]["conditions"][0]["message"] = json!(why);
        let reason = "2 of 3 available: forbidden: exceeded quota: small, limited: pods=2";
        assert_eq!(faults::<Deployment>(&sent)[0].reason, reason);
    }
}
