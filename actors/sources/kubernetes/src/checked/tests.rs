//! Tests of annotated checks on Services and Ingresses.

use kit::source::Sight;

use super::*;
use crate::testing::now;

const SHOP: &str = "service-check:prod:web:shop";

fn seeing(mut world: World) -> World {
    world.is_inside = true;
    for feed in ["services", "endpointslices", "ingresses"] {
        world.sights.set(feed, None, Sight::Sees);
    }
    world
}

fn empty() -> World {
    const DESCRIPTIONS: [model::kind::Kind; 3] =
        kit::descriptions(&[checks::http::KIND, checks::tcp::KIND, checks::tls::KIND]);
    let mut world = World::new("prod");
    world.check_kinds = Kinds::new(&DESCRIPTIONS);
    world
}

fn service(annotations: &Value) -> Value {
    json!({
        "metadata": {"name": "shop", "namespace": "web", "annotations": annotations},
        "spec": {"ports": [{"port": 53, "protocol": "UDP"}, {"port": 8080, "protocol": "TCP"}]},
    })
}

fn with(service: &Value) -> World {
    seeing(empty().with::<Service>(service))
}

fn look(world: &World, id: &str) -> Look {
    world.look_at(&id.parse().unwrap(), now())
}

fn target(world: &World, id: &str) -> String {
    let Look::Checked(spec) = look(world, id) else { panic!("{:?}", look(world, id)) };
    let check = &spec.check.to_json()[spec.check.kind()];
    check["url"].as_str().or(check["address"].as_str()).unwrap().to_owned()
}

fn complaint(world: &World) -> String {
    assert_eq!(look(world, SHOP), Look::Gone);
    let Look::There(found) = look(world, "service:prod:web:shop") else { panic!("no Service") };
    found.sighting.faults[0].reason.clone()
}

#[test]
fn a_service_is_checked_at_its_name_and_first_tcp_port() {
    for (written, expected) in [
        ("http/healthz", "http://shop.web.svc:8080/healthz"),
        (" HTTPS:8443/@other?a=b ", "https://shop.web.svc:8443/@other?a=b"),
        ("tcp", "shop.web.svc:8080"),
        ("tls:993", "shop.web.svc:993"),
    ] {
        assert_eq!(target(&with(&service(&json!({CHECK: written}))), SHOP), expected);
    }
}

#[test]
fn from_outside_only_a_load_balancer_is_checked() {
    let mut shop = service(&json!({CHECK: "tcp"}));
    let outside = |shop: &Value| {
        let mut world = with(shop);
        world.is_inside = false;
        world
    };
    assert!(complaint(&outside(&shop)).contains("outside"));
    shop["status"] = json!({"loadBalancer": {"ingress": [{"ip": "2001:db8::1"}]}});
    assert_eq!(target(&outside(&shop), SHOP), "[2001:db8::1]:8080");
}

#[test]
fn an_ingress_is_a_resource_only_if_it_asks_for_a_check() {
    let world = |annotations: Value| {
        seeing(empty().with::<Ingress>(&json!({
            "metadata": {"name": "shop", "namespace": "web", "annotations": annotations},
            "spec": {"rules": [{}, {"host": "*.example.org"}, {"host": "shop.example.org"}]},
        })))
    };
    assert_eq!(look(&world(json!({})), "ingress:prod:web:shop"), Look::Gone);
    let checked = world(json!({CHECK: "tls"}));
    assert_eq!(target(&checked, "ingress-check:prod:web:shop"), "shop.example.org:443");
}

#[test]
fn what_cannot_be_read_makes_no_check_and_is_named() {
    for written in ["", "true", "http://other/", "http:80@other/", "tcp/path", "tcp:70000"] {
        let said = complaint(&with(&service(&json!({CHECK: written}))));
        assert_eq!(said, format!("annotation {CHECK}: {FORM}"), "{written}");
    }
    for interval in ["often", "200ms"] {
        let said = complaint(&with(&service(&json!({CHECK: "tcp", INTERVAL: interval}))));
        assert!(said.contains(INTERVAL), "{said}");
    }
}

#[test]
fn a_check_follows_from_its_object_and_stays_while_that_cannot_be_seen() {
    let mut world = with(&service(&json!({CHECK: "tcp", INTERVAL: "30s"})));
    let Look::Checked(spec) = look(&world, SHOP) else { panic!("no check") };
    assert_eq!(spec.interval, Millis::from_secs(30));
    assert_eq!(spec.depends_on, ["service:prod:web:shop".parse().unwrap()]);
    world.sights.darken("refused");
    assert_eq!(look(&world, SHOP), Look::Unsure);
    let ignored = with(&service(&json!({CHECK: "tcp", "bellwether.dev/ignore": "true"})));
    assert_eq!(look(&ignored, SHOP), Look::Gone);
}
