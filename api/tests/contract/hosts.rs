//! Tests of host name validation, which protects against DNS rebinding.

use api_types::v1::{ListResourcesRequest, resource_service_client::ResourceServiceClient};
use axum::{
    body::Body,
    http::{Request, Version},
};
use bellwether_api::{Hooks, Hosts, serve_grpc};
use serde_json::json;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tonic::{Code, transport::Endpoint};
use tonic_types::StatusExt;

use crate::support::{App, RESOURCES, WATCH, push_declaration, request};

fn known(names: &[&str]) -> Hooks {
    let hosts = Hosts::new(names.iter().map(|name| name.parse().unwrap()));
    Hooks { hosts, ..Hooks::default() }
}

#[tokio::test]
async fn dns_rebinding_can_neither_read_nor_write() {
    let app = App::start().await;
    let page = [("host", "evil.example:7420"), ("origin", "http://evil.example:7420")];
    let one = format!("{RESOURCES}/svc:a");
    let written = app.json("PUT", &one, &page, &push_declaration("a", json!({}))).await;
    let detail = written.problem(421);
    assert!(detail.starts_with("evil.example ") && detail.contains("`listen.hosts`"), "{detail}");
    assert_eq!(written.json()["type"], "urn:bellwether:problem:unknown-host");
    for path in [RESOURCES, WATCH, "/metrics", "/livez", "/readyz", "/docs", "/nowhere"] {
        app.get_with(path, &page).await.problem(421);
    }
    app.send(request("POST", "/-/reload", &page)).await.problem(421);
    app.get(&one).await.problem(404);
}

#[tokio::test]
async fn configured_host_names_are_accepted() {
    let app = App::with(known(&["monitor.example", "*.office.example"])).await;
    for host in ["127.0.0.1:7420", "10.0.0.7", "[::1]:7420", "n1", "Monitor.example.", ""] {
        assert_eq!(app.get_with(RESOURCES, &[("host", host)]).await.status, 200, "{host}");
    }
    let page = [("host", "a.office.example"), ("origin", "https://a.office.example")];
    let one = format!("{RESOURCES}/svc:a");
    assert_eq!(app.json("PUT", &one, &page, &push_declaration("a", json!({}))).await.status, 201);
    app.get_with(RESOURCES, &[("host", "office.example")]).await.problem(421);
}

#[tokio::test]
async fn redirects_stay_below_the_path_of_the_external_url() {
    let hooks = known(&[]);
    hooks.hosts.set_external_url(Some(&"https://ops.example/metrics/".parse().unwrap()));
    let app = App::with(hooks).await;
    for (host, path, location) in [
        ("ops.example", "/ui", "/metrics/ui/"),
        ("ops.example", "/metrics/ui", "/metrics/ui/"),
        ("n1:7420", "/metrics/ui", "/metrics/ui/"),
        ("n1:7420", "/ui", "/ui/"),
    ] {
        let response = app.get_with(path, &[("host", host)]).await;
        assert_eq!(response.headers["location"], location, "{host} {path}");
    }
    assert_eq!(app.get("/metrics").await.status, 200, "a route wins over the prefix");
    for path in ["/metricsui", "/metrics/nowhere", "/metrics/metrics/ui"] {
        app.get(path).await.problem(404);
    }
}

#[tokio::test]
async fn host_header_must_appear_once_except_in_http_1_0() {
    let app = App::start().await;
    let get = |hosts: &[&str], version, target: &str| {
        let bare = Request::get(target).version(version);
        let request = hosts.iter().fold(bare, |request, host| request.header("host", *host));
        app.send(request.body(Body::empty()).unwrap())
    };
    assert_eq!(get(&[], Version::HTTP_10, "/livez").await.status, 200);
    get(&[], Version::HTTP_11, "/livez").await.problem(400);
    get(&["n1", "n1"], Version::HTTP_11, "/livez").await.problem(400);
    get(&["n1", "evil.example"], Version::HTTP_10, "/livez").await.problem(400);
    get(&["me@n1"], Version::HTTP_11, "/livez").await.problem(400);
    get(&["n1:http"], Version::HTTP_11, "/livez").await.problem(400);
    // A host in the request target takes precedence over the header.
    get(&["n1"], Version::HTTP_11, "http://evil.example/livez").await.problem(421);
    get(&["n1"], Version::HTTP_2, "http://evil.example/livez").await.problem(421);
    assert_eq!(get(&[], Version::HTTP_2, "http://n1:7420/livez").await.status, 200);
}

#[tokio::test]
async fn grpc_rejects_unknown_hosts_with_the_same_message() {
    let app = App::with(known(&["monitor.example"])).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let shutdown = CancellationToken::new();
    let task = tokio::spawn(serve_grpc(listener, app.state(), shutdown.clone()));
    let list = async |name: &str| {
        let node = Endpoint::from_shared(format!("http://{address}")).unwrap();
        let named = node.origin(format!("http://{name}").parse().unwrap());
        let mut client = ResourceServiceClient::new(named.connect().await.unwrap());
        client.list_resources(ListResourcesRequest::default()).await
    };
    let rejected = list("evil.example:7421").await.unwrap_err();
    assert_eq!(rejected.code(), Code::PermissionDenied);
    let over_rest = app.get_with(RESOURCES, &[("host", "evil.example")]).await;
    assert_eq!(rejected.message(), over_rest.problem(421));
    let details = rejected.get_error_details();
    assert_eq!(details.error_info().unwrap().reason, "UNKNOWN_HOST");
    list("monitor.example").await.unwrap();
    list("n1:7421").await.unwrap();
    shutdown.cancel();
    task.await.unwrap().unwrap();
}
