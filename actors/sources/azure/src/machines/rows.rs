//! What Azure says of a machine, and what that means. Its provisioning state is that of the last operation, and says
//! nothing of the machine.

use cloud::{
    State,
    json::{items, text, time},
};
use model::{HealthStatus, Millis, WallTime};
use serde_json::Value;

/// An annotation stays until the next one. It explains a status that has come within so long.
const CLOSE: Millis = Millis::from_secs(900);

/// Azure moves a machine from failing hardware within so long.
const FORESEEN: Millis = Millis::from_secs(14 * 86_400);

/// What Resource Health says of a machine: the `properties` of its rows.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Health<'a> {
    pub(super) status: Option<&'a Value>,
    pub(super) annotation: Option<&'a Value>,
}

/// Such as `running`, from the instance view: as Resource Graph has it, or as the machine's own API does.
pub(super) fn power(machine: &Value) -> &str {
    let properties = &machine["properties"];
    let listed = items(&properties["instanceView"]["statuses"]).iter();
    let mut states =
        std::iter::once(&properties["extended"]["instanceView"]["powerState"]).chain(listed);
    states.find_map(|state| text(&state["code"]).strip_prefix("PowerState/")).unwrap_or_default()
}

/// None if that depends on its availability, and none is reported.
pub(super) fn machine(machine: &Value, health: Health<'_>, now: WallTime) -> Option<State> {
    let power = power(machine);
    let preempted = health
        .annotation
        .filter(|annotation| annotation["annotationName"] == "VirtualMachinePreempted");
    if preempted.is_some_and(|one| {
        power != "running" || time(&one["occurredTime"]).is_some_and(|at| now.since(at) < CLOSE)
    }) {
        return Some(State::warning("Azure has taken the spot machine back"));
    }
    Some(match power {
        // Its availability is Unknown then, which is normal.
        "deallocated" | "deallocating" | "hibernated" | "starting" => State::well(power),
        "stopped" | "stopping" => {
            let by_azure = health
                .status
                .map(|status| availability(status, health.annotation))
                .filter(|state| state.status() == HealthStatus::Critical);
            let is_told = [health.status, health.annotation]
                .into_iter()
                .flatten()
                .any(|said| said["context"] == "Platform Initiated");
            by_azure.filter(|_| is_told).unwrap_or_else(|| State::well(power))
        }
        "running" => State::well(power)
            .and(availability(health.status?, health.annotation))
            .and(foreseen(health.annotation, now)),
        other => State::strange("power state", other),
    })
}

/// Hardware that is expected to fail is told by an annotation alone, while the machine is available.
fn foreseen(annotation: Option<&Value>, now: WallTime) -> State {
    let is_recent =
        |one: &&Value| time(&one["occurredTime"]).is_some_and(|at| now.since(at) < FORESEEN);
    let degraded = annotation.filter(|one| one["impactType"] == "Degraded").filter(is_recent);
    degraded
        .map(|one| State::warning(format!("it is degraded: {}", text(&one["reason"]))))
        .unwrap_or_default()
}

fn availability(status: &Value, annotation: Option<&Value>) -> State {
    let explains = |annotation: &&Value| match (
        time(&annotation["occurredTime"]),
        time(&status["occurredTime"]),
    ) {
        (Some(noted), Some(changed)) => changed.since(noted) < CLOSE,
        _ => true,
    };
    let said = || annotation.filter(explains).into_iter().chain([status]);
    let has = |key: &str, word: &str| said().any(|one| text(&one[key]).eq_ignore_ascii_case(word));
    let why = said()
        .flat_map(|one| [&one["reason"], &one["summary"]])
        .find_map(Value::as_str)
        .map(|why| format!(": {why}"))
        .unwrap_or_default();
    match text(&status["availabilityState"]) {
        "Available" => State::default(),
        "Unavailable" if has("category", "Planned") || has("reasonType", "Planned") => {
            State::maintenance(format!("planned maintenance is under way{why}"))
        }
        // The power state follows a little later.
        "Unavailable" if has("context", "Customer Initiated") => {
            State::maintenance(format!("a user restarts or stops it{why}"))
        }
        "Unavailable" => State::critical(format!("it is unavailable{why}")),
        "Degraded" => State::warning(format!("it is degraded{why}")),
        "Unknown" => State::unknown("Azure does not know whether it is available"),
        other => State::strange("availability", other),
    }
}

/// A scale set by its machines: whether each runs, and its health if that is known.
pub(super) fn set(set: &Value, machines: &[(bool, Option<HealthStatus>)]) -> State {
    let failing =
        machines.iter().filter(|(_, status)| *status == Some(HealthStatus::Critical)).count();
    let running = machines
        .iter()
        .filter(|(runs, status)| *runs && *status != Some(HealthStatus::Critical))
        .count();
    if running == 0 && failing > 0 {
        return State::critical(format!("none of its machines is available; {failing} failing"));
    }
    State::well(format!(
        "{running} of {} in service",
        set["sku"]["capacity"].as_u64().unwrap_or(machines.len() as u64)
    ))
}
