//! The cluster resource: the health of the control plane and of the nodes as a whole.
//!
//! It is not an API object. It stays observable while the API server is unreachable, which is then its fault.

mod counts;
mod poll;
mod rules;

use std::collections::BTreeSet;

use kit::source::{DiscoveredResource, Feed, FeedState, ResourceLookup};
use model::{Metrics, ResourceSpec, ResourceType, WallTime, observation::SourceObservation};

pub(crate) use self::{
    counts::{ClusterCounts, Counted, KubeletContact},
    poll::run,
    rules::expires_soon,
};
use crate::{ClusterState, Evaluation, Name, api_error::ApiError, kinds, times::millis};

/// The feed of the cluster resource.
const FEED: &str = "clusters";

/// Status of the control plane as of the last poll.
#[derive(Debug, Default)]
pub(crate) struct ControlPlane {
    /// The version of the API server.
    pub(crate) version: Box<str>,
    /// Failing `/readyz` checks of the API server.
    failing_checks: Vec<Box<str>>,
    /// Components with a stale leader lease, and the time of its last renewal.
    stale_leases: Vec<(&'static str, WallTime)>,
    /// The user name, if access to these leases is forbidden.
    pub(crate) leases_forbidden_for: Option<String>,
    /// Expiry time of the API server's certificate.
    certificate: Option<WallTime>,
    /// Cluster-wide metrics. Updated only once per poll, because pods change constantly.
    metrics: Metrics,
    pods: Option<usize>,
}

impl ClusterState {
    /// Stores the result of a poll. Returns the objects to re-evaluate.
    fn update_control_plane(&mut self, found: ControlPlane) -> BTreeSet<Name> {
        let mut changed = BTreeSet::from([Name::cluster()]);
        if self.watches.is_synced("pods") {
            changed.extend(self.counts.publish());
        }
        changed.extend(self.update_namespace_usage());
        self.interner.remove_unused();
        let pods = self.watches.is_synced("pods").then(|| kinds::count_of(self, "pods"));
        let previous = self.control.take().unwrap_or_default();
        let version = if found.version.is_empty() { previous.version } else { found.version };
        self.control =
            Some(ControlPlane { version, metrics: self.cluster_metrics(pods), pods, ..found });
        changed
    }

    #[expect(clippy::cast_precision_loss, reason = "counts of objects are far below 2^53")]
    fn cluster_metrics(&self, pods: Option<usize>) -> Metrics {
        let mut metrics = Metrics::default();
        if let Some(ping) = self.last_ping() {
            metrics.set("api_latency_ms", millis(ping.latency));
        }
        if self.watches.is_synced("nodes") {
            metrics.set("nodes", kinds::count_of(self, "nodes") as f64);
            metrics.set("nodes_ready", self.counts.ready() as f64);
        }
        if let Some(pods) = pods {
            metrics.pod_count = u64::try_from(self.counts.running()).ok();
            metrics.set("pods", pods as f64);
            metrics.set("pods_short_lived", self.counts.short_lived() as f64);
        }
        metrics
    }
}

/// Returns the status of the cluster resource's feed.
pub(crate) fn feed(cluster_state: &ClusterState) -> Feed {
    let feed_state = match (
        cluster_state.outage().map(|outage| &outage.error),
        cluster_state.watches.outage_reason(),
    ) {
        (Some(ApiError::Remote(_)), _) => FeedState::Synced,
        (Some(_), Some(reason)) => FeedState::Failed(reason.to_owned()),
        _ if cluster_state.control.is_some() => FeedState::Synced,
        _ => FeedState::Syncing,
    };
    Feed { name: FEED.to_owned(), state: feed_state }
}

/// Returns the current view of the cluster resource.
pub(crate) fn view(cluster_state: &ClusterState, now: WallTime) -> ResourceLookup {
    if feed(cluster_state).state != FeedState::Synced {
        return ResourceLookup::Unknown;
    }
    let (id, name) = (cluster_state.id(&Name::cluster()), cluster_state.cluster());
    let mut spec = ResourceSpec::fed(id, ResourceType::KubernetesCluster, name, FEED);
    spec.cluster_id = Some(name.to_owned());
    let (observation, recheck_after) = evaluate(cluster_state, now);
    ResourceLookup::Present(Box::new(DiscoveredResource {
        spec,
        sighting: observation.sanitized(),
        recheck_after,
        settle_time: None,
        machine: None,
    }))
}

fn evaluate(cluster_state: &ClusterState, now: WallTime) -> Evaluation {
    let note = SourceObservation::healthy(note(cluster_state));
    if let Some(outage) = cluster_state.outage() {
        // All other cached data may be stale.
        return (note.with(rules::api_server_unreachable(outage, now)), None);
    }
    let none = ControlPlane::default();
    let control_plane = cluster_state.control.as_ref().unwrap_or(&none);
    let partitioned_until = cluster_state.partitioned_until(now);
    let faults =
        rules::all_nodes_unreachable(&cluster_state.counts, partitioned_until, now).into_iter();
    let faults = faults
        .chain(rules::unready(&control_plane.failing_checks))
        .chain(rules::stale_leases(&control_plane.stale_leases, now));
    let faults = faults.chain(rules::certificate(control_plane.certificate, now));
    let nodes =
        if partitioned_until.is_none() { rules::nodes(cluster_state, now) } else { Vec::new() };
    let observation = faults.chain(nodes).fold(note, SourceObservation::with);
    let recheck_after =
        partitioned_until.filter(|until| *until < WallTime::MAX).map(|until| until.since(now));
    (
        SourceObservation { metrics: control_plane.metrics.clone(), ..observation },
        recheck_after.map(|span| span.as_duration()),
    )
}

/// Formats the known parts of `Kubernetes v1.35.4, 50 of 50 nodes ready, 500 pods`.
fn note(cluster_state: &ClusterState) -> String {
    let control_plane = cluster_state.control.as_ref();
    let version = control_plane
        .map(|control_plane| &*control_plane.version)
        .filter(|version| !version.is_empty());
    let nodes = cluster_state.watches.is_synced("nodes").then(|| {
        format!(
            "{} of {} nodes ready",
            cluster_state.counts.ready(),
            kinds::count_of(cluster_state, "nodes")
        )
    });
    let pods = control_plane
        .and_then(|control_plane| control_plane.pods)
        .map(|pods| format!("{pods} pods"));
    let parts = [version.map(|version| format!("Kubernetes {version}")), nodes, pods];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use model::Millis;
    use serde_json::json;

    use super::*;
    use crate::{
        nodes::Node,
        session::Ping,
        testing::{ago, named, now},
        times::minutes,
    };

    fn node(name: &str, ready: &str, lasted: Millis) -> serde_json::Value {
        let ready = json!({"type": "Ready", "status": ready, "lastTransitionTime": ago(lasted)});
        named(None, name, json!({"status": {"conditions": [ready]}}))
    }

    /// Builds a cluster whose nodes have had these Ready statuses for these numbers of minutes.
    fn cluster(nodes: &[(&str, u64)]) -> ClusterState {
        let mut cluster_state = ClusterState::new("prod");
        cluster_state.watches.set("nodes", None, FeedState::Synced);
        for (n, (ready, lasted)) in nodes.iter().enumerate() {
            cluster_state =
                cluster_state.with::<Node>(&node(&format!("n{n}"), ready, minutes(*lasted)));
        }
        cluster_state.update_control_plane(ControlPlane {
            version: "v1.35.4".into(),
            ..ControlPlane::default()
        });
        cluster_state
    }

    fn names(cluster_state: &ClusterState) -> Vec<String> {
        let faults = evaluate(cluster_state, now()).0.faults;
        faults.iter().map(|fault| fault.name.to_string()).collect()
    }

    #[test]
    fn healthy_cluster_reports_version_and_node_count() {
        let mut cluster_state = cluster(&[("True", 60), ("True", 60)]);
        cluster_state
            .record_ping(Ping { latency: std::time::Duration::from_millis(3), skew_ms: 0 });
        cluster_state.update_control_plane(ControlPlane {
            version: "v1.35.4".into(),
            ..ControlPlane::default()
        });
        let (observation, recheck_after) = evaluate(&cluster_state, now());
        assert_eq!(observation.note, "Kubernetes v1.35.4, 2 of 2 nodes ready");
        assert_eq!((observation.faults.len(), recheck_after), (0, None));
        let metrics: Vec<_> = observation.metrics.iter().collect();
        assert_eq!(metrics, [("api_latency_ms", 3.0), ("nodes", 2.0), ("nodes_ready", 2.0)]);
    }

    #[test]
    fn all_nodes_unreachable_is_one_cluster_fault() {
        let cluster_state = cluster(&[("Unknown", 9), ("Unknown", 8), ("Unknown", 7)]);
        assert_eq!(names(&cluster_state), ["deaf"]);
        let node = cluster_state.evaluated::<Node>(&Name::of::<Node>(None, "n1")).0;
        let id = cluster_state.id(&Name::cluster());
        assert_eq!(node.faults[0].because.as_ref().map(|cause| &cause.resource), Some(&id));
        assert_eq!(node.faults[0].steps[0].status, model::HealthStatus::Unknown);
    }

    #[test]
    fn nodes_recovering_one_by_one_get_a_grace_period() {
        let returning = cluster(&[("True", 1), ("Unknown", 8), ("Unknown", 7)]);
        let (observation, recheck_after) = evaluate(&returning, now());
        assert_eq!(&*observation.faults[0].name, "deaf");
        assert_eq!(recheck_after, Some(minutes(1).as_duration()));
        let lost = cluster(&[("True", 3), ("Unknown", 8), ("Unknown", 7)]);
        assert_eq!(names(&lost), ["node/n1", "node/n2"]);
        let node = lost.evaluated::<Node>(&Name::of::<Node>(None, "n1")).0;
        assert_eq!(node.faults[0].because, None, "the fault is now the node's own");
    }

    #[test]
    fn unreachable_api_server_is_the_only_fault_and_the_cluster_stays_observable() {
        let mut cluster_state = cluster(&[("Unknown", 9), ("True", 60), ("True", 60)]);
        cluster_state.record_outage(ApiError::Remote("refused".to_owned()));
        cluster_state.watches.mark_disconnected("refused");
        assert_eq!(
            (names(&cluster_state), feed(&cluster_state).state),
            (vec!["api".to_owned()], FeedState::Synced)
        );
        cluster_state.record_outage(ApiError::Local("expired".to_owned()));
        assert_eq!(feed(&cluster_state).state, FeedState::Failed("refused".to_owned()));
    }

    #[test]
    fn all_objects_depend_on_the_cluster() {
        let cluster_state = cluster(&[("True", 60)]);
        let ResourceLookup::Present(found) =
            cluster_state.view_by_id(&"node:prod:n0".parse().unwrap(), now())
        else {
            panic!("the node exists");
        };
        assert_eq!(found.spec.depends_on, ["cluster:prod".parse().unwrap()]);
        assert!(matches!(
            cluster_state.view_by_id(&"cluster:prod".parse().unwrap(), now()),
            ResourceLookup::Present(_)
        ));
    }
}
