//! What Elastic Load Balancing says, and what that means.

use aws_sdk_elasticloadbalancingv2::types::{LoadBalancer, TargetHealthDescription};
use cloud::State;
use model::HealthStatus;

/// The balancer itself.
pub(super) fn balancer(balancer: &LoadBalancer) -> State {
    let why = balancer
        .state()
        .and_then(|state| state.reason())
        .map(|why| format!(": {why}"))
        .unwrap_or_default();
    match balancer.state().and_then(|state| state.code()).map_or("", |code| code.as_str()) {
        "active" | "provisioning" => State::default(),
        "active_impaired" => State::warning(format!("it routes, but cannot scale{why}")),
        "failed" => State::critical(format!("it could not be set up{why}")),
        other => State::strange("state", other),
    }
}

fn phase(target: &TargetHealthDescription) -> &str {
    target.target_health().and_then(|health| health.state()).map_or("", |state| state.as_str())
}

/// Whether a target gets requests and answers them.
pub(super) fn serves(target: &TargetHealthDescription) -> bool {
    phase(target) == "healthy" || is_unchecked_function(target)
}

/// Functions of Lambda have no health checks unless somebody asks for them.
fn is_unchecked_function(target: &TargetHealthDescription) -> bool {
    let is_function =
        target.target().and_then(|target| target.id()).is_some_and(|id| id.contains(":lambda:"));
    is_function && reason(target) == "Target.HealthCheckDisabled"
}

fn reason(target: &TargetHealthDescription) -> &str {
    target.target_health().and_then(|health| health.reason()).map_or("", |reason| reason.as_str())
}

/// What the targets of one group make of their balancer.
pub(super) fn pool(name: &str, targets: &[TargetHealthDescription]) -> State {
    let serving = targets.iter().filter(|one| serves(one)).count();
    let failing =
        targets.iter().filter(|one| target(one).status() == HealthStatus::Critical).count();
    // Somebody may have stopped them on purpose, but nobody else would say that requests fail.
    if !targets.is_empty() && targets.iter().all(|one| reason(one) == "Target.InvalidState") {
        return State::warning(format!("all instances of {name} are stopped"));
    }
    State::of_pool(name, serving, failing)
}

/// One target.
pub(super) fn target(target: &TargetHealthDescription) -> State {
    let health = target.target_health();
    let reason = reason(target);
    let about = health.and_then(|health| health.description()).unwrap_or(reason);
    match (phase(target), reason) {
        _ if is_unchecked_function(target) => State::well("the balancer does not check it"),
        (_, "Elb.InternalError") | ("unavailable", _) => {
            State::unknown(format!("the balancer does not check it: {about}"))
        }
        // The instance's own row says whether it is to be stopped.
        (_, "Target.InvalidState") => State::well("its instance does not run"),
        (phase @ ("healthy" | "initial" | "draining" | "unhealthy.draining" | "unused"), _) => {
            State::well(phase)
        }
        (
            "unhealthy",
            "Target.Timeout" | "Target.ResponseCodeMismatch" | "Target.FailedHealthChecks",
        ) => State::critical(format!("it fails the balancer's checks: {about}")),
        ("unhealthy", other) => State::strange("reason to be unhealthy", other),
        (other, _) => State::strange("state", other),
    }
}
