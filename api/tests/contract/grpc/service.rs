//! Tests of the standard gRPC services (health and reflection), compression and metrics.

use std::{sync::Arc, time::Duration};

use api_types::v1;
use bellwether_api::{Hooks, ReadinessCheck};
use futures_util::stream;
use serde_json::json;
use tonic::{Code, codec::CompressionEncoding};
use tonic_health::pb::{
    HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient,
};
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
    server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
};

use super::GrpcApp;

async fn serving(node: &GrpcApp, service: &str) -> Result<ServingStatus, Code> {
    let req = HealthCheckRequest { service: service.to_owned() };
    let response = HealthClient::new(node.channel.clone()).check(req).await;
    response.map(|response| response.into_inner().status()).map_err(|status| status.code())
}

/// Waits until a service has the wanted status.
async fn until(node: &GrpcApp, service: &str, wanted: ServingStatus) {
    for _ in 0..100 {
        if serving(node, service).await == Ok(wanted) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{service:?} does not become {wanted:?}");
}

#[tokio::test]
async fn each_service_reports_its_health() {
    let node = GrpcApp::start().await;
    for service in ["", "bellwether.v1.ResourceService", "bellwether.v1.MaintenanceService"] {
        until(&node, service, ServingStatus::Serving).await;
    }
    assert_eq!(serving(&node, "bellwether.v1.Nothing").await, Err(Code::NotFound));
    // A watch of an unknown service stays open, because a client would retry an error in a loop.
    let req = HealthCheckRequest { service: "bellwether.v1.Nothing".to_owned() };
    let watch = HealthClient::new(node.channel.clone()).watch(req).await;
    let mut watch = watch.unwrap().into_inner();
    let first = watch.message().await.unwrap().unwrap();
    assert_eq!(first.status(), ServingStatus::ServiceUnknown);
    let more = tokio::time::timeout(Duration::from_millis(300), watch.message()).await;
    assert!(more.is_err(), "{more:?}");
    node.rest.hooks.shutdown.cancel();
    assert_eq!(watch.message().await.unwrap(), None, "shutdown ends the watch");
    let unready = ReadinessCheck {
        name: "probes".to_owned(),
        ok: false,
        required: true,
        detail: "are not started".to_owned(),
    };
    let readiness = Arc::new(move || vec![unready.clone()]);
    let node = GrpcApp::with(Hooks { readiness, ..Hooks::default() }).await;
    until(&node, "bellwether.v1.ClusterService", ServingStatus::NotServing).await;
}

#[tokio::test]
async fn reflection_lists_every_service() {
    let node = GrpcApp::start().await;
    let ask = |message_request| ServerReflectionRequest {
        host: String::new(),
        message_request: Some(message_request),
    };
    let req = stream::iter([
        ask(MessageRequest::ListServices(String::new())),
        ask(MessageRequest::FileContainingSymbol(
            "bellwether.v1.WatchResourcesResponse".to_owned(),
        )),
    ]);
    let mut client = ServerReflectionClient::new(node.channel.clone());
    let mut responses = client.server_reflection_info(req).await.unwrap().into_inner();
    let listed = responses.message().await.unwrap().unwrap().message_response;
    let Some(MessageResponse::ListServicesResponse(listed)) = listed else { panic!("{listed:?}") };
    let names: Vec<&str> = listed.service.iter().map(|service| service.name.as_str()).collect();
    for name in ["Resource", "Source", "Cluster", "Coverage", "Maintenance"] {
        assert!(names.contains(&format!("bellwether.v1.{name}Service").as_str()), "{names:?}");
    }
    let found = responses.message().await.unwrap().unwrap().message_response;
    assert!(matches!(found, Some(MessageResponse::FileDescriptorResponse(_))), "{found:?}");
}

#[tokio::test]
async fn responses_are_compressed_on_request() {
    let node = GrpcApp::start().await;
    node.rest.declare("svc:a", serde_json::json!({})).await;
    for encoding in [CompressionEncoding::Gzip, CompressionEncoding::Zstd] {
        let mut client = node.resources().send_compressed(encoding).accept_compressed(encoding);
        let response = client.list_resources(v1::ListResourcesRequest::default()).await;
        let response = response.unwrap();
        let used = response.metadata().get("grpc-encoding").map(|value| value.to_str().unwrap());
        assert_eq!(used, Some(if encoding == CompressionEncoding::Gzip { "gzip" } else { "zstd" }));
        assert_eq!(response.into_inner().resources.len(), 1);
    }
}

#[tokio::test]
async fn calls_are_counted_by_method_and_status() {
    let get = |id: &str| v1::GetResourceRequest {
        resource_id: id.to_owned(),
        ..v1::GetResourceRequest::default()
    };
    let node = GrpcApp::start().await;
    node.rest.declare("svc:a", json!({})).await;
    node.resources().get_resource(get("svc:a")).await.unwrap();
    node.resources().get_resource(get("svc:none")).await.unwrap_err();
    let mut watch = node.resources().watch_resources(v1::WatchResourcesRequest::default()).await;
    watch.as_mut().unwrap().get_mut().message().await.unwrap();
    drop(watch);
    let service = "bellwether.v1.ResourceService";
    let expected = [
        format!("bellwether_grpc_calls_total{{method=\"{service}/GetResource\",code=\"Ok\"}} 1"),
        format!(
            "bellwether_grpc_calls_total{{method=\"{service}/GetResource\",code=\"NotFound\"}} 1"
        ),
        format!(
            "bellwether_grpc_calls_total{{method=\"{service}/WatchResources\",code=\"Cancelled\"}} 1"
        ),
        format!(
            "bellwether_grpc_call_duration_seconds_count{{method=\"{service}/GetResource\"}} 2"
        ),
    ];
    for _ in 0..100 {
        let displayed = node.rest.get("/metrics").await.text();
        if expected.iter().all(|line| displayed.contains(line)) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{expected:#?} are missing in\n{}", node.rest.get("/metrics").await.text());
}
