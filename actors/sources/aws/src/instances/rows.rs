//! What EC2 says of an instance, and what that means.

use aws_sdk_ec2::types::{Instance, InstanceStatus, InstanceStatusEvent, SpotInstanceRequest};
use cloud::State;
use model::{Millis, WallTime};

use crate::wire::time;

/// An event without an end counts as maintenance for so long. After that somebody should look.
const AT_MOST: Millis = Millis::from_secs(86_400);

/// Such as `running`.
pub(super) fn phase(instance: &Instance) -> &str {
    instance.state().and_then(|state| state.name()).map_or("", |name| name.as_str())
}

/// Whether it runs, and who has stopped it.
pub(super) fn life(instance: &Instance) -> State {
    let (phase, reason) = (phase(instance), instance.state_reason());
    let code = reason.and_then(|reason| reason.code()).unwrap_or_default();
    let why = reason.and_then(|reason| reason.message()).unwrap_or(code);
    match phase {
        "running" | "pending" => State::well(phase),
        "stopping" | "stopped" | "shutting-down" | "terminated" => match code {
            "" => State::well(phase),
            "Client.InstanceInitiatedShutdown" => {
                State::well(format!("{phase} by its operating system"))
            }
            _ if code.starts_with("Client.User") => State::well(format!("{phase} by a user")),
            _ if code.starts_with("Server.Spot") => {
                State::warning(format!("{phase}: AWS has taken the spot instance back"))
            }
            _ if code.starts_with("Server.") => State::critical(format!("{phase} by AWS: {why}")),
            // Such as a snapshot or a key that is gone.
            _ if code.starts_with("Client.") => {
                State::critical(format!("{phase}, since it could not start: {why}"))
            }
            _ => State::strange("reason to stop", code),
        },
        other => State::strange("state", other),
    }
}

/// The checks of its host, of its operating system, and of its volumes.
pub(super) fn checks(status: &InstanceStatus) -> State {
    let system = status
        .system_status()
        .and_then(|check| check.status())
        .map_or("", |status| status.as_str());
    let instance = status
        .instance_status()
        .and_then(|check| check.status())
        .map_or("", |status| status.as_str());
    // Older machines have no such check.
    let volumes = status
        .attached_ebs_status()
        .and_then(|check| check.status())
        .map_or("ok", |status| status.as_str());
    let check = |(name, hint, status): (&str, &str, &str)| match status {
        "ok" | "not-applicable" => State::default(),
        "impaired" => State::critical(format!("its {name} status check fails: {hint}")),
        "initializing" => State::unknown("its status checks have not passed yet"),
        "insufficient-data" => {
            State::unknown(format!("AWS has too little data for its {name} status check"))
        }
        other => State::strange(&format!("{name} status"), other),
    };
    let all = [
        ("system", "AWS cannot reach its host; stop and start it to move it", system),
        ("instance", "its operating system does not answer", instance),
        ("attached EBS", "a volume does not complete I/O", volumes),
    ];
    all.into_iter().map(check).fold(State::default(), State::and)
}

/// Something that AWS has scheduled.
pub(super) fn event(event: &InstanceStatusEvent, now: WallTime) -> State {
    let (code, about) = (
        event.code().map_or("maintenance", |code| code.as_str()),
        event.description().unwrap_or_default(),
    );
    // They are listed for another week.
    if about.starts_with("[Completed]") || about.starts_with("[Canceled]") {
        return State::default();
    }
    let Some(begins) = event.not_before().map(time) else {
        return State::warning(format!("{code} is scheduled: {about}"));
    };
    let ends = event.not_after().map_or(begins.plus(AT_MOST), time);
    match now {
        _ if now < begins => State::warning(format!("{code} is scheduled for {begins}: {about}")),
        _ if now < ends => {
            State::maintenance(format!("{code} is under way since {begins}: {about}"))
        }
        _ => State::warning(format!(
            "{code} was scheduled for {begins} and is not completed: {about}"
        )),
    }
}

/// The request by which it was launched as a spot instance.
pub(super) fn spot(request: &SpotInstanceRequest) -> State {
    match request.status().and_then(|status| status.code()).unwrap_or_default() {
        // The second is said while it still runs its last two minutes.
        code if code.starts_with("marked-for-") || code == "instance-terminated-no-capacity" => {
            State::warning(format!("AWS takes the spot instance back within two minutes ({code})"))
        }
        _ => State::default(),
    }
}
