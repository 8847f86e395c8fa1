//! HorizontalPodAutoscalers.

mod rows;

use model::{ResourceType, WallTime, sighting::Sighting};
use serde::Deserialize;

use crate::{
    Judgement, Kind, Name, Object, Scope, Served, World, conditions::Conditions, kind::Faults,
};

/// The fields of a HorizontalPodAutoscaler that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Autoscaler {
    spec: Spec,
    status: Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    scale_target_ref: Target,
    /// Defaults to 1.
    min_replicas: Option<u32>,
    max_replicas: u32,
}

/// The scale target.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Target {
    kind: Box<str>,
    name: Box<str>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    current_replicas: u32,
    last_scale_time: Option<WallTime>,
    conditions: Conditions,
}

impl Kind for Autoscaler {
    const SERVED: Served = Served {
        group: "autoscaling",
        version: "v2",
        kind: "HorizontalPodAutoscaler",
        plural: "horizontalpodautoscalers",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "hpa";
    const TYPE: Option<ResourceType> = Some(ResourceType::Workload);

    /// Depends on its scale target, which has no metrics while none of its pods runs. The target does not depend on the
    /// autoscaler.
    fn parents(autoscaler: &Object<Self>, _world: &World) -> Vec<Name> {
        let Target { kind, name } = &autoscaler.spec.scale_target_ref;
        let prefix = match &**kind {
            "Deployment" => "deployment",
            "StatefulSet" => "statefulset",
            _ => return Vec::new(),
        };
        vec![Name::new(prefix, autoscaler.name.namespace(), name)]
    }

    fn faults(autoscaler: &Object<Self>, _world: &World, now: WallTime) -> Faults {
        let faults = [
            rows::at_maximum(autoscaler, now),
            rows::cannot_scale(autoscaler, now),
            rows::cannot_measure(autoscaler, now),
        ];
        (faults.into_iter().flatten().collect(), None)
    }

    fn judge(autoscaler: &Object<Self>, world: &World, now: WallTime) -> Judgement {
        let (faults, again) = autoscaler.faults(world, now);
        let (min, max) = (autoscaler.least(), autoscaler.spec.max_replicas);
        let note = format!("{} replicas (min {min}, max {max})", autoscaler.status.current_replicas);
        (Sighting { faults, ..Sighting::well(note) }, again)
    }
}

impl Autoscaler {
    /// Returns `minReplicas`.
    fn least(&self) -> u32 {
        self.spec.min_replicas.unwrap_or(1)
    }
}
