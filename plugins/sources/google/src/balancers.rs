//! Load balancer backend services and their backends.

use cloud::{
    CallError, Caller, CloudResource, Kind, Listing, State, Usage,
    json::{items, last_segment, text},
};
use futures_util::{FutureExt, StreamExt, stream};
use serde_json::{Value, json};

use crate::{
    compute::{self, COMPUTE, KIND},
    provider::Google,
    session::take_array,
};

/// Maximum number of backend services queried concurrently; each backend group needs its own call.
const MAX_CONCURRENT_CALLS: usize = 4;

pub(crate) async fn list(google: &Google, caller: &Caller) -> Result<Listing, CallError> {
    let mut listing = Listing::default();
    let services =
        compute::aggregated(google, caller, &mut listing, ("backendServices", "")).await?;
    let calls: Vec<_> =
        services.iter().map(|service| targets(google, caller, service).boxed()).collect();
    let responses: Vec<_> = stream::iter(calls).buffered(MAX_CONCURRENT_CALLS).collect().await;
    for (service, targets) in services.iter().zip(responses) {
        let targets = listing.record(targets);
        let state = targets
            .as_ref()
            .map(|targets| service_health(service, targets))
            .map_err(CallError::clone);
        let mut balancer = compute::to_resource(Kind::Balancer, &caller.account, service, state)?;
        balancer.usage =
            if items(&service["backends"]).is_empty() { Usage::Empty } else { Usage::Used };
        let targets: Vec<_> = targets
            .iter()
            .flatten()
            .map(|found| target(caller, service, &balancer, found))
            .collect();
        listing.resources.extend(std::iter::once(balancer).chain(targets));
    }
    Ok(listing)
}

/// Returns true if there is backend health to query. Backends such as Cloud Run have no health check.
fn is_checked(service: &Value) -> bool {
    !items(&service["healthChecks"]).is_empty() && !items(&service["backends"]).is_empty()
}

async fn targets(
    google: &Google,
    caller: &Caller,
    service: &Value,
) -> Result<Vec<Value>, CallError> {
    let (url, mut all) = (
        COMPUTE
            .url(&compute::method(&caller.account, service, "backendServices", "getHealth"), &[]),
        Vec::new(),
    );
    for backend in items(&service["backends"]).iter().filter(|_| is_checked(service)) {
        let mut response = google
            .session
            .call(caller, COMPUTE, (&url, KIND), Some(&json!({"group": backend["group"]})))
            .await?;
        all.extend(take_array(&mut response, "healthStatus"));
    }
    Ok(all)
}

fn service_health(service: &Value, targets: &[Value]) -> State {
    let count = |state: &str| targets.iter().filter(|target| health_state(target) == state).count();
    let name = text(&service["name"]);
    match targets.len() {
        _ if items(&service["backends"]).is_empty() => State::of_empty_pool(name, name),
        _ if !is_checked(service) => State::healthy("no health checks are configured"),
        0 => State::unknown("Google Cloud reports no health for any backend"),
        all if count("DRAINING") == all => State::of_empty_pool(name, name),
        all => State::healthy(format!("{} of {all} targets are healthy", count("HEALTHY")))
            .and(State::of_pool(name, count("HEALTHY"), count("UNHEALTHY"))),
    }
}

/// Returns the worse of a target's IPv4 and IPv6 states. Only one of them may be reported.
fn health_state(target: &Value) -> &str {
    match (text(&target["healthState"]), text(&target["ipv6HealthState"])) {
        ("", state) | (_, state @ "UNHEALTHY") | (state, _) => state,
    }
}

/// Returns true for a Kubernetes Service with `externalTrafficPolicy: Local`. GKE gives it a passthrough load balancer
/// with a health check of the same name, while other Services share the cluster's health check.
fn is_local_service(service: &Value) -> bool {
    text(&service["description"]).contains(".io/service-name")
        && ["TCP", "UDP", "UNSPECIFIED"].contains(&text(&service["protocol"]))
        && last_segment(text(&service["healthChecks"][0])) == text(&service["name"])
}

fn target_health(service: &Value, health: &str) -> State {
    match health {
        "UNHEALTHY" if is_local_service(service) => State::of_node_without_pods(),
        "HEALTHY" | "DRAINING" => State::healthy(health.to_lowercase()),
        "UNHEALTHY" => {
            State::critical("health_check", "backend fails the load balancer's health checks")
        }
        other => State::unrecognized("health", other),
    }
}

fn target(
    caller: &Caller,
    service: &Value,
    balancer: &CloudResource,
    found: &Value,
) -> CloudResource {
    // Pods on the same instance are distinguished by IP address.
    let address = [
        text(&found["ipAddress"]),
        text(&found["ipv6Address"]),
        last_segment(text(&found["instance"])),
    ]
    .into_iter()
    .find(|name| !name.is_empty())
    .unwrap_or_default();
    let address = format!(
        "{address}{}",
        found["port"].as_u64().map(|port| format!(":{port}")).unwrap_or_default()
    );
    let id = Kind::Target.id(
        &caller.account,
        &format!("{}:{}:{address}", compute::location(service).1, balancer.name),
    );
    let mut resource = CloudResource::new(
        Kind::Target,
        id,
        &format!("{address} in {}", balancer.name),
        Ok(target_health(service, health_state(found))),
    );
    resource.depends_on = compute::id_from_link(Kind::Instance, text(&found["instance"]))
        .into_iter()
        .chain([balancer.id.clone()])
        .collect();
    resource.region.clone_from(&balancer.region);
    resource
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_states;
    use model::HealthStatus::{Critical, Healthy, Unknown, Warning};

    use super::*;
    use crate::testing::{ZONE, aggregated, listed};

    async fn with(states: &[&str]) -> Vec<CloudResource> {
        let service = json!({"name": "web", "healthChecks": ["h"], "backends": [{"group": "g"}]});
        let target = |(n, state)| json!({"instance": format!("{ZONE}/instances/web-{n}"), "ipAddress": format!("10.0.0.{n}"), "port": 80, "healthState": state});
        listed_with(service, &states.iter().enumerate().map(target).collect::<Vec<_>>()).await
    }

    async fn listed_with(service: Value, targets: &[Value]) -> Vec<CloudResource> {
        let health = json!({"kind": "compute#backendServiceGroupHealth", "healthStatus": targets});
        let responses = [
            aggregated("backendServices", &[service]),
            ("/shop/global/backendServices/web/getHealth".to_owned(), health),
        ];
        listed("balancers", &responses).await.resources
    }

    #[tokio::test]
    async fn backend_service_and_backend_states_map_to_health() {
        let mixed = with(&["HEALTHY", "UNHEALTHY", ""]).await;
        assert_states(
            &mixed,
            [(Healthy, "1 of 3"), (Healthy, ""), (Critical, "fails"), (Unknown, "not reported")],
        );
        let parents: Vec<&str> = mixed[2].depends_on.iter().map(|id| id.as_str()).collect();
        assert_eq!(parents, ["instance:shop:europe-west1-b:web-1", "balancer:shop:global:web"]);
        assert_states(
            &with(&["UNHEALTHY"]).await,
            [(Critical, "no healthy targets in web"), (Critical, "")],
        );
        assert_states(&with(&[]).await, [(Unknown, "no health for any backend")]);
    }

    #[tokio::test]
    async fn service_without_usable_backends_is_a_warning() {
        assert_states(
            &listed_with(json!({"name": "web"}), &[]).await,
            [(Warning, "web has no targets")],
        );
        assert_states(&with(&["DRAINING"]).await, [(Warning, "no targets"), (Healthy, "draining")]);
    }

    #[tokio::test]
    async fn ipv6_health_is_read() {
        let service = json!({"name": "web", "healthChecks": ["h"], "backends": [{"group": "g"}]});
        let targets = [
            json!({"ipv6Address": "fd00::1", "ipv6HealthState": "HEALTHY"}),
            json!({"ipv6Address": "fd00::2", "ipv6HealthState": "UNHEALTHY"}),
            json!({"ipAddress": "10.0.0.3", "healthState": "HEALTHY", "ipv6HealthState": "UNHEALTHY"}),
        ];
        let resources = listed_with(service, &targets).await;
        assert_states(
            &resources,
            [(Healthy, "1 of 3"), (Healthy, ""), (Critical, ""), (Critical, "")],
        );
        assert_ne!(resources[1].id, resources[2].id);
    }

    #[tokio::test]
    async fn nodes_without_pods_of_a_local_service_count_only_for_their_pool() {
        for (check, expected) in
            [("web", (Healthy, "no ready pod")), ("k8s2-a-l4-shared-hc", (Critical, "fails"))]
        {
            let service = json!({"name": "web", "protocol": "TCP", "healthChecks": [format!("/healthChecks/{check}")],
                "description": "{\"networking.gke.io/service-name\":\"shop/web\"}", "backends": [{"group": "g"}]});
            let targets = [json!({"ipAddress": "10.0.0.1", "healthState": "UNHEALTHY"})];
            assert_states(
                &listed_with(service, &targets).await,
                [(Critical, "no healthy"), expected],
            );
        }
    }
}
