//! The recent warning Events of each object, and their count by reason.
//!
//! Invariant: memory is bounded, whatever the Event rate.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use kit::series::{Report, Samples, SeriesStore};
use model::{WallTime, details::Table, outcome::sanitize};
use tracing::warn;

use super::{Event, explanations::MAX_AGE};
use crate::{
    ClusterState, Kind, Name, Object,
    pods::Pod,
    source::Cluster,
    workloads::{Deployment, Job},
};

/// As many as the initial list reads. The oldest are evicted.
const MAX_WARNINGS: usize = 10_000;
/// Reasons are chosen by any controller. Further pairs of namespace and reason are counted as `Other`.
const MAX_COUNTERS: usize = 2_000;
/// The default of `metrics_interval`.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct Warnings {
    recent: BTreeMap<Key, Warning>,
    by_age: BTreeSet<(WallTime, Key)>,
    /// By namespace and reason.
    counters: BTreeMap<(String, String), Counter>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    object: Name,
    /// `None` only as the start of a range.
    event: Option<Name>,
}

#[derive(Debug)]
struct Warning {
    at: WallTime,
    object_uid: Box<str>,
    count: u64,
    reason: String,
    message: String,
}

#[derive(Debug, Default)]
struct Counter {
    total: u64,
    has_sample: bool,
}

impl Warning {
    /// Returns true for a warning about an earlier pod with the same name, as a StatefulSet creates them.
    fn predates(&self, pod: &Object<Pod>) -> bool {
        // The kubelet knows a static pod by another uid than the API server.
        let of_kubelet = pod.annotations.get("kubernetes.io/config.mirror");
        let uid = &self.object_uid;
        !uid.is_empty() && *uid != pod.uid && Some(uid) != of_kubelet
    }
}

impl Warnings {
    /// Records an Event. If it is not cached, `occurrences` of it are new.
    pub(super) fn record(&mut self, event: &Object<Event>, occurrences: u64, now: WallTime) {
        let key = Key { object: event.object(), event: Some(event.name.clone()) };
        let warning = Warning {
            at: event.at().map_or(now, |at| at.min(now)),
            object_uid: event.involved_object.uid.clone(),
            count: event.count(),
            reason: sanitize(&event.reason),
            message: sanitize(&event.message),
        };
        let mut new = occurrences;
        if let Some(previous) = self.recent.get(&key) {
            new = warning.count.saturating_sub(previous.count);
            self.by_age.remove(&(previous.at, key.clone()));
        }
        let mut labels =
            (sanitize(key.object.namespace().unwrap_or_default()), warning.reason.clone());
        if self.counters.len() >= MAX_COUNTERS && !self.counters.contains_key(&labels) {
            labels = (String::new(), "Other".to_owned());
        }
        self.counters.entry(labels).or_default().total += new;
        self.by_age.insert((warning.at, key.clone()));
        self.recent.insert(key, warning);
        while self
            .by_age
            .first()
            .is_some_and(|(at, _)| now.since(*at) >= MAX_AGE || self.recent.len() > MAX_WARNINGS)
            && let Some((_, oldest)) = self.by_age.pop_first()
        {
            self.recent.remove(&oldest);
        }
    }

    fn starting_at(&self, object: Name) -> impl Iterator<Item = (&Name, &Warning)> {
        self.recent
            .range(Key { object, event: None }..)
            .map(|(key, warning)| (&key.object, warning))
    }

    /// A counter's first sample is 0, because `increase` would otherwise miss the first Events.
    fn samples(&mut self) -> Samples {
        let mut samples = Samples::default();
        for ((namespace, reason), counter) in &mut self.counters {
            let value = if counter.has_sample { counter.total as f64 } else { 0.0 };
            let labels = [("namespace", namespace.as_str()), ("reason", reason.as_str())];
            samples.push("kube_warning_events_total", &labels, value);
            counter.has_sample = true;
        }
        samples
    }
}

impl ClusterState {
    /// Returns the warnings of an object, newest first. Those of a workload include its pods, Jobs and ReplicaSets.
    pub(crate) fn warnings_table(&self, name: &Name, now: WallTime) -> Table {
        let mut objects = vec![name];
        // The pods of a node, namespace or claim may belong to other teams.
        if !matches!(name.prefix(), "node" | "namespace" | "pvc") {
            objects.extend(self.referring::<Job>(name).map(|job| &job.name));
            let pods: Vec<_> = objects
                .iter()
                .flat_map(|owner| self.referring::<Pod>(owner))
                .map(|pod| &pod.name)
                .collect();
            objects.extend(pods);
        }
        let mut found = Vec::new();
        for object in objects {
            found.extend(
                self.warnings.starting_at(object.clone()).take_while(|(of, _)| *of == object),
            );
        }
        if name.prefix() == Deployment::PREFIX {
            let first = Name::new("replicaset", name.namespace(), &format!("{}-", name.short()));
            let prefix = first.to_string();
            let sets = self
                .warnings
                .starting_at(first)
                .take_while(|(of, _)| of.to_string().starts_with(&prefix));
            // The suffix is a hash, so one with a dash belongs to a Deployment with a longer name.
            found.extend(sets.filter(|(of, _)| !of.to_string()[prefix.len()..].contains('-')));
        }
        found.retain(|(_, warning)| now.since(warning.at) < MAX_AGE);
        found.sort_by_key(|(_, warning)| Reverse(warning.at));
        let columns = ["time", "object", "reason", "count", "message"].map(|name| (name, ""));
        let mut table = Table::new("warnings", "Warning events of the last hour", &columns);
        for (object, warning) in found {
            let is_earlier = self.get::<Pod>(object).is_some_and(|pod| warning.predates(pod));
            let mark = if is_earlier { " (deleted)" } else { "" };
            table.push([
                warning.at.to_string().into(),
                format!("{}/{}{mark}", object.prefix(), object.short()).into(),
                warning.reason.as_str().into(),
                warning.count.into(),
                warning.message.as_str().into(),
            ]);
        }
        table
    }
}

/// Writes the counters until dropped.
pub(crate) async fn write_counters(cluster: &Cluster, store: &dyn SeriesStore) {
    let source = cluster.name.as_str();
    let mut writer =
        store.writer(&[("job", "kubernetes-events"), ("cluster", source), ("instance", source)]);
    loop {
        let time = writer.next_slot(SAMPLE_INTERVAL).await;
        // Access to Events is optional, so `up` must not become 0, which users alert on.
        let report = if cluster.state.read().is_synced::<Event>() {
            Report::Up(vec![Arc::new(cluster.state.write().warnings.samples())])
        } else {
            Report::Gone
        };
        if let Err(error) = writer.write(time, report).await {
            warn!(source, error, "cannot store the counters of Kubernetes Events");
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{named, now};

    fn event(kind: &str, name: &str, reason: &str, count: u64) -> Object<Event> {
        let object = json!({"kind": kind, "namespace": "web", "name": name, "uid": "1"});
        let fields = json!({"involvedObject": object, "reason": reason, "count": count});
        serde_json::from_value(named(Some("web"), &format!("{name}.{reason}"), fields)).unwrap()
    }

    #[test]
    fn deployment_shows_the_warnings_of_its_own_pods_and_replica_sets() {
        let owner = json!({"kind": "ReplicaSet", "name": "shop-7d", "controller": true});
        let mut pod = json!({"metadata": {"uid": "1", "namespace": "web", "name": "shop-7d-a", "ownerReferences": [owner],
            "labels": {"pod-template-hash": "7d"}}});
        let mut state = ClusterState::new("prod").with::<Pod>(&pod);
        for (kind, name) in [
            ("Pod", "shop-7d-a"),
            ("Pod", "shop-7d-ab"),
            ("ReplicaSet", "shop-7d"),
            ("ReplicaSet", "shop-api-7d"),
        ] {
            state.warnings.record(&event(kind, name, "Failed", 1), 1, now());
        }
        let shop = Name::of::<Deployment>(Some("web"), "shop");
        let objects: Vec<_> =
            state.warnings_table(&shop, now()).rows.iter().map(|row| row[1].clone()).collect();
        assert_eq!(objects, ["pod/shop-7d-a", "replicaset/shop-7d"]);
        assert!(state.warnings_table(&shop, now().plus(MAX_AGE)).rows.is_empty());
        pod["metadata"]["uid"] = "2".into();
        let table = state.with::<Pod>(&pod).warnings_table(&shop, now());
        assert_eq!(table.rows[0][1], "pod/shop-7d-a (deleted)");
    }

    #[test]
    fn each_occurrence_counts_once_and_a_storm_is_bounded() {
        let mut warnings = Warnings::default();
        warnings.record(&event("Pod", "shop", "BackOff", 40), 0, now());
        for _ in 0..2 {
            warnings.record(&event("Pod", "shop", "BackOff", 43), 1, now());
        }
        assert!(warnings.samples().text.ends_with("} 0\n"));
        assert!(warnings.samples().text.ends_with("{namespace=\"web\",reason=\"BackOff\"} 3\n"));
        for n in 0..=MAX_WARNINGS {
            warnings.record(&event("Pod", "shop", &n.to_string(), 1), 1, now());
        }
        assert_eq!(warnings.recent.len(), MAX_WARNINGS);
        assert_eq!(warnings.counters.len(), MAX_COUNTERS + 1);
    }
}
