//! Nodes.

mod away;
mod kubelet;
mod rows;

use model::{ResourceType, WallTime, selector::is_label_value, sighting::Sighting};
use serde::Deserialize;

pub(crate) use self::away::is_away;
use self::kubelet::{Daemons, Within};
use crate::{
    Judgement, Kind, Name, Object, Scope, Served, World,
    cluster::{Counted, Voice},
    conditions::Conditions,
    kind::Faults,
    object::nullable,
    usage::Amount,
};

/// The fields of a Node that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Node {
    pub(crate) spec: Spec,
    pub(crate) status: Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Spec {
    /// True if the node is cordoned.
    pub(crate) unschedulable: bool,
    #[serde(deserialize_with = "nullable")]
    pub(crate) taints: Box<[Taint]>,
    /// The cloud provider's id of the instance.
    #[serde(rename = "providerID")]
    provider_id: Box<str>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Taint {
    pub(crate) key: Box<str>,
    pub(crate) value: Box<str>,
    pub(crate) time_added: Option<WallTime>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Status {
    pub(crate) conditions: Conditions,
    pub(crate) node_info: Info,
    /// CPU and memory available to pods.
    pub(crate) allocatable: Amount,
    addresses: Within,
    daemon_endpoints: Daemons,
}

/// The `nodeInfo` of a node.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Info {
    pub(crate) kubelet_version: Box<str>,
}

impl Kind for Node {
    const SERVED: Served =
        Served { group: "", version: "v1", kind: "Node", plural: "nodes", scope: Scope::Cluster };
    const PREFIX: &'static str = "node";
    const TYPE: Option<ResourceType> = Some(ResourceType::KubernetesNode);

    const IS_MEASURED: bool = true;

    fn machine(node: &Object<Self>) -> Option<String> {
        let id = &node.spec.provider_id;
        (!id.is_empty() && is_label_value(id)).then(|| id.to_lowercase())
    }

    fn room(node: &Object<Self>) -> Amount {
        node.status.allocatable
    }

    fn counted(node: &Object<Self>) -> Option<Counted> {
        let is_ready = node.status.conditions.holding("Ready").is_some();
        Some(Counted::Node(is_ready, rows::voice(node)))
    }

    fn faults(node: &Object<Self>, world: &World, now: WallTime) -> Faults {
        let is_silent = matches!(rows::voice(node), Voice::Silent(_));
        let deaf = world.deaf_until(now).filter(|_| is_silent);
        let ready = rows::ready(node, now);
        let ready = match deaf {
            Some(_) => ready.map(|fault| rows::unheard(fault, world.id(&Name::cluster()))),
            None => ready,
        };
        let faults = [ready, rows::cordoned(node, now), rows::leaving(node, now)];
        let faults = faults.into_iter().flatten().chain(rows::pressures(node, now));
        let again = deaf.filter(|until| *until < WallTime::MAX).map(|until| until.since(now));
        (faults.collect(), again.map(|span| span.as_duration()))
    }

    fn judge(node: &Object<Self>, world: &World, now: WallTime) -> Judgement {
        let (faults, again) = node.faults(world, now);
        let note = format!("kubelet {}", node.status.node_info.kubelet_version);
        let mut sighting = Sighting { faults, ..Sighting::well(note) };
        if world.sights.sees("pods") {
            let running = world.tally.running_on(&node.name);
            sighting.metrics.pod_count = u64::try_from(running).ok();
        }
        (sighting, again)
    }
}
