//! Identity, dependencies and labels.

use super::*;
use crate::inventory::MAX_CONTAINERS;

fn replica(id: &str, service: &str, number: u32) -> Value {
    let mut replica = container(id, &format!("shop-{service}-{number}"));
    replica["Labels"] = json!({
        "com.docker.compose.project": "shop", "com.docker.compose.service": service,
        "com.docker.compose.container-number": number.to_string(),
    });
    replica
}

#[test]
fn a_deployment_changes_only_the_runtime_and_a_removal_deletes_the_resource_later() {
    let (mut scene, old, mut new) =
        (Scene::new(), replica("a1", "web", 1), replica("b2", "web", 1));
    new["Names"] = json!(["/0123456789ab_shop-web-1"]);
    scene.list(&[&old]);
    let mut expected = scene.resource("shop:web:1").clone();
    expected.spec.runtime.as_mut().unwrap().container_id = new["Id"].as_str().map(str::to_owned);
    assert_eq!(scene.list(&[&old, &new]).len(), 1);
    assert_eq!(scene.resource("shop:web:1"), &expected);
    assert_eq!(scene.list(&[&new]), []);
    scene.list(&[]);
    scene.wait(9);
    scene.list(&[]);
    assert_eq!(scene.health("shop:web:1"), (HealthStatus::Maintenance, "removed"));
    scene.wait(1);
    assert_eq!(scene.list(&[]).len(), 1);
    assert_eq!(scene.ids(), [""; 0]);
}

#[test]
fn a_service_depends_on_all_replicas_of_its_compose_dependencies() {
    let (mut scene, mut web) = (Scene::new(), replica("a1", "web", 1));
    web["Labels"]["com.docker.compose.depends_on"] = json!("db:service_healthy:false,absent,web");
    scene.list(&[&web, &replica("b1", "db", 1), &replica("b2", "db", 2), &replica("c1", "db2", 1)]);
    let parents = scene.resource("shop:web:1").spec.depends_on.iter().map(ResourceId::as_str);
    let source = ResourceId::of_source("local");
    assert_eq!(
        Vec::from_iter(parents),
        [source.as_str(), "container:local:shop:db:1", "container:local:shop:db:2"]
    );
}

#[test]
fn ignored_and_brief_one_off_containers_are_not_resources() {
    let (mut scene, mut ignored) = (Scene::new(), container("a1", "web"));
    ignored["Labels"] = json!({"bellwether.dev/ignore": "true"});
    let all = [&ignored, &container("b2", "eager_turing"), &container("../info", "path")];
    scene.list(&all);
    assert_eq!(scene.ids(), [""; 0]);
    scene.wait(10);
    scene.list(&all);
    assert_eq!(scene.ids(), ["container:local:eager_turing"]);
}

#[test]
fn neither_the_environment_nor_a_secret_label_is_retained() {
    let (mut scene, mut web) = (Scene::new(), container("a1", "web"));
    web["Labels"] = json!({
        "team": "shop", "db.password": "hunter2",
        "traefik.http.middlewares.web.basicauth.users": "admin:hunter2",
        "homepage.widget.key": "hunter2", "dsn": "postgres://app:hunter2@db/shop",
    });
    scene.list(&[&web]);
    let resource = format!("{:?}", scene.resource("web"));
    assert!(resource.contains("team") && !resource.contains("hunter2"), "{resource}");
    assert!(!format!("{:?}", scene.inventory.containers["a1"].inspected).contains("hunter2"));
}

#[test]
fn a_label_checks_the_containers_own_address_and_an_invalid_one_is_a_warning() {
    let (mut scene, mut web) = (Scene::new(), container("a1", "web"));
    web["NetworkSettings"] = json!({"Networks": {"shop": {"IPAddress": "192.0.2.7"}}});
    web["Labels"] = json!({"bellwether.dev/check": "http:8080/healthz"});
    scene.list(&[&web]);
    let id = scene.settings.local.id("container-check", "web");
    let ResourceLookup::Checked(spec) = &scene.inventory.resources[&id] else { panic!("no check") };
    assert_eq!(spec.check.to_json()["http"]["url"], "http://192.0.2.7:8080/healthz");
    assert_eq!(spec.depends_on, [scene.resource("web").spec.id.clone()]);
    let runtime = scene.resource("web").spec.runtime.clone().unwrap();
    assert_eq!(runtime.address.as_deref(), Some("192.0.2.7"));

    web["Labels"] = json!({"bellwether.dev/check": "http://elsewhere.example/"});
    scene.list(&[&web]);
    assert_eq!(scene.ids(), ["container:local:web"]);
    let (status, reason) = scene.health("web");
    assert!(status == HealthStatus::Warning && reason.starts_with("label bellwether.dev/check: "));
}

#[test]
fn beyond_the_limit_running_containers_are_preferred() {
    let item = |n: usize| {
        let state = if n == MAX_CONTAINERS { "running" } else { "exited" };
        from_value(json!({"Id": n.to_string(), "State": state})).unwrap()
    };
    let mut list = (0..=MAX_CONTAINERS).map(item).collect();
    Inventory::default().limit(&mut list);
    assert_eq!((list.len(), list[0].state.as_str()), (MAX_CONTAINERS, "running"));
}
