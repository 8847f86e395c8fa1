//! Wire format of a Pod, and its conversion to the cached form.

use std::sync::Arc;

use model::{Millis, WallTime, outcome::sanitize};
use serde::{Deserialize, de::IgnoredAny};
use serde_json::Value;

use super::{
    Claim, Phase, Pod,
    common::{Common, Image},
    container::{CRASH_LOOP_RESTARTS, Container, Role, State, Termination, Wait},
    security::{self, Handler, Lifecycle, Named, Port, SecurityContext},
};
use crate::{
    conditions::{Condition, ConditionStatus, Conditions},
    object::nullable,
    usage::Amount,
};

/// The kubelet's back-off is 10 s before the second consecutive restart and doubles after that. A longer back-off than
/// this implies three restarts.
const CRASH_LOOP_BACKOFF: Millis = Millis::from_secs(30);
/// JSON pointer to the node affinity by which a DaemonSet assigns its pod to a node.
const TARGET: &str = "/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms/0/matchFields/0";

/// The fields of a Pod that are parsed.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct WirePod {
    spec: Spec,
    status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Spec {
    node_name: Option<Box<str>>,
    restart_policy: Box<str>,
    affinity: Value,
    #[serde(deserialize_with = "nullable")]
    containers: Vec<ContainerSpec>,
    #[serde(deserialize_with = "nullable")]
    init_containers: Vec<ContainerSpec>,
    #[serde(deserialize_with = "nullable")]
    pub(super) volumes: Vec<Volume>,
    #[serde(deserialize_with = "nullable")]
    readiness_gates: Vec<ReadinessGate>,
    ephemeral_containers: Vec<ContainerSpec>,
    resources: Resources,
    overhead: Amount,
    pub(super) security_context: SecurityContext,
    pub(super) os: Named,
    pub(super) host_network: bool,
    #[serde(rename = "hostPID")]
    pub(super) host_pid: bool,
    #[serde(rename = "hostIPC")]
    pub(super) host_ipc: bool,
    pub(super) host_users: Option<bool>,
}

impl Spec {
    pub(super) fn all_containers(&self) -> impl Iterator<Item = &ContainerSpec> {
        self.init_containers.iter().chain(&self.containers).chain(&self.ephemeral_containers)
    }

    /// Init containers run one at a time, beside the sidecars before them. Requests of the pod itself take precedence.
    fn requests(&self) -> Amount {
        let mut running = Amount::default();
        let mut peak = Amount::default();
        for container in &self.init_containers {
            let needed = running.plus(container.resources.requests);
            peak = peak.combine(needed, u64::max);
            if role(container) == Role::Sidecar {
                running = needed;
            }
        }
        let running =
            self.containers.iter().fold(running, |sum, one| sum.plus(one.resources.requests));
        let of_containers = peak.combine(running, u64::max);
        self.resources.requests.combine(of_containers, |own, _| own).plus(self.overhead)
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ContainerSpec {
    pub(super) name: Box<str>,
    image: Box<str>,
    restart_policy: Option<Box<str>>,
    resources: Resources,
    pub(super) security_context: SecurityContext,
    pub(super) ports: Vec<Port>,
    pub(super) liveness_probe: Handler,
    pub(super) readiness_probe: Handler,
    pub(super) startup_probe: Handler,
    pub(super) lifecycle: Lifecycle,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Resources {
    #[serde(deserialize_with = "nullable")]
    limits: Amount,
    #[serde(deserialize_with = "nullable")]
    requests: Amount,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Volume {
    pub(super) name: Box<str>,
    persistent_volume_claim: Option<ClaimSource>,
    ephemeral: Option<IgnoredAny>,
    pub(super) host_path: Option<HostPath>,
    /// A volume has exactly one type.
    #[serde(alias = "configMap", alias = "csi", alias = "downwardAPI", alias = "emptyDir")]
    #[serde(alias = "image", alias = "projected", alias = "secret")]
    other_unrestricted: Option<IgnoredAny>,
}

impl Volume {
    /// Returns true if the level `restricted` allows the volume.
    pub(super) fn has_unrestricted_type(&self) -> bool {
        self.persistent_volume_claim.is_some()
            || self.ephemeral.is_some()
            || self.other_unrestricted.is_some()
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct HostPath {
    pub(super) path: Box<str>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ClaimSource {
    claim_name: Box<str>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReadinessGate {
    condition_type: Box<str>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    phase: Phase,
    #[serde(rename = "podIP", deserialize_with = "nullable")]
    pod_ip: Box<str>,
    reason: Box<str>,
    message: Box<str>,
    conditions: Conditions,
    #[serde(deserialize_with = "nullable")]
    container_statuses: Vec<ContainerStatus>,
    #[serde(deserialize_with = "nullable")]
    init_container_statuses: Vec<ContainerStatus>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ContainerStatus {
    name: Box<str>,
    #[serde(rename = "imageID")]
    image_id: Box<str>,
    ready: bool,
    restart_count: u32,
    state: States,
    last_state: States,
}

/// A container state; at most one field is set.
#[derive(Default, Deserialize)]
#[serde(default)]
struct States {
    running: Option<Running>,
    waiting: Option<Waiting>,
    terminated: Option<Terminated>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Running {
    #[serde(deserialize_with = "crate::times::timestamp")]
    started_at: Option<WallTime>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Waiting {
    reason: Box<str>,
    message: Box<str>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Terminated {
    exit_code: i32,
    reason: Box<str>,
    message: Box<str>,
    #[serde(deserialize_with = "crate::times::timestamp")]
    started_at: Option<WallTime>,
    #[serde(deserialize_with = "crate::times::timestamp")]
    finished_at: Option<WallTime>,
}

impl From<WirePod> for Pod {
    fn from(WirePod { spec, mut status }: WirePod) -> Self {
        let common = Arc::new(common(&spec, &status));
        let mut gates =
            spec.readiness_gates.into_iter().map(|readiness_gate| readiness_gate.condition_type);
        let readiness_gate =
            gates.find(|readiness_gate| status.conditions.get_true(readiness_gate).is_none());
        let own = spec.containers.into_iter().map(|one| (Role::Main, one));
        let first = spec.init_containers.into_iter().map(|one| (role(&one), one));
        let mut container_status = std::mem::take(&mut status.init_container_statuses);
        container_status.append(&mut status.container_statuses);
        let containers = first.chain(own).map(|(role, one)| {
            let index = container_status.iter().position(|status| status.name == one.name);
            let status = index.map(|index| container_status.swap_remove(index)).unwrap_or_default();
            container(role, one, status, &spec.restart_policy)
        });
        Self {
            node: spec.node_name.filter(|node| !node.is_empty()),
            target: target(&spec.affinity),
            common,
            claims: spec.volumes.into_iter().filter_map(claim).collect(),
            containers: containers.collect(),
            runs_to_completion: matches!(&*spec.restart_policy, "Never" | "OnFailure"),
            gate: readiness_gate,
            was_gated: false,
            phase: status.phase,
            ip: status.pod_ip.parse().ok(),
            end: failure_reason(&status),
            conditions: status.conditions.only(is_relevant),
        }
    }
}

fn common(spec: &Spec, status: &Status) -> Common {
    let image = |container: &ContainerSpec| {
        let mut statuses = status.container_statuses.iter().chain(&status.init_container_statuses);
        let own = statuses.find(|status| status.name == container.name);
        // `REPOSITORY@sha256:…`, or the id of an image that was not pulled from a registry.
        let digest = own.and_then(|own| own.image_id.rsplit(['@', '/']).next());
        let digest = digest.filter(|digest| digest.starts_with("sha256:"));
        Image { name: container.image.clone(), digest: digest.map(Into::into) }
    };
    Common {
        violations: security::violations(spec),
        images: spec.init_containers.iter().chain(&spec.containers).map(image).collect(),
        uses_host_network: spec.host_network,
        requests: spec.requests(),
    }
}

/// Retains the conditions that are not True, and `DisruptionTarget`, which gives the reason for an eviction.
fn is_relevant(condition: &Condition) -> bool {
    condition.status != ConditionStatus::True || &*condition.condition_type == "DisruptionTarget"
}

fn role(container_spec: &ContainerSpec) -> Role {
    match container_spec.restart_policy.as_deref() {
        Some("Always") => Role::Sidecar,
        _ => Role::Init,
    }
}

fn claim(volume: Volume) -> Option<Claim> {
    let named = volume.persistent_volume_claim.map(|claim| Claim::Named(claim.claim_name));
    named.or_else(|| volume.ephemeral.map(|_| Claim::Ephemeral(volume.name)))
}

fn target(affinity: &Value) -> Option<Box<str>> {
    let field = affinity.pointer(TARGET).filter(|field| field["key"] == "metadata.name")?;
    field["values"][0].as_str().map(Into::into)
}

/// Returns the reason if the pod has failed.
fn failure_reason(status: &Status) -> Option<Box<str>> {
    if status.phase != Phase::Failed {
        return None;
    }
    let target = status.conditions.get_true("DisruptionTarget");
    let is_evicted = &*status.reason == "Evicted" || target.is_some();
    let message = if status.message.is_empty() { &status.reason } else { &status.message };
    let reason = target.map_or("", Condition::text);
    let reason = if message.is_empty() { reason } else { message };
    // "The node was low on resource: memory. Threshold quantity: 100Mi, available: 88Mi. …"
    let short = reason.strip_prefix("The node was low on resource: ");
    let reason = short.and_then(|rest| rest.split('.').next()).unwrap_or(reason).trim();
    match (is_evicted, reason) {
        (true, _) => Some(sanitize(&format!("evicted: {reason}")).into()),
        (false, "") => None,
        (false, _) => Some(sanitize(&format!("failed: {reason}")).into()),
    }
}

fn container(
    role: Role,
    container_spec: ContainerSpec,
    status: ContainerStatus,
    policy: &str,
) -> Container {
    let (reported, backoff) = (reported_backoff(&status), estimated_backoff(&status));
    let policy = container_spec.restart_policy.as_deref().unwrap_or(policy);
    let is_done =
        |end: &Terminated| end.exit_code == 0 && (role == Role::Init || policy != "Always");
    let state = match &status.state {
        States { running: Some(running), .. } => State::Running(running.started_at),
        States { terminated: Some(end), .. } if is_done(end) => State::Completed,
        States { terminated: Some(_), .. } => State::Terminated,
        States { waiting, .. } => {
            State::Waiting(Box::new(wait(waiting.as_ref(), &container_spec.image)))
        }
    };
    let ends = [status.state.terminated, status.last_state.terminated].into_iter().flatten();
    let mut container = Container {
        name: container_spec.name,
        role,
        is_ready: status.ready,
        restarts: status.restart_count,
        state,
        limits: container_spec.resources.limits,
        terminations: ends.map(|end| termination(&end)).collect(),
        is_looping: false,
    };
    // A gap between two runs may also be a reboot, whereas a reported back-off holds whatever the timestamps say.
    let is_backing_off = match reported {
        Some(backoff) => backoff > CRASH_LOOP_BACKOFF,
        None => backoff > CRASH_LOOP_BACKOFF && !container.had_recovered(),
    };
    container.is_looping = status.restart_count >= CRASH_LOOP_RESTARTS && is_backing_off;
    container
}

/// Returns the restart back-off that the kubelet reports for a waiting container. It reflects the kubelet's crash
/// history, which a new watcher does not have.
fn reported_backoff(status: &ContainerStatus) -> Option<Millis> {
    let waiting = status.state.waiting.as_ref().filter(|it| &*it.reason == "CrashLoopBackOff")?;
    // "back-off 2m40s restarting failed container=…"
    waiting.message.split(' ').nth(1)?.parse().ok()
}

/// Estimates the restart back-off from the gap between the last two runs.
fn estimated_backoff(status: &ContainerStatus) -> Millis {
    let began = match &status.state {
        States { waiting: Some(waiting), .. } if &*waiting.reason == "CrashLoopBackOff" => {
            return Millis(u64::MAX);
        }
        States { running: Some(running), .. } => running.started_at,
        // A container that could not start has no start time.
        States { terminated: Some(end), .. } => end.started_at.or(end.finished_at),
        States { .. } => None,
    };
    let last = status.last_state.terminated.as_ref();
    let ended = last.and_then(|last| last.finished_at.or(last.started_at));
    began.zip(ended).map_or(Millis(0), |(began, ended)| began.since(ended))
}

fn termination(termination: &Terminated) -> Termination {
    let is_named = matches!(&*termination.reason, "StartError" | "ContainerCannotRun");
    let reason = termination
        .message
        .rsplit_once("container process: ")
        .map_or(&*termination.message, |(_, reason)| reason);
    Termination {
        started_at: termination.started_at,
        at: termination.finished_at.or(termination.started_at).unwrap_or_default(),
        exit_code: termination.exit_code,
        start_error: (is_named && !reason.is_empty()).then(|| sanitize(reason).into()),
        is_oom_killed: &*termination.reason == "OOMKilled",
    }
}

fn wait(waiting: Option<&Waiting>, image: &str) -> Wait {
    let Some(Waiting { reason, message }) = waiting else { return Wait::default() };
    let mut wait = Wait { reason: reason.clone(), ..Wait::default() };
    if wait.is_for_image() {
        wait.image = image.into();
        wait.message = sanitize(image_pull_cause(message, image)).into();
    } else {
        wait.message = sanitize(message).into();
    }
    wait
}

/// Extracts the root cause of an image pull error, without the wrapping messages that each quote the image.
fn image_pull_cause<'a>(message: &'a str, image: &str) -> &'a str {
    let message = message.rsplit_once("ErrImagePull: ").map_or(message, |(_, message)| message);
    let reason = match message.rsplit_once("\": ") {
        Some((_, reason)) => reason,
        None if message.starts_with("Back-off") => "",
        None => message,
    };
    reason
        .split_once(": ")
        .filter(|(head, _)| head.contains(image))
        .map_or(reason, |(_, rest)| rest)
}
