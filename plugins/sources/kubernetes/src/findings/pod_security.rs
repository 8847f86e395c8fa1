//! Applies the level of the Pod Security Standards that a workload's namespace asks for.

use std::collections::{BTreeMap, BTreeSet};

use kit::findings::{Assessment, Verdict};

use super::{failure, workloads::Workload};
use crate::{
    ClusterState, Name,
    namespaces::Namespace,
    pods::{Level, Violation},
};

const BASELINE: &str = "pod-security-baseline";
const RESTRICTED: &str = "pod-security-restricted";
pub(super) const RULES: &[&str] = &[BASELINE, RESTRICTED];

/// The newest minor version that changed the standards.
const LATEST: u16 = 37;
/// The namespaces and names of the DaemonSets in the manifests of kubeadm and common network plugins.
const NETWORK_NAMESPACES: [&str; 3] = ["kube-system", "calico-system", "kube-flannel"];
const NETWORK_DAEMONS: [&str; 8] = [
    "kube-proxy",
    "aws-node",
    "calico-node",
    "canal",
    "cilium",
    "cilium-envoy",
    "kindnet",
    "kube-flannel-ds",
];

#[derive(Clone, Copy)]
struct Policy {
    level: Level,
    version: u16,
}

pub(super) fn assess(
    state: &ClusterState,
    workloads: &[Workload<'_>],
    assessment: &mut Assessment,
) {
    let mut policies = BTreeMap::new();
    for workload in workloads {
        let namespace = workload.name.namespace().unwrap_or_default();
        let policy = *policies.entry(namespace).or_insert_with(|| policy(state, namespace));
        assessment.push(BASELINE, &workload.id, "", verdict(workload, policy, Level::Baseline));
        if policy.level == Level::Restricted {
            assessment.push(
                RESTRICTED,
                &workload.id,
                "",
                verdict(workload, policy, Level::Restricted),
            );
        }
    }
}

/// Returns the strictest of a namespace's modes, since `warn` and `audit` name the level that it aims for.
fn policy(state: &ClusterState, namespace: &str) -> Policy {
    let server = state.control.as_ref().and_then(|control| minor_version(&control.version));
    let latest = server.unwrap_or(LATEST).min(LATEST);
    let namespace = state.get::<Namespace>(&Name::of::<Namespace>(None, namespace));
    let label = |name: &str| namespace?.labels.get(&format!("pod-security.kubernetes.io/{name}"));
    let modes = ["enforce", "audit", "warn"].into_iter().filter_map(|mode| {
        let level = match &**label(mode)? {
            "privileged" => Level::Privileged,
            "baseline" => Level::Baseline,
            // The API server also treats an invalid level as the strictest.
            _ => Level::Restricted,
        };
        let pinned = label(&format!("{mode}-version")).and_then(|text| minor_version(text));
        Some(Policy { level, version: pinned.unwrap_or(latest).min(latest) })
    });
    let strictest = modes.max_by_key(|policy| (policy.level, policy.version));
    strictest.unwrap_or(Policy { level: Level::Baseline, version: latest })
}

fn minor_version(version: &str) -> Option<u16> {
    version.strip_prefix("v1.")?.split('.').next()?.parse().ok()
}

/// A violation of `baseline` also violates `restricted`, but is reported only once.
fn verdict(workload: &Workload<'_>, policy: Policy, level: Level) -> Verdict {
    // The template shows a violation before its rollout. It does not count for `restricted`, whose required settings
    // admission webhooks often add to the pods.
    let template = workload.template.filter(|_| level == Level::Baseline);
    let pods = || workload.pods.iter().copied().chain(template);
    let annotated: Vec<_> = pods().flat_map(|pod| pod.annotation_violations()).collect();
    let all = pods().flat_map(|pod| &pod.common.violations).chain(&annotated);
    let violations: Vec<_> =
        all.filter(|one| one.level == level && one.versions.contains(&policy.version)).collect();
    if violations.is_empty() {
        return workload.pass();
    }
    let texts: BTreeSet<_> = violations.iter().map(ToString::to_string).collect();
    failure(Vec::from_iter(texts).join("; "), exception(workload, policy, &violations))
}

fn exception(
    workload: &Workload<'_>,
    policy: Policy,
    violations: &[&Violation],
) -> Option<&'static str> {
    let namespace = workload.name.namespace().unwrap_or_default();
    let is_daemon = workload.name.prefix() == "daemonset";
    let is_static =
        workload.pods.iter().all(|pod| pod.annotations.contains_key("kubernetes.io/config.mirror"));
    let is_agent = is_daemon
        && workload.has_label("app.kubernetes.io/name", "bellwether-agent")
        && violations
            .iter()
            .all(|one| matches!(one.setting, "hostNetwork" | "hostPID" | "hostPath"));
    if is_static && namespace == "kube-system" {
        Some("the static pods of Kubernetes need access to the host")
    } else if is_daemon
        && NETWORK_NAMESPACES.contains(&namespace)
        && NETWORK_DAEMONS.contains(&workload.name.short())
    {
        Some("it configures the host's network")
    } else if is_agent {
        Some("Bellwether's agent reports the host's disks, interfaces and processes")
    } else {
        (policy.level == Level::Privileged).then_some("the namespace has the level `privileged`")
    }
}
