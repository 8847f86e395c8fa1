//! Maps Elastic Load Balancing states to health.

use aws_sdk_elasticloadbalancingv2::types::{LoadBalancer, TargetGroup, TargetHealthDescription};
use cloud::State;
use model::HealthStatus;

/// Health of the load balancer itself.
pub(super) fn balancer(balancer: &LoadBalancer) -> State {
    let reason = balancer
        .state()
        .and_then(|state| state.reason())
        .map(|reason| format!(": {reason}"))
        .unwrap_or_default();
    match balancer.state().and_then(|state| state.code()).map_or("", |code| code.as_str()) {
        "active" | "provisioning" => State::default(),
        "active_impaired" => State::warning(
            "state",
            format!("load balancer is active_impaired: it routes traffic but cannot scale{reason}"),
        ),
        "failed" => State::critical("state", format!("load balancer provisioning failed{reason}")),
        other => State::unrecognized("state", other),
    }
}

fn phase(target: &TargetHealthDescription) -> &str {
    target.target_health().and_then(|health| health.state()).map_or("", |state| state.as_str())
}

/// Returns true if the target is healthy and receives traffic.
pub(super) fn is_serving(target: &TargetHealthDescription) -> bool {
    phase(target) == "healthy" || is_unchecked_function(target)
}

/// Health checks are disabled by default for Lambda targets.
fn is_unchecked_function(target: &TargetHealthDescription) -> bool {
    let is_function =
        target.target().and_then(|target| target.id()).is_some_and(|id| id.contains(":lambda:"));
    is_function && reason(target) == "Target.HealthCheckDisabled"
}

fn reason(target: &TargetHealthDescription) -> &str {
    target.target_health().and_then(|health| health.reason()).map_or("", |reason| reason.as_str())
}

/// Returns true if no target receives requests or is about to.
pub(super) fn is_empty(targets: &[TargetHealthDescription]) -> bool {
    targets.iter().all(|one| ["unused", "draining", "unhealthy.draining"].contains(&phase(one)))
}

/// Health of the load balancer given the targets of one target group that it routes requests to.
pub(super) fn pool(name: &str, targets: &[TargetHealthDescription]) -> State {
    let serving = targets.iter().filter(|one| is_serving(one)).count();
    let failing =
        targets.iter().filter(|one| target(one).status() == HealthStatus::Critical).count();
    // The instances may have been stopped on purpose, but no other resource would report that requests fail.
    if !targets.is_empty() && targets.iter().all(|one| reason(one) == "Target.InvalidState") {
        return State::of_idle_pool(
            name,
            format!("all instances in target group {name} are stopped"),
        );
    }
    if is_empty(targets) {
        return State::of_empty_pool(name, &format!("target group {name}"));
    }
    State::of_pool(name, serving, failing)
}

/// Health of one target as a resource.
pub(super) fn target_in(group: &TargetGroup, found: &TargetHealthDescription) -> State {
    let (state, traffic_port) = (target(found), found.target().and_then(|target| target.port()));
    let port = group.health_check_port().and_then(|port| port.parse::<u16>().ok());
    let is_local = port.is_some_and(|port| {
        Some(i32::from(port)) != traffic_port
            && cloud::is_local_traffic_check(
                group.health_check_path().unwrap_or_default(),
                port.into(),
            )
    });
    if is_local && state.status() == HealthStatus::Critical {
        State::of_node_without_pods()
    } else {
        state
    }
}

fn target(target: &TargetHealthDescription) -> State {
    let health = target.target_health();
    let reason = reason(target);
    let about = health.and_then(|health| health.description()).unwrap_or(reason);
    match (phase(target), reason) {
        _ if is_unchecked_function(target) => State::healthy("health checks are disabled"),
        (_, "Elb.InternalError") | ("unavailable", _) => {
            State::unknown(format!("target health is unavailable: {about}"))
        }
        // The instance's own resource reports whether the stop was intended.
        (_, "Target.InvalidState") => State::healthy("the instance is stopped or terminated"),
        (phase @ ("healthy" | "initial" | "draining" | "unhealthy.draining" | "unused"), _) => {
            State::healthy(phase)
        }
        (
            "unhealthy",
            "Target.Timeout" | "Target.ResponseCodeMismatch" | "Target.FailedHealthChecks",
        ) => State::critical("health_check", format!("target is failing health checks: {about}")),
        ("unhealthy", other) => State::unrecognized("target health reason", other),
        (other, _) => State::unrecognized("state", other),
    }
}
