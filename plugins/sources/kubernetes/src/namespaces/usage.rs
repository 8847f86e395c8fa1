//! The sums over the pods of each namespace. They are published once per poll, because pods change constantly.

use std::collections::BTreeMap;

use model::Metrics;

use super::Namespace;
use crate::{
    ClusterState, Name,
    pods::{Phase, Pod},
    usage::Amount,
};

/// The sums over the scheduled pods that have not ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct NamespaceUsage {
    running: u64,
    requests: Amount,
    /// Unknown unless a pod has been measured.
    used: Amount,
}

impl ClusterState {
    /// Returns the namespaces whose sums have changed.
    pub(crate) fn update_namespace_usage(&mut self) -> Vec<Name> {
        let mut sums = BTreeMap::<Option<&str>, NamespaceUsage>::new();
        for pod in self.all::<Pod>().filter(|pod| pod.node.is_some() && !pod.is_terminal()) {
            let sum = sums.entry(pod.name.namespace()).or_default();
            sum.running += u64::from(pod.phase == Phase::Running);
            sum.requests = sum.requests.plus(pod.common.requests);
            sum.used = sum.used.plus(pod.usage);
        }
        let is_known = self.is_synced::<Pod>();
        let mut usage = BTreeMap::new();
        let mut changed = Vec::new();
        for name in self.all::<Namespace>().map(|namespace| &namespace.name) {
            if is_known {
                usage.insert(name.clone(), sums.remove(&Some(name.short())).unwrap_or_default());
            }
            if usage.get(name) != self.namespace_usage.get(name) {
                changed.push(name.clone());
            }
        }
        self.namespace_usage = usage;
        changed
    }
}

impl NamespaceUsage {
    pub(super) fn add_to_metrics(&self, metrics: &mut Metrics) {
        metrics.pod_count = Some(self.running);
        metrics.set("cpu_requests_cores", self.requests.nanocores.unwrap_or(0) as f64 / 1e9);
        metrics.set("memory_requests_bytes", self.requests.bytes.unwrap_or(0) as f64);
        self.used.add_to_metrics(Amount::default(), metrics);
    }
}

#[cfg(test)]
mod tests {
    use kit::source::FeedState;
    use serde_json::{Value, json};

    use super::*;
    use crate::{quotas::Quota, testing::named};

    #[test]
    fn namespace_sums_requests_as_the_scheduler_does_and_shows_its_fullest_quota() {
        let cpu = |cores: &str| json!({"resources": {"requests": {"cpu": cores}}});
        let mut sidecar = cpu("1");
        sidecar["restartPolicy"] = "Always".into();
        let pod = |name: &str, phase: &str, mut spec: Value| {
            spec["nodeName"] = "n1".into();
            named(Some("web"), name, json!({"spec": spec, "status": {"phase": phase}}))
        };
        let quota = json!({"hard": {"pods": "10", "requests.memory": "1Gi", "services": "0"},
            "used": {"pods": "3", "requests.memory": "768Mi", "services": "0"}});
        let mut state = ClusterState::new("prod")
            .with::<Namespace>(&named(None, "web", json!({})))
            .with::<Quota>(&named(Some("web"), "team", json!({"status": quota})))
            .with::<Pod>(&pod("plain", "Running", json!({"containers": [cpu("250m"), {}]})))
            .with::<Pod>(&pod(
                "init",
                "Pending",
                json!({"initContainers": [sidecar, cpu("4")], "containers": [cpu("2")]}),
            ))
            .with::<Pod>(&pod("whole", "Running", cpu("10")))
            .with::<Pod>(&pod("done", "Succeeded", cpu("100")));
        let name = Name::of::<Namespace>(None, "web");
        assert!(state.update_namespace_usage().is_empty(), "the pods are not synced yet");
        state.watches.set("pods", None, FeedState::Synced);
        let used = Amount { nanocores: None, bytes: Some(7) };
        state.update_usage::<Pod>(&[(Name::of::<Pod>(Some("web"), "plain"), used)].into(), (0, 1));
        assert_eq!(state.update_namespace_usage().len(), 1);
        let metrics = state.evaluated::<Namespace>(&name).0.metrics;
        assert_eq!(metrics.pod_count, Some(2));
        assert_eq!(metrics.get("cpu_requests_cores"), Some(15.25));
        assert_eq!(metrics.get("memory_usage_bytes"), Some(7.0));
        assert_eq!(metrics.get("cpu_usage_cores"), None);
        assert_eq!(metrics.get("quota_usage_percent"), Some(75.0));
    }
}
