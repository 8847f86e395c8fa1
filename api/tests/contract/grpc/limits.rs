//! Limits, deadlines, hostile input.

use std::{convert::Infallible, net::SocketAddr, time::Duration};

use api_types::v1::{self, resource_service_client::ResourceServiceClient};
use axum::{
    body::Bytes,
    http::{self, HeaderMap, Response},
};
use bellwether_api::{Hooks, Limits};
use futures_util::{Stream, StreamExt, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::{
    body::{Frame, Incoming},
    client::conn::http2,
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use serde_json::{Map, Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};
use tonic::{Code, transport::Channel};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

use super::{GrpcApp, document};
use crate::support::push_declaration;

fn get() -> v1::GetResourceRequest {
    v1::GetResourceRequest { resource_id: "svc:a".to_owned(), ..Default::default() }
}

#[tokio::test]
async fn observations_are_ingested_in_order_and_rejections_are_reported() {
    use v1::push_observations_request::Outcome;
    let node = GrpcApp::start().await;
    node.rest.declare("svc:a", json!({})).await;
    let observation = |n: i64| v1::PushObservationsRequest {
        resource_id: if n % 100 == 50 { "svc:none" } else { "svc:a" }.to_owned(),
        outcome: if n == 7 { Outcome::Unspecified } else { Outcome::Ok }.into(),
        metrics: Some(v1::Metrics { pod_count: Some(n.unsigned_abs()), ..Default::default() }),
        observed_at: Some(prost_types::Timestamp { seconds: 1_700_000_000 + n, nanos: 0 }),
        message: String::new(),
    };
    let all: Vec<_> = (0..1_000).map(observation).collect();
    let taken = node.resources().push_observations(stream::iter(all)).await.unwrap().into_inner();
    assert_eq!((taken.accepted, taken.refused, taken.refusals.len()), (989, 11, 11), "{taken:?}");
    let first = &taken.refusals[0];
    assert_eq!((first.index, first.code), (7, Code::InvalidArgument.into()));
    assert!(first.message.contains("`outcome` is missing"), "{}", first.message);
    let second = &taken.refusals[1];
    assert_eq!((second.index, second.resource_id.as_str()), (50, "svc:none"));
    assert_eq!(second.code, i32::from(Code::NotFound));
    let row = node.resources().get_resource(get()).await.unwrap().into_inner().resource.unwrap();
    assert_eq!(row.metrics.unwrap().pod_count, Some(999), "the last observation wins");
}

#[tokio::test]
async fn oversized_message_is_rejected() {
    let node = GrpcApp::start().await;
    let large = push_declaration(&"n".repeat(2 << 20), json!({}));
    let req = v1::PutResourceRequest {
        resource_id: "svc:a".to_owned(),
        declaration: Some(document(&large)),
        precondition: None,
    };
    let rejected = node.resources().put_resource(req).await.unwrap_err();
    assert_eq!(rejected.code(), Code::ResourceExhausted, "{rejected}");
    assert!(rejected.message().contains("exceeds this node's size limit"), "{rejected}");
}

#[tokio::test]
async fn stream_ended_by_an_oversized_message_reports_its_counts() {
    let node = GrpcApp::start().await;
    let observation = |message: String| v1::PushObservationsRequest {
        resource_id: "svc:none".to_owned(),
        outcome: v1::push_observations_request::Outcome::Ok.into(),
        message,
        ..Default::default()
    };
    let sent = stream::iter([String::new(), "m".repeat(2 << 20)].map(observation));
    let rejected = node.resources().push_observations(sent).await.unwrap_err();
    assert_eq!(rejected.code(), Code::ResourceExhausted, "{rejected}");
    let reported = ["bellwether-accepted", "bellwether-refused"];
    assert_eq!(reported.map(|name| rejected.metadata().get(name).unwrap()), ["0", "1"]);
}

#[tokio::test]
async fn exceeded_limits_return_resource_exhausted() {
    let limits = Limits { in_flight: 0, watches: 1, ..Limits::default() };
    let node = GrpcApp::with(Hooks { limits, ..Hooks::default() }).await;
    let rejected = node.resources().get_resource(get()).await.unwrap_err();
    assert_eq!(rejected.code(), Code::ResourceExhausted, "{rejected}");
    let req = HealthCheckRequest { service: String::new() };
    let health = HealthClient::new(node.channel.clone()).check(req).await;
    assert!(health.is_ok(), "a busy node still responds to health checks: {health:?}");
    let watch = || v1::WatchResourcesRequest::default();
    let _one = node.resources().watch_resources(watch()).await.unwrap();
    let rejected = node.resources().watch_resources(watch()).await.err().unwrap();
    assert_eq!(rejected.code(), Code::ResourceExhausted, "{rejected}");
    assert!(rejected.message().contains("watches are open"), "{rejected}");
}

#[tokio::test]
async fn idle_streams_count_toward_their_limit_and_do_not_block_calls() {
    let limits = Limits { streams: 3, ..Limits::default() };
    let node = GrpcApp::with(Hooks { limits, ..Hooks::default() }).await;
    let watch =
        async || node.resources().watch_resources(v1::WatchResourcesRequest::default()).await;
    let one = watch().await.unwrap();
    let mut resources = node.resources();
    let push = tokio::spawn(async move { resources.push_observations(stream::pending()).await });
    let req = HealthCheckRequest { service: String::new() };
    let mut health = HealthClient::new(node.channel.clone());
    let rejected = loop {
        // The observation stream may not have been opened yet.
        let reported = match health.watch(req.clone()).await {
            Ok(reported) => reported,
            Err(rejected) => break rejected,
        };
        if let Err(rejected) = watch().await {
            drop(reported);
            break rejected;
        }
    };
    assert_eq!(rejected.code(), Code::ResourceExhausted, "{rejected}");
    assert!(rejected.message().contains("3 streams are open"), "{rejected}");
    assert_eq!(node.resources().get_resource(get()).await.unwrap_err().code(), Code::NotFound);
    drop(one);
    push.abort();
    wait_for_permit(async || watch().await.err()).await;
}

/// Waits until a released permit is available again.
async fn wait_for_permit(rejected: impl AsyncFn() -> Option<tonic::Status>) {
    let free = async {
        while let Some(status) = rejected().await {
            assert_eq!(status.code(), Code::ResourceExhausted, "{status}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(Duration::from_secs(10), free).await.expect("the permit is released");
}

#[tokio::test]
async fn cancelled_call_releases_its_permit() {
    let limits = Limits { in_flight: 1, watches: 1, ..Limits::default() };
    let node = GrpcApp::with(Hooks { limits, ..Hooks::default() }).await;
    let busy = async || {
        let rejected = node.resources().get_resource(get()).await.unwrap_err();
        Some(rejected).filter(|rejected| rejected.code() != Code::NotFound)
    };
    let half = stream::iter([Bytes::from_static(&[0, 0, 0, 0, 9, 10])]).chain(stream::pending());
    let call = tokio::spawn(raw(node.address, "PutResource", &[GRPC], half));
    timeout(Duration::from_secs(10), async { while busy().await.is_none() {} })
        .await
        .expect("the call holds the permit");
    call.abort();
    wait_for_permit(&busy).await;
    let watch =
        async || node.resources().watch_resources(v1::WatchResourcesRequest::default()).await;
    for _ in 0..50 {
        wait_for_permit(async || watch().await.err()).await;
    }
}

#[tokio::test]
async fn unread_watch_releases_its_permit() {
    let [stall, heartbeat] = [300, 100].map(Duration::from_millis);
    let limits = Limits { watches: 1, stall, heartbeat, ..Limits::default() };
    let node = GrpcApp::with(Hooks { limits, ..Hooks::default() }).await;
    let narrow = Channel::from_shared(format!("http://{}", node.address)).unwrap();
    let narrow = narrow.initial_stream_window_size(65_535).connect().await.unwrap();
    let watch = v1::WatchResourcesRequest::default();
    let unread = ResourceServiceClient::new(narrow).watch_resources(watch.clone()).await.unwrap();
    // Produce more than fits into the flow-control window and the send buffer.
    let labels: Map<String, Value> =
        (0..60).map(|n| (format!("l{n}-{}", "k".repeat(240)), "v".repeat(60).into())).collect();
    for n in 0..20 {
        node.rest.declare(&format!("svc:{n}"), json!({"labels": labels})).await;
    }
    wait_for_permit(async || node.resources().watch_resources(watch.clone()).await.err()).await;
    drop(unread);
}

#[tokio::test]
async fn unknown_protobuf_field_is_ignored() {
    let node = GrpcApp::start().await;
    node.rest.declare("svc:a", json!({})).await;
    let mut message = get().encode_to_vec();
    // Field 999, of two bytes.
    message.extend([0xba, 0x3e, 2, b'h', b'i']);
    let response = raw(node.address, "GetResource", &[GRPC], stream::iter([frame(&message)])).await;
    assert_eq!(status(response).await.0, Code::Ok);
    // Unknown keys in a declaration are still errors.
    let req = v1::PutResourceRequest {
        resource_id: "svc:b".to_owned(),
        declaration: Some(document(&push_declaration("svc:b", json!({"intervall": "1s"})))),
        precondition: None,
    };
    let rejected = node.resources().put_resource(req).await.unwrap_err();
    assert!(rejected.message().contains("intervall"), "{rejected}");
}

#[tokio::test]
async fn memory_pressure_sheds_lists_but_not_single_reads() {
    let short = |_| Some("3 MiB are left".to_owned());
    let hooks = Hooks { memory_pressure: std::sync::Arc::new(short), ..Hooks::default() };
    let node = GrpcApp::with(hooks).await;
    let rejected = node.resources().list_resources(v1::ListResourcesRequest::default()).await;
    assert_eq!(rejected.unwrap_err().code(), Code::Unavailable);
    assert_eq!(node.resources().get_resource(get()).await.unwrap_err().code(), Code::NotFound);
}

#[tokio::test]
async fn non_grpc_peer_is_disconnected_without_harm() {
    let node = GrpcApp::start().await;
    for garbage in [
        &b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"[..],
        b"GET / HTTP/1.1\r\nhost: x\r\n\r\n",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\xff\xff\xff\xff\xff\xff\xff\xff\xff",
    ] {
        let mut stream = TcpStream::connect(node.address).await.unwrap();
        stream.write_all(garbage).await.unwrap();
        let mut response = Vec::new();
        let read = timeout(Duration::from_secs(20), stream.read_to_end(&mut response)).await;
        assert!(read.is_ok(), "the connection is closed");
        assert!(!response.starts_with(b"HTTP/1.1 200"), "{response:?}");
    }
    assert_eq!(node.resources().get_resource(get()).await.unwrap_err().code(), Code::NotFound);
}

/// Makes a raw HTTP/2 call, to send what a generated client would not.
async fn raw(
    address: SocketAddr,
    method: &str,
    headers: &[(&str, &str)],
    body: impl Stream<Item = Bytes> + Send + 'static,
) -> Response<Incoming> {
    let stream = TcpStream::connect(address).await.unwrap();
    let (mut send, connection) =
        http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await.unwrap();
    tokio::spawn(connection);
    let uri = format!("http://{address}/bellwether.v1.ResourceService/{method}");
    let mut request = http::Request::post(uri).header("te", "trailers");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let frames = body.map(|bytes| Ok::<_, Infallible>(Frame::data(bytes)));
    send.send_request(request.body(StreamBody::new(Box::pin(frames))).unwrap()).await.unwrap()
}

const GRPC: (&str, &str) = ("content-type", "application/grpc");

/// Returns the gRPC status from the headers or the trailers.
async fn status(response: Response<Incoming>) -> (Code, HeaderMap) {
    let of =
        |headers: &HeaderMap| headers.get("grpc-status").map(|s| Code::from_bytes(s.as_bytes()));
    let headers = response.headers().clone();
    if let Some(code) = of(&headers) {
        return (code, headers);
    }
    let trailers = response.into_body().collect().await.unwrap().trailers().cloned().unwrap();
    (of(&trailers).expect("a status"), trailers)
}

#[tokio::test]
async fn incomplete_message_hits_the_deadline() {
    let node = GrpcApp::start().await;
    let half = stream::iter([Bytes::from_static(&[0, 0, 0, 0, 9, 10])]).chain(stream::pending());
    let late = raw(node.address, "PutResource", &[GRPC, ("grpc-timeout", "200m")], half).await;
    let (code, headers) = status(late).await;
    assert_eq!(code, Code::DeadlineExceeded);
    assert!(headers.contains_key("idempotency-key"), "{headers:?}");
    let reported = tonic::Status::from_header_map(&headers).unwrap();
    assert!(reported.message().starts_with("timed out after 200ms"), "{reported}");
}

#[tokio::test]
async fn non_grpc_content_type_is_rejected() {
    let node = GrpcApp::start().await;
    let form =
        raw(node.address, "DeleteResource", &[("content-type", "text/plain")], stream::empty());
    assert_eq!(form.await.status(), 415);
}

fn framed(message: &v1::PushObservationsRequest) -> Bytes {
    frame(&message.encode_to_vec())
}

fn frame(bytes: &[u8]) -> Bytes {
    let mut frame = vec![0];
    frame.extend(u32::try_from(bytes.len()).unwrap().to_be_bytes());
    frame.extend(bytes);
    frame.into()
}

#[tokio::test]
async fn malformed_message_ends_the_stream() {
    use v1::push_observations_request::Outcome;
    let node = GrpcApp::start().await;
    node.rest.declare("svc:a", json!({})).await;
    let observation = |pods: u64| v1::PushObservationsRequest {
        resource_id: "svc:a".to_owned(),
        outcome: Outcome::Ok.into(),
        metrics: Some(v1::Metrics { pod_count: Some(pods), ..Default::default() }),
        ..Default::default()
    };
    let malformed = Bytes::from_static(&[0, 0, 0, 0, 3, 0xff, 0xff, 0xff]);
    let sent =
        [framed(&observation(1)), framed(&observation(2)), malformed, framed(&observation(3))];
    let response = raw(node.address, "PushObservations", &[GRPC], stream::iter(sent)).await;
    let (code, headers) = status(response).await;
    assert!(matches!(code, Code::Internal | Code::InvalidArgument), "{code:?}");
    assert_eq!(headers["bellwether-accepted"], "2");
    let row = node.resources().get_resource(get()).await.unwrap().into_inner().resource.unwrap();
    assert_eq!(row.metrics.unwrap().pod_count, Some(2));
}

#[tokio::test]
async fn shutdown_ends_open_streams() {
    // The streams must end because of the shutdown, not because one of these timeouts expires.
    let never = Duration::from_secs(3_600);
    let limits = Limits { grace: never, stall: never, ..Limits::default() };
    let node = GrpcApp::with(Hooks { limits, ..Hooks::default() }).await;
    node.rest.declare("svc:a", json!({})).await;
    let mut resources = node.resources();
    let pushing = tokio::spawn(async move { resources.push_observations(stream::pending()).await });
    let req = HealthCheckRequest { service: String::new() };
    let mut health = HealthClient::new(node.channel.clone()).watch(req).await.unwrap().into_inner();
    health.message().await.unwrap().unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await;
    node.shutdown.cancel();
    let stopped = async {
        let cut = pushing.await.unwrap().unwrap_err();
        assert_eq!(cut.code(), Code::Unavailable, "{cut}");
        assert_eq!(cut.metadata().get("bellwether-accepted").unwrap(), "0");
        while let Ok(Some(_)) = health.message().await {}
        node.task.await.unwrap().unwrap();
    };
    tokio::time::timeout(Duration::from_secs(60), stopped).await.expect("the streams end");
}
