//! Tests of the gRPC API, compared with REST.

mod limits;
mod parity;
mod service;
mod watch;

use std::{net::SocketAddr, time::Duration};

use api_types::v1::{
    self, cluster_service_client::ClusterServiceClient,
    coverage_service_client::CoverageServiceClient,
    maintenance_service_client::MaintenanceServiceClient,
    resource_service_client::ResourceServiceClient, source_service_client::SourceServiceClient,
};
use bellwether_api::{Hooks, Limits, serve_grpc};
use serde_json::{Map, Value, json};
use tokio::{net::TcpListener, task::JoinHandle};
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;

use crate::support::App;

/// A node that serves both REST and gRPC.
pub(crate) struct GrpcApp {
    pub(crate) rest: App,
    pub(crate) address: SocketAddr,
    channel: Channel,
    shutdown: CancellationToken,
    task: JoinHandle<std::io::Result<()>>,
}

impl GrpcApp {
    pub(crate) async fn start() -> Self {
        let limits = Limits { heartbeat: Duration::from_millis(200), ..Limits::default() };
        Self::with(Hooks { limits, ..Hooks::default() }).await
    }

    pub(crate) async fn with(hooks: Hooks) -> Self {
        let rest = App::with(hooks).await;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let shutdown = CancellationToken::new();
        let task = tokio::spawn(serve_grpc(listener, rest.state(), shutdown.clone()));
        let channel = Channel::from_shared(format!("http://{address}")).unwrap();
        let channel = channel.connect().await.unwrap();
        Self { rest, address, channel, shutdown, task }
    }

    pub(crate) fn resources(&self) -> ResourceServiceClient<Channel> {
        ResourceServiceClient::new(self.channel.clone())
    }

    pub(crate) fn sources(&self) -> SourceServiceClient<Channel> {
        SourceServiceClient::new(self.channel.clone())
    }

    fn clusters(&self) -> ClusterServiceClient<Channel> {
        ClusterServiceClient::new(self.channel.clone())
    }

    fn coverage(&self) -> CoverageServiceClient<Channel> {
        CoverageServiceClient::new(self.channel.clone())
    }

    fn windows(&self) -> MaintenanceServiceClient<Channel> {
        MaintenanceServiceClient::new(self.channel.clone())
    }
}

/// Converts JSON to a protobuf struct.
fn document(value: &Value) -> prost_types::Struct {
    let Value::Object(fields) = value else { panic!("an object") };
    let fields = fields.iter().map(|(key, value)| (key.clone(), field(value)));
    prost_types::Struct { fields: fields.collect() }
}

fn field(value: &Value) -> prost_types::Value {
    use prost_types::value::Kind;
    let kind = match value {
        Value::Null => Kind::NullValue(0),
        Value::Bool(flag) => Kind::BoolValue(*flag),
        Value::Number(number) => Kind::NumberValue(number.as_f64().unwrap()),
        Value::String(text) => Kind::StringValue(text.clone()),
        Value::Array(items) => {
            Kind::ListValue(prost_types::ListValue { values: items.iter().map(field).collect() })
        }
        Value::Object(_) => Kind::StructValue(document(value)),
    };
    prost_types::Value { kind: Some(kind) }
}

/// Converts a protobuf value to JSON, with integers for whole numbers.
fn value(field: &prost_types::Value) -> Value {
    use prost_types::value::Kind;
    match field.kind.as_ref() {
        None | Some(Kind::NullValue(_)) => Value::Null,
        Some(Kind::BoolValue(flag)) => json!(flag),
        #[expect(clippy::cast_possible_truncation, reason = "it is whole")]
        Some(Kind::NumberValue(number)) if number.fract() == 0.0 => json!(*number as i64),
        Some(Kind::NumberValue(number)) => json!(number),
        Some(Kind::StringValue(text)) => json!(text),
        Some(Kind::ListValue(list)) => list.values.iter().map(value).collect(),
        Some(Kind::StructValue(inner)) => object(inner),
    }
}

fn object(document: &prost_types::Struct) -> Value {
    Value::Object(document.fields.iter().map(|(key, field)| (key.clone(), value(field))).collect())
}

pub(crate) fn time(time: Option<prost_types::Timestamp>) -> Value {
    let time = time.expect("a time");
    let millis = time.seconds * 1_000 + i64::from(time.nanos) / 1_000_000;
    json!(model::WallTime(millis).to_string())
}

pub(crate) fn health(status: v1::HealthStatus) -> &'static str {
    status.as_str_name().trim_start_matches("HEALTH_STATUS_")
}

/// Converts a gRPC resource to its REST representation.
pub(crate) fn as_rest(resource: &v1::Resource) -> Value {
    let mut displayed = json!({
        "resource_id": resource.resource_id, "resource_type": resource.resource_type,
        "name": resource.name, "namespace": resource.namespace, "cluster_id": resource.cluster_id,
        "labels": resource.labels, "region": resource.region,
        "health_status": health(resource.health_status()), "reason": resource.reason,
        "reason_code": resource.reason_code, "faults": resource.faults.iter().map(fault).collect::<Value>(),
        "metrics": metrics(resource.metrics.as_ref().expect("metrics")),
        "last_updated": time(resource.last_updated), "health_since": time(resource.health_since),
        "sequence": resource.sequence, "incarnation": resource.incarnation,
        "generation": resource.generation, "revision": resource.revision,
        "shard": resource.shard, "term": resource.term, "managed_by": resource.managed_by,
        "check": object(resource.check.as_ref().expect("a check")),
        "interval": span(resource.interval), "depends_on": resource.depends_on,
        "timeout": span(resource.timeout), "failures": resource.failures,
        "successes": resource.successes, "stale_after": span(resource.stale_after),
        "thresholds": resource.thresholds.iter().map(threshold).collect::<Map<_, _>>(),
        "flapping": resource.flapping.as_ref().map(|flapping| {
            json!({"changes": flapping.changes, "window": span(flapping.window)})
        }),
        "description": resource.description,
        "problems": resource.problems.iter().map(|problem| {
            json!({"pointer": problem.pointer, "detail": problem.detail})
        }).collect::<Value>(),
    });
    // REST omits these fields when they are empty.
    if let Some(cause) = &resource.suppressed_by {
        displayed["suppressed_by"] =
            json!({"resource_id": cause.resource_id, "revision": cause.revision});
    }
    if let Some(agent) = &resource.probe_agent {
        displayed["probe_agent"] = json!(agent);
    }
    if let Some(region) = &resource.probe_region {
        displayed["probe_region"] = json!(region);
    }
    if !resource.depends_on_any.is_empty() {
        displayed["depends_on_any"] = json!(resource.depends_on_any);
    }
    if !resource.not_monitored.is_empty() {
        displayed["not_monitored"] = json!(resource.not_monitored);
    }
    if !resource.ended_faults.is_empty() {
        displayed["ended_faults"] = resource.ended_faults.iter().map(ended_fault).collect();
    }
    if resource.never_observed {
        displayed["never_observed"] = json!(true);
    }
    if !resource.pending.is_empty() {
        displayed["pending"] = resource.pending.iter().map(pending).collect();
    }
    displayed
}

fn fault(fault: &v1::Fault) -> Value {
    let severity = fault.severity().as_str_name().trim_start_matches("SEVERITY_");
    json!({"code": fault.code, "subject": fault.subject, "severity": severity.to_lowercase(),
        "since": time(fault.since), "value": fault.value, "limit": fault.limit, "text": fault.text,
        "measured": fault.measured})
}

fn ended_fault(ended: &v1::EndedFault) -> Value {
    let ending = ended.ending().as_str_name().trim_start_matches("ENDING_");
    let mut displayed = fault(ended.fault.as_ref().expect("a fault"));
    displayed["ending"] = json!(ending.to_lowercase());
    displayed["ended_at"] = time(ended.ended_at);
    displayed
}

fn pending(pending: &v1::PendingHealth) -> Value {
    json!({"health_status": health(pending.health_status()), "at": time(pending.at), "reason": pending.reason})
}

fn threshold((metric, limits): (&String, &v1::Threshold)) -> (String, Value) {
    let direction = limits.direction().as_str_name().trim_start_matches("DIRECTION_");
    let displayed = json!({"warning": limits.warning, "critical": limits.critical,
        "direction": direction.to_lowercase(), "hysteresis": limits.hysteresis,
        "for": span(limits.hold)});
    (metric.clone(), displayed)
}

fn span(span: Option<prost_types::Duration>) -> String {
    let span = span.expect("a span");
    let millis = u64::try_from(span.seconds).unwrap() * 1_000
        + u64::try_from(span.nanos).unwrap() / 1_000_000;
    model::Millis(millis).to_string()
}

pub(crate) fn metrics(metrics: &v1::Metrics) -> Value {
    json!({
        "cpu_usage_percent": metrics.cpu_usage_percent,
        "memory_usage_percent": metrics.memory_usage_percent,
        "disk_usage_percent": metrics.disk_usage_percent,
        "network_io_bytes_per_sec": metrics.network_io_bytes_per_sec,
        "pod_count": metrics.pod_count, "ready_replicas": metrics.ready_replicas,
        "extra": metrics.extra,
    })
}
