//! Finds the workloads whose traffic no NetworkPolicy restricts, in each direction.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use kit::{
    findings::{Assessment, Verdict},
    source::FeedState,
};
use model::{Labels, ResourceType};
use serde::{Deserialize, de::IgnoredAny};

use super::{failure, input::Input, workloads::Workload};
use crate::{ApiResource, Kind, Object, Scope, watch::WatchContext, workloads::Requirement};

const INGRESS: &str = "network-policy-ingress";
const EGRESS: &str = "network-policy-egress";
pub(super) const RULES: &[&str] = &[INGRESS, EGRESS];

const CILIUM: ApiResource = ApiResource {
    group: "cilium.io",
    version: "v2",
    kind: "CiliumNetworkPolicy",
    plural: "ciliumnetworkpolicies",
    scope: Scope::Namespaced,
};
const CALICO: ApiResource =
    ApiResource { group: "crd.projectcalico.org", ..NetworkPolicy::API_RESOURCE };
const PLUGIN_KINDS: [ApiResource; 4] = [
    CILIUM,
    CALICO,
    CILIUM.cluster_scoped("CiliumClusterwideNetworkPolicy", "ciliumclusterwidenetworkpolicies"),
    CALICO.cluster_scoped("GlobalNetworkPolicy", "globalnetworkpolicies"),
];

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct NetworkPolicy {
    spec: Spec,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    pod_selector: LabelSelector,
    /// The API server always fills this in.
    policy_types: Vec<Direction>,
    ingress: Vec<Rule>,
    egress: Vec<Rule>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
enum Direction {
    Ingress,
    Egress,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct LabelSelector {
    match_labels: Labels,
    match_expressions: Vec<Requirement>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Rule {
    #[serde(rename = "from", alias = "to")]
    peers: Vec<Peer>,
    ports: Vec<IgnoredAny>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Peer {
    ip_block: IpBlock,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct IpBlock {
    cidr: Box<str>,
    except: Vec<IgnoredAny>,
}

impl Kind for NetworkPolicy {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "networking.k8s.io",
        version: "v1",
        kind: "NetworkPolicy",
        plural: "networkpolicies",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "networkpolicy";
    const TYPE: Option<ResourceType> = None;
}

/// A policy of a network plugin. Only its existence is used.
#[derive(Debug, Clone, Deserialize)]
struct PluginPolicy {}

impl Kind for PluginPolicy {
    const API_RESOURCE: ApiResource = CILIUM;
    const PREFIX: &'static str = "networkpolicy";
    const TYPE: Option<ResourceType> = None;
}

impl Spec {
    fn selects(&self, labels: &Labels, direction: Direction) -> bool {
        let selector = &self.pod_selector;
        self.policy_types.contains(&direction)
            && selector.match_labels.iter().all(|(key, value)| labels.get(key) == Some(value))
            && selector.match_expressions.iter().all(|one| one.matches_labels(labels))
    }

    fn allows_everything(&self, direction: Direction) -> bool {
        let rules = match direction {
            Direction::Ingress => &self.ingress,
            Direction::Egress => &self.egress,
        };
        let is_everyone =
            |peer: &Peer| peer.ip_block.cidr.ends_with("/0") && peer.ip_block.except.is_empty();
        rules.iter().any(|rule| {
            rule.ports.is_empty() && (rule.peers.is_empty() || rule.peers.iter().any(is_everyone))
        })
    }
}

pub(super) struct Policies {
    standard: Input<NetworkPolicy>,
    of_plugins: [Input<PluginPolicy>; PLUGIN_KINDS.len()],
}

impl Policies {
    pub(super) fn new() -> Self {
        Self { standard: Input::default(), of_plugins: PLUGIN_KINDS.map(Input::new) }
    }

    pub(super) fn watches<'a>(&'a self, context: WatchContext<'a>) -> Vec<BoxFuture<'a, ()>> {
        let mut watches = context.watches_of(&self.standard);
        watches.extend(self.of_plugins.iter().map(|input| input.watch_if_installed(context)));
        watches
    }

    pub(super) fn feeds(&self) -> Vec<FeedState> {
        std::iter::once(self.standard.status())
            .chain(self.of_plugins.iter().map(Input::status))
            .collect()
    }

    pub(super) fn assess(&self, workloads: &[Workload<'_>], assessment: &mut Assessment) {
        let standard = self.standard.objects.lock();
        let mut policies = BTreeMap::<_, Vec<_>>::new();
        for policy in standard.values() {
            policies.entry(policy.name.namespace()).or_default().push(policy);
        }
        let mut plugins = BTreeMap::new();
        for workload in workloads {
            // Policies do not apply to the host's network, which `pod-security-baseline` reports.
            if !workload.pods.is_empty()
                && workload.pods.iter().all(|pod| pod.common.uses_host_network)
            {
                continue;
            }
            let namespace = workload.name.namespace();
            let policies = policies.get(&namespace).map_or(&[][..], Vec::as_slice);
            let plugin = *plugins.entry(namespace).or_insert_with(|| self.plugin_kind(namespace));
            for (rule, direction) in [(INGRESS, Direction::Ingress), (EGRESS, Direction::Egress)] {
                let exposure =
                    workload.pods.iter().find_map(|pod| exposure(policies, &pod.labels, direction));
                let verdict = match (plugin, exposure) {
                    // Such a policy can both restrict and allow traffic.
                    (Some(ApiResource { kind, group, .. }), _) => Verdict::NotAssessed(format!(
                        "a {kind} of {group} may apply, and is not evaluated"
                    )),
                    (None, Some(evidence)) => failure(evidence, exception(workload, direction)),
                    (None, None) => workload.pass(),
                };
                assessment.push(rule, &workload.id, "", verdict);
            }
        }
    }

    /// Returns a kind of which a policy covers the namespace or the whole cluster.
    fn plugin_kind(&self, namespace: Option<&str>) -> Option<ApiResource> {
        let covering = self.of_plugins.iter().find(|input| {
            let is_global = input.resource.scope == Scope::Cluster;
            input.objects.lock().keys().any(|name| is_global || name.namespace() == namespace)
        });
        covering.map(|input| input.resource)
    }
}

/// Policies are additive, so one that allows everything cancels the others.
fn exposure(
    policies: &[&Object<NetworkPolicy>],
    labels: &Labels,
    direction: Direction,
) -> Option<String> {
    let mut selecting =
        policies.iter().filter(|policy| policy.spec.selects(labels, direction)).peekable();
    if selecting.peek().is_none() {
        return Some(format!("no NetworkPolicy of the type {direction:?} selects its pods"));
    }
    let open = selecting.find(|policy| policy.spec.allows_everything(direction))?;
    Some(format!("NetworkPolicy {} allows all addresses and ports", open.name.short()))
}

fn exception(workload: &Workload<'_>, direction: Direction) -> Option<&'static str> {
    if workload.name.namespace() == Some("kube-system") && workload.has_label("k8s-app", "kube-dns")
    {
        return Some("the cluster's DNS serves every pod, and forwards queries");
    }
    let is_ours = workload.name.prefix() == "statefulset"
        && workload.has_label("app.kubernetes.io/name", "bellwether");
    is_ours.then_some(match direction {
        Direction::Ingress => "Bellwether's chart requires TLS and authentication; `networkPolicy.enabled` adds a policy",
        Direction::Egress => "Bellwether must reach every target that it checks",
    })
}
