//! Health rules for Services that clients cannot reach although their pods are ready.

use model::{WallTime, observation::Fault};

use super::{ClusterIp, EndpointSlice, Routing, Service, address::Port};
use crate::{
    ClusterState, Object,
    times::{elapsed_since, minutes},
};

/// Event reasons of cloud controllers, MetalLB and the AWS Load Balancer Controller.
const BALANCER_EVENTS: [&str; 4] =
    ["SyncLoadBalancerFailed", "AllocationFailed", "FailedDeployModel", "FailedBuildModel"];

/// The load balancer has no address.
pub(super) fn pending_address(
    service: &Object<Service>,
    cluster_state: &ClusterState,
    now: WallTime,
) -> Option<Fault> {
    let has_address = service.status.public().is_some() || !service.spec.external_ips.is_empty();
    if service.spec.routing != Routing::LoadBalancer || has_address {
        return None;
    }
    let cause = cluster_state.event_message(&service.name, &BALANCER_EVENTS);
    let cause = cause.map(|cause| format!(": {cause}")).unwrap_or_default();
    let fault = Fault::new("address", format!("the load balancer has no address{cause}"));
    let since = service.reconfigured.or(service.created);
    Some(fault.warning(minutes(10)).lasting(elapsed_since(since, now)))
}

/// No ready endpoint has a port of the Service, usually because no container has the name in `targetPort`.
pub(super) fn missing_ports(
    service: &Object<Service>,
    cluster_state: &ClusterState,
    now: WallTime,
) -> Option<Fault> {
    let spec = &service.spec;
    let slices = cluster_state.referring::<EndpointSlice>(&service.name);
    let slices: Vec<_> = slices.filter(|slice| slice.endpoints.ready > 0).collect();
    // Clients of a headless Service connect to the pods directly.
    let is_proxied =
        spec.routing != Routing::ExternalName && spec.cluster_ip != ClusterIp::Headless;
    if !is_proxied || slices.is_empty() {
        return None;
    }
    let describe = |port: &Port| match port.target_port.as_str() {
        _ if slices.iter().any(|slice| slice.has_port(&port.name)) => None,
        _ if spec.selector.is_empty() => {
            Some(format!("port {}: no EndpointSlice has a port named {:?}", port.port, port.name))
        }
        target => Some(format!("port {}: no ready pod has a port named {:?}", port.port, target?)),
    };
    let missing: Vec<String> = spec.ports.iter().filter_map(describe).collect();
    let fault = match missing.len() {
        0 => return None,
        count if count < spec.ports.len() => {
            Fault::new("ports", missing.join("; ")).warning(minutes(10))
        }
        _ => Fault::new("endpoints/ports", missing.join("; "))
            .with_code("ports")
            .critical(minutes(2)),
    };
    let since = slices.iter().map(|slice| slice.created).max().flatten().max(service.reconfigured);
    Some(fault.lasting(elapsed_since(since, now)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{Name, testing::ago};

    /// Returns the faults of a Service with one ready endpoint, which has the port `web`.
    fn faults(spec: &Value, status: &Value) -> Vec<Fault> {
        let metadata = json!({"namespace": "web", "name": "shop", "creationTimestamp": ago(minutes(30)),
            "labels": {"kubernetes.io/service-name": "shop"}});
        let slice = json!({"metadata": metadata, "endpoints": [{}], "ports": [{"name": "web"}]});
        let cluster_state = ClusterState::new("prod")
            .with::<Service>(&json!({"metadata": metadata, "spec": spec, "status": status}))
            .with::<EndpointSlice>(&slice);
        cluster_state.evaluated::<Service>(&Name::new("service", Some("web"), "shop")).0.faults
    }

    #[test]
    fn load_balancer_needs_an_address() {
        let (spec, pending) = (json!({"type": "LoadBalancer"}), json!({"loadBalancer": {}}));
        let expected =
            Fault::new("address", "the load balancer has no address").warning(minutes(10));
        assert_eq!(faults(&spec, &pending), [expected.lasting(minutes(30))]);
        let assigned = json!({"loadBalancer": {"ingress": [{"hostname": "lb.example.com"}]}});
        assert_eq!(faults(&spec, &assigned), []);
        let by_hand = json!({"type": "LoadBalancer", "externalIPs": ["192.0.2.7"]});
        assert_eq!(faults(&by_hand, &pending), []);
    }

    #[test]
    fn target_port_must_exist_on_a_ready_pod() {
        let port = |name| json!({"name": name, "port": 80, "targetPort": name});
        let with = |ports: &[Value], ip: &str| {
            faults(
                &json!({"selector": {"app": "shop"}, "ports": ports, "clusterIP": ip}),
                &json!({}),
            )
        };
        let fault = |name| {
            Fault::new(name, "port 80: no ready pod has a port named \"wbe\"").lasting(minutes(30))
        };
        assert_eq!(with(&[port("web")], "10.0.0.7"), []);
        assert_eq!(
            with(&[port("wbe")], "10.0.0.7"),
            [fault("endpoints/ports").with_code("ports").critical(minutes(2))]
        );
        assert_eq!(
            with(&[port("web"), port("wbe")], "10.0.0.7"),
            [fault("ports").warning(minutes(10))]
        );
        assert_eq!(with(&[port("wbe")], "None"), []);
    }
}
