//! Health rules for containers that do not start or do not stay up.

use model::{Millis, WallTime, sighting::Fault};

use super::{
    Phase, Pod,
    container::{Container, Role, State, Wait},
    restarts,
};
use crate::{
    Object, World,
    times::{lasted, minutes},
};

const CONFIG: [&str; 3] =
    ["CreateContainerConfigError", "CreateContainerError", "PreCreateHookError"];
/// Event reasons that explain why no container of a pod can start.
const STARTS: [&str; 4] =
    ["FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedCreatePodSandBox"];
/// Event reasons that explain why the kubelet kills a container.
const LIVES: [&str; 2] = ["Liveness probe failed", "Startup probe failed"];
const READY: [&str; 2] = ["Readiness probe failed", "Startup probe failed"];

/// An image cannot be pulled. The kubelet alternates between `ErrImagePull` and `ImagePullBackOff`.
pub(super) fn image(pod: &Object<Pod>, now: WallTime) -> Option<Fault> {
    let reason = pod.waiting(|wait| {
        let why = if wait.why.is_empty() { String::new() } else { format!(": {}", wait.why) };
        wait.is_for_image().then(|| format!("cannot pull image {}{why}", wait.image))
    })?;
    Some(Fault::new("image", reason).warning(minutes(5)).lasting(pod.unready(now)))
}

/// A container cannot be created, for example because a Secret is missing.
pub(super) fn config(pod: &Object<Pod>, now: WallTime) -> Option<Fault> {
    let reason = pod.waiting(|wait| {
        let why = if wait.why.is_empty() { &wait.reason } else { &wait.why };
        CONFIG.contains(&&*wait.reason).then(|| why.to_string())
    })?;
    Some(Fault::new("config", reason).warning(minutes(2)).lasting(pod.unready(now)))
}

/// A container was OOM-killed repeatedly.
pub(super) fn memory(pod: &Object<Pod>, now: WallTime) -> Option<Fault> {
    let reason = pod.each(|one| {
        let is_short = one.starves_until().is_some_and(|until| now < until);
        let at = match one.limits.memory {
            Some(limit) if limit.is_multiple_of(1_024) => format!(" (memory limit {}Gi)", limit / 1_024),
            Some(limit) => format!(" (memory limit {limit}Mi)"),
            None => String::new(),
        };
        is_short.then(|| format!("repeatedly OOMKilled{at}"))
    })?;
    Some(Fault::new("memory", reason).warning(Millis(0)))
}

/// A container is in a crash loop.
pub(super) fn crash(pod: &Object<Pod>, world: &World, now: WallTime) -> Option<Fault> {
    let reason = pod.each(|one| {
        let how = one.ends.first().map_or("crashed".to_owned(), |end| end.text());
        one.loops(now).then(|| format!("CrashLoopBackOff: {how}, {}", restarts(one.restarts)))
    })?;
    Some(Fault::new("crash", pod.with_word(world, reason, &LIVES)).warning(Millis(0)))
}

/// An init container has not completed.
pub(super) fn init(pod: &Object<Pod>, world: &World, now: WallTime) -> Option<Fault> {
    if pod.phase != Phase::Pending && pod.conditions.get("Initialized").is_none() {
        return None;
    }
    let is_open = |one: &&Container| one.role == Role::Init && !matches!(one.state, State::Done);
    let open = pod.containers.iter().find(is_open)?;
    let reason = match (open.ends.first(), &open.state) {
        // The container keeps restarting, so its last termination is more useful than its current state.
        (Some(end), _) => end.text(),
        (None, State::Runs(_)) => "has not completed".to_owned(),
        (None, _) => pod.with_word(world, "not started".to_owned(), &STARTS),
    };
    let reason = format!("init container {}: {reason}", open.name);
    Some(Fault::new("init", reason).warning(minutes(10)).lasting(pod.unready(now)))
}

/// The pod is not ready for any other reason.
pub(super) fn ready(pod: &Object<Pod>, world: &World, now: WallTime) -> Option<Fault> {
    let is_pending = pod.phase == Phase::Pending;
    if !is_pending && pod.conditions.get("Ready").is_none() {
        return None;
    }
    let is_done = |one: &&Container| matches!(one.state, State::Done);
    let mut lasting = pod.containers.iter().filter(|one| one.role != Role::Init);
    let reason = match (lasting.clone().find(|one| !one.is_ready && !is_done(one)), &pod.gate) {
        (Some(one), _) => pod.with_state(world, one),
        // A pod never becomes ready again once one of its containers has completed.
        (None, _) if is_pending || lasting.any(|one| is_done(&one)) => return None,
        (None, Some(gate)) => format!("readiness gate {gate} is not satisfied"),
        (None, None) => "pod is not Ready although all its containers are".to_owned(),
    };
    Some(Fault::new("ready", reason).warning(minutes(10)).lasting(pod.unready(now)))
}

impl Object<Pod> {
    /// Returns how long the pod has not been ready.
    fn unready(&self, now: WallTime) -> Millis {
        let ready = self.conditions.get("Ready");
        lasted(ready.map_or(self.created, |ready| ready.since()), now)
    }

    /// Joins the messages for the pod's containers, prefixed by name if there are several.
    fn each(&self, says: impl Fn(&Container) -> Option<String>) -> Option<String> {
        let named = |one: &Container, text: String| match one.role {
            Role::Init => format!("init container {}: {text}", one.name),
            _ if self.containers.len() > 1 => format!("{}: {text}", one.name),
            _ => text,
        };
        let said = self.containers.iter().filter_map(|one| Some(named(one, says(one)?)));
        let said: Vec<String> = said.collect();
        (!said.is_empty()).then(|| said.join("; "))
    }

    /// Like [`Self::each`], for waiting containers only.
    fn waiting(&self, says: impl Fn(&Wait) -> Option<String>) -> Option<String> {
        self.each(|one| match &one.state {
            State::Waits(wait) => says(wait),
            _ => None,
        })
    }

    /// Describes why a container is not ready.
    fn with_state(&self, world: &World, one: &Container) -> String {
        match one.crash() {
            Some(end) => format!("{}: {}", one.name, end.text()),
            None if one.is_up() => {
                self.with_word(world, format!("container {} is not ready", one.name), &READY)
            }
            None => self.with_word(world, format!("container {} has not started", one.name), &STARTS),
        }
    }

    /// Appends the message of a matching Event, if there is one.
    fn with_word(&self, world: &World, reason: String, about: &[&str]) -> String {
        match world.explained(&self.name, about) {
            Some(word) => format!("{reason}: {word}"),
            None => reason,
        }
    }
}
