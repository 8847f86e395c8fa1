//! StatefulSets.

use model::{Metrics, Millis, ResourceType, WallTime, change::Runtime, observation::Fault};
use serde::Deserialize;

use super::{
    Faults, Workload,
    replicas::{self, OUTAGE_GRACE_PERIOD, Replicas},
    template::Template,
};
use crate::{
    ApiResource, ClusterState, Evaluation, Kind, Name, Object, Scope,
    pods::Pod,
    selection::PodTemplate,
    times::{elapsed_since, minutes},
};

/// Grace period for a pod to start when no other replica can be running.
const STARTUP_GRACE_PERIOD: Millis = minutes(10);

/// The fields of a StatefulSet that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct StatefulSet {
    spec: Spec,
    status: Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    replicas: Option<i32>,
    template: Template,
    update_strategy: Strategy,
    ordinals: Ordinals,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Ordinals {
    start: i32,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Strategy {
    rolling_update: Option<RollingUpdate>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct RollingUpdate {
    /// Pods with a lower ordinal are not updated.
    partition: i32,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    observed_generation: i64,
    ready_replicas: i32,
    updated_replicas: i32,
    current_revision: Box<str>,
    update_revision: Box<str>,
}

impl Kind for StatefulSet {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "apps",
        version: "v1",
        kind: "StatefulSet",
        plural: "statefulsets",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "statefulset";
    const TYPE: Option<ResourceType> = Some(ResourceType::Workload);

    fn is_status_stale(set: &Object<Self>) -> bool {
        set.status.observed_generation < set.generation
    }

    fn references(set: &Object<Self>) -> Vec<Name> {
        super::namespace(set).into_iter().collect()
    }

    fn affects_referrers(previous: Option<&Object<Self>>, now: Option<&Object<Self>>) -> bool {
        replicas::affects_referrers(previous, now, |one| one.replicas())
    }

    fn runtime(&self) -> Option<Box<Runtime>> {
        self.spec.template.runtime.clone()
    }

    fn template_pod(&self) -> Option<&Object<Pod>> {
        self.spec.template.pod.as_deref()
    }

    fn pod_template(set: &Object<Self>) -> Option<PodTemplate<'_>> {
        set.spec.template.pods(set.replicas().desired)
    }

    fn faults(set: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Faults {
        super::faults(set, cluster_state, now)
    }

    fn evaluate(set: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Evaluation {
        super::judge(set, cluster_state, now)
    }
}

impl Workload for StatefulSet {
    const HAS_REPLICAS: bool = true;

    fn workload_faults(set: &Object<Self>, _world: &ClusterState, now: WallTime) -> Faults {
        (none(set, now).into_iter().chain(few(set)).collect(), None)
    }

    fn note(&self) -> String {
        self.replicas().to_string()
    }

    fn metrics(&self) -> Metrics {
        self.replicas().metrics()
    }
}

impl StatefulSet {
    /// Returns true if the pod with this ordinal should exist.
    pub(crate) fn has_ordinal(&self, ordinal: i32) -> bool {
        (0..self.replicas().desired).contains(&ordinal.saturating_sub(self.spec.ordinals.start))
    }

    fn replicas(&self) -> Replicas {
        let desired = self.spec.replicas.unwrap_or(1);
        Replicas { desired, ready: self.status.ready_replicas, available: None }
    }

    /// Returns the number of updated pods if a rollout is in progress. It ends when the update revision becomes
    /// current, or when all pods that the partition allows are updated.
    fn replaced(&self) -> Option<i32> {
        let Status { updated_replicas: updated, current_revision, update_revision, .. } =
            &self.status;
        let rolling = self.spec.update_strategy.rolling_update.as_ref();
        let partition = rolling.map_or(0, |rolling| rolling.partition);
        let goes_on = partition == 0 || *updated < self.replicas().desired - partition;
        (current_revision != update_revision && goes_on).then_some(*updated)
    }
}

/// Fewer replicas are ready than desired. That is always so during a rollout, so each step has its own timer: a stalled
/// rollout is reported, a long one is not.
fn few(set: &StatefulSet) -> Option<Fault> {
    let fault = set.replicas().few(None)?;
    Some(match set.replaced() {
        Some(replaced) => Fault { name: format!("few after {replaced} updates").into(), ..fault },
        None => fault,
    })
}

/// No replica is ready. A new StatefulSet, and a single replica during a rollout, get time to start.
fn none(set: &Object<StatefulSet>, now: WallTime) -> Option<Fault> {
    let is_new = set.created.is_some() && elapsed_since(set.created, now) < STARTUP_GRACE_PERIOD;
    let is_only = set.replicas().desired == 1 && set.replaced().is_some();
    set.replicas()
        .none(None, if is_new || is_only { STARTUP_GRACE_PERIOD } else { OUTAGE_GRACE_PERIOD })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        testing::{ago, evaluated, faults},
        times::hours,
    };

    /// A StatefulSet of this age, with the given ready and desired replicas.
    fn set(age: Millis, (ready, desired): (i32, i32)) -> Value {
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"namespace": "web", "name": "db", "generation": 2, "creationTimestamp": ago(age)},
            "spec": {"replicas": desired, "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}},
            "status": {"observedGeneration": 2, "replicas": desired, "readyReplicas": ready, "availableReplicas": ready,
                "currentRevision": "db-a", "updateRevision": "db-a", "updatedReplicas": desired}})
    }

    /// Modifies the StatefulSet to be in a rollout with this many updated pods and this partition.
    fn rolling(mut set: Value, replaced: i32, partition: i32) -> Value {
        set["spec"]["updateStrategy"]["rollingUpdate"]["partition"] = json!(partition);
        set["status"]["updateRevision"] = json!("db-b");
        set["status"]["updatedReplicas"] = json!(replaced);
        set
    }

    #[test]
    fn too_few_replicas_are_a_warning_and_none_an_outage() {
        let fault = |code, ready: f64| {
            Fault::new(code, format!("{ready} of 3 ready"))
                .with_code("replicas")
                .measuring(ready, Some(3.0))
        };
        let few = |ready| fault("few", ready).warning(minutes(10));
        assert_eq!(faults::<StatefulSet>(&set(hours(9), (2, 3))), [few(2.0)]);
        let none = fault("none", 0.0).critical(minutes(2));
        assert_eq!(faults::<StatefulSet>(&set(hours(9), (0, 3))), [none, few(0.0)]);
        let (well, _) = evaluated::<StatefulSet>(&set(hours(9), (3, 3)));
        assert_eq!((&*well.note, &*well.faults), ("3 of 3 ready", &[][..]));
        assert_eq!(faults::<StatefulSet>(&set(hours(9), (0, 0))), []);
    }

    #[test]
    fn each_rollout_step_has_its_own_timer() {
        let name = |replaced, partition| {
            let manifest = rolling(set(hours(9), (4, 5)), replaced, partition);
            faults::<StatefulSet>(&manifest).remove(0).name
        };
        assert_eq!((&*name(1, 0), &*name(2, 0)), ("few after 1 updates", "few after 2 updates"));
        assert_eq!(&*name(2, 3), "few", "the partition is reached, so the rollout is over");
    }

    #[test]
    fn first_or_only_replica_gets_time_to_start() {
        let grace_period = |manifest: &Value| faults::<StatefulSet>(manifest)[0].steps[0].after;
        assert_eq!(grace_period(&set(minutes(3), (0, 3))), STARTUP_GRACE_PERIOD);
        assert_eq!(grace_period(&rolling(set(hours(9), (0, 1)), 0, 0)), STARTUP_GRACE_PERIOD);
        assert_eq!(grace_period(&rolling(set(hours(9), (0, 1)), 1, 0)), STARTUP_GRACE_PERIOD);
        assert_eq!(grace_period(&rolling(set(hours(9), (0, 3)), 0, 0)), minutes(2));
    }
}
