//! Services: one address for many pods.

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

/// A Service, as far as it is looked at.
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
    /// Another name, if it leads to one.
    external_name: Box<str>,
    #[serde(rename = "clusterIP")]
    cluster_ip: ClusterIp,
    /// The labels of its pods.
    #[serde(deserialize_with = "nullable")]
    selector: Labels,
    #[serde(deserialize_with = "nullable")]
    ports: Vec<address::Port>,
}

/// Where it leads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum Routing {
    /// To another name.
    ExternalName,
    /// To endpoints.
    #[default]
    #[serde(other)]
    Endpoints,
}

/// Whether it has an address of its own.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum ClusterIp {
    /// No: clients are given those of its pods.
    #[serde(rename = "None")]
    Headless,
    /// Yes.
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
        // The API server lets it have one, and nobody reads it.
        if self.spec.routing == Routing::ExternalName {
            self.spec.selector = Labels::default();
        }
    }

    fn selects(service: &Object<Self>) -> Option<&Labels> {
        Some(&service.spec.selector)
    }

    /// Its EndpointSlices are no resources.
    fn stirs(_former: Option<&Object<Self>>, _now: Option<&Object<Self>>) -> bool {
        false
    }

    /// The workloads that make its pods.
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
