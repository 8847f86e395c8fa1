//! Maps EC2 instance states, status checks and scheduled events to health.

use aws_sdk_ec2::types::SpotInstanceRequest;
use cloud::State;
use model::WallTime;

use super::wire::{Instance, InstanceStatus, ScheduledEvent};

/// Events that interrupt an instance and then end. After a stop or a retirement, the instance stays down.
const TEMPORARY_EVENTS: [&str; 3] = ["instance-reboot", "system-reboot", "system-maintenance"];
/// The codes of the status checks, in the order of [`checks`].
const CHECKS: [&str; 5] =
    ["system_check", "instance_check", "ebs_check", "application_check", "performance_check"];

/// Returns the instance state name, such as `running`.
pub(crate) fn phase(instance: &aws_sdk_ec2::types::Instance) -> &str {
    instance.state().and_then(|state| state.name()).map_or("", |name| name.as_str())
}

/// Health from the instance state and, for a stopped instance, the state reason.
pub(super) fn lifecycle(instance: &Instance) -> State {
    let phase = instance.phase.as_str();
    let code = instance.reason_code.as_str();
    let why = instance.reason_message.as_deref().unwrap_or(code);
    match phase {
        "running" | "pending" => State::healthy(phase),
        "stopping" | "stopped" | "shutting-down" | "terminated" => match code {
            "" => State::healthy(phase),
            "Client.InstanceInitiatedShutdown" => {
                State::healthy(format!("{phase} by its operating system"))
            }
            _ if code.starts_with("Client.User") => State::healthy(format!("{phase} by a user")),
            _ if code.starts_with("Server.Spot") => {
                State::warning("spot", format!("{phase}: Spot Instance interrupted by AWS"))
            }
            _ if code.starts_with("Server.") => {
                State::critical("state", format!("{phase} by AWS: {why}"))
            }
            // For example, a deleted snapshot or KMS key.
            _ if code.starts_with("Client.") => State::critical(
                "state",
                format!("{phase} because the instance could not start: {why}"),
            ),
            _ => State::unrecognized("state reason", code),
        },
        other => State::unrecognized("state", other),
    }
}

/// Health from the system, instance, attached EBS, application and performance status checks.
pub(super) fn checks(status: &InstanceStatus) -> State {
    let system = status.system.as_str();
    let instance = status.instance.as_str();
    // Older instance types do not have this check.
    let volumes = status.volumes.as_deref().unwrap_or("ok");
    // These two are reported only if they are enabled.
    let application = status.application.as_deref().unwrap_or("ok");
    let performance = status.performance.as_deref().unwrap_or("ok");
    let remediation = status.remediation.as_deref().unwrap_or("performance is degraded");
    let check = |(code, (name, hint, status)): (&'static str, (&str, &str, &str))| match status {
        "ok" | "not-applicable" | "suppressed" => State::default(),
        "impaired" => State::critical(code, format!("{name} status check failed: {hint}")),
        "initializing" => {
            State::unknown("status checks are initializing").and(State::unmeasured(code))
        }
        "insufficient-data" => {
            State::unknown(format!("insufficient data for the {name} status check"))
                .and(State::unmeasured(code))
        }
        other => State::unrecognized(&format!("{name} status"), other).and(State::unmeasured(code)),
    };
    let all = [
        (
            "system",
            "the underlying host is unreachable; stop and start the instance to move it to another host",
            system,
        ),
        ("instance", "the operating system is not responding", instance),
        ("attached EBS", "an attached volume cannot complete I/O", volumes),
        ("application", "the application fails its health check", application),
        ("performance", remediation, performance),
    ];
    CHECKS.into_iter().zip(all).map(check).fold(State::default(), State::and)
}

/// The status checks of an instance that has failed to the point that they no longer run.
pub(super) fn suspended_checks() -> State {
    CHECKS.into_iter().map(State::unmeasured).fold(State::default(), State::and)
}

/// Health from a scheduled event.
pub(super) fn event(event: &ScheduledEvent, now: WallTime) -> State {
    let code = event.code.as_deref().unwrap_or("maintenance");
    let about = &event.description;
    // Completed and cancelled events are listed for another week.
    if about.starts_with("[Completed]") || about.starts_with("[Canceled]") {
        return State::default();
    }
    let warning = |reason: String| State::warning("scheduled_maintenance", reason).about(code);
    let Some(begins) = event.not_before else {
        return warning(format!("{code} is scheduled: {about}"));
    };
    // `NotBefore` is only the earliest start, so without an end there is no window in which failures are expected.
    let ends = event.not_after.filter(|_| TEMPORARY_EVENTS.contains(&code));
    match now {
        _ if now < begins => warning(format!("{code} is scheduled for {begins}: {about}")),
        _ if ends.is_some_and(|ends| now < ends) => {
            State::maintenance(format!("{code} in progress since {begins}: {about}"))
        }
        _ => warning(format!("{code} was scheduled for {begins} and has not completed: {about}")),
    }
}

/// Health from the Spot Instance request.
pub(super) fn spot(request: &SpotInstanceRequest) -> State {
    match request.status().and_then(|status| status.code()).unwrap_or_default() {
        // The second code is reported during the instance's last two minutes.
        code if code.starts_with("marked-for-") || code == "instance-terminated-no-capacity" => {
            State::warning(
                "spot",
                format!("Spot Instance interruption within two minutes ({code})"),
            )
        }
        _ => State::default(),
    }
}
