//! Tests of sources and of the resources that they discover.

use std::sync::Arc;

use api_types::v1;
use bellwether_api::{DeclarationContext, Hooks};
use model::{
    Millis, Owner, ResourceId, ResourceSpec, ResourceType, WallTime,
    kind::{Check, FileContent, Key, Metric, ValueType},
    observation::{Fault, SourceObservation},
};
use raft::{Precondition, Registration, SourceBatch, SourceUpdate};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    grpc::{GrpcApp, as_rest, health, metrics, time},
    support::{App, RESOURCES, push_declaration},
};

const SOURCES: &str = "/api/v1/infrastructure/sources";

/// A mock source kind.
#[derive(Deserialize)]
pub(crate) struct Flock {}

impl Check for Flock {
    const NAME: &'static str = "flock";
    const ABOUT: &'static str = "Finds sheep.";
    const KEYS: &'static [Key] = &[
        Key::new("meadow", ValueType::Text(9), "Where."),
        Key::new(
            "cost",
            ValueType::Object(&[Key::new("owner_tag", ValueType::Text(9), "The owner's tag.")]),
            "The bill.",
        ),
        Key::new("gate_file", ValueType::File(FileContent::Anything), "How to get in."),
        Key::new("key_secret", ValueType::Secret, "The entry of `secrets:` that opens it."),
    ];
    const METRICS: Option<&'static [Metric]> = None;
    const IS_SOURCE: bool = true;
    const SUPPORTS_COST: bool = true;
}

/// A source with templates, in place of the real one.
#[derive(Deserialize)]
pub(crate) struct Kafka {}

impl Check for Kafka {
    const NAME: &'static str = "kafka";
    const ABOUT: &'static str = "Declares resources from messages.";
    const KEYS: &'static [Key] = &[config::message_templates::KEY];
    const METRICS: Option<&'static [Metric]> = None;
    const IS_SOURCE: bool = true;
}

/// Declares a resource as a source does.
async fn find(app: &App, source: &str, id: &str) {
    let id: ResourceId = id.parse().unwrap();
    let spec = ResourceSpec::fed(id, ResourceType::Workload, "shop", "deployments");
    let (owner, precondition) = (Owner::Source(source.to_owned()), Precondition::None);
    app.shards.declare(Registration { spec, owner, precondition }, None).await.unwrap();
}

/// Feeds observations from the source `prod` to the shards, as the source runner would.
async fn feed(app: &App, seen: &[(ResourceSpec, SourceObservation)]) {
    let source = ResourceId::of_source("prod");
    let epoch = app.shards.start_source(source.clone()).await.unwrap();
    for shard in app.shards.shard_ids() {
        let here = seen.iter().filter(|(spec, _)| app.shards.shard_of(&spec.id) == shard);
        let found = |(spec, source_observation): &(ResourceSpec, SourceObservation)| {
            SourceUpdate::Declared(spec.clone().into(), source_observation.clone())
        };
        for (number, updates) in [(0, Vec::new()), (1, here.map(found).collect())] {
            let source = source.clone();
            let batch = SourceBatch { source, epoch, number, updates, feeds: Vec::new() };
            assert_eq!(app.shards.feed(shard, batch).await.unwrap(), Ok(Vec::new()));
        }
    }
}

async fn declare(app: &App, name: &str) {
    let source = json!({"type": "SERVICE", "name": name, "check": {"flock": {}}});
    let put = app.json("PUT", &format!("{RESOURCES}/source:{name}"), &[], &source).await;
    assert_eq!(put.status, 201, "{}", put.text());
}

#[tokio::test]
async fn sources_are_listed_with_their_counts_over_rest_and_grpc() {
    let node = GrpcApp::start().await;
    let app = &node.rest;
    assert_eq!(app.get(SOURCES).await.json(), json!([]));
    declare(app, "prod").await;
    declare(app, "edge").await;
    for n in 0..3 {
        find(app, "source:prod", &format!("deployment:prod:web:{n}")).await;
    }
    // These are not sources: one only has a similar id, and one sorts after the sources.
    app.configure("source:other").await;
    app.declare("sources", json!({})).await;

    let sources = app.get(SOURCES).await.json();
    let [edge, prod] = &sources.as_array().unwrap()[..] else { panic!("{sources}") };
    assert_eq!((&edge["name"], &edge["resources"]["UNKNOWN"]), (&json!("edge"), &json!(0)));
    assert_eq!((&prod["kind"], &prod["resource_id"]), (&json!("flock"), &json!("source:prod")));
    let counts = json!({"HEALTHY": 0, "WARNING": 0, "CRITICAL": 0, "UNKNOWN": 3, "MAINTENANCE": 0});
    assert_eq!(prod["resources"], counts);
    assert_eq!(app.get(&format!("{SOURCES}?consistency=stale")).await.json(), sources);
    app.get(&format!("{SOURCES}?name=prod")).await.problem(400);

    let listed = node.sources().list_sources(v1::ListSourcesRequest::default()).await.unwrap();
    let as_rest = |source: &v1::Source| {
        json!({"name": source.name, "kind": source.kind, "resource_id": source.resource_id,
            "health_status": health(source.health_status()), "reason": source.reason,
            "last_updated": time(source.last_updated), "resources": source.resources,
            "metrics": metrics(source.metrics.as_ref().expect("metrics"))})
    };
    let listed: Value = listed.into_inner().sources.iter().map(as_rest).collect();
    assert_eq!(listed, sources);
}

#[tokio::test]
async fn discovered_resource_is_read_only() {
    let app = App::start().await;
    find(&app, "source:prod", "deployment:prod:web:shop").await;
    let path = format!("{RESOURCES}/deployment:prod:web:shop");
    let read = app.get(&path).await.json();
    assert_eq!(read["check"], json!({"source": {"feed": "deployments"}}));
    assert_eq!((&read["managed_by"], &read["problems"]), (&json!("source:prod"), &json!([])));
    let rejected = app.json("PUT", &path, &[], &read).await;
    rejected.problem(400);
    assert!(rejected.text().contains("cannot be declared"), "{}", rejected.text());
    app.json("PUT", &path, &[], &push_declaration("shop", json!({}))).await.problem(409);
    app.call("DELETE", &path).await.problem(409);
}

#[tokio::test]
async fn resource_reports_its_root_cause_and_pending_health() {
    let both = GrpcApp::start().await;
    let (node, pod) = ("node:prod:n7", "pod:prod:web:shop-1");
    let spec = |id: &str, of| ResourceSpec::fed(id.parse().unwrap(), of, id, "objects");
    let silent = Fault::new("ready", "silent since 10:02").critical(Millis(0));
    let follows = Fault::new("node", "node n7 is silent").warning(Millis(0));
    let image = Fault::new("image", "cannot pull shop:v2").warning(Millis::from_secs(300));
    let on_it =
        SourceObservation::default().with(follows.because(node.parse().unwrap())).with(image);
    feed(
        &both.rest,
        &[
            (spec(node, ResourceType::KubernetesNode), SourceObservation::default().with(silent)),
            (spec(pod, ResourceType::KubernetesPod), on_it),
        ],
    )
    .await;

    let path = format!("{RESOURCES}/{pod}");
    let row = both.rest.get(&path).await.json();
    assert_eq!(
        (&row["health_status"], &row["reason"]),
        (&json!("WARNING"), &json!("node n7 is silent"))
    );
    assert_eq!(row["suppressed_by"]["resource_id"], node);
    let seen = WallTime::parse_rfc3339(row["last_updated"].as_str().unwrap()).unwrap();
    let at = seen.plus(Millis::from_secs(300)).to_string();
    let pending = json!([{"health_status": "WARNING", "at": at, "reason": "cannot pull shop:v2"}]);
    assert_eq!(row["pending"], pending);
    let req = v1::GetResourceRequest { resource_id: pod.to_owned(), ..Default::default() };
    let req = both.resources().get_resource(req).await.unwrap().into_inner();
    assert_eq!(as_rest(&req.resource.unwrap()), row);
    let events = both.rest.get(&format!("{path}/events")).await.json();
    let last = events.as_array().and_then(|events| events.last()).unwrap();
    assert_eq!(last["suppressedby"], node);

    let root = both.rest.get(&format!("{RESOURCES}/{node}")).await.json();
    assert_eq!((root.get("suppressed_by"), root.get("pending")), (None, None));
}

#[tokio::test]
async fn source_declared_over_the_api_can_use_secrets_but_not_files() {
    let secrets = ["gate".to_owned()].into();
    let context = Arc::new(DeclarationContext { secrets, ..DeclarationContext::default() });
    let declarations = Arc::new(move || Arc::clone(&context));
    let app = App::with(Hooks { declarations, ..Hooks::default() }).await;
    let put = async |flock: Value| {
        let source = json!({"type": "SERVICE", "name": "prod", "check": {"flock": flock}});
        app.json("PUT", &format!("{RESOURCES}/source:prod"), &[], &source).await
    };
    let rejected = put(json!({"gate_file": "/etc/gate"})).await;
    let detail = "only the configuration file may name files of the node";
    assert!(rejected.problem(400).contains(detail), "{}", rejected.text());
    assert!(put(json!({"key_secret": "other"})).await.problem(400).contains("has no `other`"));
    assert_eq!(put(json!({"key_secret": "gate"})).await.status, 201);
}
