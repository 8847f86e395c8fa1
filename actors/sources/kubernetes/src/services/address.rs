//! The address at which a Service is checked.

use serde::Deserialize;

use super::Service;
use crate::{ClusterState, Object, annotated_checks::Address, object::nullable};

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Port {
    port: u16,
    protocol: Protocol,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum Protocol {
    #[default]
    #[serde(rename = "TCP")]
    Tcp,
    #[serde(other)]
    Other,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Status {
    load_balancer: Balancer,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Balancer {
    #[serde(deserialize_with = "nullable")]
    ingress: Vec<LoadBalancerIngress>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct LoadBalancerIngress {
    hostname: Option<String>,
    ip: Option<String>,
}

/// Returns the load balancer's address, or the Service's DNS name. Outside the cluster that name resolves to nothing or
/// to another Service, which would cause false alerts.
pub(super) fn of(
    service: &Object<Service>,
    cluster_state: &ClusterState,
) -> Result<Address, &'static str> {
    let ingress = service.status.load_balancer.ingress.first();
    let public = ingress.and_then(|ingress| ingress.hostname.as_ref().or(ingress.ip.as_ref()));
    let host = match (public, service.name.namespace()) {
        (Some(host), _) => host.clone(),
        (None, Some(namespace)) if cluster_state.is_inside => {
            format!("{}.{namespace}.svc", service.name.short())
        }
        _ => {
            return Err(
                "a Service needs a load balancer address to be checked from outside its cluster",
            );
        }
    };
    let first = service.spec.ports.iter().find(|port| port.protocol == Protocol::Tcp);
    Ok(Address { host, port: first.map(|port| port.port) })
}
