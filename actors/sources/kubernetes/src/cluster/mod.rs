//! The cluster resource: the health of the control plane and of the nodes as a whole.
//!
//! It is not an API object. It stays observable while the API server is unreachable, which is then its fault.

mod round;
mod rows;
mod tally;

use std::collections::BTreeSet;

use kit::source::{Feed, Found, Look, Sight};
use model::{Metrics, ResourceSpec, ResourceType, WallTime, sighting::Sighting};

pub(crate) use self::{
    round::run,
    rows::ends_soon,
    tally::{Counted, Tally, Voice},
};
use crate::{Judgement, Name, World, kinds, reasons::Trouble, times::millis};

/// The feed of the cluster resource.
const FEED: &str = "clusters";

/// Status of the control plane as of the last poll.
#[derive(Debug, Default)]
pub(crate) struct Control {
    /// The version of the API server.
    version: Box<str>,
    /// Failing `/readyz` checks of the API server.
    unready: Vec<Box<str>>,
    /// Components with a stale leader lease, and the time of its last renewal.
    idle: Vec<(&'static str, WallTime)>,
    /// The user name, if access to these leases is forbidden.
    pub(crate) unseeing: Option<String>,
    /// Expiry time of the API server's certificate.
    certificate: Option<WallTime>,
    /// Cluster-wide metrics. Updated only once per poll, because pods change constantly.
    metrics: Metrics,
    pods: Option<usize>,
}

impl World {
    /// Stores the result of a poll. Returns the objects to re-evaluate.
    fn control(&mut self, found: Control) -> BTreeSet<Name> {
        let mut changed = BTreeSet::from([Name::cluster()]);
        if self.sights.sees("pods") {
            changed.extend(self.tally.settle());
        }
        let pods = self.sights.sees("pods").then(|| kinds::count_of(self, "pods"));
        let former = self.control.take().unwrap_or_default();
        let version = if found.version.is_empty() { former.version } else { found.version };
        self.control = Some(Control { version, metrics: self.figures(pods), pods, ..found });
        changed
    }

    #[expect(clippy::cast_precision_loss, reason = "counts of objects are far below 2^53")]
    fn figures(&self, pods: Option<usize>) -> Metrics {
        let mut metrics = Metrics::default();
        if let Some(heard) = self.heard() {
            metrics.set("api_latency_ms", millis(heard.latency));
        }
        if self.sights.sees("nodes") {
            metrics.set("nodes", kinds::count_of(self, "nodes") as f64);
            metrics.set("nodes_ready", self.tally.ready() as f64);
        }
        if let Some(pods) = pods {
            metrics.pod_count = u64::try_from(self.tally.running()).ok();
            metrics.set("pods", pods as f64);
            metrics.set("pods_short_lived", self.tally.short_lived() as f64);
        }
        metrics
    }
}

/// Returns the status of the cluster resource's feed.
pub(crate) fn feed(world: &World) -> Feed {
    let sight = match (world.silence().map(|silence| &silence.trouble), world.sights.dark()) {
        (Some(Trouble::Theirs(_)), _) => Sight::Sees,
        (Some(_), Some(reason)) => Sight::Blind(reason.to_owned()),
        _ if world.control.is_some() => Sight::Sees,
        _ => Sight::Opening,
    };
    Feed { name: FEED.to_owned(), sight }
}

/// Returns the current view of the cluster resource.
pub(crate) fn look(world: &World, now: WallTime) -> Look {
    if feed(world).sight != Sight::Sees {
        return Look::Unsure;
    }
    let (id, name) = (world.id(&Name::cluster()), world.cluster());
    let mut spec = ResourceSpec::fed(id, ResourceType::KubernetesCluster, name, FEED);
    spec.cluster_id = Some(name.to_owned());
    let (sighting, again) = judge(world, now);
    Look::There(Box::new(Found {
        spec,
        sighting: sighting.sanitized(),
        again,
        early: None,
        machine: None,
    }))
}

fn judge(world: &World, now: WallTime) -> Judgement {
    let note = Sighting::well(note(world));
    if let Some(silence) = world.silence() {
        // All other cached data may be stale.
        return (note.with(rows::silent(silence, now)), None);
    }
    let none = Control::default();
    let control = world.control.as_ref().unwrap_or(&none);
    let deaf = world.deaf_until(now);
    let faults = rows::deaf(&world.tally, deaf, now).into_iter();
    let faults =
        faults.chain(rows::unready(&control.unready)).chain(rows::idle(&control.idle, now));
    let faults = faults.chain(rows::certificate(control.certificate, now));
    let nodes = if deaf.is_none() { rows::nodes(world, now) } else { Vec::new() };
    let sighting = faults.chain(nodes).fold(note, Sighting::with);
    let again = deaf.filter(|until| *until < WallTime::MAX).map(|until| until.since(now));
    (
        Sighting { metrics: control.metrics.clone(), ..sighting },
        again.map(|span| span.as_duration()),
    )
}

/// Formats the known parts of `Kubernetes v1.35.4, 50 of 50 nodes ready, 500 pods`.
fn note(world: &World) -> String {
    let control = world.control.as_ref();
    let version = control.map(|control| &*control.version).filter(|version| !version.is_empty());
    let nodes = world.sights.sees("nodes").then(|| {
        format!("{} of {} nodes ready", world.tally.ready(), kinds::count_of(world, "nodes"))
    });
    let pods = control.and_then(|control| control.pods).map(|pods| format!("{pods} pods"));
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
        session::Heard,
        testing::{ago, named, now},
        times::minutes,
    };

    fn node(name: &str, ready: &str, lasted: Millis) -> serde_json::Value {
        let ready = json!({"type": "Ready", "status": ready, "lastTransitionTime": ago(lasted)});
        named(None, name, json!({"status": {"conditions": [ready]}}))
    }

    /// Builds a cluster whose nodes have had these Ready statuses for these numbers of minutes.
    fn cluster(nodes: &[(&str, u64)]) -> World {
        let mut world = World::new("prod");
        world.sights.set("nodes", None, Sight::Sees);
        for (n, (ready, lasted)) in nodes.iter().enumerate() {
            world = world.with::<Node>(&node(&format!("n{n}"), ready, minutes(*lasted)));
        }
        world.control(Control { version: "v1.35.4".into(), ..Control::default() });
        world
    }

    fn names(world: &World) -> Vec<String> {
        let faults = judge(world, now()).0.faults;
        faults.iter().map(|fault| fault.name.to_string()).collect()
    }

    #[test]
    fn a_cluster_that_is_well_says_what_it_is() {
        let mut world = cluster(&[("True", 60), ("True", 60)]);
        world.hear(Heard { latency: std::time::Duration::from_millis(3), ahead: 0 });
        world.control(Control { version: "v1.35.4".into(), ..Control::default() });
        let (sighting, again) = judge(&world, now());
        assert_eq!(sighting.note, "Kubernetes v1.35.4, 2 of 2 nodes ready");
        assert_eq!((sighting.faults.len(), again), (0, None));
        let metrics: Vec<_> = sighting.metrics.iter().collect();
        assert_eq!(metrics, [("api_latency_ms", 3.0), ("nodes", 2.0), ("nodes_ready", 2.0)]);
    }

    #[test]
    fn nodes_that_are_all_silent_are_one_fault_of_the_cluster() {
        let world = cluster(&[("Unknown", 9), ("Unknown", 8), ("Unknown", 7)]);
        assert_eq!(names(&world), ["deaf"]);
        let node = world.judged::<Node>(&Name::of::<Node>(None, "n1")).0;
        let id = world.id(&Name::cluster());
        assert_eq!(node.faults[0].because.as_ref().map(|cause| &cause.resource), Some(&id));
        assert_eq!(node.faults[0].steps[0].status, model::HealthStatus::Unknown);
    }

    #[test]
    fn nodes_that_return_one_by_one_are_given_time() {
        let returning = cluster(&[("True", 1), ("Unknown", 8), ("Unknown", 7)]);
        let (sighting, again) = judge(&returning, now());
        assert_eq!(&*sighting.faults[0].name, "deaf");
        assert_eq!(again, Some(minutes(1).as_duration()));
        let lost = cluster(&[("True", 3), ("Unknown", 8), ("Unknown", 7)]);
        assert_eq!(names(&lost), ["node/n1", "node/n2"]);
        let node = lost.judged::<Node>(&Name::of::<Node>(None, "n1")).0;
        assert_eq!(node.faults[0].because, None, "the fault is now the node's own");
    }

    #[test]
    fn a_silent_api_server_is_all_that_is_said_and_its_cluster_is_seen() {
        let mut world = cluster(&[("Unknown", 9), ("True", 60), ("True", 60)]);
        world.miss(Trouble::Theirs("refused".to_owned()));
        world.sights.darken("refused");
        assert_eq!((names(&world), feed(&world).sight), (vec!["api".to_owned()], Sight::Sees));
        world.miss(Trouble::Ours("expired".to_owned()));
        assert_eq!(feed(&world).sight, Sight::Blind("refused".to_owned()));
    }

    #[test]
    fn all_that_is_in_a_cluster_depends_on_it() {
        let world = cluster(&[("True", 60)]);
        let Look::There(found) = world.look_at(&"node:prod:n0".parse().unwrap(), now()) else {
            panic!("the node exists");
        };
        assert_eq!(found.spec.depends_on, ["cluster:prod".parse().unwrap()]);
        assert!(matches!(world.look_at(&"cluster:prod".parse().unwrap(), now()), Look::There(_)));
    }
}
