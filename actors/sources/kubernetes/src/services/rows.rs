//! Health rules for Services.

use model::sighting::Fault;

use super::{ClusterIp, Endpoints, Routing, Service};
use crate::{Object, World, times::minutes};

/// The endpoints and workloads behind a Service.
pub(super) struct Behind {
    pub(super) endpoints: Endpoints,
    /// Desired number of pods, if their workloads are known.
    pub(super) wanted: Option<u32>,
}

impl Behind {
    pub(super) fn of(service: &Object<Service>, world: &World) -> Self {
        let makers = world.selection.makers(&service.name, &service.spec.selector);
        let wanted = makers.map(|(_, wanted)| wanted).reduce(u32::saturating_add);
        Self { endpoints: Endpoints::of(&service.name, world), wanted }
    }

    /// Returns the status message for a healthy Service.
    pub(super) fn note(&self, service: &Object<Service>) -> String {
        let Endpoints { ready, all } = self.endpoints;
        match service.spec.routing {
            Routing::ExternalName => format!("ExternalName for {}", service.spec.external_name),
            Routing::Endpoints if all > 0 => format!("{ready} of {all} endpoints ready"),
            Routing::Endpoints if self.wanted == Some(0) => "scaled to 0".to_owned(),
            Routing::Endpoints => "no endpoints".to_owned(),
        }
    }
}

/// The Service has no ready endpoints.
pub(super) fn unready(service: &Object<Service>, behind: &Behind) -> Option<Fault> {
    let (spec, Endpoints { ready, all }) = (&service.spec, behind.endpoints);
    let is_over = behind.wanted == Some(0) || service.deleted.is_some();
    if ready > 0 || is_over || spec.routing == Routing::ExternalName {
        return None;
    }
    // Pods have no endpoint until they have an IP address.
    let expected = all.max(behind.wanted.unwrap_or_default());
    if expected > 0 {
        let reason = format!("0 of {expected} endpoints ready");
        return Some(Fault::new("endpoints", reason).critical(minutes(2)));
    }
    if spec.selector.is_empty() || spec.cluster_ip == ClusterIp::Headless {
        return None;
    }
    // Only a warning: the pods may be created on demand, or by a controller that is not watched.
    let labels: Vec<_> =
        spec.selector.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let reason = format!("no endpoints: no pod matches the selector {}", labels.join(","));
    Some(Fault::new("endpoints", reason).warning(minutes(10)))
}

#[cfg(test)]
mod tests {
    use model::Labels;
    use serde_json::{Value, json};

    use crate::{
        Kind, Name, World,
        selection::Pods,
        services::{EndpointSlice, Service},
    };

    /// The Service `web/shop`, without a status.
    fn service(spec: &Value) -> Value {
        json!({"metadata": {"name": "shop", "namespace": "web", "uid": "1", "resourceVersion": "7"}, "spec": spec})
    }

    fn usual() -> Value {
        json!({"type": "ClusterIP", "clusterIP": "10.0.0.7", "selector": {"app": "shop"},
            "ports": [{"port": 80, "protocol": "TCP", "targetPort": 8080}]})
    }

    /// An EndpointSlice of that Service, whose endpoints have these conditions.
    fn slice(name: &str, family: &str, conditions: &[&Value]) -> Value {
        let endpoint = |conditions: &&Value| {
            json!({"addresses": ["10.1.0.9"], "conditions": conditions, "nodeName": "n1",
                "targetRef": {"kind": "Pod", "name": "shop-1", "namespace": "web"}})
        };
        let endpoints: Vec<Value> = conditions.iter().map(endpoint).collect();
        json!({"addressType": family, "endpoints": endpoints, "ports": [{"name": "", "port": 8080}],
            "metadata": {"name": name, "namespace": "web", "resourceVersion": "1",
                "labels": {"kubernetes.io/service-name": "shop"}}})
    }

    /// Adds a Deployment with this many replicas for that Service.
    fn scaled(mut world: World, wanted: u32) -> World {
        let labels: Labels = [("app", "shop".into()), ("tier", "web".into())].into_iter().collect();
        let maker = Name::new("deployment", Some("web"), "shop");
        world.selection.make(&maker, None, Some(Pods { labels: &labels, wanted }));
        world
    }

    fn name() -> Name {
        Name::new("service", Some("web"), "shop")
    }

    /// Returns the Service's status message, or each fault with its first step.
    fn said(world: &World) -> String {
        let (sighting, _) = world.judged::<Service>(&name());
        let faults = sighting.faults.iter().map(|fault| {
            let step = fault.steps[0];
            format!("{} after {}: {}", step.status, step.after, fault.reason)
        });
        faults.reduce(|all, one| format!("{all}; {one}")).unwrap_or(sighting.note)
    }

    fn with(spec: &Value, slices: &[&Value]) -> World {
        let world = World::new("prod").with::<Service>(&service(spec));
        slices.iter().fold(world, |world, slice| world.with::<EndpointSlice>(slice))
    }

    #[test]
    fn a_service_without_a_ready_endpoint_is_down() {
        let (ready, not) = (json!({"ready": true}), json!({"ready": false, "serving": false}));
        let leaving = json!({"ready": false, "serving": true, "terminating": true});
        let behind = |first: &[&Value]| {
            let slices = [slice("a", "IPv4", first), slice("b", "IPv4", &[&not])];
            said(&with(&usual(), &[&slices[0], &slices[1]]))
        };
        assert_eq!(behind(&[&not, &ready]), "1 of 3 endpoints ready");
        assert_eq!(behind(&[&not, &not, &leaving]), "CRITICAL after 2m: 0 of 3 endpoints ready");
    }

    #[test]
    fn an_endpoint_that_does_not_say_is_ready() {
        for conditions in [json!({}), json!({"ready": null})] {
            let world = with(&usual(), &[&slice("a", "IPv4", &[&conditions])]);
            assert_eq!(said(&world), "1 of 1 endpoints ready");
        }
    }

    #[test]
    fn a_pod_with_two_addresses_counts_once() {
        let not = &json!({"ready": false});
        let slices = ["IPv4", "IPv6"].map(|family| slice(family, family, &[not, not]));
        let world = with(&usual(), &[&slices[0], &slices[1]]);
        assert_eq!(said(&world), "CRITICAL after 2m: 0 of 2 endpoints ready");
    }

    #[test]
    fn a_service_that_is_empty_on_purpose_is_well() {
        let elsewhere = json!({"type": "ExternalName", "externalName": "db.example.com", "selector": {"app": "shop"}});
        assert_eq!(said(&with(&elsewhere, &[])), "ExternalName for db.example.com");
        let headless = json!({"clusterIP": "None", "selector": {"component": "etcd"}});
        let by_hand = json!({"clusterIP": "10.0.0.7", "selector": null});
        let empty = json!({"addressType": "IPv4", "endpoints": null, "ports": null, "metadata":
            {"name": "a", "namespace": "web", "labels": {"kubernetes.io/service-name": "shop"}}});
        for spec in [headless, by_hand] {
            assert_eq!(said(&with(&spec, &[&empty])), "no endpoints");
        }
        assert_eq!(said(&scaled(with(&usual(), &[&empty]), 0)), "scaled to 0");
        let mut deleted = service(&usual());
        deleted["metadata"]["deletionTimestamp"] = json!("2026-12-22T11:00:00Z");
        assert_eq!(said(&World::new("prod").with::<Service>(&deleted)), "no endpoints");
    }

    #[test]
    fn pods_that_have_no_address_yet_are_missed() {
        let world = scaled(with(&usual(), &[]), 3);
        assert_eq!(said(&world), "CRITICAL after 2m: 0 of 3 endpoints ready");
    }

    #[test]
    fn a_selector_that_finds_nothing_is_told() {
        let told = "WARNING after 10m: no endpoints: no pod matches the selector app=shop";
        assert_eq!(said(&with(&usual(), &[])), told);
    }

    #[test]
    fn a_service_depends_on_the_workload_that_makes_its_pods() {
        let world = scaled(with(&usual(), &[]), 3);
        let service = world.get::<Service>(&name()).unwrap();
        let parents: Vec<_> =
            Service::parents(service, &world).iter().map(Name::to_string).collect();
        assert_eq!(parents, ["deployment:web:shop"]);
    }
}
