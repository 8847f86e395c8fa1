//! Services.

mod address;
mod endpoints;
mod rows;

use model::{Labels, ResourceType, WallTime, sighting::Sighting};
use serde::Deserialize;

pub(crate) use self::endpoints::EndpointSlice;
use self::{endpoints::Endpoints, rows::Behind};
use crate::{
    Judgement, Kind, Name, Object, Scope, Served, World, checked::Address, kind::Faults,
    object::nullable,
};

/// The fields of a Service that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Service {
    spec: Spec,
    status: address::Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    #[serde(rename = "type")]
    routing: Routing,
    /// The target of an `ExternalName` Service.
    external_name: Box<str>,
    #[serde(rename = "clusterIP")]
    cluster_ip: ClusterIp,
    /// The pod selector.
    #[serde(deserialize_with = "nullable")]
    selector: Labels,
    #[serde(deserialize_with = "nullable")]
    ports: Vec<address::Port>,
}

/// The Service type, reduced to the distinction that matters here.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum Routing {
    /// An alias for an external DNS name.
    ExternalName,
    /// Any type that routes to endpoints.
    #[default]
    #[serde(other)]
    Endpoints,
}

/// Distinguishes headless Services.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum ClusterIp {
    /// No cluster IP: clients get the pods' addresses.
    #[serde(rename = "None")]
    Headless,
    /// A cluster IP is assigned.
    #[default]
    #[serde(other)]
    Assigned,
}

impl Kind for Service {
    const SERVED: Served = Served {
        group: "",
        version: "v1",
        kind: "Service",
        plural: "services",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "service";
    const TYPE: Option<ResourceType> = Some(ResourceType::Service);
    const NEEDS: &'static [&'static str] = &[EndpointSlice::SERVED.plural];

    fn slim(&mut self) {
        // The API server allows a selector here, but it has no effect.
        if self.spec.routing == Routing::ExternalName {
            self.spec.selector = Labels::default();
        }
    }

    fn selects(service: &Object<Self>) -> Option<&Labels> {
        Some(&service.spec.selector)
    }

    /// Only EndpointSlices refer to a Service, and they are not resources.
    fn stirs(_former: Option<&Object<Self>>, _now: Option<&Object<Self>>) -> bool {
        false
    }

    /// Depends on the workloads whose pods it selects.
    fn parents(service: &Object<Self>, world: &World) -> Vec<Name> {
        let makers = world.selection.makers(&service.name, &service.spec.selector);
        makers.map(|(name, _)| name.clone()).collect()
    }

    fn address(service: &Object<Self>, world: &World) -> Result<Address, &'static str> {
        address::of(service, world)
    }

    fn faults(service: &Object<Self>, world: &World, _now: WallTime) -> Faults {
        (rows::unready(service, &Behind::of(service, world)).into_iter().collect(), None)
    }

    fn judge(service: &Object<Self>, world: &World, now: WallTime) -> Judgement {
        let (faults, again) = service.faults(world, now);
        let note = Behind::of(service, world).note(service);
        (Sighting { faults, ..Sighting::well(note) }, again)
    }
}
