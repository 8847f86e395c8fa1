//! Health rules for containers that do not start or do not stay up.

use model::{Millis, WallTime, observation::Fault};

use super::{
    Phase, Pod,
    container::{Container, Role, State, Wait},
    restarts,
};
use crate::{
    ClusterState, Object,
    times::{elapsed_since, minutes},
};

const CONFIG_ERROR_REASONS: [&str; 3] =
    ["CreateContainerConfigError", "CreateContainerError", "PreCreateHookError"];
/// Event reasons that explain why no container of a pod can start.
const START_FAILURE_EVENTS: [&str; 4] =
    ["FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedCreatePodSandBox"];
/// Event reasons that explain why the kubelet kills a container.
const KILL_EVENTS: [&str; 2] = ["Liveness probe failed", "Startup probe failed"];
const READINESS_EVENTS: [&str; 2] = ["Readiness probe failed", "Startup probe failed"];

/// An image cannot be pulled. The kubelet alternates between `ErrImagePull` and `ImagePullBackOff`.
pub(super) fn image(pod: &Object<Pod>, now: WallTime) -> impl Iterator<Item = Fault> {
    let faults = pod.waiting("image", |wait| {
        let why =
            if wait.message.is_empty() { String::new() } else { format!(": {}", wait.message) };
        wait.is_for_image().then(|| format!("cannot pull image {}{why}", wait.image))
    });
    faults.into_iter().map(move |fault| fault.warning(minutes(5)).lasting(pod.unready(now)))
}

/// A container cannot be created, for example because a Secret is missing.
pub(super) fn config(pod: &Object<Pod>, now: WallTime) -> impl Iterator<Item = Fault> {
    let faults = pod.waiting("config", |wait| {
        let why = if wait.message.is_empty() { &wait.reason } else { &wait.message };
        CONFIG_ERROR_REASONS.contains(&&*wait.reason).then(|| why.to_string())
    });
    faults.into_iter().map(move |fault| fault.warning(minutes(2)).lasting(pod.unready(now)))
}

/// A container was OOM-killed repeatedly.
pub(super) fn memory(pod: &Object<Pod>, now: WallTime) -> impl Iterator<Item = Fault> {
    let faults = pod.container_faults("memory", |one| {
        let is_short = one.oom_fault_until().is_some_and(|until| now < until);
        let at = match one.limits.bytes.map(|bytes| bytes.saturating_add(1 << 19) >> 20) {
            Some(limit) if limit.is_multiple_of(1_024) => {
                format!(" (memory limit {}Gi)", limit / 1_024)
            }
            Some(limit) => format!(" (memory limit {limit}Mi)"),
            None => String::new(),
        };
        is_short.then(|| format!("repeatedly OOMKilled{at}"))
    });
    faults.into_iter().map(|fault| fault.warning(Millis(0)))
}

/// A container is in a crash loop.
pub(super) fn crash(
    pod: &Object<Pod>,
    cluster_state: &ClusterState,
    now: WallTime,
) -> impl Iterator<Item = Fault> {
    let faults = pod.container_faults("crash", |one| {
        let how = one.terminations.first().map_or("crashed".to_owned(), |end| end.text());
        one.is_crash_looping(now).then(|| {
            let reason = format!("CrashLoopBackOff: {how}, {}", restarts(one.restarts));
            pod.with_event_message(cluster_state, reason, &KILL_EVENTS)
        })
    });
    faults.into_iter().map(|fault| fault.warning(Millis(0)))
}

/// An init container has not completed.
pub(super) fn init(
    pod: &Object<Pod>,
    cluster_state: &ClusterState,
    now: WallTime,
) -> Option<Fault> {
    if pod.phase != Phase::Pending && pod.conditions.get("Initialized").is_none() {
        return None;
    }
    let is_open =
        |one: &&Container| one.role == Role::Init && !matches!(one.state, State::Completed);
    let open = pod.containers.iter().find(is_open)?;
    let reason = match (open.terminations.first(), &open.state) {
        // The container keeps restarting, so its last termination is more useful than its current state.
        (Some(end), _) => end.text(),
        (None, State::Running(_)) => "has not completed".to_owned(),
        (None, _) => {
            pod.with_event_message(cluster_state, "not started".to_owned(), &START_FAILURE_EVENTS)
        }
    };
    let reason = format!("init container {}: {reason}", open.name);
    Some(Fault::new("init", reason).warning(minutes(10)).lasting(pod.unready(now)))
}

/// The pod is not ready for any other reason.
pub(super) fn ready(
    pod: &Object<Pod>,
    cluster_state: &ClusterState,
    now: WallTime,
) -> Option<Fault> {
    let is_pending = pod.phase == Phase::Pending;
    if !is_pending && pod.conditions.get("Ready").is_none() {
        return None;
    }
    let is_done = |one: &&Container| matches!(one.state, State::Completed);
    let mut long_running = pod.containers.iter().filter(|one| one.role != Role::Init);
    let reason = match (long_running.clone().find(|one| !one.is_ready && !is_done(one)), &pod.gate)
    {
        (Some(one), _) => pod.not_ready_reason(cluster_state, one),
        // A pod never becomes ready again once one of its containers has completed.
        (None, _) if is_pending || long_running.any(|one| is_done(&one)) => return None,
        (None, Some(gate)) => format!("readiness gate {gate} is not satisfied"),
        (None, None) => "pod is not Ready although all its containers are".to_owned(),
    };
    Some(Fault::new("ready", reason).warning(minutes(10)).lasting(pod.unready(now)))
}

impl Object<Pod> {
    /// Returns how long the pod has not been ready.
    pub(super) fn unready(&self, now: WallTime) -> Millis {
        let ready = self.conditions.get("Ready");
        elapsed_since(ready.map_or(self.created, |ready| ready.since()), now)
    }

    /// Returns a fault for each container with a message, which is prefixed by its name if there are several.
    fn container_faults(
        &self,
        code: &str,
        describe: impl Fn(&Container) -> Option<String>,
    ) -> Vec<Fault> {
        let fault = |one: &Container| {
            let text = describe(one)?;
            let reason = match one.role {
                Role::Init => format!("init container {}: {text}", one.name),
                _ if self.containers.len() > 1 => format!("{}: {text}", one.name),
                _ => text,
            };
            Some(Fault::new(code, reason).about(&one.name))
        };
        self.containers.iter().filter_map(fault).collect()
    }

    /// Like [`Self::container_faults`], for waiting containers only.
    fn waiting(&self, code: &str, describe: impl Fn(&Wait) -> Option<String>) -> Vec<Fault> {
        self.container_faults(code, |one| match &one.state {
            State::Waiting(wait) => describe(wait),
            _ => None,
        })
    }

    /// Describes why a container is not ready.
    fn not_ready_reason(&self, cluster_state: &ClusterState, one: &Container) -> String {
        match one.crash() {
            Some(end) => format!("{}: {}", one.name, end.text()),
            None if one.is_running() => self.with_event_message(
                cluster_state,
                format!("container {} is not ready", one.name),
                &READINESS_EVENTS,
            ),
            None => self.with_event_message(
                cluster_state,
                format!("container {} has not started", one.name),
                &START_FAILURE_EVENTS,
            ),
        }
    }

    /// Appends the message of a matching Event, if there is one.
    fn with_event_message(
        &self,
        cluster_state: &ClusterState,
        reason: String,
        about: &[&str],
    ) -> String {
        match cluster_state.event_message(&self.name, about) {
            Some(message) => format!("{reason}: {message}"),
            None => reason,
        }
    }
}
