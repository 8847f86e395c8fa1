//! Wire format of a Pod, and its conversion to the cached form.

use model::{Millis, WallTime, outcome::clean};
use serde::Deserialize;
use serde_json::Value;

use super::{
    Claim, Phase, Pod,
    container::{Container, End, RESTARTS, Role, State, Wait},
};
use crate::{
    conditions::{Condition, Conditions, Holds},
    object::nullable,
    usage::Amount,
};

/// The kubelet's back-off is 10 s before the second consecutive restart and doubles after that. A longer back-off than
/// this implies three restarts.
const HELD_BACK: Millis = Millis::from_secs(30);
/// JSON pointer to the node affinity by which a DaemonSet assigns its pod to a node.
const TARGET: &str = "/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms/0/matchFields/0";

/// The fields of a Pod that are parsed.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Sent {
    spec: Spec,
    status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    node_name: Option<Box<str>>,
    restart_policy: Box<str>,
    affinity: Value,
    #[serde(deserialize_with = "nullable")]
    containers: Vec<Declared>,
    #[serde(deserialize_with = "nullable")]
    init_containers: Vec<Declared>,
    #[serde(deserialize_with = "nullable")]
    volumes: Vec<Volume>,
    #[serde(deserialize_with = "nullable")]
    readiness_gates: Vec<Gate>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Declared {
    name: Box<str>,
    image: Box<str>,
    restart_policy: Option<Box<str>>,
    resources: Resources,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Resources {
    #[serde(deserialize_with = "nullable")]
    limits: Amount,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Volume {
    name: Box<str>,
    persistent_volume_claim: Option<Claimed>,
    ephemeral: Option<serde::de::IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Claimed {
    claim_name: Box<str>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Gate {
    condition_type: Box<str>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    phase: Phase,
    reason: Box<str>,
    message: Box<str>,
    conditions: Conditions,
    #[serde(deserialize_with = "nullable")]
    container_statuses: Vec<Reported>,
    #[serde(deserialize_with = "nullable")]
    init_container_statuses: Vec<Reported>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Reported {
    name: Box<str>,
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
    started_at: Option<WallTime>,
    finished_at: Option<WallTime>,
}

impl From<Sent> for Pod {
    fn from(Sent { spec, mut status }: Sent) -> Self {
        let mut gates = spec.readiness_gates.into_iter().map(|gate| gate.condition_type);
        let gate = gates.find(|gate| status.conditions.holding(gate).is_none());
        let own = spec.containers.into_iter().map(|one| (Role::Main, one));
        let first = spec.init_containers.into_iter().map(|one| (role(&one), one));
        let mut reported = std::mem::take(&mut status.init_container_statuses);
        reported.append(&mut status.container_statuses);
        let containers = first.chain(own).map(|(role, one)| {
            let place = reported.iter().position(|status| status.name == one.name);
            let status = place.map(|place| reported.swap_remove(place)).unwrap_or_default();
            container(role, one, status, &spec.restart_policy)
        });
        Self {
            node: spec.node_name.filter(|node| !node.is_empty()),
            target: target(&spec.affinity),
            claims: spec.volumes.into_iter().filter_map(claim).collect(),
            containers: containers.collect(),
            gate,
            was_gated: false,
            phase: status.phase,
            end: end(&status),
            conditions: status.conditions.only(is_looked_at),
        }
    }
}

/// Retains the conditions that are not True, and `DisruptionTarget`, which gives the reason for an eviction.
fn is_looked_at(condition: &Condition) -> bool {
    condition.status != Holds::True || &*condition.about == "DisruptionTarget"
}

fn role(declared: &Declared) -> Role {
    match declared.restart_policy.as_deref() {
        Some("Always") => Role::Sidecar,
        _ => Role::Init,
    }
}

fn claim(volume: Volume) -> Option<Claim> {
    let named = volume.persistent_volume_claim.map(|claim| Claim::Named(claim.claim_name));
    named.or_else(|| volume.ephemeral.map(|_| Claim::Own(volume.name)))
}

fn target(affinity: &Value) -> Option<Box<str>> {
    let field = affinity.pointer(TARGET).filter(|field| field["key"] == "metadata.name")?;
    field["values"][0].as_str().map(Into::into)
}

/// Returns the reason if the pod has failed.
fn end(status: &Status) -> Option<Box<str>> {
    if status.phase != Phase::Failed {
        return None;
    }
    let target = status.conditions.holding("DisruptionTarget");
    let is_evicted = &*status.reason == "Evicted" || target.is_some();
    let message = if status.message.is_empty() { &status.reason } else { &status.message };
    let why = target.map_or("", Condition::text);
    let why = if message.is_empty() { why } else { message };
    // "The node was low on resource: memory. Threshold quantity: 100Mi, available: 88Mi. …"
    let short = why.strip_prefix("The node was low on resource: ");
    let why = short.and_then(|rest| rest.split('.').next()).unwrap_or(why).trim();
    match (is_evicted, why) {
        (true, _) => Some(clean(&format!("evicted: {why}")).into()),
        (false, "") => None,
        (false, _) => Some(clean(&format!("failed: {why}")).into()),
    }
}

fn container(role: Role, declared: Declared, status: Reported, policy: &str) -> Container {
    let held = held_back(&status);
    let policy = declared.restart_policy.as_deref().unwrap_or(policy);
    let is_done =
        |end: &Terminated| end.exit_code == 0 && (role == Role::Init || policy != "Always");
    let state = match &status.state {
        States { running: Some(running), .. } => State::Runs(running.started_at),
        States { terminated: Some(end), .. } if is_done(end) => State::Done,
        States { terminated: Some(_), .. } => State::Ended,
        States { waiting, .. } => State::Waits(Box::new(wait(waiting.as_ref(), &declared.image))),
    };
    let ends = [status.state.terminated, status.last_state.terminated].into_iter().flatten();
    let mut container = Container {
        name: declared.name,
        role,
        is_ready: status.ready,
        restarts: status.restart_count,
        state,
        limits: declared.resources.limits,
        ends: ends.map(|end| ended(&end)).collect(),
        is_looping: false,
    };
    container.is_looping =
        status.restart_count >= RESTARTS && held > HELD_BACK && !container.was_up();
    container
}

/// Returns the container's current or last restart back-off. It reflects the kubelet's crash history, which a new
/// watcher does not have.
fn held_back(status: &Reported) -> Millis {
    let began = match &status.state {
        States { waiting: Some(waiting), .. } if &*waiting.reason == "CrashLoopBackOff" => {
            // "back-off 2m40s restarting failed container=…"
            let span = waiting.message.split(' ').nth(1).and_then(|span| span.parse().ok());
            return span.unwrap_or(Millis(u64::MAX));
        }
        States { running: Some(running), .. } => running.started_at,
        States { terminated: Some(end), .. } => end.started_at,
        States { .. } => None,
    };
    let ended = status.last_state.terminated.as_ref().and_then(|end| end.finished_at);
    began.zip(ended).map_or(Millis(0), |(began, ended)| began.since(ended))
}

fn ended(end: &Terminated) -> End {
    let is_named = matches!(&*end.reason, "StartError" | "ContainerCannotRun");
    let why = end.message.rsplit_once("container process: ").map_or(&*end.message, |(_, why)| why);
    End {
        began: end.started_at,
        at: end.finished_at.unwrap_or_default(),
        exit: end.exit_code,
        why: (is_named && !why.is_empty()).then(|| clean(why).into()),
        is_starved: &*end.reason == "OOMKilled",
    }
}

fn wait(waiting: Option<&Waiting>, image: &str) -> Wait {
    let Some(Waiting { reason, message }) = waiting else { return Wait::default() };
    let mut wait = Wait { reason: reason.clone(), ..Wait::default() };
    if wait.is_for_image() {
        wait.image = image.into();
        wait.why = clean(of_image(message, image)).into();
    } else {
        wait.why = clean(message).into();
    }
    wait
}

/// Extracts the root cause of an image pull error, without the wrapping messages that each quote the image.
fn of_image<'a>(message: &'a str, image: &str) -> &'a str {
    let message = message.rsplit_once("ErrImagePull: ").map_or(message, |(_, message)| message);
    let why = match message.rsplit_once("\": ") {
        Some((_, why)) => why,
        None if message.starts_with("Back-off") => "",
        None => message,
    };
    why.split_once(": ").filter(|(head, _)| head.contains(image)).map_or(why, |(_, rest)| rest)
}
