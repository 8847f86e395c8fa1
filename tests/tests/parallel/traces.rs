//! Traces over OTLP: their content, the trace ids in the log, and collectors that fail.

use std::{
    fs,
    net::Ipv4Addr,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use api_types::v1::{self, resource_service_client::ResourceServiceClient};
use bellwether_tests::{
    Client, Config, Method, Node, eventually,
    ports::free_port,
    receiver::{Call, Receiver, Reply},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use opentelemetry_proto::tonic::{
    collector::trace::v1::ExportTraceServiceRequest,
    common::v1::any_value::Value::{IntValue, StringValue},
    trace::v1::Span,
};
use prost::Message;
use serde_json::{Value, json};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
const TRACE: &str = "000102030405060708090a0b0c0d0e0f";
const PARENT: &str = "00000000000000a1";
const RESOURCES: &str = "/api/v1/infrastructure/resources";
const DROPPED: &str = "bellwether_spans_dropped_total";

fn listen(reply: impl Fn(&Call) -> Reply + Send + Sync + 'static) -> Result<Receiver> {
    Receiver::listen(Ipv4Addr::LOCALHOST.into(), reply)
}

fn config(sections: &Value) -> Config {
    let sections = sections.as_object().into_iter().flatten();
    let lines: Vec<_> = sections.map(|(key, value)| format!("{key}: {value}")).collect();
    Config::new().shards(1).extra(&lines.join("\n"))
}

async fn get(client: &Client, path: &str, traceparent: &str) -> Result<()> {
    client.send(Method::GET, path, &[("traceparent", traceparent)], None).await.map(drop)
}

fn sampled() -> String {
    format!("00-{TRACE}-{PARENT}-01")
}

/// Returns each received span as one flat object.
fn spans(collector: &Receiver) -> Vec<Value> {
    let decode = |call: Call| ExportTraceServiceRequest::decode(call.bytes).expect("it is OTLP");
    let requests = collector.calls("/v1/traces").into_iter().map(decode);
    let scopes = requests.flat_map(|all| all.resource_spans).flat_map(|all| all.scope_spans);
    scopes.flat_map(|scope| scope.spans).map(flatten).collect()
}

fn flatten(span: Span) -> Value {
    let hex = |id: &[u8]| id.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    assert!(span.start_time_unix_nano < span.end_time_unix_nano, "{span:?}");
    let mut flat = json!({"name": span.name, "trace": hex(&span.trace_id), "id": hex(&span.span_id),
        "parent": hex(&span.parent_span_id), "status": span.status.map_or(0, |status| status.code)});
    for attribute in span.attributes {
        flat[attribute.key] = match attribute.value.and_then(|any| any.value) {
            Some(StringValue(text)) => text.into(),
            Some(IntValue(number)) => number.into(),
            other => panic!("unexpected attribute {other:?}"),
        };
    }
    flat
}

/// Waits for a span that has all the `expected` values.
async fn span_with(collector: &Receiver, expected: Value) -> Result<Value> {
    let expected = expected.as_object().context("not an object")?;
    eventually("the span is exported", WAIT_TIMEOUT, async || {
        let all = spans(collector);
        let found = all.iter().find(|span| expected.iter().all(|(key, value)| span[key] == *value));
        found.cloned().with_context(|| format!("no {expected:?} in {all:?}"))
    })
    .await
}

fn log_line(node: &Node, text: &str) -> Result<Value> {
    let log = node.log(usize::MAX);
    let line = log.lines().find(|line| line.contains(text));
    Ok(serde_json::from_str(line.with_context(|| format!("no {text} in {log}"))?)?)
}

#[tokio::test]
async fn requests_checks_and_notifications_are_traced_without_secrets() -> Result<()> {
    let (collector, broken) = (listen(|_| Reply::of(200, ""))?, listen(|_| Reply::of(404, ""))?);
    let (url, grpc) = (format!("{}/hunter2?key=hunter2", broken.url), free_port()?);
    let routes = json!({"route": {"receiver": "ops", "group_wait": "0s"},
        "receivers": [{"name": "ops", "webhook_configs": [{"url": url}]}]});
    let sections = json!({"alerts": {"alertmanager_config_file": "routes.yml"},
        "tracing": {"otlp_url": format!("{}?p=hunter3", collector.url), "bearer_token": "hunter3",
            "headers": {"x-team": "hunter3"},
            "http_headers": {"x-api-key": {"files": ["otlp.key"]}}}});
    let config = config(&sections)
        .resource(json!({"type": "ENDPOINT", "name": "shop", "url": url, "failures": 1}));
    let mut node = Node::prepare(&config.grpc(grpc).timing("1s", "1s"))?;
    fs::write(node.config_file().with_file_name("routes.yml"), routes.to_string())?;
    fs::write(node.config_file().with_file_name("otlp.key"), "k1\n")?;
    node.launcher().set("RUST_LOG", "error");
    node.launch().await?;

    get(&node.client(), "/ping/hunter2?token=hunter2", &sampled()).await?;
    get(&node.client(), "/api/v1/hunter2", &format!("ff-{TRACE}-{PARENT}-01")).await?;
    let mut request = tonic::Request::new(v1::ListResourcesRequest::default());
    request.metadata_mut().insert("traceparent", sampled().parse()?);
    let mut resources = ResourceServiceClient::connect(format!("http://127.0.0.1:{grpc}")).await?;
    resources.list_resources(request).await?;

    for expected in [
        json!({"name": "GET /ping/{*key}", "trace": TRACE, "parent": PARENT, "http.response.status_code": 404, "status": 0}),
        json!({"name": "GET", "http.route": null, "http.response.status_code": 404, "parent": ""}),
        json!({"rpc.method": "ListResources", "trace": TRACE, "parent": PARENT, "rpc.grpc.status_code": 0}),
        json!({"name": "check http", "bellwether.resource.id": "endpoint:shop", "error.type": "failed", "status": 2}),
    ] {
        span_with(&collector, expected).await?;
    }
    let notify = span_with(&collector, json!({"name": "notify", "status": 2})).await?;
    let line = log_line(&node, "a notification was rejected")?;
    assert_eq!((&line["trace_id"], &line["span_id"]), (&notify["trace"], &notify["id"]));
    for call in collector.calls("/") {
        assert_eq!(call.headers["x-api-key"], "k1");
        assert!(!String::from_utf8_lossy(&call.bytes).contains("hunter2"), "{call:?}");
    }
    let shown = node.client().get("/api/v1/config").await?.success()?.text;
    assert!(shown.contains("otlp_url") && !shown.contains("hunter3"), "{shown}");
    Ok(())
}

#[tokio::test]
async fn only_sampled_spans_are_sent_with_a_retry_and_at_shutdown() -> Result<()> {
    let calls = AtomicUsize::new(0);
    let first_fails = move |_: &Call| if calls.fetch_add(1, Relaxed) == 0 { 503 } else { 200 };
    let collector = listen(move |call| Reply::of(first_fails(call), ""))?;
    let url = format!("{}/v1/traces/", collector.url);
    let mut node =
        Node::start(&config(&json!({"tracing": {"otlp_url": url, "sample_ratio": 0}}))).await?;
    for traceparent in [String::new(), format!("00-{TRACE}-{PARENT}-00"), sampled()] {
        get(&node.client(), RESOURCES, &traceparent).await?;
    }
    assert!(node.terminate(WAIT_TIMEOUT).await?.success());
    let all = spans(&collector);
    assert!(all.len() == 2 && all[0] == all[1] && all[0]["trace"] == TRACE, "{all:?}");
    assert!(collector.calls("/").iter().all(|call| call.path == "/v1/traces"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hanging_collector_loses_spans_but_blocks_neither_requests_nor_the_exit() -> Result<()> {
    let collector = listen(|_| Reply { delay: 10 * WAIT_TIMEOUT, ..Reply::of(200, "") })?;
    let mut node = Node::start(&config(&json!({"tracing": {"otlp_url": collector.url}}))).await?;
    let client = node.client();
    // More than the queue and a batch can hold.
    let requests = stream::iter(0..4_700).map(|_| get(&client, "/api/v1/none", ""));
    requests.buffer_unordered(8).try_collect::<()>().await?;
    ensure!(client.metric(DROPPED).await? > 0.0);
    assert_eq!(client.metric("bellwether_spans_exported_total").await?, 0.0);
    assert!(node.terminate(WAIT_TIMEOUT).await?.success());
    log_line(&node, "the last spans were dropped").map(drop)
}

#[tokio::test]
async fn a_web_page_and_a_rejected_token_are_reported_without_the_token() -> Result<()> {
    for (status, body, reason) in [
        (200, "\n<html>", "is a web page"),
        (401, "unknown: Bearer hunter3", "HTTP 401"),
        (400, "bad key hunter3", "bad key ***"),
    ] {
        let collector = listen(move |_| Reply::of(status, body))?;
        let url = format!("{}/hunter3", collector.url);
        let tracing = json!({"tracing": {"otlp_url": url, "bearer_token": "hunter3"}});
        let mut node = Node::prepare(&config(&tracing))?;
        node.launcher().set("OTEL_SERVICE_NAME", "monitor-eu");
        node.launcher().set("OTEL_RESOURCE_ATTRIBUTES", "service.name=unused,junk, site=a%2Cb c");
        node.launch().await?;
        let shown = node.client().get("/api/v1/config").await?.success()?.text;
        eventually("the loss is logged", WAIT_TIMEOUT, async || log_line(&node, reason)).await?;
        assert!(!(shown + &node.log(usize::MAX)).contains("hunter3"));
        let sent = String::from_utf8_lossy(&collector.calls("/")[0].bytes).into_owned();
        assert!(sent.contains("monitor-eu") && sent.contains("a,b c") && !sent.contains("unused"));
    }
    Ok(())
}

#[tokio::test]
async fn without_tracing_the_log_has_no_trace_ids() -> Result<()> {
    let mut node = Node::prepare(&Config::new().shards(1))?;
    node.launcher().set("RUST_LOG", "bellwether_api=debug");
    node.launch().await?;
    get(&node.client(), RESOURCES, &sampled()).await?;
    assert_eq!(log_line(&node, RESOURCES)?["message"], "request completed");
    assert!(!node.log(usize::MAX).contains("trace_id"));
    Ok(())
}
