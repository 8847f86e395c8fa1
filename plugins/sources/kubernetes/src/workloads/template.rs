//! The pod template of a workload.

use model::{Labels, change::Runtime};
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, Error, IgnoredAny},
};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use crate::{Object, pods::Pod, selection::PodTemplate};

/// The fields of a pod template that are used. `Spec` has those of its `spec`.
#[derive(Debug, Clone, Default)]
pub(super) struct Template<Spec = IgnoredAny> {
    labels: Labels,
    pub(super) spec: Spec,
    /// `None` if the workload has no readable template.
    pub(super) runtime: Option<Box<Runtime>>,
    /// Stands for the workload in findings while it has no pods.
    pub(super) pod: Option<Box<Object<Pod>>>,
}

impl<Spec> Template<Spec> {
    /// Returns the template's labels with the desired number of pods.
    pub(super) fn pods(&self, desired: i32) -> Option<PodTemplate<'_>> {
        Some(PodTemplate { labels: &self.labels, desired: u32::try_from(desired).unwrap_or(0) })
    }
}

impl<'de, Spec: DeserializeOwned + Default> Deserialize<'de> for Template<Spec> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let template = Value::deserialize(deserializer)?;
        let labels = Option::<Labels>::deserialize(&template["metadata"]["labels"]);
        let spec = Option::<Spec>::deserialize(&template["spec"]);
        Ok(Self {
            labels: labels.map_err(D::Error::custom)?.unwrap_or_default(),
            spec: spec.map_err(D::Error::custom)?.unwrap_or_default(),
            pod: Box::deserialize(&template).ok(),
            runtime: runtime(template).map(Box::new),
        })
    }
}

/// Every edit of a template starts a rollout. The controllers number them only in a later update, so their numbers
/// would show one rollout twice.
fn runtime(mut template: Value) -> Option<Runtime> {
    // API servers differ in the nulls that they send, such as `creationTimestamp`.
    crate::tolerant::remove_nulls(&mut template);
    let containers = template["spec"]["containers"].as_array()?;
    let images = containers.iter().filter_map(|container| container["image"].as_str());
    let runtime = Runtime {
        address: None,
        images: images.map(str::to_owned).collect(),
        revision: format!("{:x}", xxh3_64(template.to_string().as_bytes())),
        container_id: None,
    };
    Some(runtime.sanitized())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_restart_is_a_new_revision_and_a_null_is_not() {
        let with = |metadata: Value| {
            let spec = json!({"containers": [{"image": "shop:1"}]});
            runtime(json!({"metadata": metadata, "spec": spec})).unwrap()
        };
        let plain = with(json!({}));
        assert_eq!(plain.images, ["shop:1"]);
        assert_eq!(with(json!({"creationTimestamp": null})), plain);
        assert_ne!(with(json!({"annotations": {"restartedAt": "noon"}})).revision, plain.revision);
    }
}
