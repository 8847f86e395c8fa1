//! Maps a VM's power state and Resource Health to health. The provisioning state is ignored: it describes only the last
//! operation.

use cloud::{
    State,
    json::{items, text, time},
};
use model::{HealthStatus, Millis, WallTime};
use serde_json::Value;

/// An annotation is retained until the next one. It explains a status change that follows within this time.
const ANNOTATION_WINDOW: Millis = Millis::from_secs(900);

/// Azure migrates a VM off degraded hardware within this time.
const DEGRADED_HARDWARE_WINDOW: Millis = Millis::from_secs(14 * 86_400);

/// Resource Health data of a VM: the `properties` of its rows.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Health<'a> {
    pub(super) status: Option<&'a Value>,
    pub(super) annotation: Option<&'a Value>,
}

/// Returns the power state, such as `running`, from the instance view in either the Resource Graph or the Compute API
/// format.
pub(super) fn power_state(machine: &Value) -> &str {
    let properties = &machine["properties"];
    let listed = items(&properties["instanceView"]["statuses"]).iter();
    let mut states =
        std::iter::once(&properties["extended"]["instanceView"]["powerState"]).chain(listed);
    states.find_map(|state| text(&state["code"]).strip_prefix("PowerState/")).unwrap_or_default()
}

/// Health of a VM; `None` if it depends on the availability status, which is missing.
pub(super) fn machine(machine: &Value, health: Health<'_>, now: WallTime) -> Option<State> {
    let power = power_state(machine);
    let preempted = health
        .annotation
        .filter(|annotation| annotation["annotationName"] == "VirtualMachinePreempted");
    if preempted.is_some_and(|one| {
        power != "running"
            || time(&one["occurredTime"]).is_some_and(|at| now.since(at) < ANNOTATION_WINDOW)
    }) {
        return Some(State::warning("spot", "Spot VM evicted by Azure"));
    }
    Some(match power {
        // Availability is normally Unknown in these states.
        "deallocated" | "deallocating" | "hibernated" | "starting" => State::healthy(power),
        "stopped" | "stopping" => {
            let by_azure = health
                .status
                .map(|status| availability(status, health.annotation))
                .filter(|state| state.status() == HealthStatus::Critical);
            let is_platform_initiated = [health.status, health.annotation]
                .into_iter()
                .flatten()
                .any(|reports| reports["context"] == "Platform Initiated");
            by_azure.filter(|_| is_platform_initiated).unwrap_or_else(|| State::healthy(power))
        }
        "running" => State::healthy(power)
            .and(availability(health.status?, health.annotation))
            .and(predicted_failure(health.annotation, now)),
        other => State::unrecognized("power state", other),
    })
}

/// A predicted hardware failure is reported only by an annotation, while the VM is still available.
fn predicted_failure(annotation: Option<&Value>, now: WallTime) -> State {
    let is_recent = |one: &&Value| {
        time(&one["occurredTime"]).is_some_and(|at| now.since(at) < DEGRADED_HARDWARE_WINDOW)
    };
    let degraded = annotation.filter(|one| one["impactType"] == "Degraded").filter(is_recent);
    degraded
        .map(|one| {
            State::warning("availability", format!("VM is degraded: {}", text(&one["reason"])))
        })
        .unwrap_or_default()
}

fn availability(status: &Value, annotation: Option<&Value>) -> State {
    let explains = |annotation: &&Value| match (
        time(&annotation["occurredTime"]),
        time(&status["occurredTime"]),
    ) {
        (Some(noted), Some(changed)) => changed.since(noted) < ANNOTATION_WINDOW,
        _ => true,
    };
    let reports = || annotation.filter(explains).into_iter().chain([status]);
    let has =
        |key: &str, word: &str| reports().any(|one| text(&one[key]).eq_ignore_ascii_case(word));
    let reason = reports()
        .flat_map(|one| [&one["reason"], &one["summary"]])
        .find_map(Value::as_str)
        .map(|reason| format!(": {reason}"))
        .unwrap_or_default();
    match text(&status["availabilityState"]) {
        "Available" => State::default(),
        "Unavailable" if has("category", "Planned") || has("reasonType", "Planned") => {
            State::maintenance(format!("planned maintenance in progress{reason}"))
        }
        // The power state changes slightly later.
        "Unavailable" if has("context", "Customer Initiated") => {
            State::maintenance(format!("a user is restarting or stopping the VM{reason}"))
        }
        "Unavailable" => State::critical("availability", format!("VM is unavailable{reason}")),
        "Degraded" => State::warning("availability", format!("VM is degraded{reason}")),
        "Unknown" => State::unknown("Resource Health reports the availability as Unknown"),
        other => State::unrecognized("availability", other),
    }
}

/// Health from a platform update. Resource Health reports one that is in progress, and a freeze lasts only seconds.
pub(super) fn update(update: &Value) -> State {
    let is_pending = ["Pending", "RetryNow", "RetryLater"].contains(&text(&update["status"]));
    if !is_pending || ["None", "Freeze"].contains(&text(&update["impactType"])) {
        return State::default();
    }
    let start = time(&update["notBefore"]).or_else(|| time(&update["startTimeUtc"]));
    let start = start.map(|start| format!(" for {start}")).unwrap_or_default();
    State::warning("scheduled_maintenance", format!("maintenance is scheduled{start}"))
}

/// Health of a scale set, given for each VM whether it is running and its health, if known.
pub(super) fn set(set: &Value, machines: &[(bool, Option<HealthStatus>)]) -> State {
    let failing =
        machines.iter().filter(|(_, status)| *status == Some(HealthStatus::Critical)).count();
    let running = machines
        .iter()
        .filter(|(runs, status)| *runs && *status != Some(HealthStatus::Critical))
        .count();
    if running == 0 && failing > 0 {
        return State::critical(
            "availability",
            format!("no VM in the scale set is available; {failing} failing"),
        );
    }
    State::healthy(format!(
        "{running} of {} in service",
        set["sku"]["capacity"].as_u64().unwrap_or(machines.len() as u64)
    ))
}
